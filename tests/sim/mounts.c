/* SPDX-License-Identifier: Apache-2.0 */
/* The mounts of a run: the profile that suits them, their inodes, and what goes wrong with them. */
#include "tests/sim/mount.h"

#include "cluster/base/level.h"

#define SHARDS      16 /* few, since moving them all is the most expensive part of a run */
#define WORK_BEGINS MS(1500)
#define OUTAGE      SEC(100)
#define FOREVER     UINT64_MAX

const char *const mount_bug_names[MOUNT_BUGS] = {
#define NAME(bug, name, text) [bug] = (name),
    MOUNT_BUG_TABLE(NAME)
#undef NAME
};

/* --- the profile ------------------------------------------------------------------------------ */

uint64_t mounts_features(uint64_t seed)
{
    static const struct {
        uint64_t bit;
        unsigned percent;
    } shares[] = {
        {SIM_SEED_GROUPS, 70}, {SIM_SEED_HOMES, 15},  {SIM_SEED_MEMBERS, 30}, {SIM_SEED_COLD, 30},
        {SIM_SEED_LEVELS, 4},  {SIM_SEED_ARCHIVE, 8}, {SIM_SEED_SCRUB, 2},    {SIM_SEED_HEALING, 2},
    };
    uint64_t features = SIM_SEED_WRITEBACK;
    struct rng r;
    if (!(seed & SIM_SEED_WRITEBACK))
        return seed;
    rng_seed(&r, seed ^ SIM_SEED_WRITEBACK);
    for (size_t i = 0; i < ARRAY_LEN(shares); i++)
        features |= rng_below(&r, 100) < shares[i].percent ? shares[i].bit : 0;
    return features;
}

/* A short run, in which the other clients do little. */
void mounts_draw(struct sim *s)
{
    struct profile *p = &s->profile;
    struct rng *r = &s->reads_rng;
    if (!(s->features & SIM_SEED_WRITEBACK))
        return;
    s->shards = SHARDS;
    p->fault_time = MS(3500) + rng_below(r, SEC(2));
    p->clients = 1;
    p->objects = 1;
    p->ops_per_client = 4;
    p->think = SEC(2);
    p->big_values = 0;
    p->weight[FAULT_CLIENT] = 0;
    p->segment_bytes = MIN(p->segment_bytes, KIB(64));
    p->groups = MIN(p->groups, rng_below(r, 4) == 0 ? 2u : 1u);
    p->arrange_pause = MAX(p->arrange_pause, SEC(1));
    if (s->options.nodes == 0 && rng_below(r, 3) > 0)
        p->nodes = 3;
    if (p->fast && rng_below(r, 2))
        fault_slow_heartbeats(p, r);
    if (p->fast) /* or no leader would live long enough for a delegation to be used */
        p->fault_pause *= 3;
    if (rng_below(r, 4) == 0)
        p->fault_pause = 0;
    if (rng_below(r, 4) > 0)
        p->operators = 0;
    p->members &= p->operators > 0;
}

/* --- inodes ----------------------------------------------------------------------------------- */

/* Spread over the groups. The other client counts on having shards 1 and 2 to itself. */
unsigned mounts_shard(unsigned i)
{
    return 3 + i * 6;
}

struct bytes mounts_key(const struct sim_mounts *all, unsigned inode, struct arena *a)
{
    const struct sim_inode *i = &all->inodes[inode];
    return delegation_key(arena_alloc(a, DELEGATION_KEY), (uint16_t)mounts_shard(i->shard),
                          INODE_TAG, i->id);
}

unsigned mounts_inode_of(const struct sim_mounts *all, struct bytes key)
{
    uint8_t space[DELEGATION_KEY];
    for (unsigned inode = 0; inode < all->n_inodes; inode++) {
        const struct sim_inode *i = &all->inodes[inode];
        if (bytes_eq(key,
                     delegation_key(space, (uint16_t)mounts_shard(i->shard), INODE_TAG, i->id)))
            return inode;
    }
    return MOUNT_INODES;
}

unsigned mounts_draw_inode(struct sim_mounts *all, uint32_t set)
{
    for (uint64_t skip = rng_below(&all->rng, (uint64_t)__builtin_popcount(set)); skip > 0; skip--)
        set &= set - 1;
    return (unsigned)__builtin_ctz(set);
}

/* --- faults ----------------------------------------------------------------------------------- */

enum mount_fault { CRASH, STOP, CUT, STICK, EVICT, UNMOUNT };

/* When a fault strikes: chance alone would seldom meet these moments. */
enum moment { ANY_TIME, WHILE_LOGGING, WHILE_CLEAN };

