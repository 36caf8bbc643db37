/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/scrub/walk.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/drain.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/readiness.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/scrub/pass.h"
#include "cluster/node/scrub/piece.h"
#include "cluster/node/scrub/progress.h"

#define LOOK_TICKS      5
#define SAVE_MS         5000 /* between two saves, and for one */
#define RETRY_MS        1000
#define PIECE_SECONDS   2 /* that a piece takes at the rate, if all groups here are reading */
#define PIECE_BYTES_MAX MIB(64)

struct scrub {
    struct group *group;
    struct scrub_progress progress; /* pass 0: it is to be loaded */
    uint64_t base;                  /* index of the record that it was loaded from */
    uint64_t loaded_at;             /* tick */
    bool dirty, urgent;             /* it has changed since; in a way that must be saved at once */
    uint64_t save;                  /* the ask; 0: none is under way */
    struct msg_scrub_repair order;  /* to be logged once the save has succeeded; node 0: none */
    uint64_t pause_until;           /* tick; a change of the record ends the pause */
    uint64_t stuck_since;           /* tick; 0: the last piece went well */
    uint64_t patience;              /* ticks */

    raft_index piece;   /* the entry whose reports are collected; 0: none */
    uint64_t piece_at;  /* tick */
    GArray *answers;    /* struct scrub_answer: the members when it was logged */
    struct arena arena; /* of the answers */
};

static struct scrub_answer *answers_of(const struct scrub *s)
{
    return (struct scrub_answer *)(void *)s->answers->data;
}

/* --- the members ------------------------------------------------------------------------------ */

static bool is_ready(const struct group *g, raft_id id)
{
    return readiness_of(g, id) == REPLICA_READY;
}

static void list_members(struct scrub *s)
{
    struct member_readiness all[NODES_MAX];
    unsigned count = readiness_members(s->group, all);
    arena_reset(&s->arena);
    g_array_set_size(s->answers, count);
    for (unsigned i = 0; i < count; i++)
        answers_of(s)[i] = (struct scrub_answer){
            .node = all[i].node, .voter = all[i].roles & (MEMBER_VOTER | MEMBER_LEAVING)};
}

/* The leader is never given up: without any report there would be no way on. */
static bool is_awaited(const struct scrub *s, raft_id id)
{
    return id == s->group->node->config.id || scrub_progress_awaits(&s->progress, id);
}

/* Something keeps the pass from going on. Has that lasted too long? */
static bool patience_is_over(struct scrub *s)
{
    uint64_t now = s->group->node->now;
    if (s->stuck_since == 0)
        s->stuck_since = now;
    return now - s->stuck_since >= s->patience;
}

/* False: the member is still worth waiting for. The refill that the scrub has ordered may take
 * hours. */
static bool give_up(struct scrub *s, raft_id id)
{
    struct group *g = s->group;
    const struct scrub_issue *patient = scrub_progress_patient(&s->progress);
    if (patient && patient->node == id && s->progress.repairs > 0 &&
        readiness_of(g, id) != REPLICA_DOWN) {
        s->stuck_since = 0;
        return false;
    }
    if (!patience_is_over(s) || id == g->node->config.id)
        return false;
    node_log(g->node, LOG_WARN, "scrub-absent gid=%u node=%u: the scrub goes on without it", g->gid,
             id);
    scrub_progress_give_up(&s->progress, id);
    s->dirty = s->urgent = true;
    return true;
}

static bool members_are_there(struct scrub *s)
{
    bool all = true;
    for (guint i = 0; i < s->answers->len; i++) {
        raft_id id = answers_of(s)[i].node;
        if (is_awaited(s, id) && !is_ready(s->group, id))
            all &= give_up(s, id);
    }
    return all;
}

/* --- repair ----------------------------------------------------------------------------------- */

/* Can the group do without this replica now, as it could without a failed node? */
static bool may_repair(const struct group *g, raft_id id)
{
    const struct raft_conf *conf = raft_get_conf(g->raft);
    const struct raft_conf *applied = raft_conf_at(g->raft, g->applied);
    if (!g->leading || id == g->node->config.id || conf->n_voters < SCRUB_VOTERS_MIN ||
        conf->n_outgoing > 0 || !applied || memcmp(applied, conf, sizeof(*conf)) != 0)
        return false;
    if (group_is_damaged(g) || refill_is_asking(g, id))
        return false; /* the refill comes first */
    for (unsigned i = 0; i < conf->n_voters; i++) {
        raft_id voter = conf->voters[i];
        if (voter != id &&
            (!is_ready(g, voter) || drain_has(g->node, voter) || refill_is_asking(g, voter)))
            return false;
    }
    return true;
}

