/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/catchup.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/group.h"
#include "cluster/node/replica/snapshot_recv.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/replica/upkeep.h"
#include "cluster/store/pages/pages.h"
#include "cluster/store/wal/archive.h"

/* What a transaction that deletes may write on a disk that fills up. */
#define LITTLE_BYTES KIB(16)
/* The archive leaves so many reserves free, so it is gone before anything else gives way. */
#define ARCHIVE_LEAVES_RESERVES 3
/* And room that is allocated ahead for side files must not be what makes it give way. */
#define SIDE_LEAVES_RESERVES 4
/* What the log takes under load. */
#define LOG_SEGMENTS 4
/* What opening a store writes, unless it is very large. */
#define OPENING_BYTES MIB(1)

uint64_t space_free(struct node *n)
{
    uint64_t bytes;
    struct disk *d = n->env.disk;
    if (!d->ops->free_bytes || d->ops->free_bytes(d, n->config.data_dir, &bytes) < 0)
        return SPACE_UNKNOWN;
    return bytes + (n->wal ? archive_free_bytes(wal_archive(n->wal)) : 0);
}

static uint64_t reserve(const struct node *n)
{
    return MAX(2 * n->config.segment_bytes + n->config.flush_log_bytes, n->large_reserve);
}

uint64_t space_room(struct node *n)
{
    uint64_t free = space_free(n);
    if (free == SPACE_UNKNOWN)
        return free;
    if (space_paused(n) || !space_for_flush(n))
        return 0;
    return space_refuses(n) || free < reserve(n) ? MIN(n->freed_bytes, free) : free - reserve(n);
}

uint64_t space_total(struct node *n)
{
    uint64_t bytes;
    struct disk *d = n->env.disk;
    if (!d->ops->total_bytes || d->ops->total_bytes(d, n->config.data_dir, &bytes) < 0)
        return 0;
    return bytes;
}

uint64_t space_size(struct node *n)
{
    const uint64_t usual = LOG_SEGMENTS * n->config.segment_bytes;
    const uint64_t log = wal_segment_bytes(n->wal);
    uint64_t size = space_free(n) + upkeep_garbage(n) + wal_side_reserved(n->wal);
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        size += g->store ? g->store->ops->approximate_bytes(g->store) : 0;
        size += g->recv ? snapshot_recv_bytes(g->recv) : 0;
    }
    size = size + log - MIN(size + log, reserve(n));
    return size - MIN(usual, size - size / 8); /* on a tiny disk the log stays smaller */
}

/* --- the archive ------------------------------------------------------------------------------ */

static void limit_archive(struct node *n)
{
    uint64_t share = MAX(space_total(n) / 100 * n->config.log_share, n->config.log_share_bytes);
    uint64_t free = space_free(n), untouched = ARCHIVE_LEAVES_RESERVES * reserve(n);
    const struct archive *a = wal_archive(n->wal);
    if (free > untouched && free != SPACE_UNKNOWN) /* what the stores have linked takes no room */
        free += archive_bytes(a) - archive_free_bytes(a);
    catchup_set_limit(n, MIN(share, free - MIN(free, untouched)));
}

/* A segment a tick is 3 GB/s: the archive shrinks faster than anything else grows. */
void space_tick(struct node *n)
{
    if (archive_bytes(wal_archive(n->wal)) > 0 || n->now % HOUSE_TICKS == 0)
        limit_archive(n);
    wal_trim(n->wal);
}

/* --- the disk as it is ------------------------------------------------------------------------ */

/* A small disk can fill up before the first housekeeping. */
void space_opened(struct node *n)
{
    limit_archive(n);
    ballast_house(n, reserve(n));
    n->free_bytes = space_free(n);
    ballast_house_slices(n, false);
}

/* Has the log room for a segment more? Asks the disk for one if not. */
static bool log_has_room(struct node *n)
{
    if (!n->log_full && wal_space(n->wal) >= n->config.segment_bytes)
        return true;
    int err = wal_reserve(n->wal);
    if (err < 0 && err != -ERR_NO_SPACE)
        node_fatal(n, err, "allocate a log segment in %s/wal", n->config.data_dir);
    return err == 0;
}

static void free_room(struct node *n)
{
    bool flushing = false;
    for (guint i = 0; i < n->groups->len; i++) {
        struct group *g = g_ptr_array_index(n->groups, i);
        flushing |= g->flushing;
        group_want_flush(g);
    }
    if (!flushing)
        n->reused_bytes = 0;
}

/* Garbage collection copies values. It leaves the reserve alone if it can, or else room for a flush.
 * With less than that there are only flushes of deletions, which share the rest with it. */
static uint64_t room_to_collect(const struct node *n)
{
    if (n->free_bytes >= 2 * reserve(n))
        return n->free_bytes - reserve(n);
    const uint64_t for_flush = MIN(n->free_bytes, n->config.flush_log_bytes);
    return MAX(n->free_bytes - for_flush, for_flush / 3);
}

/* Deletions cannot be logged, applied or collected before the node gets some space. */
static bool is_starved(const struct node *n)
{
    if (space_for_flush(n))
        return false;
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        if (group_is_full(g) || (g->store && pages_collector_is_starved(g->store->pages)))
            return true;
    }
    return n->log_full;
}

