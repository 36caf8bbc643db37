/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/replicas.h"
#include "cluster/base/text/key_text.h"
#include "cluster/base/placement/capacity.h"
#include "cluster/node/balance/balancer.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/member/new_store.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"
#include "cluster/store/state/dir.h"

/* A node that is silent for so long is not just starting again. */
#define LOST_MS 30000

/* --- replicas --------------------------------------------------------------------------------- */

struct raft_conf replicas_first_conf(const struct group *g)
{
    const struct node *n = g->node;
    struct raft_conf conf = {0};
    if (g->gid == 0) {
        for (unsigned i = 0; i < n->config.n_peers; i++) {
            raft_id id = n->config.peers[i].id;
            if (n->config.join && id == n->config.id)
                continue;
            if (conf.n_voters < VOTERS_MAX)
                conf.voters[conf.n_voters++] = id;
            else
                conf.learners[conf.n_learners++] = id;
        }
        return conf;
    }
    const struct kv_group *row = kv_group(node_group((struct node *)n, 0)->kv, g->gid);
    ASSERT(row); /* it is what this replica was made for */
    for (unsigned i = 0; i < row->n_members; i++)
        conf.voters[conf.n_voters++] = row->members[i];
    return conf;
}

unsigned replicas_turn(const struct node *n, uint32_t gid, uint32_t id)
{
    const struct raft_conf *all = raft_get_conf(node_group((struct node *)n, 0)->raft);
    unsigned count = MAX(all->n_voters + all->n_learners, 1), before = 0;
    for (unsigned i = 0; i < all->n_voters; i++)
        before += all->voters[i] < id;
    for (unsigned i = 0; i < all->n_learners; i++)
        before += all->learners[i] < id;
    return (before + count - gid % count) % count;
}

/* --- what the log holds of replicas that are not here ----------------------------------------- */

static struct wal_group *logged(const struct wal_recovery *rec, uint32_t gid)
{
    for (size_t i = 0; i < rec->n_groups; i++)
        if (rec->groups[i].gid == gid)
            return &rec->groups[i];
    return NULL;
}

void replicas_remember(struct node *n, const struct wal_group *w)
{
    struct wal_recovery *all = &n->waiting;
    ASSERT(!logged(all, w->gid));
    all->groups = g_renew(struct wal_group, all->groups, all->n_groups + 1);
    all->groups[all->n_groups++] = *w;
}

bool replicas_has_log(const struct node *n, uint32_t gid)
{
    const struct wal_group *w = logged(&n->waiting, gid);
    return w && !w->suspect;
}

/* The group's replica is here now, and has taken up what was logged. */
static void replicas_forget(struct node *n, uint32_t gid)
{
    struct wal_recovery *all = &n->waiting;
    struct wal_group *w = logged(all, gid);
    if (!w)
        return;
    for (size_t i = 0; i < w->n_entries; i++)
        buf_unref(w->entries[i].data);
    g_free(w->entries);
    *w = all->groups[--all->n_groups];
}

static int replica_make(struct node *n, const struct kv_group *row, const struct wal_recovery *rec,
                        const struct group_origin *origin, struct errmsg *msg)
{
    struct group *g = NULL;
    int err = group_open(n, row->gid, logged(rec, row->gid), origin, &g, msg);
    if (err == 0)
        table_add(n, g);
    return err;
}

static const char *dir_of(const struct node *n, uint32_t gid)
{
    return arena_printf(&((struct node *)n)->scratch, "%s/groups/%u", n->config.data_dir, gid);
}

/* Was a replica left behind here? Then it is opened, for it is not known yet whether it may go
 * (replica_drop.h). Of one that is gone, the log has only term and vote, and there are no files. */
static bool has_files(const struct node *n, const struct wal_group *w)
{
    uint64_t index, term, time;
    if (!w || !w->suspect || w->n_entries > 0)
        return w != NULL;
    return kv_peek_applied(n->env.stores, dir_of(n, w->gid), &index, &term, &time) !=
           -ERR_NOT_FOUND;
}

static bool is_missing(struct node *n, const struct kv_group *row, const struct wal_recovery *rec)
{
    return !node_group(n, row->gid) &&
           (group_home_has(row, n->config.id) || has_files(n, logged(rec, row->gid)));
}

/* The newest entry that changed the row. */
static uint64_t row_index(const struct kv_group *row)
{
    return MAX(row->index, row->home_index);
}

