/* SPDX-License-Identifier: Apache-2.0 */
/* leader.c - which group has a shard, who leads it and who has a replica, as the nodes say: LOCATE
 * is answered by any node at once. */
#include "cluster/base/level.h"
#include "cluster/client/impl.h"
#include "cluster/client/query.h"

#define LEVEL_MS   250                   /* while an upgrade is half done it is in vain */
#define SHARD_MAP_MS 250                   /* the first lease waits for it */
#define SHARD_MAP_PAUSE_MS 1000                  /* between two requests for it */
#define SHARD_MAP_RETRY_MS 10000 /* after one without an answer, which has delayed recalls */
#define HOLDERS_NS UINT64_C(10000000000) /* replicas move rarely, and who asks asks for many */

/* Made when it is first heard of. There are never more than the cluster may have; should a node say
 * so all the same, its groups share the first place: a wrong guess costs a hop. */
static struct client_group *group_of(struct client *c, uint32_t gid)
{
    unsigned n = __atomic_load_n(&c->n_groups, __ATOMIC_ACQUIRE), at = 0;

    while (at < n && c->groups[at].gid != gid)
        at++;
    if (at < n)
        return &c->groups[at];
    pthread_mutex_lock(&c->lock);
    n = c->n_groups;
    while (at < n && c->groups[at].gid != gid)
        at++;
    if (at == ARRAY_LEN(c->groups)) {
        at = 0;
    } else if (at == n) {
        c->groups[n].gid = gid;
        __atomic_store_n(&c->n_groups, n + 1, __ATOMIC_RELEASE);
    }
    pthread_mutex_unlock(&c->lock);
    return &c->groups[at];
}

static struct client_group *group_of_shard(struct client *c, uint16_t shard)
{
    uint32_t gid = shard < SHARDS_MAX ? __atomic_load_n(&c->gids[shard], __ATOMIC_RELAXED) : 0;

    return gid ? group_of(c, gid) : &c->groups[0];
}

struct client_group *leader_group(struct client *c, const struct client_call *call)
{
    return call->only ? call->only : group_of_shard(c, call->shard);
}

unsigned client_group(struct client *c, uint16_t shard)
{
    return (unsigned)(group_of_shard(c, shard) - c->groups);
}

enum locality client_leader_locality(struct client *c, uint16_t shard)
{
    bool located = __atomic_load_n(&c->gids[shard], __ATOMIC_RELAXED) != 0;
    int at = pool_find(c, __atomic_load_n(&group_of_shard(c, shard)->leader, __ATOMIC_RELAXED));

    if (!located || at < 0)
        return LOCALITY_UNKNOWN;
    return __atomic_load_n(&c->nodes[at].locality, __ATOMIC_RELAXED);
}

void leader_learn_group(struct client *c, struct client_call *call, uint32_t gid)
{
    /* Shards rarely move alone. */
    if (call->shard < SHARDS_MAX && !call->only &&
        __atomic_exchange_n(&c->gids[call->shard], gid, __ATOMIC_RELAXED) != gid)
        __atomic_store_n(&c->map_is_current, false, __ATOMIC_RELAXED);
    call->group = leader_group(c, call);
}

/* False: there was no answer, or shards are still moving. */
static bool fetch_shard_map(struct client *c, struct client_cancel *cancel)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_config_reply);
    struct arena a CLEANUP(arena_finish) = {0};
    const struct msg_config_get m = {CONFIG_LATEST};
    struct msg_config_reply reply;

    call->of_leader = true;
    call_is_small(call);
    FRAME(&call->frame, config_get, call->ticket.id, &m);
    int r = call_run(c, call, deadline_in(SHARD_MAP_MS), cancel);
    if (r == -ERR_TIMEOUT)
        __atomic_store_n(&c->map_asked_ns, deadline_in(SHARD_MAP_RETRY_MS), __ATOMIC_RELAXED);
    if (r < 0 || call->reply_type != MSG_config_reply ||
        dec_config_reply(buf_bytes(call->reply), &a, &reply) < 0 || reply.n_pending > 0)
        return false;
    for (uint32_t shard = 0; shard < reply.n_owners; shard++)
        __atomic_store_n(&c->gids[shard], reply.owners[shard].gid, __ATOMIC_RELAXED);
    return true;
}