struct mount_event {
    struct event event;
    unsigned slot;
    enum mount_fault fault;
    enum moment moment;
    uint64_t deadline; /* for that moment */
    uint64_t session;  /* to be evicted */
    uint32_t gid;      /* whose leader changes */
};

static struct mount_event *post(struct sim_mounts *all, uint64_t delay,
                                void (*run)(struct sim *s, struct event *e))
{
    struct mount_event *e = EVENT_NEW(struct mount_event, run);
    all->faults_pending++;
    sim_post(all->sim, &e->event, delay);
    return e;
}

static void admin_run(struct caller *c)
{
    struct sim_mounts *all = container_of(c, struct sim_mounts, admin);
    for (guint i = c->calls->len; i-- > 0;) {
        struct call *call = g_ptr_array_index(c->calls, i);
        all->trouble_until = MAX(all->trouble_until, c->sim->now);
        if (call->done && call->kind == CALL_FENCE && call->status != ERR_NOT_FOUND)
            g_array_append_val(all->fenced, call->session);
        if (call->done)
            caller_drop(c, &call);
    }
}

static bool can_fence(const struct sim *s)
{
    for (unsigned i = 0; i < s->n; i++)
        if (s->nodes[i].node && node_level(s->nodes[i].node) >= LEVEL_11)
            return true;
    return false;
}

static void evict_run(struct sim *s, struct event *e)
{
    struct sim_mounts *all = s->mounts;
    const uint64_t session = container_of(e, struct mount_event, event)->session;
    struct call *call = sim_call_create(session % 2 && can_fence(s) ? CALL_FENCE : CALL_EVICT, 0);
    call->session = session;
    trace_line(s, "FAULT session %" G_GUINT64_FORMAT " is evicted", call->session);
    all->faults_pending--;
    s->counters.evictions++;
    g_array_append_val(all->evicted, call->session);
    caller_start(&all->admin, call);
    caller_wake(&all->admin, s->now);
}

static void evict(struct sim_mounts *all, const struct sim_mount *m, uint64_t delay)
{
    if (m->session > 0)
        post(all, delay, evict_run)->session = m->session;
}

static void remount_run(struct sim *s, struct event *e)
{
    struct sim_mounts *all = s->mounts;
    unsigned slot = container_of(e, struct mount_event, event)->slot;
    all->faults_pending--;
    all->slots[slot] = mount_create(all, slot, all->slots[slot]->mode);
}

/* The next leader knows neither the mount's lease nor its recalls. */
static void change_leader_run(struct sim *s, struct event *e)
{
    uint32_t gid = container_of(e, struct mount_event, event)->gid;
    s->mounts->faults_pending--;
    for (unsigned i = 0; i < s->n && !s->quiet; i++) {
        struct sim_node *sn = &s->nodes[i];
        struct raft_status st;
        if (!sn->node || sn->stopped || !node_group_status(sn->node, gid, &st) || !st.leading)
            continue;
        trace_line(s, "FAULT n%u, which leads group %u, shall end", sn->id, gid);
        host_leave(sn, MS(100));
    }
}

/* It has delegations, and the cluster knows that all of them are clean. */
static bool is_clean(const struct sim_mount *m)
{
    bool any = false;
    for (unsigned shard = 0; shard < MOUNT_SHARDS; shard++) {
        const struct hold *h = &m->holds[shard];
        if (h->dirty || h->closing || h->call)
            return false;
        any |= h->epoch > 0;
    }
    return any;
}

static uint32_t inodes_held(const struct sim_mount *m)
{
    uint32_t set = 0;
    for (unsigned shard = 0; shard < MOUNT_SHARDS; shard++)
        set |= m->holds[shard].inodes;
    return set;
}

/* Mostly about a lease. A victim's trouble lasts until nobody needs it any more (watch_run). Only it
 * makes others wait for 30 s: the session of any other mount that crashes is soon evicted. */
static uint64_t draw_end(struct sim_mounts *all, struct sim_mount *m, enum mount_fault fault)
{
    struct rng *r = &all->rng;
    bool harmless = is_clean(m) && fault != STICK && fault != CUT;
    if (!all->victim && rng_below(r, harmless ? 2 : fault == STICK ? 3 : 8) == 0) {
        all->victim = m;
        all->victim_may_block = !harmless;
        return FOREVER;
    }
    uint64_t duration =
        rng_below(r, 20) == 0 ? SEC(5) + rng_below(r, SEC(4)) : MS(200) + rng_below(r, MS(2500));
    if (is_clean(m)) /* long enough for a revocation, and then for another leader */
        duration = MAX(duration, SEC(2));
    all->trouble_until = MAX(all->trouble_until, all->sim->now + duration);
    if (fault == CRASH || (!is_clean(m) && rng_below(r, 2) == 0))
        evict(all, m, rng_below(r, 2) ? 0 : rng_below(r, duration));
    return all->sim->now + duration;
}

