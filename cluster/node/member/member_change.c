/* SPDX-License-Identifier: Apache-2.0 */
/* How the leader of group 0 changes the membership (membership.h). */
#include "cluster/base/net/addr.h"
#include "cluster/base/identity.h"
#include "cluster/base/level.h"
#include "cluster/base/search.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/member/drain.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/member/met.h"
#include "cluster/node/member/replicas.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/table.h"

/* A core that is busy with something else is asked again, each tick, for so long. */
#define BUSY_MS 3000

enum step { STEP_KNOWN, STEP_CONF, STEP_REMOVED, STEP_RECORD, STEP_DONE };

struct member_change {
    struct request *request;
    unsigned op;
    raft_id node;
    char *address;
    enum step step;
    raft_index index; /* of the step's entry; 0: not proposed yet */
    uint64_t asked_at;
};

static const char *op_name(unsigned op)
{
    static const char *const names[] = {
        [MEMBER_ADD] = "add",     [MEMBER_PROMOTE] = "promote", [MEMBER_REMOVE] = "remove",
        [MEMBER_DRAIN] = "drain", [MEMBER_RESUME] = "resume",   [MEMBER_ADDRESS] = "address"};
    return names[op];
}

/* --- configurations --------------------------------------------------------------------------- */

static void member_change_drop(raft_id *ids, unsigned *n, raft_id id)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < *n; i++)
        if (ids[i] != id)
            ids[kept++] = ids[i];
    *n = kept;
}

/* The configuration after the change. It must have room (check_add, check_promote). */
static struct raft_conf target(const struct raft_conf *now, unsigned op, raft_id id)
{
    struct raft_conf to = *now;
    member_change_drop(to.learners, &to.n_learners, id);
    if (op == MEMBER_ADD)
        to.learners[to.n_learners++] = id;
    else
        member_change_drop(to.voters, &to.n_voters, id);
    if (op == MEMBER_PROMOTE)
        to.voters[to.n_voters++] = id;
    return to;
}

static bool is_voter(const struct raft_conf *conf, raft_id id)
{
    return ids_have(conf->voters, conf->n_voters, id);
}

/* --- answers ---------------------------------------------------------------------------------- */

static void change_free(struct group *g)
{
    g_free(g->change->address);
    g_free(g->change);
    g->change = NULL;
}

static void member_change_finish(struct group *g, int err, const char *why)
{
    struct member_change *c = g->change;
    node_log(g->node, LOG_INFO, "membership op=%s node=%u status=\"%s\"", op_name(c->op), c->node,
             err < 0 ? err_text(err) : "done");
    request_fail(c->request, err, err == -ERR_NOT_LEADER ? group_hint(g) : 0, why);
    change_free(g);
}

static void member_change_destroy(struct group *g)
{
    if (!g->change)
        return;
    request_destroy(g->change->request);
    change_free(g);
}

void member_change_fail(struct group *g, int err)
{
    if (g->change)
        member_change_finish(g, err, NULL);
}

/* --- what is refused -------------------------------------------------------------------------- */

/* Will the member vote soon on what is proposed now? -ERR_UNREACHABLE: not before somebody starts
 * it; -ERR_BUSY: later, by itself. */
static int check_able(const struct group *g, raft_id id, struct errmsg *msg)
{
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    unsigned count = raft_get_progress(g->raft, view, ARRAY_LEN(view)), i = 0;
    while (i < count && view[i].id != id)
        i++;
    if (i == count || view[i].caught_up) /* i == count: it is this leader */
        return 0;
    if (view[i].ticks_since_heard >= g->node->config.election_ticks)
        return errmsg_set(msg, -ERR_UNREACHABLE,
                          "n%u does not answer: is its raftfsd running, and can the members "
                          "reach it?",
                          id);
    if (view[i].suspect)
        return errmsg_set(msg, -ERR_BUSY, "n%u is damaged and being repaired", id);
    struct raft_status s;
    raft_get_status(g->raft, &s);
    return errmsg_set(msg, -ERR_BUSY,
                      "n%u has not caught up: it has %" G_GUINT64_FORMAT " of %" G_GUINT64_FORMAT
                      " log entries",
                      id, view[i].match, s.last);
}

