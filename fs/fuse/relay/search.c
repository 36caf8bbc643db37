/* SPDX-License-Identifier: Apache-2.0 */
/*
 * search.c - finds the node that a mount should use.
 *
 * The last node is asked first. Each mount has its own order of the others, so the guests of a node that fails
 * spread over them. Nodes that the configuration names come before those that were learned, which may be far away.
 */
#include "fs/fuse/relay/failover_impl.h"
#include "fs/guest/guest.h"

static void shuffle(uint32_t *ids, unsigned count, GRand *random)
{
    for (; count > 1; count--) {
        const gint32 at = g_rand_int_range(random, 0, (gint32)count);
        const uint32_t id = ids[at];
        ids[at] = ids[count - 1];
        ids[count - 1] = id;
    }
}

void relay_search_init(struct relay_nodes *n)
{
    g_autoptr(GRand) random = g_rand_new();

    n->n_named = client_nodes(n->client, n->named, NODES_MAX);
    shuffle(n->named, n->n_named, random);
    n->last = n->named[0];
}

/* Moves the node to the front, if it is there. */
static void prefer(uint32_t *ids, unsigned count, uint32_t node)
{
    for (unsigned i = 1; i < count; i++) {
        if (ids[i] == node) {
            memmove(ids + 1, ids, i * sizeof(*ids));
            ids[0] = node;
        }
    }
}

/* The order is stable, so that a mount that leaves a drained node goes where it has just found a place. */
static unsigned list_nodes(struct relay_nodes *n, uint32_t last, uint32_t ret_ids[NODES_MAX])
{
    const unsigned known = client_nodes(n->client, ret_ids, NODES_MAX);
    g_autoptr(GRand) random =
        g_rand_new_with_seed((guint32)__atomic_load_n(&n->mount, __ATOMIC_RELAXED));

    shuffle(ret_ids, known, random);
    for (unsigned i = n->n_named; i-- > 0;)
        prefer(ret_ids, known, n->named[i]);
    prefer(ret_ids, known, last);
    return known;
}

bool relay_is_lasting(int err)
{
    return err == -ERR_TLS || err == -ERR_DENIED || err == -ERR_WRONG_CLUSTER ||
           err == -ERR_FORMAT || err == -ERR_REMOVED;
}

/* The node that has the mount's open files, and where a search begins. */
static uint32_t last_node(struct relay_nodes *n, bool *ret_has_files)
{
    pthread_mutex_lock(&n->lock);
    uint32_t last = n->last;
    *ret_has_files = n->served && !n->open_files;
    pthread_mutex_unlock(&n->lock);
    return last;
}

/* common: the error of all nodes, if they agree. */
static int explain_failure(int common, const char *why, bool met_full_node, struct errmsg *msg)
{
    const int r = relay_is_lasting(common) || common == -RELAY_FULL ? common : -ERR_UNREACHABLE;

    if (!met_full_node)
        return errmsg_set(msg, r, "%.500s", why);
    return errmsg_set(msg, r,
                      "%.400s; a node serves at most %d guests of one certificate, and %d in all",
                      why, GUESTS_MAX_OF_KEY, GUESTS_MAX);
}

int relay_search(struct relay_nodes *n, uint32_t except, struct client_cancel *cancel,
                 struct relay_choice *ret, struct errmsg *msg)
{
    uint32_t ids[NODES_MAX];
    g_autoptr(GString) why = g_string_new(NULL);
    struct relay_choice best = {.rank = RANK_STOPS};
    bool has_files;
    const uint32_t last = last_node(n, &has_files);
    const unsigned known = list_nodes(n, last, ids);
    bool met_full_node = false;
    int common = 0;

    for (unsigned i = 0; i < known && best.rank != RANK_STAYS; i++) {
        struct relay_choice one = {.node = ids[i]};
        struct errmsg failure = {0};
        if (one.node == except)
            continue;
        int r = relay_check(n, one.node, CHECK_MS, cancel, &one.error, &failure);
        if (r == -ERR_CANCELED)
            return r;
        /* After a broken connection it goes back to its files, and leaves with them if it has to. */
        if (r == 0 && !(one.node == last && has_files))
            one.rank = relay_rank_of(n, one.node, cancel);
        if (r == 0 && one.rank == RANK_STOPS)
            r = errmsg_set(&failure, -ERR_STOPPED, "node n%u is stopping", one.node);
        if (r == 0 && one.rank < best.rank)
            best = one;
        if (r == 0)
            continue;
        g_string_append_printf(why, "%s%s", why->len ? "; " : "", failure.text);
        common = common == 0 || common == r ? r : -ERR_UNREACHABLE;
        met_full_node |= r == -RELAY_FULL;
    }
    if (!best.node) {
        ret->met_full_node = met_full_node;
        return explain_failure(common, why->str, met_full_node, msg);
    }
    /* A quorum that was missing may have come back in between. Leaving would lose the open files. */
    if (has_files && best.node != last && except != last) {
        struct relay_choice again = {.node = last, .rank = RANK_STAYS};
        int r = relay_check(n, last, SILENT_MS, cancel, &again.error, NULL);
        if (r == -ERR_CANCELED)
            return r;
        if (r == 0)
            best = again;
    }
    *ret = best;
    return 0;
}