static void order_repair(struct scrub *s)
{
    struct group *g = s->group;
    CLEANUP(enc_finish) struct enc e = {0};
    if (!may_repair(g, s->order.node))
        return;
    enc_scrub_repair(&e, &s->order);
    if (group_propose(g, KV_CMD_SCRUB_REPAIR, enc_view(&e), NULL) == 0)
        node_log(g->node, LOG_WARN, "scrub-repair gid=%u node=%u", g->gid, s->order.node);
}

/* For member/fitness.h: a damaged leader serves what it has, and would fill others with it. */
static void list_damaged(struct group *g)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_scrub_progress m;
    const struct kv_record *r = scrub_group_record(g->node, g->gid);
    g->n_scrub_damaged = 0;
    if (!r || dec_scrub_progress(r->value, &a, &m) < 0)
        return;
    for (uint32_t i = 0; i < m.n_issues && g->n_scrub_damaged < ARRAY_LEN(g->scrub_damaged); i++)
        if (m.issues[i].node != 0 && scrub_issue_is_open(&m.issues[i]))
            g->scrub_damaged[g->n_scrub_damaged++] = m.issues[i].node;
}

/* --- the record ------------------------------------------------------------------------------- */

static void on_saved(void *ctx, int err, unsigned type, struct bytes body)
{
    struct scrub *s = ctx;
    s->save = 0;
    if (err == 0 && s->order.node)
        order_repair(s);
    s->order.node = 0;
    s->progress.pass = 0;
    s->pause_until = s->group->node->now + TICKS(SAVE_MS); /* until it is applied here */
}

static void save(struct scrub *s)
{
    struct node *n = s->group->node;
    CLEANUP(enc_finish) struct enc value = {0};
    CLEANUP(enc_finish) struct enc e = {0};
    char name[RECORD_NAME_MAX];
    scrub_progress_encode(&s->progress, &value);
    const struct msg_record_set m = {
        .name = scrub_group_record_name(s->group->gid, name),
        .expect = s->base,
        .value = enc_view(&value),
    };
    enc_record_set(&e, &m);
    s->save = ask_group(n, 0, MSG_record_set, enc_view(&e), SAVE_MS, on_saved, s);
}

/* False: there is nothing to do for now. */
static bool load(struct scrub *s, const struct scrub_summary *all)
{
    struct group *g = s->group;
    struct node *n = g->node;
    const struct kv_record *r = scrub_group_record(n, g->gid);
    uint64_t index = r ? r->index : 0;
    if (!all->state.running || !scrub_includes(n, g->gid)) {
        s->progress.pass = s->stuck_since = 0;
        return false;
    }
    if (index == s->base && n->now < s->pause_until)
        return false;
    s->patience = TICKS(all->state.requested ? SCRUB_PATIENCE_REQUESTED_MS : SCRUB_PATIENCE_MS);
    if (index == s->base && s->progress.pass == all->state.pass)
        return true;
    scrub_progress_load(&s->progress, g->gid, all->state.pass, r);
    list_damaged(g);
    s->base = index;
    s->loaded_at = n->now;
    s->pause_until = 0;
    s->dirty = s->urgent = false;
    s->order.node = 0;
    return true;
}

/* --- pieces ----------------------------------------------------------------------------------- */

static bool has_unit(const struct group *g, unsigned unit)
{
    return unit >= SCRUB_UNIT_OWN ||
           (unit < g->node->config.shards && shard_served(kv_shard(g->kv, unit)));
}

/* A shard is due wherever it is served, until some group has finished it. So one that moves is
 * covered by its new owner. */
static bool is_due(const struct scrub *s, const struct scrub_summary *all, unsigned unit)
{
    return has_unit(s->group, unit) && !scrub_is_done(s->progress.done, unit) &&
           !scrub_is_done(all->done, unit);
}

/* Chooses the unit to scrub, preferring the one in progress. Returns false if none is due. */
static bool choose_unit(struct scrub *s, const struct scrub_summary *all)
{
    struct scrub_progress *p = &s->progress;
    if (p->cursor_n > 0 && is_due(s, all, p->unit))
        return true;
    p->cursor_n = 0;
    for (unsigned unit = 0; unit < SCRUB_UNITS; unit++)
        if (is_due(s, all, unit)) {
            p->unit = unit;
            return true;
        }
    return false;
}

