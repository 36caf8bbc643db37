/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/snapshot/reclaim.h"

#include "cluster/base/proto/counters.h"
#include "cluster/kv/meta/snapshot_catalog.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/request.h"
#include "cluster/node/link/route.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/damaged_inputs.h"
#include "cluster/node/replica/pace.h"

#define REST_PER_SWEEP 2

struct reclaim {
    uint64_t ask;        /* for the entry in the log; 0: there is none */
    enum kv_command cmd; /* that entry's */
    uint64_t asked_ns;   /* when it was proposed */
    uint64_t resume_ns;  /* while clients write, the next sweep waits until then */
    bool check;          /* bodies and marks are to be looked at */
    bool sweep;          /* a shard may need a sweep */
    unsigned shard;      /* the one that was swept last */

    struct group *group;
    struct prefetch inputs;      /* of the next sweep */
    bool unreadable[SHARDS_MAX]; /* these are passed over until the next housekeeping */

    raft_index first_mark; /* a MARK that overtakes writes; 0: it is applied */
    uint64_t marked_ns;    /* when it was */
};

static uint64_t now_ns(const struct group *g)
{
    return g->node->env.mono_ns(g->node->env.ctx);
}

static bool serves(const struct group *g, unsigned shard)
{
    return shard_served(kv_shard(g->kv, shard));
}

/* As this node's replica of group 0 has it. The caller frees it. */
static struct snapshot_catalog *local_catalog(struct node *n)
{
    const struct group *g0 = node_group(n, 0);
    struct snapshot_catalog *c = g_new(struct snapshot_catalog, 1);
    if (g0 && g0->kv)
        kv_snapshot_catalog(g0->kv, c);
    else
        snapshot_catalog_read(NULL, 0, c);
    return c;
}

/* --- the leader's entries --------------------------------------------------------------------- */

static ask_done on_applied;

static void propose(struct group *g, enum kv_command cmd, struct bytes body)
{
    struct request *r = ask_self(g->node, on_applied, g);
    if (!r)
        return;
    g->reclaim->ask = r->id;
    g->reclaim->cmd = cmd;
    g->reclaim->asked_ns = now_ns(g);
    (void)group_propose(g, cmd, body, r); /* an error is answered */
}

/* Each of these returns true if it had work. */
static bool switch_bodies_on(struct group *g)
{
    for (unsigned i = 0; i < g->node->config.shards; i++)
        if (serves(g, i) && !kv_stores_bodies(g->kv, i)) {
            propose(g, KV_CMD_BODIES, BYTES_NONE);
            return true;
        }
    return false;
}

/* Shards have nearly the same marks, so the first one that has any to drop speaks for all. */
static bool drop_marks(struct group *g)
{
    CLEANUP(enc_finish) struct enc e = {0};
    g_autofree struct snapshot_catalog *catalog = NULL;
    struct mark_id gone[MARKS_MAX];
    struct msg_mark_drop m = {.marks = gone};

    for (unsigned i = 0; i < g->node->config.shards && m.n_marks == 0; i++) {
        unsigned n = 0;
        const struct kv_mark *marks = serves(g, i) ? kv_marks(g->kv, i, &n) : NULL;
        if (n > 0 && !catalog)
            catalog = local_catalog(g->node);
        for (unsigned k = 0; k < n && m.n_marks < MARKS_MAX; k++)
            if (snapshot_is_gone(catalog, marks[k].snapshot))
                gone[m.n_marks++] = (struct mark_id){marks[k].snapshot};
    }
    if (m.n_marks == 0)
        return false;
    enc_mark_drop(&e, &m);
    propose(g, KV_CMD_MARK_DROP, enc_view(&e));
    return true;
}

/* 0: the shard needs a sweep, and this replica could apply it (../replica/damaged_inputs.h). STORE_MISS: its
 * inputs are being read. */
