/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/held_locks.h"

#include "cluster/base/clock.h"

#define RANGES_MAX 16 /* of one owner on one file; further ones are merged */

/* Offsets of SQLite's locks in the file NAME-shm. */
#define SQLITE_BRIEF_FIRST 120
#define SQLITE_LASTING     128
/* And those of a database. */
#define SQLITE_DATABASE_FIRST 0x40000000
#define SQLITE_DATABASE_LAST  (SQLITE_DATABASE_FIRST + 511)

enum owner_kind { OWNER_FCNTL, OWNER_FLOCK, OWNER_UNKNOWN };

struct owner {
    enum owner_kind kind;
    uint64_t id;
};

struct held_lock {
    struct owner owner;
    uint64_t handle; /* that its owner has used last, as in fs/lock/owners.h */
    uint64_t start, end;
    bool exclusive;
    uint64_t first_ns, last_ns; /* of the grants that it stands for */
};

/* Of a SETLK or FLUSH. */
static struct owner owner_of(const struct fuse_in_header *h)
{
    const struct fuse_flush_in *flush = (const void *)(h + 1);

    if (h->opcode == FUSE_FLUSH)
        return (struct owner){OWNER_FCNTL, flush->lock_owner};
    if (request_lock(h)->lk_flags & FUSE_LK_FLOCK)
        return (struct owner){OWNER_FLOCK, request_handle(h)};
    return (struct owner){OWNER_FCNTL, request_lock(h)->owner};
}

static bool owner_equal(struct owner a, struct owner b)
{
    return a.kind == b.kind && a.id == b.id;
}

bool requests_share_owner(const struct fuse_in_header *a, const struct fuse_in_header *b)
{
    return a->nodeid == b->nodeid && owner_equal(owner_of(a), owner_of(b));
}

static bool owns(const struct fuse_in_header *h, const struct held_lock *l)
{
    return h->opcode == FUSE_RELEASE ? l->handle == request_handle(h)
                                     : owner_equal(l->owner, owner_of(h));
}

static bool overlaps(const struct fuse_file_lock *range, const struct held_lock *l)
{
    return range->start <= l->end && range->end >= l->start;
}

static bool covers(const struct fuse_in_header *h, const struct held_lock *l)
{
    return !request_is_setlk(h) ||
           (request_lock(h)->lk.start <= l->start && request_lock(h)->lk.end >= l->end);
}

/* The upgrade of an flock begins with its release. */
static bool releases(const struct fuse_in_header *h, const struct held_lock *l)
{
    if (!owns(h, l) && (l->owner.kind != OWNER_UNKNOWN || h->opcode == FUSE_RELEASE))
        return false;
    if (!request_is_setlk(h))
        return true;
    const struct fuse_file_lock *want = &request_lock(h)->lk;
    if (want->type == F_WRLCK)
        return l->owner.kind == OWNER_FLOCK && !l->exclusive;
    return overlaps(want, l) && (want->type == F_UNLCK || l->exclusive);
}

/* NULL: there are no more. */
static struct held_lock *lock_at(const GArray *locks, guint i)
{
    return locks && i < locks->len ? &g_array_index(locks, struct held_lock, i) : NULL;
}

static void append(struct held_locks *all, uint64_t ino, struct held_lock l)
{
    GArray *locks = g_hash_table_lookup(all->files, &ino);

    if (!locks) {
        locks = g_array_new(FALSE, FALSE, sizeof(l));
        g_hash_table_insert(all->files, g_memdup2(&ino, sizeof(ino)), locks);
    }
    l.first_ns = l.last_ns = clock_mono_ns();
    g_array_append_val(locks, l);
}

void held_locks_add(struct held_locks *all, const struct fuse_in_header *granted)
{
    const GArray *locks = g_hash_table_lookup(all->files, &granted->nodeid);
    const struct fuse_lk_in *in = request_lock(granted);
    const bool exclusive = in->lk.type == F_WRLCK;
    struct held_lock *l, *merged = NULL;
    unsigned ranges = 0;

    for (guint i = 0; (l = lock_at(locks, i)); i++) {
        if (!owns(granted, l))
            continue;
        l->handle = in->fh;
        if (!merged && (overlaps(&in->lk, l) || ++ranges == RANGES_MAX))
            merged = l;
    }
    if (!merged) {
        append(all, granted->nodeid,
               (struct held_lock){.owner = owner_of(granted),
                                  .handle = in->fh,
                                  .start = in->lk.start,
                                  .end = in->lk.end,
                                  .exclusive = exclusive});
        return;
    }
    merged->exclusive = exclusive || (merged->exclusive && !covers(granted, merged));
    merged->start = MIN(merged->start, in->lk.start);
    merged->end = MAX(merged->end, in->lk.end);
    merged->last_ns = clock_mono_ns();
}

void held_locks_add_unknown(struct held_locks *all, uint64_t ino, uint64_t handle)
{
    append(all, ino,
           (struct held_lock){
               .owner.kind = OWNER_UNKNOWN, .handle = handle, .end = INT64_MAX, .exclusive = true});
}