/* True for one caller in so many milliseconds: what it hears serves all. */
static bool may_ask(uint64_t *asked_ns, unsigned ms)
{
    uint64_t now = clock_mono_ns(), last = __atomic_load_n(asked_ns, __ATOMIC_RELAXED);

    return now >= last + ms * UINT64_C(1000000) &&
           __atomic_compare_exchange_n(asked_ns, &last, now, false, __ATOMIC_RELAXED,
                                       __ATOMIC_RELAXED);
}

void leader_learn_shards(struct client *c, struct client_cancel *cancel)
{
    if (__atomic_load_n(&c->map_is_current, __ATOMIC_RELAXED) ||
        !may_ask(&c->map_asked_ns, SHARD_MAP_PAUSE_MS))
        return;
    __atomic_store_n(&c->map_is_current, true, __ATOMIC_RELAXED); /* a redirect meanwhile counts */
    if (!fetch_shard_map(c, cancel))
        __atomic_store_n(&c->map_is_current, false, __ATOMIC_RELAXED);
}

void leader_learn(struct client_group *g, uint32_t id)
{
    if (__atomic_load_n(&g->leader, __ATOMIC_RELAXED) != id)
        __atomic_store_n(&g->leader, id, __ATOMIC_RELAXED);
}

void leader_doubt(struct client_group *g, uint32_t id)
{
    __atomic_compare_exchange_n(&g->leader, &id, 0, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
}

/* A member that joined after the conf was written, or that has moved. The address in the conf is
 * right as long as the node answers there: it may lead through a tunnel that the nodes do not know.
 */
static void learn_node(struct client *c, const struct node_address *from)
{
    g_autofree char *text = g_strndup((const char *)from->address.p, from->address.n);
    pthread_mutex_lock(&c->lock);
    unsigned n = client_known(c);
    int at = pool_find(c, from->node);
    if (at >= 0 && text[0] && strcmp(c->nodes[at].address, text) != 0) {
        c->nodes[at].told = g_intern_string(text);
    } else if (from->node && at < 0 && n < NODES_MAX) {
        c->nodes[n] = (struct client_node){.id = from->node, .address = g_intern_string(text)};
        __atomic_store_n(&c->n_nodes, n + 1, __ATOMIC_RELEASE);
    }
    pthread_mutex_unlock(&c->lock);
}

/* What a node says of a shard. */
struct place {
    uint32_t gid, next, leader;
    uint64_t holders; /* as in client_holders */
};

static uint64_t holders_of(struct client *c, const struct msg_locate_reply *m)
{
    uint64_t holders = 0;

    for (uint32_t i = 0; i < m->n_members; i++) {
        int at = pool_find(c, m->members[i].node);
        if (at >= 0)
            holders |= UINT64_C(1) << at;
    }
    return holders;
}

static int locate(struct client *c, unsigned node, uint16_t shard, uint64_t deadline_ns,
                  struct client_cancel *cancel, struct place *ret, struct errmsg *msg)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_locate_reply);
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_locate m = {.shard = shard};
    struct msg_locate_reply reply;

    call_is_small(call);
    FRAME(&call->frame, locate, call->ticket.id, &m);
    int r = call_ask(c, call, node, deadline_ns, cancel, msg);
    if (r < 0)
        return r;
    if (call->reply_type == MSG_status ||
        dec_locate_reply(buf_bytes(call->reply), &a, &reply) < 0 || reply.status != 0)
        return errmsg_set(msg, -ERR_INVALID, "node n%u at %s does not say which node leads",
                          c->nodes[node].id, c->nodes[node].address);
    if (reply.shards)
        __atomic_store_n(&c->shards, reply.shards, __ATOMIC_RELAXED);
    for (uint32_t i = 0; i < reply.n_nodes; i++)
        learn_node(c, &reply.nodes[i]);
    *ret = (struct place){reply.gid, reply.next, reply.leader, holders_of(c, &reply)};
    return 0;
}