static void piece_begin(struct scrub *s)
{
    struct group *g = s->group;
    struct node *n = g->node;
    CLEANUP(enc_finish) struct enc e = {0};
    struct raft_status status;
    uint64_t bytes = CLAMP(scrub_rate(n) * PIECE_SECONDS / n->groups->len, 1, PIECE_BYTES_MAX);
    const struct msg_scrub_piece m = {
        .unit = (uint16_t)s->progress.unit,
        .from = bytes_of(s->progress.cursor, s->progress.cursor_n),
        .bytes = (uint32_t)bytes,
        .rows = (uint32_t)(bytes / SCRUB_ROW_BYTES + 1),
    };
    enc_scrub_piece(&e, &m);
    if (group_propose(g, KV_CMD_SCRUB, enc_view(&e), NULL) < 0) {
        s->pause_until = n->now + TICKS(RETRY_MS);
        return;
    }
    raft_get_status(g->raft, &status);
    s->piece = status.last;
    s->piece_at = n->now;
}

static bool piece_is_over(const struct scrub *s)
{
    if (s->group->node->now - s->piece_at >= TICKS(SCRUB_PIECE_MS))
        return true;
    for (guint i = 0; i < s->answers->len; i++) {
        const struct scrub_answer *a = &answers_of(s)[i];
        if (a->reported || !is_awaited(s, a->node))
            continue;
        enum replica_state state = readiness_of(s->group, a->node);
        if (state == REPLICA_READY || state == REPLICA_BEHIND || state == REPLICA_APPLYING)
            return false;
    }
    return true;
}

static void log_changes(struct scrub *s, const struct scrub_progress *before)
{
    struct group *g = s->group;
    for (unsigned i = 0; i < s->progress.n_issues; i++) {
        const struct scrub_issue *now = &s->progress.issues[i];
        const struct scrub_issue *was = scrub_progress_issue(before, now->node);
        if (was && was->damage == now->damage && was->outcome == now->outcome)
            continue;
        s->urgent = true;
        node_log(g->node, scrub_issue_is_open(now) ? LOG_ERROR : LOG_INFO,
                 "scrub-%s gid=%u node=%u unit=%u: see raftfsctl health",
                 scrub_issue_is_open(now)         ? "damaged"
                 : now->outcome == SCRUB_REPAIRED ? "repaired"
                                                  : "intact",
                 g->gid, now->node, now->unit);
    }
}

/* The piece has confirmed the damage of this replica. */
static void plan_repair(struct scrub *s, const struct scrub_answer *patient)
{
    if (may_repair(s->group, patient->node)) {
        s->order = (struct msg_scrub_repair){patient->node, patient->ticket};
        s->progress.repairs++;
        s->urgent = true;
        s->stuck_since = 0;
    } else if (patience_is_over(s)) {
        scrub_progress_refuse(&s->progress);
    } else {
        s->pause_until = s->group->node->now + TICKS(RETRY_MS);
    }
}

/* A piece that lacks a report which it waited for is repeated. */
static void piece_end(struct scrub *s)
{
    bool complete = true;
    s->piece = 0;
    for (guint i = 0; i < s->answers->len; i++) {
        const struct scrub_answer *a = &answers_of(s)[i];
        if (!a->reported && is_awaited(s, a->node))
            complete &= give_up(s, a->node);
    }
    if (!complete || !has_unit(s->group, s->progress.unit))
        return;
    const struct scrub_progress before = s->progress;
    const struct scrub_answer *patient =
        scrub_progress_take(&s->progress, answers_of(s), s->answers->len);
    if (patient)
        plan_repair(s, patient);
    else
        s->stuck_since = 0;
    s->dirty |= !patient || s->order.node;
    log_changes(s, &before);
}

static void conclude(struct scrub *s)
{
    const struct scrub_progress before = s->progress;
    s->urgent |= scrub_progress_conclude(&s->progress, answers_of(s), s->answers->len);
    log_changes(s, &before);
    if (s->dirty || s->urgent)
        save(s);
}

static void step(struct scrub *s)
{
    struct group *g = s->group;
    struct node *n = g->node;
    CLEANUP(arena_finish) struct arena a = {0};
    struct scrub_summary all;
    if (s->save || (s->piece && !piece_is_over(s)))
        return;
    if (s->piece)
        piece_end(s);
    scrub_summary_of(n, &a, &all);
    if (!load(s, &all)) {
        s->order.node = 0;
        return;
    }
    list_members(s);
    bool due = choose_unit(s, &all);
    if (!due)
        conclude(s);
    else if (s->urgent || (s->dirty && n->now - s->loaded_at >= TICKS(SAVE_MS)))
        save(s);
    else if (!group_hands_over(g) && members_are_there(s))
        piece_begin(s);
}

