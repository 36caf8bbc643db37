/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/shard/import.h"
#include "cluster/node/balance/balancer.h"
#include "cluster/node/balance/move_batch.h"
#include "cluster/node/fence.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/request.h"
#include "cluster/node/part.h"
#include "cluster/node/shard/import_copy.h"
#include "cluster/node/shard/export.h"

/* So many shards come at once: while one waits, the others use the disk, and more would not use it
 * better. Shards whose old owner does not answer are not counted, but then no other shard of that
 * owner begins to come (is_stuck). */
#define IMPORTS_MAX  4
#define IMPORTS_TOLD 16 /* what GROUP_STATUS has room for */
#define STEP_MS      5000
#define AGAIN_MS     500
/* After so long without a pull, the old owner no longer slows the shard's writers (write_throttle.h). */
#define CLOSE_AGAIN_MS 700
/* Transactions over several groups wait while a shard is closed. So it is closed for so long at
 * most, even if a prepared transaction still holds up the freeze; then it is open for OPEN_MS. */
#define CLOSED_MS 1000
#define OPEN_MS   10000
/* DELETEs that are in flight at once. Each deletes about 1 MiB. */
#define DELETES_MAX 64
/* Writers wait for the copying (write_throttle.h), so there are seldom more than ten. */
#define PASSES_MAX 32
/* A pass that copied so little was short: it is about one file block. */
#define SHORT_BYTES KIB(72)
/* Once this part of the pages (of UINT16_MAX) has come, the size of the shard can be estimated. A
 * smaller part says little: the old owner's store measures it in blocks of references, and the
 * values behind one block are some 10 MB. */
#define PART_TELLS (UINT16_MAX / 64)

enum step {
    STEP_BEGIN,
    STEP_PULL, /* the pages, or a pass */
    STEP_CLOSE,
    STEP_FREEZE,
    STEP_INSTALL,
    STEP_DELETE,
    STEP_MOVED,
    STEP_NONE, /* over; the import is forgotten once group 0's state here says so, too */
};

/* One shard that comes. */
struct import {
    struct imports *all;
    unsigned shard;
    uint64_t num; /* of the configuration that wants it */
    uint32_t from;
    bool stuck;         /* nobody has answered its last step */
    bool held_up;       /* it was closed in vain, and is open for a while */
    uint64_t closed_at; /* tick */
    enum step step;     /* under way, or next */
    uint64_t ask;       /* 0: none is under way */
    uint64_t again_at;  /* tick */
    uint64_t bytes;     /* taken since this leader began */
    uint16_t began;     /* the part of the pages that had come before, of UINT16_MAX */
    uint64_t earlier;   /* about so many bytes had come before */
    uint64_t expected;  /* about so many there will be in all; 0: not known yet */
    unsigned n_passes;
    uint64_t pass_bytes; /* of this pass, so far */
    bool caught_up;
    struct import_copy copy;
    struct delay_window deletes;
    struct pace_step deleting;
};

struct imports {
    struct group *group;
    GPtrArray *all;   /* struct import */
    unsigned n_taken; /* by this leadership, of configuration `taken_num`; not told yet */
    uint64_t taken_num;
    uint64_t seen_num;      /* the last configuration for which shards began to come */
    uint64_t seen_at;       /* the entry that group 0 had applied here when they began */
    bool dropping;          /* a part of a shard lies here that does not come after all */
    uint64_t drop_index;    /* of the shard's state when the last DROP was proposed */
    uint64_t drop_again_at; /* tick */
};

static void import_destroy(void *import)
{
    struct import *k = import;
    ask_drop(k->all->group->node, k->ask);
    import_copy_finish(&k->copy);
    g_free(k);
}

static void imports_create(struct group *g)
{
    struct imports *t = g_new0(struct imports, 1);
    t->group = g;
    t->all = g_ptr_array_new_with_free_func(import_destroy);
    g->imports = t;
}

/* Logs one line for all shards of a configuration, for there may be hundreds. */
static void tell_taken(struct imports *t)
{
    struct group *g = t->group;
    if (t->n_taken > 0)
        node_log(g->node, LOG_INFO, "took gid=%u shards=%u config=%" G_GUINT64_FORMAT, g->gid,
                 t->n_taken, t->taken_num);
    t->n_taken = 0;
}

static void imports_yield(struct group *g)
{
    struct imports *t = g->imports;
    g_ptr_array_set_size(t->all, 0);
    tell_taken(t);
}

