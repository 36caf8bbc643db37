/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/saved/marks.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"

/* So many files are logged without a rate limit, because a guest has no other list of them. */
#define MARKS_LOGGED 100
#define MARK_MESSAGE                                                                               \
    "a file gives EIO from byte %" PRIu64 " on (find MOUNTPOINT -inum %" PRIu64                    \
    "); to use what is left of it, " MARK_REMEDY

struct marks {
    struct saved *saved;
    pthread_mutex_t lock;
    GHashTable *records; /* a set of struct saved_mark, by inode */
    /* A set of those records that only their last rollback keeps unconfirmed. A restart forgets it, which is safe. */
    GHashTable *restored;
    _Atomic unsigned count;
};

/* Must be called after each change of m->records. */
static void recount(struct marks *m)
{
    m->count = g_hash_table_size(m->records);
}

struct marks *marks_create(struct saved *saved)
{
    struct marks *m = g_new0(struct marks, 1);

    m->saved = saved;
    pthread_mutex_init(&m->lock, NULL);
    m->records = g_hash_table_new_full(g_int64_hash, g_int64_equal, saved_remove, NULL);
    m->restored = g_hash_table_new(g_int64_hash, g_int64_equal);
    saved_inherit_set(saved, SAVED_MARK, m->records);
    recount(m);
    return m;
}

void marks_destroy(struct marks *m)
{
    if (m->saved)
        g_hash_table_steal_all(m->records);
    g_hash_table_unref(m->restored);
    g_hash_table_unref(m->records);
    pthread_mutex_destroy(&m->lock);
    g_free(m);
}

/* --- records: they are volatile, so that a kill leaves the stores in their order --- */

typedef volatile struct saved_mark mark;

/* Takes the lock, unless it returns NULL. */
static mark *lock_record(struct marks *m, uint64_t ino)
{
    if (m->count == 0)
        return NULL;
    pthread_mutex_lock(&m->lock);
    mark *r = g_hash_table_lookup(m->records, &ino);
    if (!r)
        pthread_mutex_unlock(&m->lock);
    return r;
}

/* The same, but only one that is about the file's present contents. */
static mark *lock_current(struct marks *m, uint64_t ino)
{
    mark *r = lock_record(m, ino);

    if (!r || !r->truncated)
        return r;
    pthread_mutex_unlock(&m->lock);
    return NULL;
}

/* What a file without a record behaves like: a mark that has ended. */
static struct saved_mark ended(uint64_t ino)
{
    return (struct saved_mark){.ino = ino, .reported_ns = 1, .confirmed = true};
}

static mark *lock_or_add(struct marks *m, uint64_t ino)
{
    const struct saved_mark fresh = ended(ino);

    pthread_mutex_lock(&m->lock);
    struct saved_mark *r = g_hash_table_lookup(m->records, &ino);
    if (r)
        return r;
    saved_raise_version(m->saved);
    r = saved_add(m->saved, SAVED_MARK, &fresh, sizeof(fresh));
    g_hash_table_add(m->records, r);
    recount(m);
    return r;
}

static bool is_spent(const mark *r)
{
    return r->lost.size == 0 && r->confirmed;
}

/* Removes the record if it forbids nothing any more. */
static void unlock_record(struct marks *m, mark *r)
{
    const uint64_t ino = r->ino;

    if (is_spent(r)) {
        g_hash_table_remove(m->restored, &ino);
        g_hash_table_remove(m->records, &ino);
        recount(m);
    }
    pthread_mutex_unlock(&m->lock);
}

static struct saved_mark copy_of(struct marks *m, uint64_t ino)
{
    mark *r = lock_current(m, ino);

    if (!r)
        return ended(ino);
    const struct saved_mark copy = *r;
    unlock_record(m, r);
    return copy;
}

/* marks_observed takes any later version for another mount's. */
static void note_version(mark *r, const struct saved_writes *lost)
{
    r->lost.version = MAX(r->lost.version, lost->version);
    r->lost.written_ns = MAX(r->lost.written_ns, lost->written_ns);
}

static void widen(mark *r, const struct saved_writes *lost)
{
    note_version(r, lost);
    r->lost.from = r->lost.size ? MIN(r->lost.from, lost->from) : lost->from;
    r->lost.size = MAX(r->lost.size, lost->size);
}

static void report(mark *r, bool confirms)
{
    if (!r->reported_ns)
        r->reported_ns = clock_mono_ns();
    if (confirms)
        r->confirmed = true;
}

static void end(mark *r)
{
    r->sealed = false;
    r->lost.size = 0;
}