/* Followers learn of a commit with the next entry or heartbeat. Each small shard would wait for a
 * heartbeat, so an order for nobody follows its piece. */
static void hurry_followers(struct scrub *s)
{
    const struct node *n = s->group->node;
    CLEANUP(enc_finish) struct enc e = {0};
    if (n->now - s->piece_at >= n->config.heartbeat_ticks || piece_is_over(s))
        return;
    enc_scrub_repair(&e, &(struct msg_scrub_repair){0});
    (void)group_propose(s->group, KV_CMD_SCRUB_REPAIR, enc_view(&e), NULL);
}

int serve_scrub_report(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_scrub_report m;
    if (dec_scrub_report(body, &c->node->scratch, &m) < 0 || m.next.n > SCRUB_CURSOR_MAX)
        return MALFORMED;
    struct group *g = group_asked(c, id, m.gid);
    if (!g)
        return 0;
    conn_answer_status(c->node, c->token, id, 0, 0, NULL);
    struct scrub *s = g->scrub;
    if (!group_is_leader(g) || s->piece == 0 || m.index != s->piece || m.term != g->term)
        return 0;
    for (guint i = 0; i < s->answers->len; i++) {
        struct scrub_answer *a = &answers_of(s)[i];
        if (a->node != c->peer->id || a->reported)
            continue;
        a->reported = true;
        a->err = -(int)m.status;
        a->hash = m.hash;
        a->bytes = m.bytes;
        a->ticket = m.ticket;
        a->next = arena_copy(&s->arena, m.next);
        if (c->self)
            hurry_followers(s);
    }
    step(s);
    return 0;
}

/* --- the part --------------------------------------------------------------------------------- */

static void walk_create(struct group *g)
{
    g->scrub = g_new0(struct scrub, 1);
    g->scrub->group = g;
    g->scrub->answers = g_array_new(FALSE, FALSE, sizeof(struct scrub_answer));
}

static void walk_yield(struct group *g)
{
    struct scrub *s = g->scrub;
    ask_drop(g->node, s->save);
    s->save = s->piece = s->progress.pass = s->pause_until = s->stuck_since = 0;
    s->order.node = 0;
}

static void walk_destroy(struct group *g)
{
    if (!g->scrub)
        return;
    walk_yield(g);
    g_array_free(g->scrub->answers, TRUE);
    arena_finish(&g->scrub->arena);
    g_free(TAKE(g->scrub));
}

static void walk_tick(struct group *g)
{
    struct node *n = g->node;
    if (g->leading && n->now % LOOK_TICKS == 0 && level_floor_is_passed(n) && group_is_leader(g))
        step(g->scrub);
}

/* What the group's record says of the node, or with 0 of all; SCRUB_INTACT: nothing that is open. */
static struct scrub_issue open_issue(const struct group *g, raft_id id)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_scrub_progress m;
    const struct kv_record *r = scrub_group_record(g->node, g->gid);
    if (!r || dec_scrub_progress(r->value, &a, &m) < 0)
        return (struct scrub_issue){0};
    for (uint32_t i = 0; i < m.n_issues; i++)
        if (m.issues[i].node == id && scrub_issue_is_open(&m.issues[i]))
            return m.issues[i];
    return (struct scrub_issue){0};
}

static bool walk_distrusts(const struct group *g)
{
    return open_issue(g, g->node->config.id).damage == SCRUB_DIFFERENT ||
           open_issue(g, 0).damage == SCRUB_NO_MAJORITY;
}

/* A replica that is unreadable, and that the scrub will not repair, asks for a refill. */
static void walk_house(struct group *g)
{
    struct node *n = g->node;
    const struct scrub_issue own = open_issue(g, n->config.id);
    list_damaged(g);
    if (own.damage == SCRUB_UNREADABLE && own.outcome != SCRUB_PENDING)
        scrub_piece_report_damage(g);
}

const struct replica_part scrub_walk_part = {
    .create = walk_create,
    .destroy = walk_destroy,
    .tick = walk_tick,
    .house = walk_house,
    .distrusts = walk_distrusts,
    .yield = walk_yield,
};
