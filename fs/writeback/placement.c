/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Numbers new inodes from the ranges of the delegations. Directories, and the files of large ones, go to the
 * mount's current shard, so that most batches lie in one group and need no two-phase commit.
 */
#include "fs/writeback/writeback_impl.h"

#define SHARD_INODES 4096 /* then the next shard becomes the current one */
#define NO_CHOICE    UINT_MAX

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

int writeback_new_ino(struct writeback *wb, const struct writeback_caller *caller, fs_ino parent,
                      bool near, fs_ino *ret)
{
    struct named_inode named = {parent, USE_ROW};
    const struct footprint f = {.inodes = &named, .n = 1};
    enum direct_reason reason;
    int rc = route_acquire(wb, caller, &f, clock_mono_ns() + wb->tuning.take_ns, &reason);
    if (rc < 0)
        return rc;
    fs_ino ino = 0;
    pthread_mutex_lock(&wb->lock);
    struct write_delegation *d = delegation_of(wb, parent);
    if (rc == 0 && !near)
        d = current_shard(wb, caller->session, d);
    bool delegated = rc == 0 && delegation_is_open(d);
    if (delegated && !ino_range_is_empty(&wb->placement.inos)) {
        ino = ino_range_pop(&wb->placement.inos, d->shard);
        wb->placement.placed += d->shard == wb->placement.shard;
    }
    pthread_mutex_unlock(&wb->lock);
    if (delegated && !ino)
        return WRITEBACK_NO_INOS;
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
    wb->placement.inos = inos;
    delegation_stop_all(wb);
    pthread_mutex_unlock(&wb->lock);
}
