/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A busy node must keep its reads, because moving them to the network slows down all other machines. So a
 * read waits for as long as the node answers others, within a limit.
 *
 * A replica that has failed is excluded until it answers a probe. The probes, and the search for local
 * nodes, run on a short-lived thread, the checker, so that no read waits for them. Only transactions
 * start it: an idle mount does nothing.
 */
#include "cluster/client/local_node.h"

#include "cluster/base/thread.h"

#define SILENCE_MS   1000  /* without a reply to any read; about as long as a failover */
#define READ_MS      3000  /* for one read, while others are answered */
#define PING_MS      200   /* for a silent node to show that it runs */
#define GRACE_GAP_MS 10000 /* between two grace periods */
#define LOOK_MS      20    /* for a reply that arrived while the thread did something else */
#define PROBE_MS     500 /* less than SILENCE_MS, so that a lagging replica does not come and go */
#define PAUSE_MIN_MS 500 /* between two rounds of probes */
#define PAUSE_MAX_MS 32000 /* before a node is probed that keeps falling silent */
#define SEARCH_MS    30000 /* between two searches: nodes join, and addresses change */

#define MS_NS UINT64_C(1000000)

struct local_group {
    uint64_t excluded; /* a bit for each of client.nodes */
    bool wanted;       /* since the last probe, a read has found all local nodes excluded */
    uint16_t shard;    /* of that read */
};

struct local_node {
    _Atomic uint64_t answered_ns; /* its last successful read */
    _Atomic uint64_t grace_ns;    /* until then its silence is tolerated */
    uint64_t paused_until_ns;     /* it gets no probe before */
    unsigned pause_ms;
};

struct local_nodes {
    _Atomic uint64_t here;     /* a bit for each of client.nodes that is on this machine */
    _Atomic unsigned searched; /* how many nodes the last search knew */

    pthread_mutex_t lock;                      /* guards what follows; nothing is locked under it */
    struct local_group groups[GROUPS_MAX + 1]; /* as client.groups */
    struct local_node nodes[NODES_MAX];        /* as client.nodes */
    uint64_t search_at_ns, probe_at_ns;
    pthread_t checker;
    bool joinable, checking;
};

static uint64_t bit(unsigned node)
{
    return UINT64_C(1) << node;
}

static struct local_group *group_of(struct client *c, const struct client_call *call)
{
    return &c->local->groups[call->group - c->groups];
}

/* --- the checker ------------------------------------------------------------------------------ */

/* It goes by addresses, because a mount never connects to a node that leads nothing. */
static void search(struct client *c)
{
    const unsigned known = client_known(c);
    uint64_t here = c->local->here;

    for (unsigned i = 0; i < known && !cancel_fired(&c->keeper_cancel); i++) {
        const char *address = __atomic_load_n(&c->nodes[i].address, __ATOMIC_ACQUIRE);
        const int r = wire_address_is_local(address, deadline_in(CONNECT_MS), &c->keeper_cancel);
        if (r >= 0)
            here = r ? here | bit(i) : here & ~bit(i);
    }
    c->local->here = here;
    c->local->searched = known;
}

static bool has_succeeded(const struct client_call *call)
{
    return call->reply_type == MSG_txn_reply && call_status(call) == 0;
}

static bool probe(struct client *c, unsigned node, uint16_t shard)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_txn_reply);

    call_is_small(call);
    call->local = true;
    call->shard = shard;
    encode_probe_read(call);
    return call_ask(c, call, node, deadline_in(PROBE_MS), &c->keeper_cancel, NULL) == 0 &&
           has_succeeded(call);
}

/* The lock is held, but not meanwhile. */
static void probe_group(struct client *c, struct local_group *g)
{
    struct local_nodes *l = c->local;
    const uint16_t shard = g->shard;

    g->wanted = false;
    for (unsigned i = 0; i < client_known(c); i++) {
        if (!(l->here & g->excluded & bit(i)) || clock_mono_ns() < l->nodes[i].paused_until_ns)
            continue;
        pthread_mutex_unlock(&l->lock);
        const bool serves = probe(c, i, shard);
        pthread_mutex_lock(&l->lock);
        if (serves)
            g->excluded &= ~bit(i);
    }
}

