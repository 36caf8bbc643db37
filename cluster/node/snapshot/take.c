/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/snapshot/take.h"

#include "cluster/kv/meta/snapshot_catalog.h"
#include "cluster/node/hold.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/snapshot/schedule.h"

#define PROBE_MS 2000
/* For all groups to become quiet, at first. Some round trips are added. */
#define QUIET_FIRST_MS 80
#define QUIET_MOST_MS  (HOLD_MS * 3 / 4)
/* A mark waits for the entries before it to be applied. Writers do not wait for that. */
#define MARK_MS        10000
#define RETRY_FIRST_MS 25 /* doubles with each attempt */
#define RETRY_MOST_MS  800
#define REST_PER_HOLD  4

enum step { STEP_IDLE, STEP_PAUSE, STEP_PROBE, STEP_BEGIN, STEP_HOLD, STEP_MARK, STEP_COMPLETE };

struct participant {
    struct taker *taker;
    uint32_t gid;
    uint64_t ask; /* 0: none is under way */
    bool held;    /* or it may be */
    struct msg_moment_held hold;
};

struct taker {
    struct group *g0;
    take_done *done;
    void *ctx;
    enum step step;
    uint64_t resume_ms; /* no attempt begins before */

    /* Of the snapshot: */
    struct snapshot_info snapshot;
    uint64_t deadline; /* tick */
    unsigned attempts, quiet_timeouts;

    /* Of the attempt: */
    struct participant groups[GROUPS_MAX + 1];
    unsigned n_groups, n_waiting;
    uint64_t own_ask;          /* for its entry in group 0 */
    uint64_t step_ms;          /* when the step began */
    uint64_t probe_ms;         /* how long the probe took */
    uint64_t held_ms;          /* how long the writers waited, about */
    unsigned served;           /* shards, by the probe */
    uint8_t marks[SHARDS_MAX]; /* how many groups have marked each shard */
};

static uint64_t now_ms(const struct taker *t)
{
    const struct node *n = t->g0->node;
    return n->env.mono_ns(n->env.ctx) / 1000000;
}

/* Also notes how long the step that ends has taken. */
static void go_to(struct taker *t, enum step step)
{
    uint64_t now = now_ms(t), took = now - t->step_ms;
    if (t->step == STEP_PROBE)
        t->probe_ms = took;
    if (t->step == STEP_HOLD) {
        t->held_ms = took;
        t->resume_ms = now + REST_PER_HOLD * took;
    }
    t->step = step;
    t->step_ms = now;
}

/* --- the end of an attempt -------------------------------------------------------------------- */

static void ignore_answer(void *ctx, int err, unsigned type, struct bytes body)
{
}

static void release(struct taker *t, const struct participant *m)
{
    CLEANUP(enc_finish) struct enc e = {0};
    enc_snapshot_hold(&e, &(struct msg_snapshot_hold){m->gid, t->snapshot.number, .release = 1});
    ask_group(t->g0->node, m->gid, MSG_snapshot_hold, enc_view(&e), HOLD_MS, ignore_answer, NULL);
}

static void abandon(struct taker *t, bool release_holds)
{
    struct node *n = t->g0->node;
    ask_drop(n, t->own_ask);
    t->own_ask = 0;
    for (unsigned i = 0; i < t->n_groups; i++) {
        ask_drop(n, t->groups[i].ask);
        if (t->groups[i].held && release_holds)
            release(t, &t->groups[i]);
    }
    t->n_groups = 0;
}

static void finish(struct taker *t, int err, const char *why)
{
    const struct snapshot_info s = t->snapshot;
    abandon(t, true);
    go_to(t, STEP_IDLE);
    t->done(t->ctx, err, &s, why);
}

static void retry(struct taker *t, const char *fmt, ...) PRINTF_LIKE(2, 3);
static void retry(struct taker *t, const char *fmt, ...)
{
    struct node *n = t->g0->node;
    char why[200];
    va_list args;
    va_start(args, fmt);
    g_vsnprintf(why, sizeof(why), fmt, args);
    va_end(args);
    node_log(n, LOG_DEBUG, "snapshot-attempt-failed attempt=%u why=\"%s\"", t->attempts, why);
    if (n->now >= t->deadline) {
        finish(t, -ERR_TIMEOUT, why);
        return;
    }
    abandon(t, true);
    go_to(t, STEP_PAUSE);
    /* At random, or a backup that retries too could get in the way each time. */
    unsigned pause = MIN((unsigned)RETRY_FIRST_MS << MIN(t->attempts, 8u), RETRY_MOST_MS);
    uint64_t resume = now_ms(t) + pause / 2 + rng_below(n->env.rng, pause);
    t->resume_ms = MAX(t->resume_ms, resume);
}

