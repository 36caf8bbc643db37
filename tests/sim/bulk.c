/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/bulk.h"
#include "cluster/node/impl.h"
#include "cluster/node/replica/group.h"
#include "cluster/node/replica/table.h"
#include "tests/sim/arranger.h"
#include "tests/sim/uneven.h"

#define STEP        MS(20)
#define PATIENCE    SEC(20)
#define DRAWN_BYTES MIB(12) /* by all writers of a drawn run; they cost most of its time */
/* A move copies the whole value again after each small write, so it does not catch up. */
#define CONTENDED_OFFSET KIB(160)

/* --- writers ---------------------------------------------------------------------------------- */

static void ignore_value(struct sim_client *k, struct client_request *r,
                         const struct msg_txn_reply *m)
{
}

/* Of a key that nobody has read before. */
static void make_read(struct client_request *r, unsigned shard)
{
    r->heard = ignore_value;
    r->own.n_reads = 1;
    r->own.reads = arena_array(&r->memory, 1, sizeof(*r->own.reads));
    r->own.reads[0] = (struct kv_read){
        .op = KV_GET, .key = request_command_key(&r->memory, r->number * SIM_SHARDS + shard)};
}

static void write_more(struct bulk_writer *w)
{
    struct sim_client *k = w->client;
    if (w->under_way == 0)
        w->answered_at = k->sim->now;
    while (w->under_way < w->window && k->session > 0 && k->sim->now >= k->asleep_until) {
        struct client_request *r = request_new(k, ASK_TXN);
        r->ballast = w->bytes;
        r->ballast_shard = w->shard;
        r->ballast_offset = k->sim->profile.contention ? CONTENDED_OFFSET : 0;
        if (w->bytes == 0)
            make_read(r, w->shard);
        w->under_way++;
        client_ask(k, r);
    }
}

static void on_done(struct sim_client *k, struct client_request *r, const struct model_reply *reply)
{
    struct bulk_writer *w = k->user;
    if (r->ballast != w->bytes)
        return;
    w->under_way--;
    if (!reply)
        return;
    w->answers++;
    w->written += w->bytes;
    w->answered_at = k->sim->now;
    if (w->window > 1)
        write_more(w);
}

static void follow_leaders(struct sim_client *k)
{
    struct sim *s = k->sim;
    for (guint i = 0; i < k->requests->len; i++) {
        struct client_request *r = g_ptr_array_index(k->requests, i);
        const unsigned shard = request_shard(r);
        const unsigned leader =
            host_leader_of(s, shard < SIM_SHARDS ? check_owner_of(s, shard) : 0);
        if (leader == 0)
            continue;
        *(shard < SIM_SHARDS ? &k->leads[shard] : &k->target) = leader;
        r->sent &= r->sent_to == leader;
    }
}

static void writer_run(struct sim *s, struct event *e)
{
    struct bulk_writer *w = g_ptr_array_index(s->writers, (guint)e->life);
    w->client->leads[w->shard] = host_leader_of(s, check_owner_of(s, w->shard));
    follow_leaders(w->client);
    write_more(w);
    w->longest_gap = MAX(w->longest_gap, s->now - w->answered_at);
    sim_post(s, g_memdup2(e, sizeof(*e)), STEP);
}

struct bulk_writer *bulk_add(struct sim *s, unsigned machine, uint32_t bytes)
{
    struct sim_client *k = client_add(s);
    struct bulk_writer *w = g_new(struct bulk_writer, 1);
    struct event *e = EVENT_NEW(struct event, writer_run);
    *w = (struct bulk_writer){.client = k, .shard = BALLAST_SHARD, .bytes = bytes};
    k->end.machine = machine;
    k->ops_left = 0;
    k->patience = PATIENCE;
    k->on_done = on_done;
    k->user = w;
    e->life = s->writers->len; /* of nobody's node */
    g_ptr_array_add(s->writers, w);
    sim_post(s, e, rng_below(&s->client_rng, STEP));
    return w;
}

void bulk_last(struct sim *s)
{
    for (guint i = 0; i < s->writers->len; i++) {
        struct bulk_writer *w = g_ptr_array_index(s->writers, i);
        w->window = 0;
    }
}

void bulk_count(struct sim_node *sn)
{
    struct sim_counters *c = &sn->sim->counters;
    struct node_counters *from = &sn->node->counters;
    c->waits_session += from->stages[STAGE_SESSION].waits;
    c->waits_new_leader += from->stages[STAGE_NEW_LEADER].waits;
    c->waits_disk_read += from->stages[STAGE_DISK_READ].waits;
    c->waits_window += from->stages[STAGE_WINDOW].waits;
    c->waits_shard_move += from->stages[STAGE_SHARD_MOVE].waits;
    c->waits_turn += from->stages[STAGE_TURN].waits;
    c->waits_invalidation += from->stages[STAGE_INVALIDATION].waits;
    c->waits_lock += from->stages[STAGE_LOCK].waits;
    c->control_frames += from->control_frames_sent;
    c->relayed += from->relayed_bytes > 0;
    c->chains_aborted += from->chains_aborted;
    memset(from->stages, 0, sizeof(from->stages));
    from->control_frames_sent = 0;
    from->relayed_bytes = from->chains_aborted = 0;
}