static void imports_destroy(struct group *g)
{
    struct imports *t = g->imports;
    if (!t)
        return;
    imports_yield(t->group);
    g_ptr_array_free(t->all, TRUE);
    g_free(t);
}

/* Leaves out shards whose old owner does not answer, or could not freeze them. */
static unsigned imports_under_way(const struct imports *t)
{
    unsigned n = 0;
    for (guint i = 0; i < t->all->len; i++) {
        const struct import *k = g_ptr_array_index(t->all, i);
        n += k->step != STEP_NONE && !k->stuck && !k->held_up;
    }
    return n;
}

static enum take_phase phase_of(const struct import *k)
{
    if (k->step == STEP_DELETE || k->step == STEP_MOVED)
        return TAKE_DELETES_OLD;
    return k->caught_up ? TAKE_HANDS_OVER : TAKE_COPIES;
}

void imports_status(const struct imports *t, struct arena *a, struct group_status *ret)
{
    ret->takes = arena_array(a, IMPORTS_TOLD, sizeof(*ret->takes));
    for (guint i = 0; i < t->all->len && ret->n_takes < IMPORTS_TOLD; i++) {
        const struct import *k = g_ptr_array_index(t->all, i);
        if (k->step != STEP_NONE)
            ret->takes[ret->n_takes++] =
                (struct shard_take){(uint16_t)k->shard, k->from, (uint8_t)phase_of(k),
                                    k->earlier + k->bytes, k->expected};
    }
}

/* --- steps ------------------------------------------------------------------------------------ */

static void on_import_done(void *ctx, int err, unsigned type, struct bytes body);

static const struct kv_shard *shard_here(const struct import *k)
{
    return kv_shard(k->all->group->kv, k->shard);
}

/* Where the move begins, or goes on if another leader began it, as the state here tells. That
 * leader may have closed the shard: BEGIN opens it again. */
static enum step import_first(const struct import *k)
{
    const struct kv_shard *s = shard_here(k);
    return s->num == k->num && s->state == SHARD_OWNED ? STEP_DELETE : STEP_BEGIN;
}

static uint64_t send_to_old(struct import *k, enum kv_command cmd)
{
    struct group *g = k->all->group;
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_shard_move m = {(uint16_t)k->shard, k->num, g->gid};
    enc_shard_move(&e, &m);
    return ask_command(g->node, k->from, cmd, enc_view(&e), STEP_MS, on_import_done, k);
}

/* The step is an entry of the old owner. */
static void ask_old(struct import *k, enum kv_command cmd)
{
    k->ask = send_to_old(k, cmd);
}

/* Each DELETE goes on where the one before it ended. So many can share a commit, and only the answer
 * to the last one matters. */
static void delete_old(struct import *k)
{
    struct node *n = k->all->group->node;
    if (k->deleting.amount > 0 && !pace_is_copy_time(n, import_copy_share(&k->copy)))
        return;
    k->deleting = pace_step_begin(n, &k->deletes, k->deletes.size);
    for (uint64_t i = 1; i < k->deleting.amount; i++)
        ask_drop(n, send_to_old(k, KV_CMD_MOVE_DELETE));
    ask_old(k, KV_CMD_MOVE_DELETE);
}

/* The step is an entry of this group. */
static void log_here(struct import *k, enum kv_command cmd, struct bytes body)
{
    struct group *g = k->all->group;
    struct request *r = ask_self(g->node, on_import_done, k);
    if (!r) {
        k->again_at = g->node->now + TICKS(AGAIN_MS);
        return;
    }
    k->ask = r->id;
    if (group_propose(g, cmd, body, r) == 0)
        return;
    ask_drop(g->node, k->ask); /* not logged: nobody will hear of it */
    k->ask = 0;
    k->again_at = g->node->now + 1;
}

/* INSTALL waits until this group has heard of all sessions that the old owner knows to have ended.
 * It also waits for those that ended while this group had no shard: at that time nobody waited for
 * the group to hear of them. */
static void log_install(struct import *k)
{
    struct group *g = k->all->group;
    const uint64_t as_of = MAX(k->copy.as_of, k->all->seen_at);
    if (!fence_reaches(g, as_of)) {
        k->again_at = g->node->now + 1;
        return;
    }
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_shard_install m = {(uint16_t)k->shard, k->num, k->copy.time, as_of};
    enc_shard_install(&e, &m);
    log_here(k, KV_CMD_MOVE_INSTALL, enc_view(&e));
}