/* Would these voters commit anything now? */
static int check_majority(const struct group *g, const raft_id *ids, unsigned n, struct errmsg *msg)
{
    g_autoptr(GString) silent = g_string_new(NULL);
    struct errmsg late = {""};
    unsigned n_silent = 0, n_late = 0;
    for (unsigned i = 0; i < n; i++) {
        struct errmsg why;
        int err = check_able(g, ids[i], &why);
        if (err == -ERR_UNREACHABLE) {
            n_silent++;
            g_string_append_printf(silent, "%sn%u", silent->len ? ", " : "", ids[i]);
        } else if (err < 0) {
            n_late++;
            late = why;
        }
    }
    if (n_silent * 2 >= n)
        return errmsg_set(msg, -ERR_UNREACHABLE,
                          "the cluster would stop: of %u voters %s would not answer; start %s "
                          "first",
                          n, silent->str, n_silent == 1 ? "it" : "them");
    return (n_silent + n_late) * 2 >= n ? errmsg_set(msg, -ERR_BUSY, "%s", late.text) : 0;
}

/* While the voters change, each entry needs a majority of both sets, and there is no way back. */
static int check_voters(const struct group *g, const struct raft_conf *to, struct errmsg *msg)
{
    const struct raft_conf *now = raft_get_conf(g->raft);
    int err = check_majority(g, to->voters, to->n_voters, msg);
    return err < 0 ? err : check_majority(g, now->voters, now->n_voters, msg);
}

static int check_id(uint32_t id, struct errmsg *msg)
{
    if (id == 0 || id > NODE_ID_MAX)
        return errmsg_set(msg, -ERR_INVALID, "node id %u: ids are 1 to %u", id, NODE_ID_MAX);
    return 0;
}

/* "": the address is not known. */
static const char *address_of(const struct node *n, uint32_t id)
{
    const char *at;
    for (unsigned i = 0; i <= n->n_peers; i++)
        if (peer_nth(n, i, &at) == id)
            return at;
    return "";
}

static int check_address(const struct node *n, uint32_t id, const char *address, struct errmsg *msg)
{
    struct addr addr;
    if (addr_parse(address, msg, &addr) < 0)
        return errmsg_prefix(msg, -ERR_INVALID, "node n%u", id);
    if (!addr.local && addr.port == 0)
        return errmsg_set(msg, -ERR_INVALID, "node n%u: %s has no port", id, address);
    for (unsigned i = 0; i <= n->n_peers; i++) {
        const char *at;
        uint32_t other = peer_nth(n, i, &at);
        if (other != id && strcmp(at, address) == 0)
            return errmsg_set(msg, -ERR_EXISTS, "n%u is at %s already", other, at);
    }
    return 0;
}

/* Does the configuration file name the node? The list of peers does not tell, for it also has nodes
 * whose addition was truncated from the log. */
static bool is_in_file(const struct node *n, uint32_t id)
{
    for (unsigned i = 0; i < n->config.n_peers; i++)
        if (n->config.peers[i].id == id && id != n->config.id)
            return true;
    return false;
}

/* For a node that is not in the configuration: was it in there before? Then its removal has begun,
 * and it may have ended already. A record newer than the configuration says that the node was never
 * in it: its addition was interrupted. The first members have no record before their removal
 * begins. */
static bool has_been(const struct group *g, uint32_t id)
{
    const struct kv_node *record = kv_node(g->kv, id);
    uint64_t conf_index;
    (void)kv_conf(g->kv, &conf_index);
    return record ? record->index < conf_index : is_in_file(g->node, id);
}

/* 1: the node is a member already. */
static int check_add(struct group *g, uint32_t id, const char *address, struct errmsg *msg)
{
    struct node *n = g->node;
    const struct raft_conf *now = raft_get_conf(g->raft);
    if (membership_was_removed(n, id))
        return errmsg_set(msg, -ERR_REMOVED,
                          "node n%u was removed: an id is never used twice, choose a new one", id);
    const char *at = address_of(n, id);
    if (at[0] && strcmp(at, address) != 0)
        return errmsg_set(
            msg, -ERR_EXISTS,
            "node id n%u belongs to the member at %s: an id is never used twice, choose a new one",
            id, at);
    int err = check_address(n, id, address, msg);
    if (err < 0)
        return err;
    if (conf_has(now, id))
        return 1;
    if (has_been(g, id))
        return errmsg_set(msg, -ERR_REMOVED,
                          "node n%u is being removed: finish that with raftfsctl node remove n%u, "
                          "then choose a new id",
                          id, id);
    if (now->n_learners >= LEARNERS_MAX || (!peer_find(n, id) && n->n_peers + 1 == NODES_MAX))
        return errmsg_set(msg, -ERR_TOO_BIG, "a cluster has at most %d nodes: remove one first",
                          NODES_MAX);
    return 0;
}