int client_learn_nodes(struct client *c, uint32_t node, struct client_cancel *cancel)
{
    struct place place;
    int at = pool_find(c, node);

    if (at < 0)
        return -ERR_NOT_FOUND;
    return locate(c, (unsigned)at, LOCATE_GROUP_0, deadline_in(CONNECT_MS), cancel, &place, NULL);
}

int leader_named(struct client *c, uint32_t id, unsigned node, uint64_t deadline_ns,
                 struct client_cancel *cancel)
{
    struct place place;
    int at = pool_find(c, id);

    if (id && at < 0 &&
        locate(c, node, LOCATE_GROUP_0, deadline_first(deadline_ns, deadline_in(HEARSAY_MS)),
               cancel, &place, NULL) == 0)
        at = pool_find(c, id);
    return at;
}

/* While a shard moves, its group of before or the next one has it: not the one that just refused.
 * A node that lags names that very one; then others are asked. */
int leader_of_other_group(struct client *c, struct client_call *call, uint64_t deadline_ns,
                          struct client_cancel *cancel)
{
    uint64_t until_ns = deadline_first(deadline_ns, deadline_in(HEARSAY_MS));
    uint32_t refused = call->group->gid;
    struct place place = {.gid = refused, .next = refused};
    int r = 0;

    for (unsigned i = 0; i < client_known(c) && place.gid == refused && place.next == refused;
         i++) {
        r = locate(c, (call->node + i) % client_known(c), call->shard, until_ns, cancel, &place,
                   NULL);
        if (r == -ERR_CANCELED)
            return r;
    }
    if (r < 0)
        return r;
    leader_learn_group(c, call, place.gid == refused ? place.next : place.gid);
    if (call->group->gid == place.gid && place.leader)
        leader_learn(call->group, place.leader);
    return 0;
}

bool leader_lacks(struct client *c, const struct client_call *call, uint16_t shard,
                  uint64_t deadline_ns, struct client_cancel *cancel)
{
    uint64_t until_ns = deadline_first(deadline_ns, deadline_in(HEARSAY_MS));
    struct place place;

    return locate(c, call->node, shard, until_ns, cancel, &place, NULL) == 0 && !place.leader;
}

/* By which others are asked about the call's group. */
static uint16_t shard_to_ask(struct client *c, const struct client_call *call)
{
    uint16_t shard = 0;

    if (!call->only)
        return call->shard;
    while (shard < SHARDS_MAX && group_of_shard(c, shard) != call->only)
        shard++;
    return shard < SHARDS_MAX && call->only->gid ? shard : LOCATE_GROUP_0;
}

int leader_elsewhere(struct client *c, struct client_call *call, uint64_t deadline_ns,
                     struct client_cancel *cancel, unsigned *ret)
{
    struct client_group *g = call->group;
    unsigned node = call->node;
    int known = pool_find(c, __atomic_load_n(&g->leader, __ATOMIC_RELAXED));
    uint64_t until_ns = deadline_first(deadline_ns, deadline_in(HEARSAY_MS));
    struct place place;

    /* Not always the same first: it could be the one that eats all the time. */
    unsigned first =
        (unsigned)(__atomic_load_n(&c->next_request, __ATOMIC_RELAXED) % client_known(c));
    bool ask = (known < 0 || (unsigned)known == node) && may_ask(&g->hearsay_ns, HEARSAY_MS);
    uint16_t shard = shard_to_ask(c, call);
    /* Only the group's voters: if every client of a slow leader connected to every node, the TLS
     * handshakes would keep a large cluster slow. They are unknown again if none answers. */
    uint64_t voters = ask ? __atomic_exchange_n(&g->voters, 0, __ATOMIC_RELAXED) : 0;
    if ((voters & ~(UINT64_C(1) << node)) == 0)
        voters = UINT64_MAX;
    for (unsigned i = 0; ask && i < client_known(c) && !deadline_over(until_ns); i++) {
        unsigned at = (first + i) % client_known(c);
        if (at == node || !(voters >> at & 1))
            continue;
        int r = locate(c, at, shard, until_ns, cancel, &place, NULL);
        if (r == -ERR_CANCELED)
            return r;
        if (r == 0 && place.gid == g->gid && place.holders) {
            voters = place.holders;
            __atomic_store_n(&g->voters, voters, __ATOMIC_RELAXED);
        }
        known = r < 0 || (call->only && place.gid != g->gid) ? -1 : pool_find(c, place.leader);
        if (known >= 0 && (unsigned)known != node) {
            leader_learn_group(c, call, place.gid);
            leader_learn(call->group, place.leader);
        }
        ask = known < 0 || (unsigned)known == node;
    }
    if (known < 0 || (unsigned)known == node)
        return 0;
    *ret = (unsigned)known;
    return 1;
}