static void erase(mark *r)
{
    report(r, true);
    end(r);
}

static uint64_t due_ns(const mark *r)
{
    return r->lost.size && r->reported_ns ? r->reported_ns + MARK_GRACE_NS : 0;
}

static bool is_due(const mark *r)
{
    return due_ns(r) && due_ns(r) <= clock_mono_ns();
}

/* --- events --- */

void marks_add(struct marks *m, uint64_t ino, const struct saved_writes *lost)
{
    ASSERT(lost->size > 0);
    mark *r = lock_or_add(m, ino);
    const bool is_new = is_spent(r);
    g_hash_table_remove(m->restored, &ino);
    r->confirmed = false;
    r->reported_ns = 0;
    widen(r, lost);
    r->truncated = false;
    unlock_record(m, r);
    if (is_new && m->count <= MARKS_LOGGED)
        log_event(LOG_ERROR, MARK_MESSAGE, lost->from, ino);
    else
        log_limited(LOG_ERROR, "writes lost", MARK_MESSAGE, lost->from, ino);
}

void marks_lose_page(struct marks *m, uint64_t ino, uint64_t off, uint64_t n, uint64_t version)
{
    const struct saved_writes lost = {
        .from = off, .size = off + n, .version = version, .written_ns = clock_wall_ns()};

    if (n)
        marks_add(m, ino, &lost);
}

/* SQLite discards its mapped NAME-shm by a truncation to 3 bytes, which it never reads. With the
 * mark, each start of its program would end in SIGBUS. */
static bool resets_sqlite_index(const mark *r, uint64_t size)
{
    return size == 3 && r->lost.size % KIB(4) == 0;
}

void marks_truncated(struct marks *m, uint64_t ino, uint64_t size, bool revocable)
{
    mark *r = lock_current(m, ino);

    if (!r)
        return;
    if (revocable) {
        r->truncated = true;
        r->sealed = false;
    } else if (size <= r->lost.from || resets_sqlite_index(r, size)) {
        erase(r);
    } else if (r->lost.size) {
        r->lost.size = size;
    }
    unlock_record(m, r);
}

void marks_truncation_is_final(struct marks *m, uint64_t ino)
{
    mark *r = lock_record(m, ino);

    if (!r)
        return;
    if (r->truncated)
        erase(r);
    unlock_record(m, r);
}

void marks_rolled_back(struct marks *m, uint64_t ino, struct saved_writes lost,
                       struct file_users users)
{
    mark *r = lock_or_add(m, ino);

    if (r->confirmed)
        g_hash_table_add(m->restored, (void *)r);
    else
        g_hash_table_remove(m->restored, &ino);
    note_version(r, &lost);
    r->confirmed = false;
    r->truncated = false;
    if (users.readers && r->reported_ns)
        r->reported_ns = clock_mono_ns();
    if (users.readers)
        widen(r, &(struct saved_writes){.size = MAX(lost.size, 1)});
    unlock_record(m, r);
}

void marks_rewrite_failed(struct marks *m, uint64_t ino, int error)
{
    mark *r = error == -EDQUOT ? lock_current(m, ino) : NULL;

    if (!r)
        return;
    if (g_hash_table_remove(m->restored, &ino))
        report(r, true);
    unlock_record(m, r);
}

void marks_committed(struct marks *m, uint64_t ino, uint64_t version)
{
    mark *r = lock_record(m, ino);

    if (!r)
        return;
    r->lost.version = MAX(r->lost.version, version);
    unlock_record(m, r);
}

void marks_skip_version(struct marks *m, uint64_t ino)
{
    mark *r = lock_record(m, ino);

    if (!r)
        return;
    r->lost.version++;
    unlock_record(m, r);
}

void marks_appended(struct marks *m, uint64_t ino, uint64_t n)
{
    mark *r = lock_current(m, ino);

    if (!r)
        return;
    if (r->lost.size)
        r->lost.size += n;
    unlock_record(m, r);
}

void marks_observed(struct marks *m, uint64_t ino, uint64_t version, uint64_t ctime_ns)
{
    mark *r = lock_current(m, ino);

    if (!r)
        return;
    /* The version alone may be that of an earlier change, which this mount had not seen. */
    if (version > r->lost.version && ctime_ns > r->lost.written_ns)
        report(r, true);
    unlock_record(m, r);
}

void marks_write_failed(struct marks *m, uint64_t ino, int flags)
{
    mark *r = is_updater(flags) || (flags & O_ACCMODE) == O_RDONLY ? NULL : lock_current(m, ino);

    if (!r)
        return;
    report(r, flags & O_APPEND);
    unlock_record(m, r);
}

