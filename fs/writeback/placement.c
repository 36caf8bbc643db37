/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Numbers new inodes from the ranges of the delegations. Directories, and the files of large ones, go to the
 * mount's current shard, so that most batches lie in one group and need no two-phase commit.
 *
 * A delegation outlives the range under which it was taken, because its return empties the cache of its shard. It
 * gets numbers of the new range when it first needs one.
 */
#include "fs/writeback/writeback_impl.h"

#define SHARD_INODES 4096 /* then the next shard becomes the current one */
#define NO_CHOICE    UINT_MAX
#define LISTED_INOS  1024 /* in one TAKE */

void placement_init(struct writeback *wb)
{
    wb->placement.inos = wb->o.inos;
    wb->placement.shard = wb->placement.next = NO_CHOICE;
    rng_seed_os(&wb->placement.rng);
}

/* Locked, as all that follows. Keeps *choice unless its TAKE has failed, and asks for its delegation. */
static struct write_delegation *choose(struct writeback *wb, uint64_t session, unsigned *choice)
{
    if (*choice == NO_CHOICE || clock_mono_ns() < wb->delegations[*choice].no_take_until_ns)
        *choice = (unsigned)rng_below(&wb->placement.rng, wb->o.shards);
    struct write_delegation *d = &wb->delegations[*choice];
    if (clock_mono_ns() >= d->no_take_until_ns && !delegation_is_pending(d))
        delegation_want(wb, d, session, (struct wanted_inode){0});
    return d;
}

static bool is_ready(const struct write_delegation *d, uint64_t session)
{
    return d->state == DELEGATION_DIRTY && d->session == session;
}

/* Nobody waits for the TAKE of a shard: until it is answered, inodes go where the last ones went. */
static struct write_delegation *current_shard(struct writeback *wb, uint64_t session,
                                              struct write_delegation *parent)
{
    if (wb->placement.placed >= SHARD_INODES &&
        is_ready(choose(wb, session, &wb->placement.next), session)) {
        wb->placement.shard = wb->placement.next;
        wb->placement.next = NO_CHOICE;
        wb->placement.placed = 0;
    }
    struct write_delegation *d = choose(wb, session, &wb->placement.shard);
    return is_ready(d, session) ? d : parent;
}

bool placement_can_extend(const struct writeback *wb, const struct write_delegation *d)
{
    const fs_ino base = ino_make(d->shard, 0, 0);
    return d->end > (base | wb->placement.run_start) && d->end < (base | wb->placement.inos.end);
}

static fs_ino next_ino(const struct writeback *wb, const struct write_delegation *d)
{
    return ino_make(d->shard, 0, 0) | wb->placement.inos.next;
}

/* How many of the next numbers d's TAKE should list. Any TAKE extends the range, unless another mount's numbers lie
 * in between. Then a list is the only way, which pays if the delegation has created many inodes. */
static unsigned inos_to_list(const struct writeback *wb, const struct write_delegation *d)
{
    if (placement_can_extend(wb, d))
        return 1;
    return d->inodes && g_hash_table_size(d->inodes) >= d->n_listed + LISTED_INOS ? LISTED_INOS : 0;
}

/* Makes d cover the next number, or else closes it. Unlocks meanwhile. */
static int cover_next_ino(struct writeback *wb, const struct writeback_caller *caller,
                          struct write_delegation *d, uint64_t until_ns)
{
    const fs_ino ino = next_ino(wb, d);
    const uint64_t epoch = d->epoch;
    const unsigned n = inos_to_list(wb, d);
    struct ino_range inos = wb->placement.inos;
    int rc = 0;
    for (unsigned i = 0; i < n && !ino_range_is_empty(&inos); i++) {
        const struct wanted_inode what = {.ino = ino_range_pop(&inos, d->shard), .ahead = i > 0};
        delegation_want(wb, d, caller->session, what);
    }
    while (rc == 0 && delegation_is_open(d) && delegation_is_pending(d) &&
           !delegation_covers(d, ino) && clock_mono_ns() < until_ns)
        rc = writeback_wait(wb, caller, until_ns);
    if (rc == 0 && d->epoch == epoch && !delegation_covers(d, ino))
        delegation_stop(wb, d);
    return rc;
}

/* As writeback_new_ino, but *ino stays 0 if d first had to get numbers, or is closed. */
static int try_number(struct writeback *wb, const struct writeback_caller *caller,
                      struct write_delegation *d, uint64_t until_ns, fs_ino *ino)
{
    if (!delegation_is_open(d))
        return 0;
    if (ino_range_is_empty(&wb->placement.inos))
        return WRITEBACK_NO_INOS;
    if (!delegation_covers(d, next_ino(wb, d)))
        return cover_next_ino(wb, caller, d, until_ns);
    *ino = ino_range_pop(&wb->placement.inos, d->shard);
    wb->placement.placed += d->shard == wb->placement.shard;
    return 0;
}

int writeback_new_ino(struct writeback *wb, const struct writeback_caller *caller, fs_ino parent,
                      bool near, fs_ino *ret)
{
    struct named_inode named = {parent, USE_ROW};
    const struct footprint f = {.inodes = &named, .n = 1};
    const uint64_t until_ns = clock_mono_ns() + wb->tuning.take_ns;
    enum direct_reason reason;
    fs_ino ino = 0;
    int rc = 0;
    while (!ino && (rc = route_acquire(wb, caller, &f, until_ns, &reason)) == 0) {
        pthread_mutex_lock(&wb->lock);
        struct write_delegation *d = delegation_of(wb, parent);
        if (!near)
            d = current_shard(wb, caller->session, d);
        rc = try_number(wb, caller, d, until_ns, &ino);
        pthread_mutex_unlock(&wb->lock);
        if (rc)
            return rc;
    }
    if (rc < 0)
        return rc;
    *ret = ino;
    return 0;
}

struct ino_range writeback_get_inos(struct writeback *wb)
{
    pthread_mutex_lock(&wb->lock);
    const struct ino_range inos = wb->placement.inos;
    pthread_mutex_unlock(&wb->lock);
    return inos;
}

void writeback_set_inos(struct writeback *wb, struct ino_range inos)
{
    pthread_mutex_lock(&wb->lock);
    if (ino_mount(inos.next) != ino_mount(wb->placement.inos.end))
        wb->placement.run_start = inos.next;
    wb->placement.inos = inos;
    pthread_mutex_unlock(&wb->lock);
}