/* --- replicas --- */

static int ask_holders(struct client *c, uint16_t shard, uint64_t *ret)
{
    uint64_t until_ns = deadline_in(HEARSAY_MS);
    int near = pool_find(c, c->options.near), r = -ERR_UNREACHABLE;
    struct place place;

    for (unsigned i = 0; i < client_known(c) && r < 0 && !deadline_over(until_ns); i++)
        r = locate(c, ((unsigned)MAX(near, 0) + i) % client_known(c), shard, until_ns, NULL, &place,
                   NULL);
    if (r == 0)
        *ret = place.holders;
    return r;
}

int client_shard_nodes(struct client *c, uint16_t shard, uint32_t ret_ids[VOTERS_MAX],
                       unsigned *ret_n)
{
    struct client_holders *h = &c->holders[shard % SHARDS_MAX];
    /* Acquire: the bits are places in c->nodes, which another thread may have just filled. */
    uint64_t nodes = __atomic_load_n(&h->nodes, __ATOMIC_ACQUIRE), now = clock_mono_ns();
    unsigned n = 0;

    if (!nodes || now - __atomic_load_n(&h->told_ns, __ATOMIC_RELAXED) > HOLDERS_NS) {
        int r = ask_holders(c, shard, &nodes);
        if (r < 0)
            return r;
        __atomic_store_n(&h->nodes, nodes, __ATOMIC_RELEASE);
        __atomic_store_n(&h->told_ns, now, __ATOMIC_RELAXED);
    }
    for (unsigned i = 0; i < NODES_MAX && n < VOTERS_MAX; i++)
        if (nodes >> i & 1)
            ret_ids[n++] = c->nodes[i].id;
    *ret_n = n;
    return 0;
}

/* --- the probe --- */

/* Errors that do not go away by waiting. */
static bool is_lasting(int err)
{
    return err == -ERR_TLS || err == -ERR_WRONG_CLUSTER || err == -ERR_FORMAT ||
           err == -ERR_CONFIG || err == -ERR_REMOVED;
}

/* `asked` has a bit for each place in c->nodes. The named leader comes first, since each silent node on the
 * way to it would cost CONNECT_MS. -1: all were asked. */
static int next_to_ask(struct client *c, uint64_t asked, uint32_t leader)
{
    const int named = pool_find(c, leader);

    if (named >= 0 && !(asked >> named & 1))
        return named;
    for (unsigned i = 0; i < client_known(c); i++)
        if (!(asked >> i & 1))
            return (int)i;
    return -1;
}

/* Asks each node until the one that leads says so: one at a time, or on a narrow link the handshakes would
 * all be late. 0; the one lasting error of all nodes; or -ERR_UNREACHABLE. */