static void tell_moved(struct import *k)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct shard_id shard = {(uint16_t)k->shard};
    const struct msg_config_moved m = {.num = k->num, .n_shards = 1, .shards = &shard};
    enc_config_moved(&e, &m);
    k->ask =
        ask_command(k->all->group->node, 0, KV_CMD_MOVED, enc_view(&e), STEP_MS, on_import_done, k);
}

/* The planner's moves are in no hurry, so none of them leaves a shard with fewer live copies. */
static bool awaits_replica(const struct group *g)
{
    const struct group *g0 = node_group(g->node, 0);
    if (!g0->kv || !balancer_owns_config(g0))
        return false;
    struct raft_progress_view all[RAFT_MEMBERS_MAX];
    const unsigned n = raft_get_progress(g->raft, all, ARRAY_LEN(all));
    unsigned copies = 1;
    for (unsigned i = 0; i < n; i++)
        copies += all[i].id != g->node->config.id && all[i].voter && all[i].caught_up;
    return copies < move_batch_copies_due(g0, g->gid);
}

static void import_try_again(struct import *k, int err);

static void import_step(struct import *k)
{
    switch (k->step) {
    case STEP_BEGIN:
        ask_old(k, KV_CMD_MOVE_BEGIN);
        break;
    case STEP_PULL:
        k->copy.catches_up = k->n_passes > 0;
        import_copy_start(&k->copy);
        break;
    case STEP_CLOSE:
        if (awaits_replica(k->all->group))
            import_try_again(k, -ERR_BUSY);
        else
            ask_old(k, KV_CMD_MOVE_CLOSE);
        break;
    case STEP_FREEZE:
        ask_old(k, KV_CMD_MOVE_FREEZE);
        break;
    case STEP_INSTALL:
        log_install(k);
        break;
    case STEP_DELETE:
        delete_old(k);
        break;
    case STEP_MOVED:
        tell_moved(k);
        break;
    case STEP_NONE:
        break;
    }
}

/* --- answers ---------------------------------------------------------------------------------- */

/* Is it time to close the shard? After PASSES_MAX it is in any case, for other moves wait. */
static bool has_caught_up(struct import *k, const struct msg_shard_piece *p)
{
    bool whole = k->n_passes > 0; /* else it is the pages, or a pass whose beginning was not seen */
    k->n_passes += p->ends_pass;
    k->pass_bytes += piece_bytes(p);
    if (!p->ends_pass)
        return false;
    bool is_short = whole && k->pass_bytes <= SHORT_BYTES;
    k->pass_bytes = 0;
    return is_short || k->n_passes >= PASSES_MAX;
}

/* The shard is open again, or will be, so passes are counted anew. */
static void copy_again(struct import *k)
{
    k->caught_up = false;
    k->n_passes = 0;
    k->pass_bytes = 0;
}

/* Estimates sizes from what has come since this leader began: the pages that came before, and those
 * that are still to come, are taken to be like it. */
static void import_count(struct import *k, const struct msg_shard_piece *p)
{
    if (k->bytes == 0)
        k->began = p->before;
    unsigned come = p->before - MIN(p->before, k->began), left = UINT16_MAX - p->before;
    if (come >= PART_TELLS) {
        k->earlier = k->bytes * k->began / come;
        k->expected = k->earlier + k->bytes + k->bytes * left / come + piece_bytes(p);
    }
    k->bytes += piece_bytes(p);
    if (k->expected > 0)
        k->expected = MAX(k->expected, k->earlier + k->bytes);
}

static void on_piece(struct import_copy *c, const struct msg_shard_piece *p)
{
    struct import *k = container_of(c, struct import, copy);
    k->stuck = false;
    import_count(k, p);
    k->caught_up |= has_caught_up(k, p);
    c->is_frozen |= p->frozen; /* a leader before this one froze it; or see import_open_again */
    if (c->is_frozen)
        k->again_at = 0;
}

static void on_copied(struct import_copy *c, int err)
{
    on_import_done(container_of(c, struct import, copy), err, 0, BYTES_NONE);
}

static enum step after_pass(struct import *k)
{
    if (import_copy_has_all(&k->copy))
        return import_first(k) == STEP_DELETE ? STEP_DELETE : STEP_INSTALL;
    if (k->all->group->node->now < k->again_at)
        import_copy_end_turn(&k->copy);
    return k->caught_up && !k->copy.is_frozen ? STEP_CLOSE : STEP_PULL;
}

