/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/keeper.h"
#include "cluster/node/callback/callbacks.h"

#define OBJECTS_KEPT 16
/* A LISTEN that is not answered for so long was lost, or its node is. */
#define SILENCE SEC(1)
/* By how much a client's clock may be off, in millionths; the nodes' have the rest of the 20 %. */
#define CLOCK_OFF 190000

/* Of one group. */
struct ear {
    struct net_conn *conn;
    bool greeted, parked;
    unsigned node;
    uint64_t id, sent_at; /* of the LISTEN */
    enum listen_want want;
    bool wanted; /* a read found its lease over */
    uint64_t term, done, lease_until;
};

struct kept {
    bool valid;
    uint32_t gid;
    uint64_t term;
    uint64_t touched; /* counts recalls, and writes of its own */
    uint64_t limit;   /* of a scan */
    struct model_read read;
};

struct sim_keeper {
    struct net_user end;
    struct sim_client *client;
    uint64_t session; /* all that it keeps belongs to it */
    bool left;        /* it keeps nothing any more */
    uint64_t lease, last_id;
    struct ear ears[SIM_GROUPS];
    uint32_t owners[SIM_SHARDS]; /* the group that last answered for the shard */
    struct kept kept[OBJECTS_KEPT][KEEPER_SLOTS];
};

/* --- what is kept ----------------------------------------------------------------------------- */

/* The slots of an object: one for the value of each cell, then one for a scan that begins at
 * each. */
static unsigned slot_of(const struct model_part *read)
{
    return read->op == KV_SCAN ? MODEL_CELLS + read->cell : read->cell;
}

static bool slot_shows(unsigned slot, unsigned cell)
{
    unsigned first = slot % MODEL_CELLS;
    return slot < MODEL_CELLS ? cell == slot : cell >= first && cell < RANGE_END(first);
}

static void drop(struct kept *x)
{
    x->valid = false;
    x->touched++;
}

static void drop_group(struct sim_keeper *p, uint32_t gid)
{
    for (unsigned o = 0; o < OBJECTS_KEPT; o++)
        for (unsigned i = 0; i < KEEPER_SLOTS; i++)
            if (p->kept[o][i].gid == gid)
                drop(&p->kept[o][i]);
}

static void drop_cell(struct sim_keeper *p, unsigned object, unsigned cell)
{
    for (unsigned i = 0; i < KEEPER_SLOTS; i++)
        if (slot_shows(i, cell))
            drop(&p->kept[object][i]);
}

/* By its length it is a key, a unit or a shard. */
static void drop_key(struct sim_keeper *p, struct bytes key)
{
    struct arena a = {0};
    unsigned units = p->client->sim->profile.units;
    for (unsigned o = 0; o < OBJECTS_KEPT; o++)
        for (unsigned i = 0; i < MODEL_CELLS; i++)
            if (bytes_has_prefix(request_cell_key(&a, units, o, i), key))
                drop_cell(p, o, i);
    arena_finish(&a);
}

/* --- requests --------------------------------------------------------------------------------- */

static bool is_of_model(const struct client_request *r)
{
    return r->kind == ASK_TXN && !r->heard && r->object < OBJECTS_KEPT;
}

static bool write_changes(const struct model_part *w, unsigned slot)
{
    unsigned end = w->op == KV_DELETE_RANGE ? RANGE_END(w->cell) : w->cell + 1u;
    for (unsigned cell = w->cell; cell < end; cell++)
        if (slot_shows(slot, cell))
            return true;
    return false;
}

static bool changes(const struct client_request *r, unsigned slot)
{
    for (unsigned i = 0; i < r->txn.n_writes; i++)
        if (write_changes(&r->txn.writes[i], slot))
            return true;
    return false;
}

/* Is a write of the client itself under way there? */
static bool in_doubt(const struct sim_client *k, unsigned object, unsigned slot)
{
    for (guint i = 0; i < k->requests->len; i++) {
        const struct client_request *r = g_ptr_array_index(k->requests, i);
        if (is_of_model(r) && r->object == object && changes(r, slot))
            return true;
    }
    return false;
}

static void drop_changed(struct sim_keeper *p, const struct client_request *r)
{
    for (unsigned i = 0; i < KEEPER_SLOTS; i++)
        if (changes(r, i))
            drop(&p->kept[r->object][i]);
}

void keeper_begins(struct sim_keeper *p, const struct client_request *r)
{
    if (p && is_of_model(r))
        drop_changed(p, r);
}