/* --- drawn runs ------------------------------------------------------------------------------- */

static bool is_drawn(const struct sim *s)
{
    return !s->options.profile && s->features & SIM_SEED_BULK;
}

void bulk_draw(struct sim *s)
{
    struct profile *p = &s->profile;
    struct rng *r = &s->reads_rng;
    if (!is_drawn(s))
        return;
    const uint64_t limits = rng_below(r, 6);
    p->link_rate = limits == 0 ? 0 : MIB(1) + rng_below(r, MIB(2));
    p->disk_rate = limits >= 2 ? 0 : MIB(1) + rng_below(r, MIB(4));
    p->fault_time = SEC(8) + rng_below(r, SEC(8));
    p->big_values = KIB(20);
    p->segment_bytes = KIB(512);
    if (p->snap_chunk > 0) /* or a state transfer would outlast the run */
        p->snap_chunk = p->snap_tick = KIB(40);
    if (s->options.nodes == 0 && rng_below(r, 2))
        p->nodes = 3;
    if (rng_below(r, 4) > 0) { /* a chain forms only while little goes wrong */
        p->raft_drop /= 20;
        p->raft_reorder /= 20;
        p->conn_break /= 10;
        p->fault_pause = MAX(p->fault_pause, SEC(1));
    }
    trace_line(s, "links of %u KiB/s, disks of %u KiB/s", (unsigned)(p->link_rate / KIB(1)),
               (unsigned)(p->disk_rate / KIB(1)));
}

static void burst_run(struct sim *s, struct event *e)
{
    struct rng *r = &s->reads_rng;
    if (s->quiet)
        return;
    for (guint i = 0; i < s->writers->len; i++) {
        struct bulk_writer *w = g_ptr_array_index(s->writers, i);
        const bool pauses = w->written > DRAWN_BYTES / s->writers->len || rng_below(r, 5) == 0;
        w->window = pauses ? 0 : 2 + (unsigned)rng_below(r, 12 / s->writers->len);
    }
    sim_post(s, EVENT_NEW(struct event, burst_run), rng_below(r, SEC(2)));
}

static bool is_moving(struct sim *s, unsigned shard)
{
    const uint32_t gid = check_owner_of(s, shard);
    const unsigned leader = host_leader_of(s, gid);
    const struct group *g = leader ? node_group(sim_node(s, leader)->node, gid) : NULL;
    return g && g->kv && kv_shard(g->kv, shard)->state == SHARD_MOVING;
}

/* The writers save their bytes for the times when they can be throttled. In the first
 * configuration, their shard would wait for many other moves. */
static void write_during_moves(struct sim *s, struct event *e)
{
    if (s->quiet)
        return;
    for (guint i = 0; i < s->writers->len; i++) {
        struct bulk_writer *w = g_ptr_array_index(s->writers, i);
        const bool writes = w->written == 0 || (s->arranger->num > 1 && is_moving(s, w->shard));
        w->window = writes && w->written < DRAWN_BYTES / s->writers->len ? 3 : 0;
    }
    sim_post(s, EVENT_NEW(struct event, write_during_moves), STEP);
}

void bulk_init(struct sim *s)
{
    struct rng *r = &s->reads_rng;
    s->writers = g_ptr_array_new_with_free_func(g_free);
    if (!is_drawn(s))
        return;
    if (s->profile.contention) {
        bulk_add(s, 0, KIB(8))->shard = SIM_CONTENDED_SHARD;
        bulk_add(s, 0, rng_below(r, 2) ? KIB(16) : KIB(64))->shard = SIM_CONTENDED_SHARD;
        sim_post(s, EVENT_NEW(struct event, write_during_moves), SEC(1));
        return;
    }
    for (uint64_t n = rng_below(r, 3) ? 1 : 2 + rng_below(r, 3); n > 0; n--) {
        const unsigned machine = (unsigned)rng_below(r, s->n + 1);
        bulk_add(s, machine, (uint32_t)(KIB(64) + rng_below(r, KIB(256))));
    }
    sim_post(s, EVENT_NEW(struct event, burst_run), SEC(1));
    uneven_begin(s);
}

void bulk_finish(struct sim *s)
{
    g_ptr_array_free(s->writers, TRUE);
}
