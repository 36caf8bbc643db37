/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/capture.h"

#include "cluster/base/text/refusal.h"

/* Short: a hung node must not let the other holds expire (HOLD_MS, cluster/node/moment.h). */
#define SURVEY_MS 1000
#define ASK_MS    400
/* How long transactions in progress may take to finish. */
#define HOLD_LIMIT_MS  1500
#define LOOK_LIMIT_MS  5000
#define QUIET_PAUSE_MS 1
#define LOOK_PAUSE_MS  5
#define TRY_PAUSE_MS   50u /* doubles with each attempt, up to a factor of 16 */

void capture_init(struct capture *t, const uint32_t *nodes, unsigned n, uint16_t shards,
                  struct rng *rng, uint64_t now_ms)
{
    *t = (struct capture){.n_nodes = n, .n_shards = shards, .rng = rng, .began = now_ms};
    memcpy(t->nodes, nodes, n * sizeof(*nodes));
}

void capture_finish(struct capture *t)
{
    arena_finish(&t->arena);
    enc_finish(&t->out);
}

static void go_to(struct capture *t, enum capture_stage stage, uint64_t now_ms)
{
    t->stage = stage;
    t->stage_at = now_ms;
    t->at = 0;
}

/* Fails the current attempt. Only the first reason is recorded. */
static void give_up(struct capture *t, int err, const char *fmt, ...) PRINTF_LIKE(3, 4);
static void give_up(struct capture *t, int err, const char *fmt, ...)
{
    va_list args;
    if (t->stage >= CAPTURE_RELEASE)
        return;
    t->err = err;
    va_start(args, fmt);
    g_vsnprintf(t->why.text, sizeof(t->why.text), fmt, args);
    va_end(args);
    t->stage = CAPTURE_RELEASE;
    t->at = 0;
}

/* True if a retry would fail in the same way. */
static bool is_final(int err)
{
    return err == -ERR_CANCELED || err == -ERR_DENIED || err == -ERR_TLS ||
           err == -ERR_WRONG_CLUSTER || err == -ERR_NO_SPACE;
}

void capture_cancel(struct capture *t)
{
    give_up(t, -ERR_CANCELED, "%s", err_text(ERR_CANCELED));
    t->err = -ERR_CANCELED;
}

static struct capture_group *group_of(struct capture *t, uint32_t gid)
{
    for (unsigned i = 0; i < t->n_groups; i++)
        if (t->groups[i].gid == gid)
            return &t->groups[i];
    if (t->n_groups == ARRAY_LEN(t->groups))
        return NULL;
    t->groups[t->n_groups] = (struct capture_group){.gid = gid};
    return &t->groups[t->n_groups++];
}

static void begin_try(struct capture *t, uint64_t now_ms)
{
    t->tries++;
    t->name = rng_next(t->rng);
    t->n_groups = 0;
    t->reached = 0;
    t->time = 0;
    t->err = 0;
    memset(t->shards, 0, sizeof(t->shards));
    go_to(t, CAPTURE_SURVEY, now_ms);
}

/* --- choosing the next step ------------------------------------------------------------------- */

#define ASK(T, RET, NODE, MS, NAME, ...)                                                           \
    do {                                                                                           \
        const struct msg_##NAME m_ = {__VA_ARGS__};                                                \
        enc_reset(&(T)->out);                                                                      \
        enc_##NAME(&(T)->out, &m_);                                                                \
        *(RET) = (struct capture_step){.what = CAPTURE_ASK,                                        \
                                       .node = (NODE),                                             \
                                       .type = MSG_##NAME,                                         \
                                       .body = enc_view(&(T)->out),                                \
                                       .ms = (MS)};                                                \
    } while (0)

static bool pause_for(struct capture_step *ret, unsigned ms)
{
    *ret = (struct capture_step){.what = CAPTURE_PAUSE, .ms = ms};
    return true;
}

/* Each returns true if *ret is the next step, or false if the stage must be evaluated again. */
static bool next_survey(struct capture *t, uint64_t now_ms, struct capture_step *ret)
{
    if (t->at < t->n_nodes) {
        ASK(t, ret, t->nodes[t->at], SURVEY_MS, node_status, 0);
        return true;
    }
    bool any = false;
    for (unsigned i = 0; i < t->n_groups; i++) {
        const struct capture_group *g = &t->groups[i];
        any |= g->has_shards;
        if (g->has_shards && !g->leader)
            give_up(t, -ERR_UNREACHABLE, "group %u has no leader; see raftfsctl health", g->gid);
    }
    if (!any)
        give_up(t, -ERR_UNREACHABLE, "%s", err_text(ERR_UNREACHABLE));
    if (t->stage == CAPTURE_SURVEY)
        go_to(t, CAPTURE_HOLD, now_ms);
    return false;
}