static int check_promote(struct group *g, uint32_t id, struct errmsg *msg)
{
    const struct raft_conf *now = raft_get_conf(g->raft);
    if (is_voter(now, id))
        return 1;
    if (membership_was_removed(g->node, id))
        return errmsg_set(msg, -ERR_REMOVED, "node n%u was removed", id);
    if (!conf_has(now, id))
        return errmsg_set(msg, -ERR_NOT_FOUND, "n%u is not a learner: add it first", id);
    if (check_able(g, id, msg) < 0)
        return -ERR_BUSY; /* its operator is about to start it */
    /* This comes last, so an operator who is told this knows that the learner has caught up. */
    if (now->n_voters == VOTERS_MAX)
        return errmsg_set(msg, -ERR_TOO_BIG,
                          "there are %d voters, more are not possible: remove "
                          "one first",
                          VOTERS_MAX);
    const struct raft_conf to = target(now, MEMBER_PROMOTE, id);
    return check_voters(g, &to, msg);
}

static int member_change_hand_over(struct group *g, struct errmsg *msg)
{
    struct raft_status s;
    raft_id to = fitness_successor(g);
    if (to == RAFT_NONE)
        return errmsg_set(msg, -ERR_UNREACHABLE,
                          "n%u leads, and no other voter answers that could take over",
                          g->node->config.id);
    int err = fitness_hand_over(g, to, "this node is being removed");
    if (err < 0 && err != -ERR_BUSY) /* BUSY: it is handing over already */
        return errmsg_set(msg, err, "n%u cannot hand leadership over: %s", g->node->config.id,
                          err_text(err));
    raft_get_status(g->raft, &s);
    return errmsg_set(msg, -ERR_NOT_LEADER, "n%u hands leadership over to n%u before it is removed",
                      g->node->config.id, s.transfer_to);
}

static int check_remove(struct group *g, uint32_t id, struct errmsg *msg)
{
    const struct raft_conf *now = raft_get_conf(g->raft);
    struct node *n = g->node;
    if (membership_was_removed(n, id))
        return 1;
    if (!conf_has(now, id) && id == n->config.id)
        return errmsg_set(msg, -ERR_BUSY,
                          "n%u was removed and is about to exit: ask the new leader", id);
    if (!conf_has(now, id))
        return peer_find(n, id) ? 0 : errmsg_set(msg, -ERR_NOT_FOUND, "n%u is not a member", id);
    bool votes = is_voter(now, id);
    if (votes && now->n_voters == 1)
        return errmsg_set(msg, -ERR_INVALID,
                          "n%u is the last voter: removing it would lose all data", id);
    const struct raft_conf to = target(now, MEMBER_REMOVE, id);
    int err = check_voters(g, &to, msg);
    const char *groups = err == 0 ? replicas_of_node(n, id) : NULL;
    if (groups)
        return errmsg_set(msg, -ERR_MOVING,
                          "n%u has replicas of other groups (%s): they have to move first", id,
                          groups);
    if (err == 0 && id == n->config.id)
        err = member_change_hand_over(g, msg);
    return err;
}

/* Of what only changes the record. */
static int check_record(const struct group *g, const struct msg_member_change *m,
                        const char *address, struct errmsg *msg)
{
    const struct node *n = g->node;
    if (!conf_has(raft_get_conf(g->raft), m->node))
        return errmsg_set(msg, -ERR_NOT_FOUND, "n%u is not a member", m->node);
    if (m->op == MEMBER_ADDRESS ? strcmp(address_of(n, m->node), address) == 0
                                : drain_has(n, m->node) == (m->op == MEMBER_DRAIN))
        return 1;
    if (m->op == MEMBER_ADDRESS)
        return check_address(n, m->node, address, msg);
    return m->op == MEMBER_DRAIN ? drain_check(g, m->node, msg) : 0;
}