static void *checker_main(void *arg)
{
    struct client *c = arg;
    struct local_nodes *l = c->local;
    const uint32_t leader = __atomic_load_n(&c->groups[0].leader, __ATOMIC_RELAXED);
    const bool is_due = deadline_over(l->search_at_ns); /* only the checker changes it */

    if (is_due)
        (void)!client_learn_nodes(c, leader, &c->keeper_cancel);
    if (is_due || l->searched != client_known(c))
        search(c);
    pthread_mutex_lock(&l->lock);
    if (is_due)
        l->search_at_ns = deadline_in(SEARCH_MS);
    for (unsigned i = 0; i < ARRAY_LEN(l->groups) && !cancel_fired(&c->keeper_cancel); i++)
        if (l->groups[i].wanted)
            probe_group(c, &l->groups[i]);
    l->probe_at_ns = deadline_in(PAUSE_MIN_MS);
    l->checking = false;
    pthread_mutex_unlock(&l->lock);
    return NULL;
}

/* The lock is held. If no thread can be started, a later transaction tries again. */
static void start_checker(struct client *c)
{
    struct local_nodes *l = c->local;

    if (l->checking)
        return;
    if (l->joinable)
        (void)pthread_join(l->checker, NULL);
    l->joinable = l->checking = thread_start_masked(&l->checker, checker_main, c) == 0;
}

void local_node_init(struct client *c)
{
    c->local = g_new0(struct local_nodes, 1);
    c->local->search_at_ns = deadline_in(SEARCH_MS);
    pthread_mutex_init(&c->local->lock, NULL);
}

void local_node_finish(struct client *c)
{
    if (!c->local)
        return;
    client_cancel_fire(&c->keeper_cancel);
    if (c->local->joinable)
        (void)pthread_join(c->local->checker, NULL);
    pthread_mutex_destroy(&c->local->lock);
    g_free(TAKE(c->local));
}

/* --- reads ------------------------------------------------------------------------------------ */

/* A local leader is better still: under the mount's lease it needs no read index. */
static bool leader_is_among(struct client *c, const struct client_group *g, uint64_t nodes)
{
    const int leader = pool_find(c, __atomic_load_n(&g->leader, __ATOMIC_RELAXED));

    return leader >= 0 ? (nodes & bit((unsigned)leader)) != 0
                       : (unsigned)__builtin_popcountll(nodes) == client_known(c);
}

/* The lock is held. The shards are spread over the local nodes, which probably have a disk each. */
static void choose_follower(struct client *c, struct client_call *call, uint64_t here)
{
    struct local_group *g = group_of(c, call);
    uint64_t usable = here & ~g->excluded;

    if (!usable) {
        g->wanted = true;
        g->shard = call->shard;
        if (deadline_over(c->local->probe_at_ns))
            start_checker(c);
        return;
    }
    for (int skip = call->shard % __builtin_popcountll(usable); skip > 0; skip--)
        usable &= usable - 1;
    call->local = true;
    call->node = (unsigned)__builtin_ctzll(usable);
    call->attempt_ms = SILENCE_MS;
}

void local_node_aim(struct client *c, struct client_call *call)
{
    struct local_nodes *l = c->local;
    const bool is_bulk = call->txn->bulk && !call->txn->m.n_writes && !call->of_leader;

    if (!l || (!is_bulk && l->searched == client_known(c)))
        return;
    pthread_mutex_lock(&l->lock);
    if (l->searched != client_known(c) || deadline_over(l->search_at_ns))
        start_checker(c);
    const uint64_t here = l->here;
    if (is_bulk && here && !leader_is_among(c, call->group, here))
        choose_follower(c, call, here);
    pthread_mutex_unlock(&l->lock);
}

/* The call got no reply. If other reads do, only this replica lags. A node with a hung disk may still answer
 * probes, so each relapse doubles the pause. */
static void exclude(struct client *c, const struct client_call *call)
{
    struct local_nodes *l = c->local;
    struct local_node *n = &l->nodes[call->node];
    const uint64_t now = clock_mono_ns();

    pthread_mutex_lock(&l->lock);
    group_of(c, call)->excluded |= bit(call->node);
    if (now >= n->answered_ns + SILENCE_MS * MS_NS)
        for (unsigned i = 0; i < ARRAY_LEN(l->groups); i++)
            l->groups[i].excluded |= bit(call->node);
    if (now >= n->paused_until_ns) {
        const bool relapsed = n->pause_ms && now - n->paused_until_ns < PAUSE_MAX_MS * MS_NS;
        n->pause_ms = relapsed ? MIN(2 * n->pause_ms, PAUSE_MAX_MS) : PAUSE_MIN_MS;
        n->paused_until_ns = deadline_in(n->pause_ms);
    }
    pthread_mutex_unlock(&l->lock);
}