static void group_failed(struct taker *t, uint32_t gid, int err)
{
    char why[200];
    if (err == -ERR_NO_SPACE) {
        g_snprintf(why, sizeof(why),
                   "the disk of group %u's leader is nearly full: remove snapshots or files", gid);
        finish(t, err, why);
    } else if (err == -ERR_TIMEOUT && t->step == STEP_HOLD) {
        t->quiet_timeouts++;
        retry(t, "transactions across groups do not finish in group %u", gid);
    } else if (err == -ERR_TIMEOUT) {
        retry(t, "group %u has no leader that answers", gid);
    } else if (err == -ERR_BUSY && t->step == STEP_HOLD) {
        retry(t, "a backup holds group %u", gid);
    } else if (err == -ERR_STALE) {
        retry(t, "group %u lost its leader, or was too slow", gid);
    } else {
        retry(t, "group %u: %s", gid, err_text(err));
    }
}

/* --- steps ------------------------------------------------------------------------------------ */

static ask_done on_group_answer, on_own_answer;

static void ask_participant(struct participant *m, unsigned type, const struct enc *e,
                            uint64_t timeout_ms)
{
    m->taker->n_waiting++;
    m->ask = ask_group(m->taker->g0->node, m->gid, type, enc_view(e), (unsigned)timeout_ms,
                       on_group_answer, m);
}

static void log_change(struct taker *t, enum snapshot_op op, struct bytes record)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct request *r = ask_self(t->g0->node, on_own_answer, t);
    if (!r) {
        group_failed(t, 0, -ERR_BUSY);
        return;
    }
    t->own_ask = r->id;
    enc_snapshot_change(&e, &(struct msg_snapshot_change){(uint8_t)op, t->snapshot.number, record});
    (void)group_propose(t->g0, KV_CMD_SNAPSHOT, enc_view(&e), r); /* an error is answered */
}

/* Group 0 has all shards at first, without being a member of that configuration. */
static void add_participant(struct taker *t, uint32_t gid)
{
    if (gid == 0 || kv_config_needs(t->g0->kv, gid))
        t->groups[t->n_groups++] = (struct participant){.taker = t, .gid = gid};
}

static void probe(struct taker *t)
{
    CLEANUP(enc_finish) struct enc e = {0};
    unsigned n;
    uint64_t index;
    const struct kv_group *groups = kv_groups(t->g0->kv, &n, &index);

    go_to(t, STEP_PROBE);
    t->attempts++;
    t->n_groups = t->n_waiting = t->served = 0;
    memset(t->marks, 0, sizeof(t->marks));
    add_participant(t, 0);
    for (unsigned i = 0; i < n; i++)
        add_participant(t, groups[i].gid);
    for (unsigned i = 0; i < t->n_groups; i++) {
        enc_reset(&e);
        enc_snapshot_probe(&e, &(struct msg_snapshot_probe){t->groups[i].gid});
        ask_participant(&t->groups[i], MSG_snapshot_probe, &e, PROBE_MS);
    }
}

static void begin(struct taker *t)
{
    if (t->served != t->g0->node->config.shards) {
        retry(t, "shards are moving between groups");
        return;
    }
    struct snapshot_catalog catalog;
    kv_snapshot_catalog(t->g0->kv, &catalog);
    t->snapshot.number = catalog.next;
    go_to(t, STEP_BEGIN);
    log_change(t, SNAPSHOT_OP_BEGIN, BYTES_NONE);
}

static void hold(struct taker *t)
{
    CLEANUP(enc_finish) struct enc e = {0};
    uint64_t limit_ms = (QUIET_FIRST_MS + 4 * t->probe_ms) << MIN(t->quiet_timeouts, 8u);

    go_to(t, STEP_HOLD);
    for (unsigned i = 0; i < t->n_groups; i++) {
        struct participant *m = &t->groups[i];
        m->held = true;
        enc_reset(&e);
        enc_snapshot_hold(&e, &(struct msg_snapshot_hold){m->gid, t->snapshot.number});
        ask_participant(m, MSG_snapshot_hold, &e, MIN(limit_ms, QUIET_MOST_MS));
    }
}