static int check_sweep(struct group *g, unsigned shard)
{
    struct reclaim *h = g->reclaim;

    if (!serves(g, shard) || !kv_sweep_due(g->kv, shard) || h->unreadable[shard])
        return -ERR_NOT_FOUND;
    int err = kv_try_sweep_inputs(g->kv, &h->inputs, shard);
    if (err == STORE_MISS) {
        prefetch_start(&h->inputs, false);
        return err;
    }
    prefetch_clear(&h->inputs);
    h->unreadable[shard] = err < 0;
    return damage_read_failed(g, err);
}

/* The shards take turns, so one that needs pass after pass does not starve the others. */
static bool sweep(struct group *g)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct reclaim *h = g->reclaim;
    unsigned shards = g->node->config.shards;

    if (h->inputs.n_pending > 0)
        return true;
    for (unsigned i = 0; i < shards; i++) {
        const unsigned shard = (h->shard + 1) % shards;
        int err = check_sweep(g, shard);
        if (err == STORE_MISS)
            return true;
        h->shard = shard;
        if (err == 0) {
            enc_sweep(&e, &(struct msg_sweep){(uint16_t)shard});
            propose(g, KV_CMD_SWEEP, enc_view(&e));
            return true;
        }
    }
    return false;
}

static void reclaim_work(struct group *g)
{
    struct reclaim *h = g->reclaim;
    if (!h || h->ask || !level_floor_is_passed(g->node) || !group_is_leader(g))
        return;
    /* At once, for what is written before stays in blob files. */
    if (!kv_has_pages(g->kv)) {
        h->check = true;
        propose(g, KV_CMD_PAGES, BYTES_NONE);
        return;
    }
    if (h->check && (switch_bodies_on(g) || drop_marks(g)))
        return;
    h->check = false;
    if (h->sweep && (now_ns(g) >= h->resume_ns || !pace_has_writers(g->node)))
        h->sweep = sweep(g);
}

static void on_fetched(struct prefetch *p)
{
    struct group *g = container_of(p, struct reclaim, inputs)->group;

    if (!g->node->ending)
        reclaim_work(g);
}

static void on_applied(void *ctx, int err, unsigned type, struct bytes body)
{
    struct group *g = ctx;
    struct reclaim *h = g->reclaim;
    uint64_t now = now_ns(g);

    h->ask = 0;
    h->resume_ns = now + REST_PER_SWEEP * (now - h->asked_ns);
    if (err == 0)
        reclaim_work(g);
    else if (err != -ERR_BUSY) /* BUSY may be a full log, too: so more waits for the next tick */
        h->check = h->sweep = false;
}

/* --- first marks ------------------------------------------------------------------------------ */

/* Whether a shard of the group has no marks now, or may have none once the log is applied. */
static bool may_lack_marks(const struct group *g)
{
    unsigned n = 1;
    for (unsigned shard = 0; shard < g->node->config.shards && n > 0; shard++)
        if (serves(g, shard))
            (void)kv_marks(g->kv, shard, &n);
    return n == 0 || (g->reclaim->ask && g->reclaim->cmd == KV_CMD_MARK_DROP);
}

void reclaim_mark_logged(struct group *g)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    if (s.last > g->applied && may_lack_marks(g) && inputs_checks_inline(g))
        g->reclaim->first_mark = s.last;
}

bool reclaim_mark_overtakes(const struct group *g, const struct request *r)
{
    return g->reclaim && (g->reclaim->first_mark > 0 || r->began_ns < g->reclaim->marked_ns);
}

static void reclaim_applied(struct group *g)
{
    struct reclaim *h = g->reclaim;
    if (h && h->first_mark > 0 && g->applied >= h->first_mark) {
        h->first_mark = 0;
        h->marked_ns = now_ns(g);
    }
}

/* --- the part --------------------------------------------------------------------------------- */

static void reclaim_house(struct group *g)
{
    if (!g->reclaim)
        return;
    g->reclaim->check = g->reclaim->sweep = true;
    memset(g->reclaim->unreadable, 0, sizeof(g->reclaim->unreadable));
}

static void reclaim_shard_changed(struct group *g, unsigned shard)
{
    reclaim_house(g);
}