/* NOT_LEADER means that the node has no working replica of the group. Other errors, such as a damaged value,
 * concern one read and have cost it little. */
static void note_refusal(struct client *c, struct client_call *call)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_status m;

    if (call->reply_type != MSG_status || dec_status(buf_bytes(call->reply), &a, &m) < 0 ||
        m.status != ERR_NOT_LEADER)
        return;
    leader_learn_group(c, call, m.gid);
    pthread_mutex_lock(&c->local->lock);
    group_of(c, call)->excluded |= bit(call->node);
    pthread_mutex_unlock(&c->local->lock);
}

static uint64_t give_up_ns(const struct client *c, const struct client_call *call)
{
    const struct local_node *n = &c->local->nodes[call->node];
    const uint64_t heard_ns = n->answered_ns, grace_ns = n->grace_ns;
    const uint64_t silent_ns = MAX(call->sent_ns, heard_ns) + SILENCE_MS * MS_NS;

    return MIN(MAX(silent_ns, grace_ns), call->sent_ns + READ_MS * MS_NS);
}

/* On a full link, a read index or the last entries are sometimes a second late, and the data would be later still.
 * So a node that runs gets more time, but not so often that a lasting lag would go unnoticed. */
static void offer_grace(struct client *c, unsigned node, uint64_t deadline_ns,
                        struct client_cancel *cancel)
{
    struct local_node *n = &c->local->nodes[node];

    if (n->grace_ns && !deadline_over(n->grace_ns + GRACE_GAP_MS * MS_NS))
        return;
    struct client_call *ping CLEANUP(call_destroy) = call_create(c, MSG_locate_reply);
    call_is_small(ping);
    FRAME(&ping->frame, locate, ping->ticket.id, &(struct msg_locate){.shard = LOCATE_GROUP_0});
    if (call_ask(c, ping, node, deadline_first(deadline_ns, deadline_in(PING_MS)), cancel, NULL) ==
        0)
        n->grace_ns = deadline_in(READ_MS - SILENCE_MS);
}

static int await_reply(struct client *c, struct client_call *call, uint64_t deadline_ns,
                       struct client_cancel *cancel)
{
    int r;

    do {
        const uint64_t until_ns = give_up_ns(c, call), soon_ns = deadline_in(LOOK_MS);
        r = call_receive(c, call, deadline_first(deadline_ns, MAX(until_ns, soon_ns)), cancel);
        if (r == -ERR_TIMEOUT && deadline_over(give_up_ns(c, call)))
            offer_grace(c, call->node, deadline_ns, cancel);
    } while (r == -ERR_TIMEOUT && !deadline_over(deadline_first(deadline_ns, give_up_ns(c, call))));
    return r;
}

void local_node_send(struct client *c, struct client_call *call, uint64_t deadline_ns,
                     struct client_cancel *cancel)
{
    call_send(c, call, deadline_ns, cancel);
    if (!call->conn) /* at once, or each read that this thread starts would wait as long */
        exclude(c, call);
}

int local_node_wait(struct client *c, struct client_call *call, uint64_t deadline_ns,
                    struct client_cancel *cancel)
{
    if (!call->conn)
        return 1;
    const int r = await_reply(c, call, deadline_ns, cancel);
    if (r == -ERR_CANCELED || (r == -ERR_TIMEOUT && deadline_over(deadline_ns)))
        return r;
    if (r == 0 && has_succeeded(call)) {
        c->local->nodes[call->node].answered_ns = clock_mono_ns();
        return 0;
    }
    __atomic_fetch_add(&c->stats.retries, 1, __ATOMIC_RELAXED);
    if (r == 0)
        note_refusal(c, call);
    else
        exclude(c, call);
    if (r < 0 && r != -ERR_TIMEOUT)
        pool_failed(c, call);
    return 1;
}
