/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/repair_throttle.h"
#include "cluster/node/replica/readiness.h"

#define LOSING_SECONDS 5  /* after which writers are slowed */
#define CALM_SECONDS   10 /* without a refused write, after which they are no longer slowed */
#define DOWN_SECONDS   30 /* end a repair; a member is also silent while it installs a state */
#define RATE_LEAST     KIB(512) /* a second: half of the lowest snapshot-rate */
#define SMALL_BYTES    KIB(16)

struct repair_throttle {
    struct member_readiness member; /* a second ago; node 0: there is no repair */
    uint64_t applied;               /* group.bytes_applied at that time */
    unsigned losing, calm, down;    /* seconds */
    bool advances;                  /* in the last second */
    int64_t tick_bytes;             /* that may be logged; 0: no limit */
    /* Bytes. Small writes do not wait behind large ones, but may take only half of the credit. */
    int64_t credit, small_credit;
};

static bool receives_state(const struct member_readiness *m)
{
    return m->state == REPLICA_SNAPSHOT || m->state == REPLICA_REFILLING;
}

/* The member with this id; for 0, any that receives a state. */
static bool find_member(const struct group *g, raft_id id, struct member_readiness *ret)
{
    struct member_readiness all[NODES_MAX];
    const unsigned count = readiness_members(g, all);
    for (unsigned i = 0; i < count; i++)
        if (id ? all[i].node == id : receives_state(&all[i])) {
            *ret = all[i];
            return true;
        }
    return false;
}

static uint64_t bytes_received(const struct member_readiness *before,
                               const struct member_readiness *now, uint64_t logged)
{
    if (receives_state(now))
        return now->bytes_done - (before->bytes_done <= now->bytes_done ? before->bytes_done : 0);
    if (before->state != now->state ||
        (now->state != REPLICA_BEHIND && now->state != REPLICA_SUSPECT))
        return 0;
    return MAX(before->bytes_left + logged, now->bytes_left) - now->bytes_left;
}

static void judge_second(struct group *g, uint64_t received, uint64_t logged)
{
    struct repair_throttle *t = g->repair_throttle;
    t->tick_bytes = 0;
    t->advances = received >= RATE_LEAST;
    if (!t->advances) /* slower writers would not help */
        return;
    if (t->losing == LOSING_SECONDS && ++t->calm > CALM_SECONDS)
        t->losing = t->calm = 0;
    if (t->losing == LOSING_SECONDS)
        t->tick_bytes = (int64_t)(MAX(received / 2, RATE_LEAST) / HOUSE_TICKS);
    else if (logged < received - received / 4)
        t->losing -= t->losing > 0;
    else if (++t->losing == LOSING_SECONDS)
        node_log(g->node, LOG_WARN,
                 "writes-slowed gid=%u why=\"n%u cannot catch up at this rate of writes\"", g->gid,
                 t->member.node);
}

static void repair_throttle_reset(struct group *g)
{
    *g->repair_throttle = (struct repair_throttle){0};
}

static void repair_throttle_house(struct group *g)
{
    struct repair_throttle *t = g->repair_throttle;
    const uint64_t logged = g->bytes_applied - t->applied;
    struct member_readiness m;
    if (t->member.node == 0 && g->sends->len == 0)
        return;
    if (!find_member(g, t->member.node, &m) || m.state == REPLICA_READY ||
        t->down == DOWN_SECONDS) {
        repair_throttle_reset(g);
        return;
    }
    if (t->member.node != 0)
        judge_second(g, bytes_received(&t->member, &m, logged), logged);
    t->down = m.state == REPLICA_DOWN ? t->down + 1 : 0;
    t->member = m;
    t->applied = g->bytes_applied;
}

static void repair_throttle_tick(struct group *g)
{
    struct repair_throttle *t = g->repair_throttle;
    /* Clients back off after BUSY, so their credit must keep for a while. */
    const int64_t most = t->tick_bytes * (int64_t)TICKS(200);
    t->small_credit = MIN(t->small_credit + t->tick_bytes / 2, most);
    t->credit = MIN(t->credit + t->tick_bytes, most);
}

bool repair_throttle_sees_progress(const struct group *g)
{
    return g->repair_throttle->advances;
}

bool repair_throttle_is_for(const struct group *g, raft_id id)
{
    return g->repair_throttle->member.node == id && g->repair_throttle->losing == LOSING_SECONDS;
}

bool repair_throttle_admits(const struct group *g, uint64_t bytes)
{
    struct repair_throttle *t = g->repair_throttle;
    if (t->tick_bytes == 0)
        return true;
    if ((bytes < SMALL_BYTES ? t->small_credit : t->credit) <= 0) {
        t->calm = 0;
        return false;
    }
    if (bytes < SMALL_BYTES)
        t->small_credit -= (int64_t)bytes;
    t->credit -= (int64_t)bytes;
    return true;
}

static void repair_throttle_create(struct group *g)
{
    g->repair_throttle = g_new0(struct repair_throttle, 1);
}

static void repair_throttle_destroy(struct group *g)
{
    g_free(g->repair_throttle);
}

const struct replica_part repair_throttle_part = {
    .create = repair_throttle_create,
    .destroy = repair_throttle_destroy,
    .tick = repair_throttle_tick,
    .house = repair_throttle_house,
    .yield = repair_throttle_reset,
};