bool held_locks_conflict(const struct held_locks *all, const struct fuse_in_header *h)
{
    const GArray *locks = g_hash_table_lookup(all->files, &h->nodeid);
    const struct fuse_file_lock *want = &request_lock(h)->lk;
    const struct held_lock *l;

    for (guint i = 0; (l = lock_at(locks, i)); i++)
        if (owns(h, l) && overlaps(want, l) && (l->exclusive || want->type == F_WRLCK))
            return true;
    return false;
}

uint64_t held_locks_since(const struct held_locks *all, const struct fuse_in_header *h)
{
    const GArray *locks = g_hash_table_lookup(all->files, &h->nodeid);
    const struct held_lock *l;
    uint64_t since_ns = UINT64_MAX;

    for (guint i = 0; (l = lock_at(locks, i)); i++)
        if (releases(h, l))
            since_ns = MIN(since_ns, l->first_ns);
    return since_ns;
}

uint64_t held_locks_since_of_handle(const struct held_locks *all, const struct fuse_in_header *h)
{
    const struct {
        struct fuse_in_header h;
        uint64_t handle;
    } release = {{.opcode = FUSE_RELEASE, .nodeid = h->nodeid}, request_handle(h)};

    return held_locks_since(all, &release.h);
}

uint64_t held_locks_oldest(const struct held_locks *all, uint64_t ino, uint64_t *ret_handle)
{
    const GArray *locks = g_hash_table_lookup(all->files, &ino);
    const struct held_lock *l, *oldest = NULL;

    for (guint i = 0; (l = lock_at(locks, i)); i++)
        if (!oldest || l->first_ns < oldest->first_ns)
            oldest = l;
    *ret_handle = oldest ? oldest->handle : 0;
    return oldest ? oldest->first_ns : UINT64_MAX;
}

bool held_locks_is_sqlite_wal(const struct held_locks *all, const struct fuse_in_header *h)
{
    if (!request_is_setlk(h) || request_lock(h)->lk.start < SQLITE_BRIEF_FIRST ||
        request_lock(h)->lk.end >= SQLITE_LASTING)
        return false;
    const GArray *locks = g_hash_table_lookup(all->files, &h->nodeid);
    const struct held_lock *l;
    for (guint i = 0; (l = lock_at(locks, i)); i++)
        if (owns(h, l) && l->start == SQLITE_LASTING && l->end == SQLITE_LASTING)
            return true;
    return false;
}

static bool is_in_sqlite_database(uint64_t start, uint64_t end)
{
    return start >= SQLITE_DATABASE_FIRST && end <= SQLITE_DATABASE_LAST;
}

/* A further reader of SQLite's lasting lock cannot find the pages older than the first one did. Locks from before a
 * restart have no known range, and may be that lock. */
bool held_locks_may_guard_pages(const struct held_locks *all, const struct fuse_in_header *h)
{
    const struct fuse_file_lock *want = &request_lock(h)->lk;

    if (is_in_sqlite_database(want->start, want->end))
        return want->type == F_RDLCK && want->end == SQLITE_DATABASE_LAST;
    if (held_locks_is_sqlite_wal(all, h))
        return false;
    if (want->start < SQLITE_BRIEF_FIRST || want->end > SQLITE_LASTING)
        return true;
    const GArray *locks = g_hash_table_lookup(all->files, &h->nodeid);
    const struct held_lock *l;
    for (guint i = 0; (l = lock_at(locks, i)); i++) {
        const bool is_lasting = l->start == SQLITE_LASTING && l->end == l->start && !l->exclusive;
        if (l->owner.kind == OWNER_UNKNOWN || (is_lasting && want->start == SQLITE_LASTING))
            return false;
    }
    return true;
}

bool held_locks_end_page_guard(const struct held_locks *all, const struct fuse_in_header *h)
{
    const GArray *locks = g_hash_table_lookup(all->files, &h->nodeid);
    const struct held_lock *l;

    for (guint i = 0; (l = lock_at(locks, i)); i++)
        if (l->exclusive && releases(h, l) && !is_in_sqlite_database(l->start, l->end))
            return held_locks_may_guard_pages(all, h);
    return false;
}

void held_locks_remove(struct held_locks *all, const struct fuse_in_header *h, uint64_t began_ns)
{
    GArray *locks = g_hash_table_lookup(all->files, &h->nodeid);

    for (guint i = locks ? locks->len : 0; i-- > 0;) {
        const struct held_lock *l = &g_array_index(locks, struct held_lock, i);
        if (owns(h, l) && covers(h, l) && l->last_ns <= began_ns)
            g_array_remove_index_fast(locks, i);
    }
    if (!lock_at(locks, 0))
        g_hash_table_remove(all->files, &h->nodeid);
}

bool held_locks_exist(const struct held_locks *all)
{
    return g_hash_table_size(all->files) > 0;
}

void held_locks_init(struct held_locks *all)
{
    all->files =
        g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, (GDestroyNotify)g_array_unref);
}

void held_locks_finish(struct held_locks *all)
{
    g_hash_table_unref(all->files);
}