static bool next_hold(struct capture *t, uint64_t now_ms, struct capture_step *ret)
{
    unsigned busy = t->n_groups;
    for (; t->at < t->n_groups; t->at++) {
        const struct capture_group *g = &t->groups[t->at];
        if (!g->has_shards || g->quiet)
            continue;
        ASK(t, ret, g->leader, ASK_MS, moment_hold, .gid = g->gid, .name = t->name);
        return true;
    }
    for (unsigned i = 0; i < t->n_groups; i++)
        if (t->groups[i].has_shards && !t->groups[i].quiet)
            busy = i;
    if (busy == t->n_groups) {
        go_to(t, CAPTURE_MARK, now_ms);
        return false;
    }
    if (now_ms - t->stage_at > HOLD_LIMIT_MS) {
        give_up(t, -ERR_BUSY, "transactions that span several groups do not finish in group %u",
                t->groups[busy].gid);
        return false;
    }
    t->at = 0;
    return pause_for(ret, QUIET_PAUSE_MS);
}

static bool next_mark(struct capture *t, uint64_t now_ms, struct capture_step *ret)
{
    for (; t->at < t->n_groups; t->at++) {
        struct capture_group *g = &t->groups[t->at];
        if (!g->has_shards)
            continue;
        g->marked = true; /* even if the reply is lost */
        ASK(t, ret, g->leader, ASK_MS, moment_mark, .gid = g->gid, .name = t->name, .term = g->term,
            .number = g->number);
        return true;
    }
    go_to(t, CAPTURE_LOOK, now_ms);
    return false;
}

/* All groups have a view. Checks that each shard is in exactly one of them. */
static void check_shards(struct capture *t)
{
    for (unsigned i = 0; i < t->n_shards; i++)
        if (t->shards[i].times != 1)
            give_up(t, -ERR_MOVING,
                    "shard %u is moving between groups: try again when it has arrived", i);
}

static bool next_look(struct capture *t, uint64_t now_ms, struct capture_step *ret)
{
    for (; t->at < t->n_nodes; t->at++)
        if (t->reached >> t->at & 1) {
            ASK(t, ret, t->nodes[t->at], ASK_MS, moment_keep, .name = t->name);
            return true;
        }
    const struct capture_group *missing = NULL;
    for (unsigned i = 0; i < t->n_groups; i++)
        if (t->groups[i].has_shards && t->groups[i].pinned_on == 0)
            missing = &t->groups[i];
    if (!missing) {
        check_shards(t);
        if (t->stage == CAPTURE_LOOK)
            go_to(t, CAPTURE_END, now_ms);
        return false;
    }
    /* A leader that is out of space replies before its followers have applied the entry. */
    if (now_ms - t->stage_at <= LOOK_LIMIT_MS)
        return t->at = 0, pause_for(ret, LOOK_PAUSE_MS);
    if (missing->given_up)
        give_up(t, -ERR_NO_SPACE,
                "the nodes' disks are filling up, so they cannot retain data that is overwritten "
                "during a backup: stop the writers, or free some space");
    else
        give_up(t, -ERR_UNREACHABLE, "no node has retained the state of group %u for this backup",
                missing->gid);
    return false;
}

static bool next_release(struct capture *t, uint64_t now_ms, struct capture_step *ret)
{
    for (; t->at < t->n_groups; t->at++) {
        const struct capture_group *g = &t->groups[t->at];
        if (!g->held)
            continue;
        ASK(t, ret, g->leader, ASK_MS, moment_hold, .gid = g->gid, .name = t->name, .let_go = 1);
        return true;
    }
    go_to(t, CAPTURE_FORGET, now_ms);
    return false;
}

static bool next_forget(struct capture *t, uint64_t now_ms, struct capture_step *ret)
{
    bool marked = false;
    for (unsigned i = 0; i < t->n_groups; i++)
        marked |= t->groups[i].marked;
    for (; marked && t->at < t->n_nodes; t->at++)
        if (t->reached >> t->at & 1) {
            ASK(t, ret, t->nodes[t->at], ASK_MS, moment_keep, .name = t->name, .let_go = 1);
            return true;
        }
    if (is_final(t->err) || now_ms - t->began >= CAPTURE_MS) {
        *ret = (struct capture_step){.what = CAPTURE_FAILED, .err = t->err, .msg = t->why};
        return true;
    }
    unsigned pause = TRY_PAUSE_MS << MIN(t->tries, 4u);
    t->stage = CAPTURE_BEGIN;
    return pause_for(ret, pause / 2 + (unsigned)rng_below(t->rng, pause));
}

void capture_next(struct capture *t, uint64_t now_ms, struct capture_step *ret)
{
    bool found = false;
    while (!found)
        switch (t->stage) {
        case CAPTURE_BEGIN:
            begin_try(t, now_ms);
            break;
        case CAPTURE_SURVEY:
            found = next_survey(t, now_ms, ret);
            break;
        case CAPTURE_HOLD:
            found = next_hold(t, now_ms, ret);
            break;
        case CAPTURE_MARK:
            found = next_mark(t, now_ms, ret);
            break;
        case CAPTURE_LOOK:
            found = next_look(t, now_ms, ret);
            break;
        case CAPTURE_END:
            *ret = (struct capture_step){.what = CAPTURE_DONE};
            return;
        case CAPTURE_RELEASE:
            found = next_release(t, now_ms, ret);
            break;
        case CAPTURE_FORGET:
            found = next_forget(t, now_ms, ret);
            break;
        }
}