static bool conf_is_applied(const struct group *g, const struct raft_conf *now)
{
    const struct raft_conf *applied = raft_conf_at(g->raft, g->applied);
    return applied && memcmp(applied, now, sizeof(*now)) == 0;
}

/* 0; 1: nothing is to be done; or an error with text. */
static int member_change_check(struct group *g, const struct msg_member_change *m,
                               const char *address, struct errmsg *msg)
{
    int err = check_id(m->node, msg);
    if (err < 0)
        return err;
    if (!level_floor_is_passed(g->node)) /* the steps do not go through group_propose */
        return errmsg_set(msg, -ERR_BUSY, "the cluster has not reached feature level %d yet",
                          LEVEL_OLDEST);
    if (g->change)
        return errmsg_set(msg, -ERR_BUSY, "another change of the membership is under way: %s n%u",
                          op_name(g->change->op), g->change->node);
    if (replicas_is_busy(g))
        return errmsg_set(msg, -ERR_BUSY, "a group is being made");
    /* A joint configuration lasts a round or two. What to change in it would be a guess. */
    const struct raft_conf *now = raft_get_conf(g->raft);
    if (now->n_outgoing > 0 || !conf_is_applied(g, now))
        return errmsg_set(msg, -ERR_BUSY, "another change of the membership is under way");
    switch (m->op) {
    case MEMBER_ADD:
        return check_add(g, m->node, address, msg);
    case MEMBER_PROMOTE:
        return check_promote(g, m->node, msg);
    case MEMBER_REMOVE:
        return check_remove(g, m->node, msg);
    case MEMBER_DRAIN:
    case MEMBER_RESUME:
    case MEMBER_ADDRESS:
        return check_record(g, m, address, msg);
    }
    return errmsg_set(msg, -ERR_INVALID, "no such change of the membership: %u", m->op);
}

/* --- steps ------------------------------------------------------------------------------------ */

/* The first members have no record, so their removal begins with one. Without it a node that joined
 * later would never have heard of them, and could not go on with a removal that was interrupted. */
static enum step member_change_first(const struct group *g, unsigned op, uint32_t id)
{
    bool unknown = op == MEMBER_REMOVE && !kv_node(g->kv, id);
    if (op == MEMBER_DRAIN || op == MEMBER_RESUME || op == MEMBER_ADDRESS)
        return STEP_RECORD;
    return op == MEMBER_ADD || unknown ? STEP_KNOWN : STEP_CONF;
}

static enum step step_after(unsigned op, enum step step)
{
    if (step == STEP_KNOWN)
        return STEP_CONF;
    return op == MEMBER_REMOVE && step == STEP_CONF ? STEP_REMOVED : STEP_DONE;
}

static enum node_state record_state(const struct group *g)
{
    const struct member_change *c = g->change;
    if (c->step == STEP_REMOVED)
        return NODE_REMOVED;
    bool drained = c->op == MEMBER_ADDRESS ? drain_has(g->node, c->node) : c->op == MEMBER_DRAIN;
    return drained ? NODE_DRAINED : NODE_MEMBER;
}

static int propose_record(struct group *g, raft_index *ret)
{
    const struct member_change *c = g->change;
    struct enc e = {0};
    const struct msg_node_record m = {
        .node = c->node,
        .state = (uint8_t)record_state(g),
        .address = c->step == STEP_REMOVED ? BYTES_NONE : bytes_str(c->address),
    };
    raft_term term;
    enc_node_record(&e, &m);
    int err = c->step == STEP_RECORD
                  ? 0 /* nobody but this leader changes records, one at a time */
                  : kv_node_check(g->kv, m.node, (enum node_state)m.state, m.address);
    if (err == 0) {
        struct buf *data =
            kv_command(c->step == STEP_RECORD ? KV_CMD_MEMBER : KV_CMD_NODE, enc_view(&e));
        err = raft_propose(g->raft, data, clocks_entry_time(g), ret, &term);
        buf_unref(data);
    }
    enc_finish(&e);
    return err;
}