void space_house(struct node *n)
{
    /* What is not flushed takes no room yet. Without a flush, a disk just above the reserve would seem
     * full after each write, and have room again a second later, for minutes. */
    const bool seemed_full = space_refuses(n);
    n->large_reserve = upkeep_reserve(n);
    ballast_house(n, reserve(n));
    bool room = log_has_room(n);
    uint64_t free = n->free_bytes = space_free(n);
    bool low = !room || free < reserve(n);
    if (low != n->low_space)
        node_log(n, LOG_WARN,
                 "%s dir=%s free_mib=%" G_GUINT64_FORMAT " reserve_mib=%" G_GUINT64_FORMAT,
                 low ? "disk-nearly-full: writes are refused" : "disk-has-room-again",
                 n->config.data_dir, free >> 20, reserve(n) >> 20);
    n->low_space = low;
    wal_side_leave(n->wal, SIDE_LEAVES_RESERVES * reserve(n));
    wal_use_side_files(n->wal, n->config.write_once_bytes > 0 && !space_is_short(n));
    wal_house(n->wal);
    if (free >= 2 * reserve(n))
        n->freed_bytes = 0; /* that room has come back */
    for (guint i = 0; i < n->groups->len; i++) {
        struct group *g = g_ptr_array_index(n->groups, i);
        if (g->store)
            upkeep_house(g, room_to_collect(n));
    }
    if (room)
        n->log_full = false;
    if (low || seemed_full)
        free_room(n);
    ballast_house_slices(n, is_starved(n));
    ballast_fill(n, reserve(n));
}

void space_log_full(struct node *n)
{
    if (!n->log_full)
        node_log(n, LOG_ERROR, "disk-full: the log waits for space in %s/wal", n->config.data_dir);
    n->log_full = n->low_space = true;
    n->full_since = n->now;
}

void space_taken(struct node *n, uint64_t bytes, bool logged)
{
    n->free_bytes -= MIN(logged ? 2 * bytes : bytes, n->free_bytes);
    if (!space_refuses(n)) /* else reuse() has counted them */
        n->freed_bytes -= MIN(bytes, n->freed_bytes);
}

bool space_refuses(const struct node *n)
{
    return n->low_space || n->free_bytes < reserve(n);
}

bool space_paused(const struct node *n)
{
    return n->log_full;
}

bool space_is_short(const struct node *n)
{
    return n->low_space || n->free_bytes < 2 * reserve(n);
}

static bool deletes(const struct msg_txn *t)
{
    bool any = false;
    for (uint32_t i = 0; i < t->n_writes; i++) {
        unsigned op = t->writes[i].op;
        any |= op == KV_DELETE || op == KV_DELETE_RANGE || op == KV_TRUNCATE;
    }
    return any;
}

uint64_t space_bytes_written(const struct msg_txn *t)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < t->n_writes; i++)
        if (t->writes[i].op == KV_PUT || t->writes[i].op == KV_WRITE)
            sum += t->writes[i].value.n;
    return sum;
}

/* On a disk that is nearly full a transaction may write as much as it and those before it have
 * removed. The room for that comes back later, so the reserve has to lend it: a bounded part at a
 * time, until that is flushed. */
static int reuse(struct group *g, const struct msg_txn *t, bool part)
{
    struct node *n = g->node;
    bool removes = deletes(t);
    uint64_t own, copies;
    int err = kv_try_space(g->kv, cold_read_prefetch(g), t, &own, &copies);
    if (err < 0)
        return err;
    uint64_t bytes = space_bytes_written(t) + copies;
    uint64_t freed = n->freed_bytes + own;
    /* Transactions that delete rows also count them, mark them, or put a name elsewhere. So may a
     * part of one, and the deletes may be in another part. */
    if (bytes > (removes || part ? LITTLE_BYTES : 0)) {
        if (bytes > freed)
            return -ERR_NO_SPACE;
        uint64_t claimed = upkeep_claimed(n); /* busy until the flush, or the collection */
        if (n->reused_bytes > n->config.flush_log_bytes / 2 || !space_for(n, bytes + claimed))
            return n->reused_bytes > 0 || claimed > 0 ? -ERR_BUSY : -ERR_NO_SPACE;
        n->reused_bytes += bytes;
    }
    n->freed_bytes = freed - MIN(bytes, freed);
    return 0;
}

int space_check(struct group *g, const struct msg_txn *t, bool part)
{
    const struct node *n = g->node;
    int err = space_paused(n) ? -ERR_NO_SPACE : space_refuses(n) ? reuse(g, t, part) : 0;
    /* Busy also if the disk only seems to be full: the next look is soon. */
    return err == -ERR_NO_SPACE && (group_hands_over(g) || !n->low_space) ? -ERR_BUSY : err;
}

int space_check_owed(struct group *g, const struct msg_txn *t)
{
    const struct node *n = g->node;
    if (space_paused(n))
        return -ERR_BUSY;
    if (!space_refuses(n) || space_for(n, 2 * space_bytes_written(t) + upkeep_claimed(n)))
        return 0;
    int err = reuse(g, t, true);
    return err == -ERR_NO_SPACE ? -ERR_BUSY : err;
}

bool space_for(const struct node *n, uint64_t bytes)
{
    return space_for_flush(n) && n->free_bytes - n->config.flush_log_bytes >= bytes;
}

bool space_for_opening(const struct node *n)
{
    return space_for_flush(n) || n->free_bytes >= OPENING_BYTES;
}

bool space_for_flush(const struct node *n)
{
    return n->free_bytes >= n->config.flush_log_bytes;
}