static void history_destroy(struct group *g)
{
    if (!g->reclaim)
        return;
    ask_drop(g->node, g->reclaim->ask);
    prefetch_clear(&g->reclaim->inputs);
    g_free(TAKE(g->reclaim));
}

static void reclaim_lead(struct group *g)
{
    history_destroy(g);
    if (!g->leading)
        return;
    g->reclaim = g_new(struct reclaim, 1);
    *g->reclaim = (struct reclaim){.group = g, .inputs = {&g->node->prefetcher, on_fetched}};
    reclaim_house(g);
}

const struct replica_part reclaim_part = {
    .destroy = history_destroy,
    .tick = reclaim_work,
    .house = reclaim_house,
    .applied = reclaim_applied,
    .lead = reclaim_lead,
    .shard_changed = reclaim_shard_changed,
};

/* --- sizes ------------------------------------------------------------------------------------ */

/* Serves both kinds of request about a shard's history; `type` says which. */
static int answer_held(struct conn *c, uint64_t id, unsigned type, struct bytes body,
                       const struct msg_history_list *m)
{
    struct node *n = c->node;
    uint64_t numbers[SNAPSHOTS_MAX];
    struct kv_held held;

    size_t count = m->numbers.n / 8;
    if (m->shard >= n->config.shards || m->numbers.n % 8 != 0 || count > SNAPSHOTS_MAX)
        return -ERR_INVALID;
    struct group *g = route_shard_group(n, m->shard);
    if (!g)
        return route_elsewhere(c, id, m->shard);
    if (!group_is_leader(g) || !g->leading) {
        group_refuse(g, c, id);
        return 0;
    }
    for (size_t i = 0; i < count; i++)
        numbers[i] = get_le64(m->numbers.p + 8 * i);
    const struct kv_held_query query = {m->shard, numbers, count, m->cursor, m->prefix};
    int err = kv_history_held(g->kv, cold_read_prefetch(g), &query, &n->scratch, &held);
    if (err == STORE_MISS)
        return cold_read_park_frame(g, c, id, type, body);
    if (err < 0)
        return err;
    if (type == MSG_snapshot_usage) {
        const struct msg_snapshot_usage_reply reply = {.bytes = held.bytes, .next = held.next};
        CONN_ANSWER(n, c->token, snapshot_usage_reply, id, &reply);
    } else {
        const struct msg_history_sums reply = {
            .next = held.next, .sums = held.sums, .n_sums = held.n_sums};
        CONN_ANSWER(n, c->token, history_sums, id, &reply);
    }
    return 0;
}

int serve_snapshot_usage(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_snapshot_usage m;

    if (dec_snapshot_usage(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return answer_held(c, id, MSG_snapshot_usage, body,
                       &(struct msg_history_list){m.shard, m.numbers, m.cursor});
}

int serve_history_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_history_list m;

    if (dec_history_list(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return answer_held(c, id, MSG_history_list, body, &m);
}

void reclaim_counters(struct node *n, struct counter_list *list)
{
    g_autofree struct snapshot_catalog *c = local_catalog(n);
    uint64_t stored = 0, led = 0, sweeps = 0, scheduled_s = 0;

    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        for (unsigned shard = 0; g->kv && shard < n->config.shards; shard++) {
            if (!serves(g, shard))
                continue;
            uint64_t bytes = kv_history_bytes(g->kv, shard);
            stored += bytes;
            led += g->leading ? bytes : 0;
            sweeps += kv_sweep_due(g->kv, shard);
        }
    }
    for (unsigned i = 0; i < c->n; i++)
        if (c->all[i].kind == SNAPSHOT_SCHEDULED)
            scheduled_s = c->all[i].time / 1000000000;
    counter_add(list, COUNTER_user_snapshots, c->n);
    counter_add(list, COUNTER_history_bytes, stored);
    counter_add(list, COUNTER_history_led_bytes, led);
    counter_add(list, COUNTER_history_sweeps_due, sweeps);
    counter_add(list, COUNTER_schedule_taken, scheduled_s);
    counter_add(list, COUNTER_schedule_failing, c->failing_since_s > 0);
}