static int propose_conf(struct group *g, raft_index *ret, struct errmsg *msg)
{
    const struct member_change *c = g->change;
    const struct raft_conf *now = raft_get_conf(g->raft);
    raft_term term;
    if (now->n_outgoing > 0)
        return -ERR_BUSY;
    if ((c->op == MEMBER_ADD) == conf_has(now, c->node) && c->op != MEMBER_PROMOTE)
        return -ERR_EXISTS;
    const struct raft_conf to = target(now, c->op, c->node);
    int err = check_voters(g, &to, msg); /* again: much may have happened since it was asked for */
    if (err == 0)
        err = raft_change_conf(g->raft, &to, clocks_entry_time(g), ret, &term);
    return err;
}

/* Has the step's entry taken effect? What was applied at its index is this change's entry: if this
 * node had lost the leadership meanwhile, member_change_fail would have ended the change. */
static bool step_took_effect(const struct group *g)
{
    const struct member_change *c = g->change;
    struct raft_conf conf;
    uint64_t index;
    if (c->index == 0 || g->applied < c->index)
        return false;
    if (c->step != STEP_CONF)
        return true;
    (void)kv_conf(g->kv, &index);
    return index >= c->index && membership_conf(g, &conf) > 0 && conf.n_outgoing == 0;
}

static void member_change_next(struct group *g)
{
    struct member_change *c = g->change;
    c->step = step_after(c->op, c->step);
    c->index = 0;
    c->asked_at = g->node->now;
    if (c->step == STEP_DONE)
        member_change_finish(g, 0, NULL);
}

static void propose_step(struct group *g)
{
    struct member_change *c = g->change;
    raft_index index = 0;
    struct errmsg msg = {"the leader is busy with another change"};
    group_touch(g);
    int err = group_is_full(g)       ? -ERR_NO_SPACE
              : c->step == STEP_CONF ? propose_conf(g, &index, &msg)
                                     : propose_record(g, &index);
    if (err == 0)
        c->index = index;
    else if (err == -ERR_EXISTS && c->step == STEP_CONF)
        member_change_next(g);
    else if (err != -ERR_BUSY || g->node->now - c->asked_at > TICKS(BUSY_MS))
        member_change_finish(g, err, err == -ERR_BUSY || err == -ERR_UNREACHABLE ? msg.text : NULL);
}

void member_change_poll(struct group *g)
{
    if (g->change && step_took_effect(g))
        member_change_next(g);
}

static void member_change_tick(struct group *g)
{
    if (g->change && g->change->index == 0)
        propose_step(g);
}

/* --- the request ------------------------------------------------------------------------------ */

static void begin(struct group *g, struct request *r, const struct msg_member_change *m,
                  const char *address)
{
    g->change = g_new0(struct member_change, 1);
    *g->change = (struct member_change){
        .request = r,
        .op = m->op,
        .node = m->node,
        .address = g_strdup(address),
        .step = member_change_first(g, m->op, m->node),
        .asked_at = g->node->now,
    };
    met_propose(g);
    propose_step(g);
}

int serve_member_change(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_member_change m;
    if (dec_member_change(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return group_read_for(node_group(c->node, 0), c, id, MSG_member_change, body);
}

/* At a confirmed read point: a deposed leader, which may be removed itself, must not tell what is so
 * already, or why something cannot be. */
void read_member_change(struct group *g, struct request *r, const struct raft_read *read)
{
    struct node *n = g->node;
    struct errmsg msg = {""};
    struct raft_status s;
    struct msg_member_change m;
    int err = dec_member_change(buf_bytes(r->body), &n->scratch, &m);
    ASSERT(err == 0); /* it was decoded when it came */
    if (!group_read_holds(g, read, r))
        return;
    bool says = m.op == MEMBER_ADD || m.op == MEMBER_ADDRESS;
    const char *address =
        says ? arena_printf(&n->scratch, "%.*s", (int)m.address.n, (const char *)m.address.p)
             : address_of(n, m.node);
    err = member_change_check(g, &m, address, &msg);
    if (err == 0) {
        begin(g, r, &m, address);
        return;
    }
    raft_get_status(g->raft, &s);
    request_fail(r, MIN(err, 0), err == -ERR_NOT_LEADER ? s.transfer_to : 0,
                 err == 1 ? "nothing to change" : msg.text);
}

const struct replica_part member_change_part = {
    .destroy = member_change_destroy,
    .tick = member_change_tick,
    .house = met_propose,
    .fail = member_change_fail,
};