static uint64_t rows_index(const struct group *g0)
{
    unsigned count;
    uint64_t index;
    (void)kv_groups(g0->kv, &count, &index);
    return MAX(index, kv_homes_index(g0->kv));
}

/* Removes the files that a crash in the middle of a removal has left (replica_drop.h). */
static void remove_rest(struct node *n, uint32_t gid)
{
    struct store_maker *stores = n->env.stores;
    (void)!stores->destroy(stores, dir_of(n, gid));
}

int replicas_open(struct node *n, struct wal_recovery *rec, struct errmsg *msg)
{
    unsigned count;
    uint64_t index;
    const struct kv_group *rows = kv_groups(node_group(n, 0)->kv, &count, &index);
    n->placed = rows_index(node_group(n, 0));
    for (unsigned i = 0; i < count; i++) {
        if (!is_missing(n, &rows[i], rec))
            continue;
        const struct group_origin origin = {
            .had_no_store = dir_is_absent(n->env.stores->files, dir_of(n, rows[i].gid)),
        };
        int err = replica_make(n, &rows[i], rec, &origin, msg);
        if (err < 0)
            return err;
    }
    for (size_t i = 0; i < rec->n_groups; i++) {
        struct wal_group *w = &rec->groups[i];
        if (node_group(n, w->gid))
            continue;
        if (!kv_group(node_group(n, 0)->kv, w->gid))
            node_log(n, LOG_WARN, "group-waits gid=%u: group 0 does not name it yet", w->gid);
        else
            remove_rest(n, w->gid);
        replicas_remember(n, w);
        w->entries = NULL;
        w->n_entries = 0;
    }
    return 0;
}

void replicas_finish(struct node *n)
{
    new_store_destroy(TAKE(n->new_store));
    wal_recovery_finish(&n->waiting);
}

/* The oldest row newer than `placed` whose replica is missing here; NULL: there is none. */
static const struct kv_group *next_missing(struct node *n, const struct group *g0)
{
    unsigned count;
    uint64_t index;
    const struct kv_group *rows = kv_groups(g0->kv, &count, &index), *found = NULL;
    for (unsigned i = 0; i < count; i++)
        if (row_index(&rows[i]) > n->placed && is_missing(n, &rows[i], &n->waiting) &&
            (!found || row_index(&rows[i]) < row_index(found)))
            found = &rows[i];
    if (!found)
        n->placed = rows_index(g0);
    return found;
}

static void begin_next_replica(struct node *n, struct group *g0)
{
    const struct kv_group *row = next_missing(n, g0);
    if (!row) {
        group_want_flush(g0); /* a start asks which other nodes hold a group (damage_is_alone) */
        return;
    }
    if (row_index(row) > g0->flushed) {
        if (!g0->flushing)
            group_want_flush(g0);
        return;
    }
    if (space_refuses(n))
        return; /* again when there is room */
    n->new_store = new_store_create(n, row->gid, dir_of(n, row->gid));
}

/* Also if the group has moved away meanwhile: replica_drop.h then removes the files. A restart
 * before this step leaves an empty store, which is used if the group returns. */
static void complete_replica(struct node *n, const struct group *g0)
{
    /* While group 0 is rebuilt, it may lack the row. */
    const struct kv_group *row = kv_group(g0->kv, new_store_gid(n->new_store));
    if (!new_store_is_done(n->new_store) || !row)
        return;
    struct errmsg msg = {""};
    struct group_origin origin = {0};
    int err = new_store_take(n->new_store, &origin, &msg);
    if (err == 0)
        err = replica_make(n, row, &n->waiting, &origin, &msg);
    new_store_destroy(TAKE(n->new_store));
    if (err == 0)
        replicas_forget(n, row->gid);
    else if (err != -ERR_NO_SPACE)
        node_fatal(n, err, "make a replica of group %u: %s", row->gid, msg.text);
}

void replicas_tick(struct node *n)
{
    struct group *g0 = node_group(n, 0);
    if (group_is_paused(g0) || n->replica_drop)
        return;
    if (n->new_store)
        complete_replica(n, g0);
    if (!n->new_store && rows_index(g0) != n->placed)
        begin_next_replica(n, g0);
}

bool replicas_is_done(const struct node *n)
{
    return !n->new_store && n->placed == rows_index(node_group((struct node *)n, 0));
}