static void strike(struct sim_mounts *all, struct sim_mount *m, enum mount_fault fault)
{
    static const char *const names[] = {"crashes",  "is stopped", "is cut off",
                                        "is stuck", "is evicted", "unmounts"};
    struct sim *s = all->sim;
    struct rng *r = &all->rng;
    uint64_t until = fault <= STICK ? draw_end(all, m, fault) : s->now;
    trace_line(s, "FAULT %s %s, until %.3f", m->caller.name, names[fault],
               until == FOREVER ? -1 : (double)until / 1e9);
    all->wanted = inodes_held(m);
    all->wanted_of = m->slot;
    if (all->wanted && (is_clean(m) || rng_below(r, 3) == 0)) {
        unsigned shard = all->inodes[mounts_draw_inode(all, all->wanted)].shard;
        uint64_t delay = rng_below(r, 3) == 0 ? 0 : MS(1200) + rng_below(r, MS(400));
        post(all, delay, change_leader_run)->gid = m->holds[shard].promise.gid;
    }
    switch (fault) {
    case CRASH:
        s->counters.mount_crashes++;
        m->fate.crashed = true;
        caller_kill(&m->caller, rng_below(r, 2));
        break;
    case STOP:
        s->counters.mount_stops++;
        m->caller.stopped_until = MAX(m->caller.stopped_until, until);
        return;
    case CUT:
        s->counters.mount_cuts++;
        m->caller.cut_until = MAX(m->caller.cut_until, until);
        m->caller.cut_from = until == FOREVER || rng_below(r, 2) ? ALL_NODES : rng_next(r);
        return;
    case STICK:
        s->counters.mounts_stuck++;
        m->stuck_until = MAX(m->stuck_until, until);
        return;
    case EVICT:
        evict(all, m, 0);
        return;
    case UNMOUNT:
        m->unmounts = true;
        break;
    }
    post(all, rng_below(r, SEC(1)), remount_run)->slot = m->slot;
}

static void fault_run(struct sim *s, struct event *e)
{
    const struct mount_event *f = container_of(e, struct mount_event, event);
    struct sim_mounts *all = s->mounts;
    struct sim_mount *m = all->slots[f->slot];
    bool now =
        f->moment == ANY_TIME || (f->moment == WHILE_CLEAN ? is_clean(m) : m->log.length > 0);
    all->faults_pending--;
    if (s->quiet || m->caller.dead || m->unmounts || m == all->victim)
        return;
    if (now || s->now >= f->deadline) {
        strike(all, m, f->fault);
        return;
    }
    struct mount_event *again = post(all, MS(1) + rng_below(&all->rng, MS(4)), fault_run);
    again->slot = f->slot;
    again->fault = f->fault;
    again->moment = f->moment;
    again->deadline = f->deadline;
}

static void draw_faults(struct sim_mounts *all)
{
    static const enum mount_fault faults[] = {CRASH, CRASH, STOP,  STOP,  CUT,
                                              CUT,   STICK, STICK, EVICT, UNMOUNT};
    static const enum moment moments[] = {ANY_TIME, WHILE_LOGGING, WHILE_LOGGING, WHILE_CLEAN};
    struct rng *r = &all->rng;
    for (uint64_t n = rng_below(r, 4); n > 0; n--) {
        uint64_t delay = rng_below(r, all->sim->profile.fault_time - all->sim->now - MS(500));
        struct mount_event *e = post(all, delay, fault_run);
        e->slot = rng_below(r, 4) > 0 ? 0 : (unsigned)rng_below(r, 3);
        e->fault = faults[rng_below(r, ARRAY_LEN(faults))];
        e->moment = moments[rng_below(r, ARRAY_LEN(moments))];
        e->deadline = e->event.at + SEC(1);
    }
}

/* A group loses its majority while the first mount has a log, and the others turn to that mount's inodes. */
static void outage_run(struct sim *s, struct event *e)
{
    struct sim_mounts *all = s->mounts;
    const struct sim_mount *m = all->slots[0];
    all->faults_pending--;
    if (s->quiet)
        return;
    if (m->log.length == 0) {
        post(all, MS(1) + rng_below(&all->rng, MS(4)), outage_run);
        return;
    }
    s->outage_gid = check_owner_of(s, mounts_shard((unsigned)rng_below(&all->rng, MOUNT_SHARDS)));
    s->outage_until = s->now + OUTAGE;
    s->counters.group_outages++;
    trace_line(s, "FAULT group %u has no majority until %.3f", s->outage_gid,
               (double)s->outage_until / 1e9);
    all->trouble_until = MAX(all->trouble_until, s->outage_until);
    all->wanted = inodes_held(m);
    all->wanted_of = m->slot;
}