static int probe_once(struct client *c, uint64_t deadline_ns, GString *why)
{
    struct place place = {0};
    uint64_t asked = 0;
    size_t first_len = 0;
    int common = 0;

    for (int i; (i = next_to_ask(c, asked, place.leader)) >= 0; asked |= UINT64_C(1) << i) {
        const struct client_node *n = &c->nodes[i];
        struct errmsg msg = {0};
        int r = asked && deadline_over(deadline_ns)
                    ? errmsg_set(&msg, -ERR_TIMEOUT, "node n%u was not asked in time", n->id)
                    : locate(c, (unsigned)i, LOCATE_GROUP_0,
                             deadline_first(deadline_ns, deadline_in(CONNECT_MS)), NULL, &place,
                             &msg);
        if (r == 0 && place.leader == n->id) {
            leader_learn(&c->groups[0], n->id);
            return 0;
        }
        if (r == 0 && place.leader)
            errmsg_set(&msg, 0, "node n%u says that n%u leads", n->id, place.leader);
        else if (r == 0)
            errmsg_set(&msg, 0, "node n%u knows no leader", n->id);
        g_string_append_printf(why, "%s%s", why->len ? "; " : "", msg.text);
        first_len = asked ? first_len : why->len;
        common = !asked || r == common ? r : -ERR_UNREACHABLE;
    }
    if (common == -ERR_FORMAT) /* all say the same, at a length that would not fit the message */
        g_string_truncate(why, first_len);
    return is_lasting(common) ? common : -ERR_UNREACHABLE;
}

/* A cluster that was just made has its newest level a moment after its first leader. A client that
 * begins with it should not see the level change. Each answer brings what was said before it. */
static void await_level(struct client *c, uint64_t deadline_ns)
{
    uint64_t until_ns = deadline_first(deadline_ns, deadline_in(LEVEL_MS));
    int leader = pool_find(c, __atomic_load_n(&c->groups[0].leader, __ATOMIC_RELAXED));
    struct place place;

    if (leader < 0 || __atomic_exchange_n(&c->level_awaited, true, __ATOMIC_RELAXED))
        return;
    while (client_level(c) < __atomic_load_n(&c->levels.newest, __ATOMIC_RELAXED) &&
           cancel_sleep(NULL, LEVEL_MS / 20, until_ns) == 0)
        if (locate(c, (unsigned)leader, LOCATE_GROUP_0, until_ns, NULL, &place, NULL) < 0)
            return;
}

static bool is_above_floor(const struct client *c)
{
    return __atomic_load_n(&c->levels.now, __ATOMIC_RELAXED) >= LEVEL_OLDEST;
}

/* A leader below the floor (cluster/node/member/level_floor.h) serves nothing yet. A guest is not told the level. */
static int check_floor(struct client *c, GString *why)
{
    const uint32_t leader = __atomic_load_n(&c->groups[0].leader, __ATOMIC_RELAXED);
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_node_status_reply status = {0};
    struct guest_rights rights;

    if (is_above_floor(c) || client_guest(c, &rights))
        return 0;
    (void)CLIENT_QUERY(c, leader, CONNECT_MS, node_status, &(struct msg_node_status){0},
                       node_status_reply, &a, &status, NULL);
    if (is_above_floor(c)) /* a node announces a new level ahead of its next answer */
        return 0;
    if (status.note.n == 0)
        status.note = bytes_str(FLOOR_NOTE "for group 0");
    g_string_printf(why, "node n%u: %.*s", leader, (int)MIN(status.note.n, 400u),
                    (const char *)status.note.p);
    return -ERR_UNREACHABLE;
}

static int probe(struct client *c, unsigned timeout_ms, bool must_serve, struct errmsg *msg)
{
    uint64_t deadline_ns = deadline_in(timeout_ms);
    char *why = NULL;
    int r;

    do {
        GString *now = g_string_new(NULL);
        r = probe_once(c, deadline_ns, now);
        if (r == 0) {
            await_level(c, deadline_ns);
            r = must_serve ? check_floor(c, now) : 0;
        }
        if (!why || !deadline_over(deadline_ns)) { /* a round that was cut short says less */
            g_free(why);
            why = g_string_free(now, FALSE);
        } else {
            g_string_free(now, TRUE);
        }
    } while (r < 0 && !is_lasting(r) && cancel_sleep(NULL, BACKOFF_MAX_MS / 2, deadline_ns) == 0);
    if (r < 0)
        errmsg_set(msg, r, "%.500s", why);
    g_free(why);
    return r;
}

int client_probe(struct client *c, unsigned timeout_ms, struct errmsg *msg)
{
    return probe(c, timeout_ms, true, msg);
}

int client_find_leader(struct client *c, unsigned timeout_ms, struct errmsg *msg)
{
    return probe(c, timeout_ms, false, msg);
}