bool keeper_answers(struct sim_keeper *p, const struct client_request *r, struct model_reply *ret)
{
    if (!p || p->session != p->client->session || !is_of_model(r) || r->txn.n_reads == 0 ||
        r->txn.n_writes + r->txn.n_compares > 0)
        return false;
    struct sim *s = p->client->sim;
    struct model_reply reply = {0};
    bool scans = false;
    for (unsigned i = 0; i < r->txn.n_reads; i++) {
        const struct model_part *read = &r->txn.reads[i];
        const struct kept *x = &p->kept[r->object][slot_of(read)];
        struct ear *e = &p->ears[x->gid];
        if (!x->valid || x->term != e->term || x->limit != read->arg)
            return false;
        if (s->now >= e->lease_until) {
            s->counters.leases_over++;
            e->wanted = true;
            return false;
        }
        reply.reads[i] = x->read;
        scans |= read->op == KV_SCAN;
    }
    s->counters.kept_reads++;
    s->counters.kept_scans += scans;
    *ret = reply;
    return true;
}

static void name_lease(const struct sim_keeper *p, struct client_request *r)
{
    struct sim *s = p->client->sim;
    uint32_t gid = p->owners[request_shard(r) % SIM_SHARDS];
    if (r->txn.n_writes > 0 || s->now >= p->ears[gid].lease_until)
        return;
    r->lease_gid = gid;
    r->lease_term = p->ears[gid].term;
    s->counters.leased_reads++;
}

bool keeper_sends(struct sim_keeper *p, struct client_request *r)
{
    if (!p || p->left || p->session != r->session || !is_of_model(r))
        return false;
    if (r->attempts > 0) /* an answer to the first attempt may come still */
        return true;
    for (unsigned gid = 0; gid < SIM_GROUPS; gid++)
        r->terms[gid] = p->ears[gid].term;
    for (unsigned i = 0; i < KEEPER_SLOTS; i++)
        r->touched[i] = p->kept[r->object][i].touched;
    name_lease(p, r);
    return true;
}

void keeper_hears(struct sim_keeper *p, struct client_request *r, const struct msg_promised *m)
{
    struct sim *s = p->client->sim;
    CHECK(s, is_of_model(r) && m->gid < SIM_GROUPS, "client %u: a promise that it did not ask for",
          p->client->id);
    p->owners[request_shard(r) % SIM_SHARDS] = m->gid;
    if (m->term == 0) /* it does not listen to that group */
        return;
    s->counters.promises++;
    r->promised_by = m->gid;
    r->promised = m->term;
}

/* What the object's cells hold after the write, as far as it tells: a cell that it read, or put. */
static unsigned cells_after(const struct client_request *r, const struct model_reply *reply,
                            struct model_state *ret)
{
    unsigned known = 0;
    struct model_txn writes = {0};
    for (unsigned i = 0; i < r->txn.n_reads; i++) {
        const struct model_read *read = &reply->reads[i];
        unsigned cell = r->txn.reads[i].cell;
        if (r->txn.reads[i].op != KV_GET)
            continue;
        known |= 1u << cell;
        ret->cells[cell] = (struct model_cell){read->version, read->n};
        memcpy(ret->cells[cell].bytes, read->bytes, read->n);
    }
    for (unsigned i = 0; i < r->txn.n_writes; i++) {
        const struct model_part *w = &r->txn.writes[i];
        if (w->op == KV_DELETE_RANGE)
            for (unsigned cell = w->cell; cell < RANGE_END(w->cell); cell++)
                known &= ~(1u << cell);
        else if (w->op == KV_PUT || w->op == KV_DELETE)
            known |= 1u << w->cell;
        if (w->op != KV_DELETE_RANGE && known & 1u << w->cell)
            writes.writes[writes.n_writes++] = *w;
    }
    (void)model_step(ret, &writes, NULL);
    for (unsigned i = 0; i < writes.n_writes; i++) {
        struct model_cell *c = &ret->cells[writes.writes[i].cell];
        if (c->version)
            c->version = reply->versions[CELL_SHARD(writes.writes[i].cell)];
    }
    return known;
}