int marks_fsync(struct marks *m, uint64_t ino, int flags)
{
    mark *r = lock_current(m, ino);

    if (!r)
        return 0;
    const bool seals = is_updater(flags) && r->lost.size, fails = seals || !r->reported_ns;
    if (seals)
        r->sealed = true;
    report(r, true);
    unlock_record(m, r);
    return fails ? -EIO : 0;
}

static gboolean report_one(void *record, void *value UNUSED, void *arg UNUSED)
{
    report(record, true);
    return is_spent(record);
}

void marks_resume(struct marks *m, struct losses *losses)
{
    losses_finish(losses);
    losses_init(losses);
    pthread_mutex_lock(&m->lock);
    g_hash_table_remove_all(m->restored);
    g_hash_table_foreach_remove(m->records, report_one, NULL);
    recount(m);
    pthread_mutex_unlock(&m->lock);
}

bool marks_expire(struct marks *m, uint64_t ino, struct file_users users)
{
    mark *r = users.updaters ? NULL : lock_current(m, ino);

    if (!r)
        return false;
    const bool ends = is_due(r);
    if (ends)
        end(r);
    unlock_record(m, r);
    return ends;
}

void marks_remove(struct marks *m, uint64_t ino)
{
    mark *r = lock_record(m, ino);

    if (!r)
        return;
    erase(r);
    unlock_record(m, r);
}

/* --- decisions --- */

bool marks_has(struct marks *m, uint64_t ino)
{
    const struct saved_mark r = copy_of(m, ino);

    return !is_spent(&r);
}

int marks_check_read(struct marks *m, uint64_t ino, uint64_t end)
{
    const struct saved_mark r = copy_of(m, ino);

    return r.lost.size && end > r.lost.from ? -EIO : 0;
}

int marks_check_write(struct marks *m, uint64_t ino, int flags, uint64_t off, uint64_t size)
{
    return is_updater(flags) && off < size && copy_of(m, ino).sealed ? -EIO : 0;
}

int marks_check_name(struct marks *m, uint64_t ino, bool replaces)
{
    const struct saved_mark r = copy_of(m, ino);

    if (replaces ? r.confirmed : r.reported_ns != 0)
        return 0;
    log_limited(LOG_ERROR, "rename or link refused",
                "the file has lost writes (find MOUNTPOINT -inum %" PRIu64
                "); to use it all the same, " MARK_REMEDY,
                ino);
    return -EIO;
}

uint64_t marks_size(struct marks *m, uint64_t ino)
{
    return copy_of(m, ino).lost.size;
}

void marks_show(struct marks *m, uint64_t ino, uint64_t *size, uint64_t *blocks)
{
    const uint64_t written = marks_size(m, ino);

    if (!written)
        return;
    *size = MAX(*size, written);
    /* tar --sparse takes a file without blocks for one hole, and does not read it. */
    *blocks = MAX(*blocks, (*size + 511) / 512);
}

bool marks_stat_waits(struct marks *m, uint64_t ino, uint64_t *until_ns)
{
    if (!*until_ns)
        *until_ns = marks_due_ns(m, ino);
    return *until_ns && clock_mono_ns() < *until_ns;
}

bool marks_open_waits(struct marks *m, uint64_t ino, int flags, uint64_t lock_wait_ns,
                      uint64_t *until_ns)
{
    const uint64_t ends_ns = flags & O_TRUNC ? 0 : marks_due_ns(m, ino);

    if (!ends_ns && !lock_wait_ns)
        return false;
    const uint64_t time_ns = clock_mono_ns();
    if (!*until_ns)
        *until_ns = MAX(ends_ns, time_ns) + MAX(lock_wait_ns, RELEASE_WAIT_NS);
    return time_ns < *until_ns;
}

uint64_t marks_due_ns(struct marks *m, uint64_t ino)
{
    const struct saved_mark r = copy_of(m, ino);

    return due_ns(&r);
}

bool marks_are_full(const struct marks *m)
{
    return m->count >= MARKED_FILES_MAX;
}

GArray *marks_list(struct marks *m, bool only_due)
{
    GArray *inos = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    GHashTableIter all;
    void *key;

    if (m->count == 0)
        return inos;
    pthread_mutex_lock(&m->lock);
    g_hash_table_iter_init(&all, m->records);
    while (g_hash_table_iter_next(&all, &key, NULL)) {
        const struct saved_mark *r = key;
        if (!r->truncated && (!only_due || is_due(r)))
            g_array_append_val(inos, r->ino);
    }
    pthread_mutex_unlock(&m->lock);
    return inos;
}
