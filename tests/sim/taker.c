/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/taker.h"
#include "cluster/kv/kv.h"

#define READ_MS 1000

/* --- links ------------------------------------------------------------------------------------ */

static struct sim_taker *taker_of(struct net_user *u)
{
    return container_of(u, struct sim_taker, end);
}

static void heard(struct sim_taker *t, int err, unsigned type, struct bytes body);

static void on_open(struct net_user *u, struct net_conn *nc)
{
    net_user_hello(nc, HELLO_MAIN);
}

static unsigned node_of(const struct sim_taker *t, const struct net_conn *nc)
{
    for (unsigned i = 1; i <= t->sim->n; i++)
        if (t->links[i].conn == nc)
            return i;
    return 0;
}

static void on_close(struct net_user *u, struct net_conn *nc)
{
    struct sim_taker *t = taker_of(u);
    unsigned node = node_of(t, nc);
    if (node == 0)
        return;
    t->links[node] = (struct taker_link){0};
    if (t->asked_node == node)
        heard(t, -ERR_CLOSED, 0, BYTES_NONE);
}

static void on_frame(struct net_user *u, struct net_conn *nc, const struct frame *f)
{
    struct sim_taker *t = taker_of(u);
    unsigned node = node_of(t, nc);
    if (node == 0)
        return;
    if (f->type == MSG_hello)
        t->links[node].greeted = true;
    else if (t->asked_node == node && t->sent && f->id == t->number)
        heard(t, 0, f->type, f->body);
}

static void ask(struct sim_taker *t, unsigned node, unsigned type, struct bytes body, unsigned ms)
{
    enc_reset(&t->body);
    enc_raw(&t->body, body.p, body.n);
    t->asked_node = node;
    t->type = type;
    t->number++;
    t->asked_at = t->sim->now;
    t->patience = MS(ms);
    t->sent = false;
}

/* The question goes out as soon as there is a link. */
static void push_on(struct sim_taker *t)
{
    struct taker_link *l = &t->links[t->asked_node];
    if (t->sim->now - t->asked_at > t->patience) {
        heard(t, -ERR_TIMEOUT, 0, BYTES_NONE);
        return;
    }
    if (!l->conn)
        l->conn = net_user_dial(t->sim, &t->end, t->asked_node);
    if (t->sent || !l->greeted)
        return;
    struct enc CLEANUP(enc_finish) frame = {0};
    size_t begin = frame_begin(&frame);
    enc_raw(&frame, t->body.p, t->body.n);
    frame_end(&frame, begin, t->type, t->number);
    t->sent = true;
    l->conn->net->ops->send(l->conn, enc_view(&frame));
}

/* --- one moment ------------------------------------------------------------------------------- */

static void rest(struct sim_taker *t)
{
    struct sim *s = t->sim;
    t->state = TAKER_RESTS;
    t->next_at = s->now + sim_spread(&t->rng, s->profile.fast ? MS(200) : SEC(1));
    capture_finish(&t->capture);
    arena_reset(&t->memory);
    g_free(t->errand);
    t->errand = NULL;
}

static void begin(struct sim_taker *t)
{
    struct sim *s = t->sim;
    uint32_t nodes[SIM_NODES];
    unsigned n = 0;
    for (unsigned id = 1; id <= s->n; id++)
        if (!host_is_gone(sim_node(s, id)))
            nodes[n++] = id;
    capture_init(&t->capture, nodes, n, s->shards, &t->rng, s->now / MS(1));
    t->errand = bank_look(s);
    t->txn = lists_look(s);
    t->state = TAKER_TAKES;
}

/* Now and then its machine stands still, while groups are held or some are marked. */
static bool dawdles(struct sim_taker *t)
{
    bool holds = t->capture.stage == CAPTURE_HOLD || t->capture.stage == CAPTURE_MARK;
    if (!holds || rng_below(&t->rng, 30) > 0)
        return false;
    t->next_at = t->sim->now + rng_below(&t->rng, SEC(3));
    return true;
}

static void go_on_taking(struct sim_taker *t)
{
    struct sim *s = t->sim;
    struct capture_step step;
    if (dawdles(t))
        return;
    capture_next(&t->capture, s->now / MS(1), &step);
    switch (step.what) {
    case CAPTURE_ASK:
        ask(t, step.node, step.type, step.body, step.ms);
        return;
    case CAPTURE_PAUSE:
        t->next_at = s->now + MS(step.ms);
        return;
    case CAPTURE_DONE:
        s->counters.moments++;
        s->counters.moments_again += t->capture.tries > 1;
        trace_line(s, "a moment is taken, %u tries", t->capture.tries);
        t->state = TAKER_READS;
        t->at = 0;
        return;
    case CAPTURE_FAILED:
        s->counters.moments_failed++;
        trace_line(s, "no moment: %s", step.msg.text);
        rest(t);
        return;
    }
}

/* --- reading it ------------------------------------------------------------------------------- */

/* Some node that has the shard's state; 0: none has. */
static unsigned source(struct sim_taker *t, unsigned shard, unsigned *ret_place)
{
    const struct capture *k = &t->capture;
    const struct capture_group *g = &k->groups[k->shards[shard].place];
    unsigned first = (unsigned)rng_below(&t->rng, k->n_nodes);
    for (unsigned i = 0; i < k->n_nodes; i++) {
        *ret_place = (first + i) % k->n_nodes;
        if (g->pinned_on >> *ret_place & 1)
            return k->nodes[*ret_place];
    }
    return 0;
}