/* The slots that nothing was heard of since the request was sent. */
static unsigned fresh_slots(const struct sim_keeper *p, const struct client_request *r)
{
    struct sim *s = p->client->sim;
    unsigned fresh = 0;
    if (!r->promised || p->session != r->session || p->left ||
        r->promised != r->terms[r->promised_by] || r->promised != p->ears[r->promised_by].term)
        return 0;
    for (unsigned i = 0; i < KEEPER_SLOTS; i++) {
        bool same = p->kept[r->object][i].touched == r->touched[i];
        if (same && !in_doubt(p->client, r->object, i))
            fresh |= 1u << i;
        s->counters.promises_late += !same;
    }
    return fresh;
}

static void keep(struct sim_keeper *p, const struct client_request *r, unsigned slot,
                 uint64_t limit, const struct model_read *read)
{
    struct kept *x = &p->kept[r->object][slot];
    *x = (struct kept){true, r->promised_by, r->promised, x->touched, limit, *read};
}

static void keep_written(struct sim_keeper *p, const struct client_request *r, unsigned fresh,
                         const struct model_reply *reply)
{
    struct model_state after = {0};
    unsigned known = cells_after(r, reply, &after);
    for (unsigned cell = 0; cell < MODEL_CELLS; cell++) {
        const struct model_cell *c = &after.cells[cell];
        struct model_read read = {.version = c->version, .size = c->n, .n = (uint8_t)c->n};
        if (!(known & fresh & 1u << cell) || !changes(r, cell))
            continue;
        memcpy(read.bytes, c->bytes, c->n);
        keep(p, r, cell, 0, &read);
        p->client->sim->counters.kept_writes++;
    }
}

void keeper_ends(struct sim_keeper *p, const struct client_request *r,
                 const struct model_reply *reply)
{
    if (!p || !is_of_model(r))
        return;
    unsigned fresh = reply ? fresh_slots(p, r) : 0;
    drop_changed(p, r);
    for (unsigned i = 0; i < r->txn.n_reads; i++) {
        const struct model_part *read = &r->txn.reads[i];
        if (fresh & 1u << slot_of(read) && !changes(r, slot_of(read)))
            keep(p, r, slot_of(read), read->arg, &reply->reads[i]);
    }
    if (fresh)
        keep_written(p, r, fresh, reply);
}

/* --- listening -------------------------------------------------------------------------------- */

static struct sim_keeper *keeper_of(struct net_user *u)
{
    return container_of(u, struct sim_keeper, end);
}

static struct ear *ear_of(struct sim_keeper *p, const struct net_conn *nc)
{
    for (unsigned gid = 0; gid < SIM_GROUPS; gid++)
        if (p->ears[gid].conn == nc)
            return &p->ears[gid];
    return NULL;
}

static void hang_up(struct ear *e)
{
    struct net_conn *nc = e->conn;
    e->conn = NULL;
    e->greeted = e->parked = false;
    e->node = 0;
    if (nc)
        nc->net->ops->close(nc);
}

static void forget_all(struct sim_keeper *p)
{
    for (unsigned gid = 0; gid < SIM_GROUPS; gid++) {
        drop_group(p, gid);
        hang_up(&p->ears[gid]);
        p->ears[gid] = (struct ear){0};
    }
    p->left = false;
}

static void take_recalls(struct sim_keeper *p, struct ear *e, const struct msg_recalls *m)
{
    struct sim *s = p->client->sim;
    if (m->all || m->term != e->term)
        drop_group(p, m->gid);
    for (uint32_t i = 0; i < m->n_keys; i++)
        drop_key(p, m->keys[i].key);
    s->counters.recalls += m->n_keys;
    if (m->term != e->term)
        e->lease_until = 0;
    e->term = m->term;
    e->done = m->last;
    if (e->want == LISTEN_LEASE)
        e->lease_until = e->sent_at + p->lease;
}

static void take_status(struct sim_keeper *p, struct ear *e, const struct msg_status *m)
{
    struct sim *s = p->client->sim;
    CHECK(s,
          m->status == ERR_NOT_LEADER || m->status == ERR_BUSY || m->status == ERR_NO_SESSION ||
              m->status == ERR_NO_SPACE || m->status == ERR_STOPPED,
          "client %u: LISTEN is answered %s", p->client->id, err_name(m->status));
    if (m->status == ERR_BUSY || m->status == ERR_NO_SPACE)
        return;
    hang_up(e);
    e->node = m->leader <= s->n ? m->leader : 0;
}

static void on_open(struct net_user *u, struct net_conn *nc)
{
    net_user_hello(nc, HELLO_MAIN);
}

static void on_close(struct net_user *u, struct net_conn *nc)
{
    struct ear *e = ear_of(keeper_of(u), nc);
    if (!e)
        return;
    e->conn = NULL;
    e->greeted = e->parked = false;
    e->node = 0;
}