/* --- replies ---------------------------------------------------------------------------------- */

static void on_status(struct capture *t, const struct msg_node_status_reply *m)
{
    t->reached |= UINT64_C(1) << t->at;
    for (uint32_t i = 0; i < m->n_groups; i++) {
        const struct group_status *s = &m->groups[i];
        struct capture_group *g = group_of(t, s->gid);
        if (!g)
            continue;
        g->has_shards |= s->shards > 0;
        if (s->leader == t->nodes[t->at] && s->term >= g->leader_term) {
            g->leader = s->leader;
            g->leader_term = s->term;
        }
    }
}

static void on_views(struct capture *t, const struct msg_moment_views *m)
{
    for (uint32_t i = 0; i < m->n_views; i++) {
        const struct moment_view *v = &m->views[i];
        struct capture_group *g = group_of(t, v->gid);
        if (!g)
            continue;
        g->given_up |= v->status == ERR_NO_SPACE;
        if (v->status != 0 || g->counted) /* all replicas report the same */
            continue;
        g->counted = true;
        t->time = MAX(t->time, v->time);
        for (uint32_t k = 0; k < v->n_shards; k++) {
            struct capture_shard *s = &t->shards[MIN(v->shards[k].shard, SHARDS_MAX - 1)];
            s->place = (unsigned)(g - t->groups);
            s->counter = v->shards[k].version;
            s->times++;
        }
    }
    capture_update_views(t, t->at, m);
}

void capture_update_views(struct capture *t, unsigned place, const struct msg_moment_views *m)
{
    uint64_t bit = UINT64_C(1) << place;
    for (unsigned i = 0; i < t->n_groups; i++)
        t->groups[i].pinned_on &= ~bit;
    for (uint32_t i = 0; i < m->n_views; i++) {
        struct capture_group *g = group_of(t, m->views[i].gid);
        if (g && m->views[i].status == 0)
            g->pinned_on |= bit;
        if (g)
            g->given_up |= m->views[i].status == ERR_NO_SPACE;
    }
}

/* 0 if the reply is of type `want`, or a success status if want is 0; otherwise the error. */
static int status_of(struct capture *t, int err, unsigned type, struct bytes body, unsigned want)
{
    struct msg_status s;
    if (err < 0 || type == want)
        return err;
    if (type != MSG_status || dec_status(body, &t->arena, &s) < 0)
        return -ERR_INVALID;
    return s.status ? -(int)s.status : want ? -ERR_INVALID : 0;
}

/* The group's leader refused the request, or is no longer the leader. */
static void on_refusal(struct capture *t, int err)
{
    struct errmsg why;
    (void)refusal_set(&why, err, t->groups[t->at].leader, BYTES_NONE);
    if (err == -ERR_DENIED)
        give_up(t, err, "only an administrator may read a whole cluster: use admin.conf");
    else if (err == -ERR_BUSY)
        give_up(t, err, "another backup is starting, or too many are running: try again later");
    else
        give_up(t, err, "group %u: %s", t->groups[t->at].gid, why.text);
}

void capture_reply(struct capture *t, int err, unsigned type, struct bytes body)
{
    struct capture_group *g = &t->groups[t->at];
    struct msg_node_status_reply status;
    struct msg_moment_held held = {0};
    struct msg_moment_views views;
    arena_reset(&t->arena);
    switch (t->stage) {
    case CAPTURE_SURVEY:
        err = status_of(t, err, type, body, MSG_node_status_reply);
        if (err == 0 && dec_node_status_reply(body, &t->arena, &status) == 0)
            on_status(t, &status);
        break;
    case CAPTURE_HOLD:
        err = status_of(t, err, type, body, MSG_moment_held);
        g->held = true; /* even if the reply is lost */
        if (err == 0)
            err = dec_moment_held(body, &t->arena, &held);
        if (err < 0) {
            on_refusal(t, err);
            return;
        }
        g->quiet = held.quiet;
        g->term = held.term;
        g->number = held.number;
        break;
    case CAPTURE_MARK:
        err = status_of(t, err, type, body, 0);
        if (err < 0) {
            on_refusal(t, err);
            return;
        }
        g->held = false;
        break;
    case CAPTURE_LOOK:
        err = status_of(t, err, type, body, MSG_moment_views);
        if (err == 0 && dec_moment_views(body, &t->arena, &views) == 0)
            on_views(t, &views);
        break;
    case CAPTURE_BEGIN:
    case CAPTURE_END:
    case CAPTURE_RELEASE:
    case CAPTURE_FORGET:
        break;
    }
    t->at++;
}