static enum step import_next(struct import *k)
{
    switch (k->step) {
    case STEP_BEGIN:
        return STEP_PULL;
    case STEP_FREEZE:
        k->copy.is_frozen = true;
        return STEP_PULL;
    case STEP_PULL:
        return after_pass(k);
    case STEP_CLOSE:
        k->held_up = false;
        k->closed_at = k->all->group->node->now;
        return STEP_FREEZE;
    case STEP_INSTALL:
        import_copy_end_turn(&k->copy);
        return STEP_DELETE;
    case STEP_DELETE:
        return STEP_MOVED;
    case STEP_MOVED:
        k->all->n_taken++;
        k->all->taken_num = k->num;
        return STEP_NONE;
    case STEP_NONE:
        break;
    }
    ASSERT(false); /* no such step ends so */
    return STEP_NONE;
}

static const struct kv *controller(const struct imports *t)
{
    return node_group(t->group->node, 0)->kv;
}

static void start_imports(struct imports *t);

/* A transaction that is prepared at the old owner does not end, so the shard is opened again. But
 * the transaction may have ended just now, and a FREEZE that was sent twice may be logged before
 * this BEGIN. The next piece tells, so it is asked for without a pause (on_import_done). */
static void import_open_again(struct import *k)
{
    struct node *n = k->all->group->node;
    k->held_up = true;
    copy_again(k);
    k->step = STEP_BEGIN;
    import_step(k);
    k->again_at = n->now + TICKS(OPEN_MS);
}

/* BUSY is no failure. At FREEZE a transaction is just ending, or cannot end while its coordinator
 * is away. At DELETE there is more to delete. */
static void import_try_again(struct import *k, int err)
{
    struct node *n = k->all->group->node;
    k->again_at = n->now + (err == -ERR_BUSY ? 1 : TICKS(AGAIN_MS));
    if (err == -ERR_BUSY && k->step == STEP_DELETE)
        pace_step_end(n, &k->deletes, &k->deleting, import_copy_share(&k->copy));
    if (err == -ERR_BUSY && k->step == STEP_CLOSE) { /* it goes on copying meanwhile */
        k->again_at = n->now + TICKS(CLOSE_AGAIN_MS);
        k->step = STEP_PULL;
        copy_again(k);
        import_copy_end_turn(&k->copy);
    }
    if (err != -ERR_BUSY || k->step == STEP_FREEZE)
        import_copy_end_turn(&k->copy);
    if (err == -ERR_BUSY && k->step == STEP_FREEZE && n->now >= k->closed_at + TICKS(CLOSED_MS))
        import_open_again(k);
    if (err == -ERR_BUSY || err == -ERR_TIMEOUT)
        return;
    node_log(n, LOG_WARN, "take gid=%u shard=%u from=%u config=%" G_GUINT64_FORMAT " step=%d: %s",
             k->all->group->gid, k->shard, k->from, k->num, (int)k->step, err_text(err));
    copy_again(k);
    k->step = import_first(k);
}

static void on_import_done(void *ctx, int err, unsigned type, struct bytes body)
{
    struct import *k = ctx;
    struct imports *t = k->all;
    k->ask = 0;
    k->stuck = err == -ERR_TIMEOUT;
    if (err == 0)
        k->step = import_next(k);
    if (err < 0)
        import_try_again(k, err);
    else if (t->group->node->now >= k->again_at || k->n_passes == 0)
        import_step(k);
    if (k->step == STEP_NONE && controller(t))
        start_imports(t);
}

/* --- which ------------------------------------------------------------------------------------ */

static bool is_wanted(const struct imports *t, unsigned shard, uint64_t num, uint32_t *ret_from)
{
    const struct kv *kv = controller(t);
    const struct config *c = kv_config(kv);
    return c->num == num && c->owner[shard] == t->group->gid &&
           kv_config_is_pending(kv, shard, ret_from) && kv_config_way(kv, shard) != WAY_KEPT;
}

/* Was the shard staged here, though it does not come after all? Once group 0 says so, it says so
 * for ever. A replica of group 0 that lags behind the move's configuration cannot tell yet. */
static bool is_rest(const struct imports *t, unsigned shard)
{
    const struct kv_shard *s = kv_shard(t->group->kv, shard);
    uint32_t from;
    if (s->state == SHARD_DELETING)
        return s->peer == t->group->gid;
    return s->state == SHARD_STAGING && kv_config(controller(t))->num >= s->num &&
           !is_wanted(t, shard, s->num, &from);
}

static bool is_known(const struct imports *t, unsigned shard)
{
    for (guint i = 0; i < t->all->len; i++)
        if (((const struct import *)g_ptr_array_index(t->all, i))->shard == shard)
            return true;
    return false;
}