/* A client that sleeps reads nothing; what came is lost, and must be told again. */
static void on_frame(struct net_user *u, struct net_conn *nc, const struct frame *f)
{
    struct sim_keeper *p = keeper_of(u);
    struct ear *e = ear_of(p, nc);
    struct arena a = {0};
    struct msg_recalls recalls;
    struct msg_status status;
    if (!e || p->left)
        return;
    if (f->type == MSG_hello) {
        e->greeted = true;
    } else if (e->parked && f->id == e->id) {
        e->parked = false;
        if (p->client->sim->now < p->client->asleep_until)
            return;
        if (f->type == MSG_recalls && dec_recalls(f->body, &a, &recalls) == 0)
            take_recalls(p, e, &recalls);
        else if (f->type == MSG_status && dec_status(f->body, &a, &status) == 0)
            take_status(p, e, &status);
        else
            sim_fail(p->client->sim, "client %u: a malformed answer of type %u", p->client->id,
                     f->type);
    }
    arena_finish(&a);
}

static void listen_to(struct sim_keeper *p, struct ear *e, uint32_t gid, enum listen_want want)
{
    struct sim *s = p->client->sim;
    const struct msg_listen m = {
        .client = p->session, .gid = gid, .term = e->term, .done = e->done, .want = (uint8_t)want};
    struct enc out = {0};
    e->id = ++p->last_id;
    e->sent_at = s->now;
    e->parked = true;
    e->want = want;
    e->wanted = false;
    FRAME(&out, listen, e->id, &m);
    e->conn->net->ops->send(e->conn, enc_view(&out));
    enc_finish(&out);
}

static void ear_run(struct sim_keeper *p, struct ear *e, uint32_t gid)
{
    struct sim *s = p->client->sim;
    if (e->conn && e->parked && e->want == LISTEN_LEASE && s->now - e->sent_at > SILENCE)
        hang_up(e);
    if (!e->conn) {
        if (e->node == 0)
            e->node = 1 + (unsigned)rng_below(&s->reads_rng, s->n);
        e->conn = net_user_dial(s, &p->end, e->node);
    }
    if (!e->greeted)
        return;
    if (e->parked && e->want == LISTEN_IDLE && e->wanted) {
        s->counters.ears_woken++;
        listen_to(p, e, gid, LISTEN_LEASE);
    } else if (!e->parked) {
        bool idle = !e->wanted && rng_below(&s->reads_rng, 8) == 0;
        listen_to(p, e, gid, idle ? LISTEN_IDLE : LISTEN_LEASE);
    }
}

void keeper_run(struct sim_keeper *p)
{
    if (!p)
        return;
    if (p->session != p->client->session) {
        forget_all(p);
        p->session = p->client->session;
    }
    for (unsigned gid = 0; p->session && !p->left && gid <= p->client->sim->profile.groups; gid++)
        ear_run(p, &p->ears[gid], gid);
}

void keeper_leaves(struct sim_keeper *p)
{
    if (!p || p->left || p->session != p->client->session)
        return;
    for (unsigned gid = 0; gid < SIM_GROUPS; gid++) {
        struct ear *e = &p->ears[gid];
        drop_group(p, gid);
        if (!e->greeted)
            continue;
        listen_to(p, e, gid, LISTEN_LEAVE);
        p->client->sim->counters.ears_gone++;
    }
    p->left = true;
}

/* --- life ------------------------------------------------------------------------------------- */

uint64_t keeper_lease(struct sim *s)
{
    uint64_t lease = CALLBACK_LEASE_MS * 980 / 1000 - 20, off = s->profile.drift_ppm;
    if (off <= 200000 - CLOCK_OFF)
        return lease * (1000000 - CLOCK_OFF + rng_below(&s->reads_rng, 2 * CLOCK_OFF + 1));
    return MS(lease) * 1000 / (1000 + off / 1000);
}

struct sim_keeper *keeper_create(struct sim_client *k)
{
    if (!k->sim->profile.keepers || k->anywhere)
        return NULL;
    struct sim_keeper *p = g_new0(struct sim_keeper, 1);
    p->end = (struct net_user){ROLE_CLIENT, on_open, on_frame, on_close};
    p->client = k;
    p->lease = keeper_lease(k->sim);
    return p;
}

void keeper_destroy(struct sim_keeper *p)
{
    g_free(p);
}
