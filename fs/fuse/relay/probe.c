/* SPDX-License-Identifier: Apache-2.0 */
/*
 * probe.c - checks the mount's node, and leaves it if it is silent and another one works.
 *
 * Leaving loses the open files, and delays changes until the outstanding ones are settled. So the node gets three
 * checks, about 8 s in all. A mount that has nothing to lose leaves early.
 */
#include "cluster/base/clock.h"
#include "fs/fuse/relay/failover_impl.h"

#define SLOW_NS UINT64_C(1000000000) /* an answer that takes so long is a reason to look */
#define LOOK_NS UINT64_C(5000000000) /* without one; the node hears that the mount is there */
#define EARLY_NS                                                                                   \
    UINT64_C(60000000000) /* between early departures, for all nodes may be overloaded */
#define GRACE_MS 250

/* --- the lock is held --- */

static bool has_slow_request(const struct relay_nodes *n)
{
    const uint64_t now = clock_mono_ns();

    for (const GList *l = n->under_way.head; l; l = l->next) {
        const struct relay_ask *a = l->data;
        if (!a->waits && now - a->since_ns > SLOW_NS)
            return true;
    }
    return false;
}

/* A file that is open for reading counts, too: if another mount has replaced it, it cannot be reopened. */
static bool has_something_to_lose(const struct relay_nodes *n)
{
    for (const GList *l = n->under_way.head; l; l = l->next)
        if (relay_has_effect(l->data))
            return true;
    return n->binding.record->outstanding || n->has_handles(n->stored_ctx);
}

/* answers: their number before the node was checked. One that answers other requests is only busy. */
static bool may_leave_early(const struct relay_nodes *n, uint32_t node, uint64_t answers)
{
    return n->node == node && n->answers == answers && clock_mono_ns() >= n->early_ns &&
           has_slow_request(n) && !has_something_to_lose(n);
}

static void abandon_requests(struct relay_nodes *n, uint32_t node)
{
    for (GList *l = n->under_way.head; l; l = l->next) {
        struct relay_ask *a = l->data;
        if (a->node == node) {
            a->lost = true;
            client_cancel_fire(a->cancel);
        }
    }
}

/* --- the lock is not held --- */

/* The other mounts of the certificate may fill the node's queue, above all while they move. That counts as silence,
 * not as a failure. */
static int check_in_turn(struct relay_nodes *n, uint32_t node, unsigned ms, struct errmsg *msg)
{
    const uint64_t until_ns = clock_deadline(ms);
    int error, r;

    while ((r = relay_check(n, node, ms, NULL, &error, msg)) == -ERR_BUSY) {
        if (clock_mono_ns() >= until_ns)
            return -ERR_TIMEOUT;
        relay_pause(NULL, PAUSE_MS);
    }
    return r;
}

/* After the node has missed one check of `ms`. False: it is still silent, and the mount is still there. */
static bool leave_early(struct relay_nodes *n, uint32_t node, uint64_t answers, unsigned ms)
{
    struct relay_choice other = {0};
    int error;

    pthread_mutex_lock(&n->lock);
    bool leaves = may_leave_early(n, node, answers);
    pthread_mutex_unlock(&n->lock);
    if (!leaves || relay_search(n, node, NULL, &other, NULL) < 0 || other.error ||
        other.rank != RANK_STAYS)
        return false;
    /* The search may have waited for a quorum, and the link may be slow. So the two are compared as they are now. */
    const uint64_t began_ns = clock_mono_ns();
    if (relay_check(n, other.node, ms, NULL, &error, NULL) < 0)
        return false;
    const unsigned took_ms = (unsigned)((clock_mono_ns() - began_ns) / 1000000);
    struct relay_own last = {.ms = 2 * took_ms + GRACE_MS};
    if (relay_send_check(n, node, &last, NULL) == 0)
        return true;
    pthread_mutex_lock(&n->lock);
    leaves = may_leave_early(n, node, answers);
    if (leaves) {
        n->early_ns = clock_mono_ns() + EARLY_NS;
        relay_found(n, other.node, false);
        abandon_requests(n, node);
    }
    pthread_mutex_unlock(&n->lock);
    relay_nodes_interrupt(n, node, last.unique);
    return leaves;
}

/* A node that is silent for twice as long as one should need is left, if another one works. Then what
 * waits for its answers is told. */
static int leave_silent(struct relay_nodes *n, uint32_t node, struct errmsg *msg)
{
    const int r = check_in_turn(n, node, SILENT_MS, msg);
    struct relay_choice other = {0};

    if (r == 0 || relay_search(n, node, NULL, &other, NULL) < 0)
        return r;
    /* A quorum that was missing may have come back in between. Leaving would lose the open files. */
    if (check_in_turn(n, node, SILENT_MS, NULL) == 0)
        return 0;
    pthread_mutex_lock(&n->lock);
    if (n->node == node || (!n->node && !n->searching && !n->open_files))
        relay_found(n, other.node, false);
    abandon_requests(n, node);
    pthread_mutex_unlock(&n->lock);
    return 0;
}

int relay_nodes_probe(struct relay_nodes *n, unsigned ms, struct errmsg *msg)
{
    int error, r;

    pthread_mutex_lock(&n->lock);
    uint32_t node = n->node;
    bool was_silent = n->was_silent;
    if (!node && !n->searching) {
        r = relay_search_for_all(n, NULL, &error, msg);
        pthread_mutex_unlock(&n->lock);
        return r;
    }
    bool due = was_silent || clock_mono_ns() - n->checked_ns > LOOK_NS || has_slow_request(n);
    const bool moves = n->moves;
    pthread_mutex_unlock(&n->lock);
    if (!node)
        return moves ? 0 : errmsg_set(msg, -ERR_UNREACHABLE, "no node answers");
    if (!due)
        return 0;
    const uint64_t answers = n->answers;
    r = was_silent ? leave_silent(n, node, msg) : check_in_turn(n, node, ms, msg);
    if (r == -ERR_TIMEOUT && !was_silent && leave_early(n, node, answers, ms))
        r = 0;
    if (r < 0 && r != -ERR_TIMEOUT)
        relay_drop_node(n, node);
    pthread_mutex_lock(&n->lock);
    n->was_silent = r == -ERR_TIMEOUT;
    n->checked_ns = clock_mono_ns();
    pthread_mutex_unlock(&n->lock);
    return r;
}