static void mark(struct taker *t)
{
    CLEANUP(enc_finish) struct enc e = {0};

    go_to(t, STEP_MARK);
    t->snapshot.time = clocks_now(t->g0->node);
    for (unsigned i = 0; i < t->n_groups; i++) {
        struct participant *m = &t->groups[i];
        enc_reset(&e);
        enc_snapshot_mark(&e, &(struct msg_snapshot_mark){m->gid, t->snapshot.number, m->hold.term,
                                                          m->hold.number});
        ask_participant(m, MSG_snapshot_mark, &e, MARK_MS);
    }
}

static void complete(struct taker *t)
{
    CLEANUP(enc_finish) struct enc e = {0};

    for (unsigned i = 0; i < t->g0->node->config.shards; i++)
        if (t->marks[i] != 1) {
            retry(t, "shard %u could not be marked; it may be moving between groups", i);
            return;
        }
    if (t->snapshot.kind == SNAPSHOT_SCHEDULED)
        schedule_name(t->snapshot.time, t->snapshot.name);
    go_to(t, STEP_COMPLETE);
    snapshot_info_encode(&e, &t->snapshot);
    log_change(t, SNAPSHOT_OP_COMPLETE, enc_view(&e));
}

/* --- answers ---------------------------------------------------------------------------------- */

static int note_answer(struct taker *t, struct participant *m, unsigned type, struct bytes body)
{
    struct arena *a = &t->g0->node->scratch;
    struct msg_snapshot_ready ready;
    struct msg_marked marked;

    if (t->step == STEP_PROBE) {
        if (type != MSG_snapshot_ready || dec_snapshot_ready(body, a, &ready) < 0)
            return -ERR_INVALID;
        t->served += ready.shards;
        return 0;
    }
    if (t->step == STEP_HOLD)
        return type == MSG_moment_held ? dec_moment_held(body, a, &m->hold) : -ERR_INVALID;
    if (type != MSG_marked || dec_marked(body, a, &marked) < 0)
        return -ERR_INVALID;
    m->held = false;
    for (uint32_t i = 0; i < marked.n_shards; i++)
        if (marked.shards[i].shard < SHARDS_MAX)
            t->marks[marked.shards[i].shard]++;
    return -(int)marked.status;
}

static void on_group_answer(void *ctx, int err, unsigned type, struct bytes body)
{
    struct participant *m = ctx;
    struct taker *t = m->taker;

    m->ask = 0;
    if (err == 0)
        err = note_answer(t, m, type, body);
    if (err < 0)
        group_failed(t, m->gid, err);
    else if (--t->n_waiting > 0)
        return;
    else if (t->step == STEP_PROBE)
        begin(t);
    else if (t->step == STEP_HOLD)
        mark(t);
    else
        complete(t);
}

static void on_own_answer(void *ctx, int err, unsigned type, struct bytes body)
{
    struct taker *t = ctx;

    t->own_ask = 0;
    if (err == -ERR_EXISTS || err == -ERR_TOO_BIG) {
        finish(t, err,
               err == -ERR_EXISTS ? "a snapshot of that name exists already"
                                  : "there are too many snapshots: remove one first");
    } else if (err < 0) {
        group_failed(t, 0, err);
    } else if (t->step == STEP_BEGIN) {
        hold(t);
    } else {
        node_log(t->g0->node, LOG_INFO,
                 "snapshot-taken name=\"%s\" number=%" G_GUINT64_FORMAT
                 " kind=%s attempts=%u held_ms=%" G_GUINT64_FORMAT,
                 t->snapshot.name, t->snapshot.number, snapshot_kind_name(t->snapshot.kind),
                 t->attempts, t->held_ms);
        finish(t, 0, NULL);
    }
}

/* --- the interface ---------------------------------------------------------------------------- */

struct taker *taker_create(struct group *g0, take_done *done, void *ctx)
{
    struct taker *t = g_new0(struct taker, 1);
    t->g0 = g0;
    t->done = done;
    t->ctx = ctx;
    return t;
}

void taker_destroy(struct taker *t, bool release_holds)
{
    abandon(t, release_holds);
    g_free(t);
}

void taker_start(struct taker *t, const struct snapshot_info *want, uint64_t not_before_ms,
                 uint64_t deadline)
{
    ASSERT(t->step == STEP_IDLE);
    t->snapshot = *want;
    t->resume_ms = MAX(t->resume_ms, not_before_ms);
    t->deadline = deadline;
    t->attempts = t->quiet_timeouts = 0;
    go_to(t, STEP_PAUSE);
    taker_tick(t);
}

void taker_tick(struct taker *t)
{
    if (t->step == STEP_PAUSE && now_ms(t) >= t->resume_ms)
        probe(t);
}