bool replicas_doubt_others(struct node *n)
{
    unsigned count;
    uint64_t index;
    bool any = false;
    const struct kv_group *rows = kv_groups(node_group(n, 0)->kv, &count, &index);
    for (unsigned i = 0; i < count; i++) {
        const struct wal_group w = {.gid = rows[i].gid, .suspect = true};
        if (node_group(n, w.gid) || logged(&n->waiting, w.gid))
            continue;
        wal_suspect(n->wal, w.gid, 0, RAFT_NONE, 0, 0, 0);
        replicas_remember(n, &w);
        any = true;
    }
    return any;
}

/* --- requests --------------------------------------------------------------------------------- */

void read_groups(struct group *g0, struct request *r, const struct raft_read *read)
{
    if (group_read_holds(g0, read, r))
        request_fail(r, 0, 0, NULL);
}

static bool in_reach(const struct node *n, uint32_t id)
{
    const struct peer *p = peer_find((struct node *)n, id);
    return id == n->config.id ||
           (p && p->heard_at > 0 && n->now - p->heard_at <= n->config.election_ticks);
}

/* The nodes that are named must have group 0, and a majority of them must be there to elect a
 * leader. */
static int check_members(const struct group *g0, const struct msg_group_create *m,
                         struct errmsg *msg)
{
    const struct node *n = g0->node;
    const struct raft_conf *conf = raft_get_conf(g0->raft);
    g_autoptr(GString) silent = g_string_new(NULL);
    unsigned there = 0;
    for (uint32_t i = 0; i < m->n_members; i++) {
        uint32_t id = m->members[i].node;
        if (!conf_has(conf, id))
            return errmsg_set(msg, -ERR_NOT_FOUND, "n%u is not a node of this cluster", id);
        if (in_reach(n, id))
            there++;
        else
            g_string_append_printf(silent, "%sn%u", silent->len ? ", " : "", id);
    }
    if (there * 2 <= m->n_members)
        return errmsg_set(msg, -ERR_UNREACHABLE,
                          "not enough members: %s of %u would not answer, so that group %u would "
                          "have no leader: start them first",
                          silent->str, m->n_members, m->gid);
    return 0;
}

static int group_create_refused(const struct group *g0, const struct msg_group_create *m, int err,
                                struct errmsg *msg)
{
    const struct kv_group *known = kv_group(g0->kv, m->gid);
    switch (err) {
    case -ERR_EXISTS: {
        g_autofree char *list = nodes_text(known->members, known->n_members, ", ");
        return errmsg_set(msg, err,
                          "gid %u is in use: group %u was made with %s; choose another one", m->gid,
                          m->gid, list);
    }
    case -ERR_TOO_BIG:
        return errmsg_set(msg, err, "there are %d groups besides group 0, more are not possible",
                          GROUPS_MANUAL_MAX);
    case -ERR_REMOVED:
        return errmsg_set(msg, err, "one of the members was removed from this cluster");
    default:
        return errmsg_set(msg, err,
                          "a group has a gid of 1 to %d and 1 to %d different nodes as members",
                          GID_MAX, HOME_MAX);
    }
}

bool replicas_is_busy(const struct group *g)
{
    return g->applied < g->group_asked;
}

/* 0, 1 if it is there already, or an error with text. */
static int group_create_check(const struct group *g0, const struct msg_group_create *m,
                              struct errmsg *msg)
{
    int verdict = kv_group_check(g0->kv, m);
    if (verdict < 0)
        return group_create_refused(g0, m, verdict, msg);
    if (verdict == 0)
        return 1;
    /* A node must not be on its way out while it is given a replica. */
    if (g0->change || raft_get_conf(g0->raft)->n_outgoing > 0)
        return errmsg_set(msg, -ERR_BUSY, "a change of the membership is under way");
    return check_members(g0, m, msg);
}

static int group_create_propose(struct group *g0, const struct msg_group_create *m,
                                struct bytes body, struct request *r)
{
    struct raft_status s;
    node_log(g0->node, LOG_INFO, "create gid=%u members=%u", m->gid, m->n_members);
    int err = group_propose(g0, KV_CMD_GROUP, body, r);
    raft_get_status(g0->raft, &s);
    g0->group_asked = s.last;
    return err;
}

int replicas_make_group(struct group *g0, uint32_t gid, const struct node_set *nodes,
                        struct errmsg *msg)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct group_member members[VOTERS_MAX];
    const struct msg_group_create m = {.gid = gid, .n_members = nodes->n, .members = members};
    for (unsigned i = 0; i < nodes->n; i++)
        members[i].node = nodes->ids[i];
    int err = group_create_check(g0, &m, msg);
    if (err != 0)
        return err;
    enc_group_create(&e, &m);
    return group_create_propose(g0, &m, enc_view(&e), NULL);
}