static void go_on_reading(struct sim_taker *t)
{
    struct sim *s = t->sim;
    struct enc CLEANUP(enc_finish) e = {0};
    if (t->at == PLACES) {
        bank_seen(s, t->errand, t->accounts);
        lists_seen(s, t->txn, t->lists, s->now);
        s->counters.moments_read++;
        t->done |= t->last;
        t->at = 0;
        t->state = TAKER_LETS_GO;
        if (rng_below(&t->rng, 8) == 0) /* the nodes find out by themselves */
            rest(t);
        return;
    }
    unsigned shard = wide_shard(s, t->at), place, node = source(t, shard, &place);
    const struct capture_shard *in = &t->capture.shards[shard];
    if (node == 0) {
        trace_line(s, "nobody has shard %u of the moment any more", shard);
        s->counters.moments_lost++;
        rest(t);
        return;
    }
    const struct msg_moment_read m = {
        .gid = t->capture.groups[in->place].gid, .name = t->capture.name, .shard = (uint16_t)shard};
    enc_moment_read(&e, &m);
    t->source = place;
    t->accounts[t->at] = t->lists[t->at] = BYTES_NONE;
    ask(t, node, MSG_moment_read, enc_view(&e), READ_MS);
}

static void heard_rows(struct sim_taker *t, int err, unsigned type, struct bytes body)
{
    struct capture_shard *in = &t->capture.shards[wide_shard(t->sim, t->at)];
    struct msg_moment_rows m;
    if (err < 0 || type != MSG_moment_rows) { /* another one may have it */
        t->capture.groups[in->place].pinned_on &= ~(UINT64_C(1) << t->source);
        return;
    }
    err = dec_moment_rows(arena_copy(&t->memory, body), &t->memory, &m);
    /* Behind the list there may be more keys than one answer holds (snapshot_blocks.c). It also
     * ends before one whose page is bad in the view. */
    const bool has_all = err == 0 && (m.end || pages_go_bad(t->sim));
    CHECK(t->sim, has_all || (err == 0 && m.n_rows > 0 && m.rows[m.n_rows - 1].key.p[2] > 'l'),
          "the rows of a moment make no sense");
    for (uint32_t i = 0; i < m.n_rows; i++) {
        const struct kv_pair *row = &m.rows[i];
        CHECK(t->sim, row->version <= in->counter, "a row of a moment is newer than its shard");
        if (row->key.n == 3 && row->key.p[2] == 'a')
            t->accounts[t->at] = row->value;
        if (row->key.n == 3 && row->key.p[2] == 'l')
            t->lists[t->at] = row->value;
    }
    t->at++;
}

static void go_on_letting_go(struct sim_taker *t)
{
    struct enc CLEANUP(enc_finish) e = {0};
    const struct msg_moment_keep m = {.name = t->capture.name, .let_go = 1};
    if (t->at == t->capture.n_nodes) {
        rest(t);
        return;
    }
    enc_moment_keep(&e, &m);
    ask(t, t->capture.nodes[t->at], MSG_moment_keep, enc_view(&e), READ_MS);
}

static void heard(struct sim_taker *t, int err, unsigned type, struct bytes body)
{
    t->asked_node = 0;
    if (t->state == TAKER_TAKES)
        capture_reply(&t->capture, err, type, body);
    else if (t->state == TAKER_READS)
        heard_rows(t, err, type, body);
    else
        t->at++;
}

/* --- life ------------------------------------------------------------------------------------- */

static void step(struct sim_taker *t)
{
    if (t->asked_node)
        push_on(t);
    if (t->asked_node || t->sim->now < t->next_at)
        return;
    switch (t->state) {
    case TAKER_RESTS:
        if (!t->done && !arranger_begins(t->sim))
            begin(t);
        return;
    case TAKER_TAKES:
        go_on_taking(t);
        return;
    case TAKER_READS:
        go_on_reading(t);
        return;
    case TAKER_LETS_GO:
        go_on_letting_go(t);
        return;
    }
}

static void run(struct sim *s, struct event *e)
{
    struct sim_taker *t = s->taker;
    bool works = t->state != TAKER_RESTS;
    step(t);
    sim_post(s, EVENT_NEW(struct event, run),
             works ? US(20) + rng_below(&t->rng, US(300)) : MS(20));
}

void taker_init(struct sim *s)
{
    if (!s->profile.moments)
        return;
    struct sim_taker *t = s->taker = g_new0(struct sim_taker, 1);
    t->end = (struct net_user){ROLE_ADMIN, on_open, on_frame, on_close};
    t->sim = s;
    t->next_at = SEC(1);
    rng_seed(&t->rng, s->options.seed);
    sim_post(s, EVENT_NEW(struct event, run), MS(100));
}

void taker_finish(struct sim *s)
{
    struct sim_taker *t = s->taker;
    if (!t)
        return;
    if (t->state != TAKER_RESTS)
        capture_finish(&t->capture);
    enc_finish(&t->body);
    arena_finish(&t->memory);
    g_free(t->errand);
    g_free(t);
}

void taker_last(struct sim *s)
{
    if (s->taker)
        s->taker->last = true;
}

bool taker_idle(const struct sim *s)
{
    return !s->taker || (s->taker->done && s->taker->state == TAKER_RESTS);
}