/* --- the course of a run ---------------------------------------------------------------------- */

static bool have_ended(const struct sim_mounts *all, const struct sim_mount *except)
{
    for (guint i = 0; i < all->mounts->len; i++) {
        const struct sim_mount *m = g_ptr_array_index(all->mounts, i);
        if (m != except && !m->caller.dead)
            return false;
    }
    return all->sim->quiet && all->faults_pending == 0 && all->admin.calls->len == 0;
}

static void release_victim(struct sim_mounts *all)
{
    struct sim_mount *m = all->victim;
    trace_line(all->sim, "nobody waits for %s any more", m->caller.name);
    all->victim_released = true;
    m->caller.stopped_until = m->caller.cut_until = m->stuck_until = 0;
    if (m->fate.crashed)
        evict(all, m, 0);
}

static void watch_run(struct sim *s, struct event *e)
{
    struct sim_mounts *all = s->mounts;
    check_mounts_waits(all);
    if (all->victim && !all->victim_released && have_ended(all, all->victim) && arranger_idle(s))
        release_victim(all);
    sim_post(s, EVENT_NEW(struct event, watch_run), MS(100));
}

/* The first two slots mostly have write-back mounts. */
static void begin_run(struct sim *s, struct event *e)
{
    struct sim_mounts *all = s->mounts;
    const enum mount_mode modes[MOUNT_SLOTS] = {
        MOUNT_WRITEBACK, rng_below(&all->rng, 4) > 0 ? MOUNT_WRITEBACK : MOUNT_DEFAULT,
        MOUNT_DEFAULT, MOUNT_READER};
    for (unsigned slot = 0; slot < MOUNT_SLOTS; slot++)
        all->slots[slot] = mount_create(all, slot, modes[slot]);
    draw_faults(all);
    if (s->profile.groups > 1 && rng_below(&all->rng, 4) == 0)
        post(all, rng_below(&all->rng, s->profile.fault_time - s->now), outage_run);
    watch_run(s, e);
}

void mounts_init(struct sim *s)
{
    static const unsigned sharing[] = {30000, 200000, 600000};
    if (!(s->features & SIM_SEED_WRITEBACK) || s->options.profile)
        return;
    struct sim_mounts *all = s->mounts = g_new0(struct sim_mounts, 1);
    all->sim = s;
    rng_seed(&all->rng, rng_next(&s->reads_rng));
    all->mounts = g_ptr_array_new();
    all->evicted = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    all->fenced = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    all->closed = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    all->reported = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    mount_history_init(&all->history, s);
    caller_init(&all->admin, s, &all->rng, ROLE_ADMIN);
    g_strlcpy(all->admin.name, "the administrator", sizeof(all->admin.name));
    all->admin.on_run = admin_run;
    all->sharing = sharing[rng_below(&all->rng, ARRAY_LEN(sharing))];
    for (unsigned i = 0; i < FIRST_INODES; i++)
        all->inodes[all->n_inodes++] = (struct sim_inode){i % MOUNT_SHARDS, 1 + i};
    sim_post(s, EVENT_NEW(struct event, begin_run), WORK_BEGINS);
}

void mounts_finish(struct sim *s)
{
    struct sim_mounts *all = s->mounts;
    if (!all)
        return;
    for (guint i = 0; i < all->mounts->len; i++)
        mount_destroy(g_ptr_array_index(all->mounts, i));
    g_ptr_array_free(all->mounts, TRUE);
    g_array_free(all->evicted, TRUE);
    g_array_free(all->fenced, TRUE);
    g_array_free(all->closed, TRUE);
    g_array_free(all->reported, TRUE);
    mount_history_finish(&all->history);
    caller_finish(&all->admin);
    g_free(all);
}

bool mounts_idle(struct sim *s)
{
    return !s->mounts || (have_ended(s->mounts, NULL) && check_mounts_no_delegations(s->mounts));
}

void mounts_say_busy(struct sim *s)
{
    for (guint i = 0; s->mounts && i < s->mounts->mounts->len; i++) {
        const struct sim_mount *m = g_ptr_array_index(s->mounts->mounts, i);
        if (m->caller.dead)
            continue;
        trace_line(s, "%s: session %" G_GUINT64_FORMAT ", %u batches", m->caller.name, m->session,
                   m->log.length);
        caller_say_busy(&m->caller);
    }
}
