/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/level_floor.h"
#include "cluster/base/level.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/too_old.h"
#include "cluster/node/replica/space.h"

bool level_floor_is_passed(const struct node *n)
{
    return n->is_above_floor;
}

/* --- passing it ------------------------------------------------------------------------------- */

/* An older program stops at a level that it does not know, in the state or in the log. Only the first release ignores
 * the log, so the flush is for it alone. That is not worth keeping users from removing files from a full disk. */
bool level_floor_follow(struct group *g0)
{
    struct node *n = g0->node;
    uint64_t index;
    if (n->is_above_floor || kv_level(g0->kv, &index) < LEVEL_OLDEST)
        return false;
    n->is_above_floor = index <= g0->flushed || group_is_full(g0) || !space_for_flush(n);
    return n->is_above_floor;
}

/* The sender is above the floor, or it would be silent. A node whose group 0 cannot follow must take its word: the
 * repair may take long, and the other groups need their votes meanwhile. */
bool level_floor_admits_other_groups(struct node *n)
{
    const struct group *g0 = g_ptr_array_index(n->groups, 0);
    if (!n->is_above_floor && (group_is_damaged(g0) || group_is_paused(g0)))
        n->is_above_floor = true;
    return n->is_above_floor;
}

/* --- waiting for older programs --------------------------------------------------------------- */

void level_floor_heard_older(const struct conn *c)
{
    if (c->role != ROLE_GUEST && !c->read_only)
        c->node->floor_opposed_until = c->node->now + TICKS(FLOOR_LISTEN_MS);
}

bool level_floor_is_opposed(const struct node *n)
{
    return !n->is_above_floor && n->now < n->floor_opposed_until;
}

/* A member that says it is called by an older program (level_raise.c); 0: none does. */
static uint32_t opposed_member(const struct node *n)
{
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct peer *p = n->peers[i];
        if (p->link && p->clients_speak != 0 && p->clients_speak < LEVEL_OLDEST)
            return p->id;
    }
    return 0;
}

/* A private store has only Unix sockets, and the mount that has started it is its only client. */
static bool is_private_store(const struct node *n)
{
    const char *address;
    (void)peer_nth(n, 0, &address);
    return g_str_has_prefix(address, "unix:");
}

/* A member that was never met has no data, and a client without a session has no writes or locks. */
static bool may_have_older_programs(const struct group *g0)
{
    const struct node *n = g0->node;
    if (is_private_store(n))
        return false;
    for (unsigned i = 0; i < n->n_peers; i++)
        if (!n->peers[i]->link && n->peers[i]->incarnation != 0)
            return true;
    return kv_sessions(g0->kv) > 0;
}

static bool listens(const struct group *g0)
{
    return may_have_older_programs(g0) && g0->node->now - g0->leader_at < TICKS(FLOOR_LISTEN_MS);
}

static struct bytes floor_entry(struct enc *e)
{
    enc_level(e, &(struct msg_level){LEVEL_OLDEST});
    return enc_view(e);
}

void level_floor_tick(struct group *g0)
{
    const struct node *n = g0->node;
    CLEANUP(enc_finish) struct enc e = {0};
    if (!g0->leading || g0->applied < group_last_index(g0)) /* that may be the entry */
        return;
    if (!listens(g0) && !level_floor_is_opposed(n) && opposed_member(n) == 0)
        (void)group_propose(g0, KV_CMD_LEVEL, floor_entry(&e), NULL);
}

int serve_level_floor(struct conn *c, uint64_t id, struct bytes body)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct msg_level_floor m;
    if (dec_level_floor(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct group *g0 = group_asked(c, id, 0);
    return g0 ? group_propose_for(g0, c, id, KV_CMD_LEVEL, floor_entry(&e)) : 0;
}

const char *level_floor_note(struct node *n)
{
    const struct group *g0 = g_ptr_array_index(n->groups, 0);
    if (n->is_above_floor)
        return NULL;
    const uint32_t member = opposed_member(n);
    if (!level_floor_is_opposed(n) && member == 0)
        return g0->leading && listens(g0) ? FLOOR_NOTE
                   "for a few seconds, to see if older programs still run"
                                          : NULL;
    const char *who = level_floor_is_opposed(n)
                          ? too_old_latest_writer(n)
                          : arena_printf(&n->scratch, "an older program that calls n%u", member);
    return arena_printf(&n->scratch,
                        FLOOR_NOTE
                        "for %s: stop all older nodes, mounts and runs of raftfsctl, or go back to "
                        "their version; see raftfs-upgrade(7)",
                        who);
}