static unsigned count_manual_groups(const struct group *g0)
{
    unsigned n;
    uint64_t index;
    const struct kv_group *rows = kv_groups(g0->kv, &n, &index);
    while (n > 0 && rows[n - 1].gid >= PLANNER_GID_MIN)
        n--;
    return n;
}

int serve_group_create(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_group_create m;
    if (dec_group_create(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return group_read_for(node_group(c->node, 0), c, id, MSG_group_create, body);
}

/* At a confirmed read point: a deposed leader does not know which nodes there are by now. */
void read_group_create(struct group *g0, struct request *r, const struct raft_read *read)
{
    struct msg_group_create m;
    struct errmsg msg = {""};
    int err = dec_group_create(buf_bytes(r->body), &g0->node->scratch, &m);
    ASSERT(err == 0); /* it was decoded when it came */
    if (!group_read_holds(g0, read, r))
        return;
    err = group_create_check(g0, &m, &msg);
    if (err == 0 && count_manual_groups(g0) >= GROUPS_MANUAL_MAX)
        err = group_create_refused(g0, &m, -ERR_TOO_BIG, &msg);
    if (err == 0)
        err = balancer_switch_to_manual(g0);
    if (err != 0)
        request_fail(r, MIN(err, 0), 0, err == 1 ? "it already exists" : msg.text);
    else
        (void)group_create_propose(g0, &m, buf_bytes(r->body), r); /* an error was answered */
}

static struct group_member *ids(struct node *n, const uint32_t *from, unsigned count,
                                uint32_t *ret_n)
{
    struct group_member *to = arena_array(&n->scratch, count, sizeof(*to));
    for (unsigned i = 0; i < count; i++)
        to[i].node = from[i];
    *ret_n = count;
    return to;
}

bool replicas_is_gone(struct node *n, const struct kv_group *g)
{
    unsigned removed = 0;
    for (unsigned i = 0; i < g->n_held; i++)
        removed += membership_was_removed(n, g->held[i]);
    return removed * 2 >= g->n_held && !kv_config_needs(node_group(n, 0)->kv, g->gid);
}

int serve_groups(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_groups m;
    if (dec_groups(body, &n->scratch, &m) < 0)
        return MALFORMED;
    unsigned count;
    uint64_t index;
    const struct kv_group *rows = kv_groups(node_group(n, 0)->kv, &count, &index);
    struct msg_groups_reply reply = {
        .n_groups = count,
        .groups = arena_array(&n->scratch, count + 1, sizeof(*reply.groups)),
    };
    for (unsigned i = 0; i < count; i++) {
        struct group_place *p = &reply.groups[i];
        *p = (struct group_place){.gid = rows[i].gid};
        p->members = ids(n, rows[i].members, rows[i].n_members, &p->n_members);
        p->home =
            ids(n, rows[i].home, replicas_is_gone(n, &rows[i]) ? 0 : rows[i].n_home, &p->n_home);
        p->held = ids(n, rows[i].held, rows[i].n_held, &p->n_held);
    }
    CONN_ANSWER(n, c->token, groups_reply, id, &reply);
    return 0;
}

static bool is_there(const struct node *n, uint32_t id)
{
    const struct peer *p = peer_find((struct node *)n, id);
    return id == n->config.id || (p && (p->link || n->now - p->missed_at < TICKS(LOST_MS)));
}

/* The group has no shard, and no majority that could move it: it is as good as gone. */
static bool is_lost(const struct node *n, const struct kv_group *g)
{
    unsigned there = 0;
    for (unsigned i = 0; i < g->n_held; i++)
        there += is_there(n, g->held[i]);
    return there * 2 <= g->n_held && !kv_config_needs(node_group((struct node *)n, 0)->kv, g->gid);
}

const char *replicas_of_node(const struct node *n, uint32_t id)
{
    unsigned count;
    uint64_t index;
    const struct kv_group *rows = kv_groups(node_group((struct node *)n, 0)->kv, &count, &index);
    const char *list = NULL;
    struct arena *a = &((struct node *)n)->scratch;
    bool there = is_there(n, id); /* then its replica may be the only one that votes */
    for (unsigned i = 0; i < count; i++)
        if (group_home_has(&rows[i], id) && !replicas_is_gone((struct node *)n, &rows[i]) &&
            (there || !is_lost(n, &rows[i])))
            list = list ? arena_printf(a, "%s, %u", list, rows[i].gid)
                        : arena_printf(a, "%u", rows[i].gid);
    return list;
}