/* Does the old owner not answer? Then its other shards wait; those of other groups do not. */
static bool is_stuck(const struct imports *t, uint32_t from)
{
    for (guint i = 0; i < t->all->len; i++) {
        const struct import *k = g_ptr_array_index(t->all, i);
        if (k->stuck && k->from == from)
            return true;
    }
    return false;
}

/* Asks early for the sessions that log_install needs, so that no frozen shard waits for them. */
static void hear_of_sessions(struct imports *t)
{
    const struct kv *kv = controller(t);
    if (t->seen_num != kv_config(kv)->num)
        t->seen_at = kv_sessions_as_of(kv);
    t->seen_num = kv_config(kv)->num;
    (void)fence_reaches(t->group, t->seen_at);
}

static struct import *import_create(struct imports *t, unsigned shard, uint64_t num, uint32_t from)
{
    struct import *k = g_new(struct import, 1);
    *k = (struct import){.all = t, .shard = shard, .num = num, .from = from};
    k->copy = (struct import_copy){t->group, {(uint16_t)shard, num, from}, on_piece, on_copied};
    import_copy_init(&k->copy);
    pace_window_init(&k->deletes, 1, DELETES_MAX);
    k->step = import_first(k);
    return k;
}

static void start_imports(struct imports *t)
{
    const struct config *c = kv_config(controller(t));
    unsigned busy = imports_under_way(t);
    uint32_t from;
    for (unsigned shard = 0; shard < c->n_shards && busy < IMPORTS_MAX; shard++) {
        if (!is_wanted(t, shard, c->num, &from) || is_known(t, shard) || is_stuck(t, from) ||
            is_rest(t, shard))
            continue;
        struct import *k = import_create(t, shard, c->num, from);
        g_ptr_array_add(t->all, k);
        hear_of_sessions(t);
        import_step(k);
        busy++;
    }
}

static void forget_ended(struct imports *t)
{
    for (guint i = t->all->len; i > 0; i--) {
        struct import *k = g_ptr_array_index(t->all, i - 1);
        uint32_t from;
        if (is_wanted(t, k->shard, k->num, &from))
            continue;
        g_ptr_array_remove_index_fast(t->all, i - 1);
    }
}

/* Deletes a part of it each tick, if the part before is applied. */
static void import_drop(struct imports *t, unsigned shard)
{
    struct group *g = t->group;
    const struct kv_shard *s = kv_shard(g->kv, shard);
    const struct msg_shard_move m = {(uint16_t)shard, s->num, s->peer};
    CLEANUP(enc_finish) struct enc e = {0};
    if (s->index == t->drop_index && g->node->now < t->drop_again_at)
        return;
    t->drop_index = s->index;
    t->drop_again_at = g->node->now + TICKS(AGAIN_MS);
    enc_shard_move(&e, &m);
    (void)!group_propose(g, KV_CMD_MOVE_DROP, enc_view(&e), NULL);
}

static void drop_rests(struct imports *t)
{
    if (!t->dropping && t->group->node->now % TICKS(AGAIN_MS) != 0)
        return;
    t->dropping = false;
    for (unsigned shard = 0; shard < t->group->node->config.shards && !t->dropping; shard++) {
        t->dropping = is_rest(t, shard);
        if (t->dropping)
            import_drop(t, shard);
    }
}

static void imports_tick(struct group *g)
{
    struct imports *t = g->imports;
    const struct kv *kv = controller(t);
    if (!kv || !g->leading || group_is_paused(g) || group_is_full(g))
        return;
    drop_rests(t);
    if (kv_config_pending(kv) == 0 && t->all->len == 0)
        return;
    forget_ended(t);
    for (guint i = 0; i < t->all->len; i++) {
        struct import *k = g_ptr_array_index(t->all, i);
        if (k->copy.state != COPY_IDLE)
            import_copy_poll(&k->copy);
        else if (k->ask == 0 && g->node->now >= k->again_at)
            import_step(k);
    }
    start_imports(t);
    if (t->all->len == 0)
        tell_taken(t);
}

static void imports_applied(struct group *g)
{
    const GPtrArray *all = g->imports->all;
    for (guint i = 0; i < all->len; i++)
        import_copy_poll(&((struct import *)g_ptr_array_index(all, i))->copy);
}

static bool imports_keep_leader(const struct group *g)
{
    return imports_under_way(g->imports) > 0;
}

const struct replica_part import_part = {
    .create = imports_create,
    .destroy = imports_destroy,
    .tick = imports_tick,
    .applied = imports_applied,
    .yield = imports_yield,
    .keeps_leader = imports_keep_leader,
};
