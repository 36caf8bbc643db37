/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The state store on RocksDB: one column family, its own WAL off. With one column family memtables
 * are flushed in order and a batch never spans two, so what a crash leaves is a prefix of the
 * batches.
 *
 * rocksdb_flush waits for the disk, so it runs on a thread of the maker (job_thread.h), which all
 * its stores share as they share RocksDB's own; meanwhile batches go into the next memtable.
 * rocks.h says how many of those there may be before a write has to wait.
 */
#include "cluster/store/state/store.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include "cluster/store/state/collector.h"
#include "cluster/store/state/dir.h"
#include "cluster/store/state/files.h"
#include "cluster/store/state/image.h"
#include "cluster/store/state/rocks.h"
#include "cluster/store/state/rocks_iter.h"
#include "cluster/store/state/rocks_nowait.h"
#include "cluster/store/state/rocks_verify.h"
#include "cluster/store/state/job_thread.h"

#define FORMAT_FILE    "FORMAT"
#define FORMAT_TEXT    "raftfs store 1\n"
#define FORMAT_PATTERN "raftfs store %u\n"
#define FORMAT_VERSION 1u
/* Enough to fill the queues of an array of disks. They are made as they are needed. */
#define READER_THREADS 32

/* RocksDB is asked whether it is behind each time that so much was written. */
#define BEHIND_CHECK_BYTES MIB(1)
/* What a flush takes on the disk besides keys and values, at most. */
#define FLUSH_EXTRA_BYTES KIB(256)
#define ENTRY_EXTRA_BYTES 64
/* Calls of collect from a deletion until the collector has seen it: one before the flush, one after
 * it, and one to spare. */
#define DELETION_SEEN_CALLS 3

struct rocks {
    struct store store;
    rocksdb_t *db;
    rocksdb_options_t *options;
    rocksdb_readoptions_t *read;
    rocksdb_writeoptions_t *write;
    rocksdb_writebatch_t *batch;
    rocksdb_flushoptions_t *flush;
    struct job_thread *flusher; /* NULL: flushes run on the caller's thread */
    struct store_job flushing;
    int flush_err;
    store_done_fn *done; /* of the flush under way */
    void *done_arg;
    struct collector *collector;  /* NULL: opened for reading */
    size_t deleted, deleted_seen; /* keys towards the next flush; at the last wants_flush */
    unsigned expected_calls;      /* of collect, until usage.expected ends */
    uint64_t unflushed_bytes;     /* written since the last flush began */
    uint64_t room;                /* as of the last collect */
    uint64_t unchecked_bytes;     /* written since RocksDB was last found not to be behind */
    _Atomic int failed; /* the first error of a write or flush: it is unknown what is on disk */
};

struct store_view {
    const rocksdb_snapshot_t *snapshot;
    rocksdb_readoptions_t *read;
};

static struct rocks *rocks_of(struct store *s)
{
    return container_of(s, struct rocks, store);
}

static const char *chars(struct bytes b)
{
    return (const char *)b.p;
}

/* --- reading ---------------------------------------------------------------------------------- */

static int get_with(struct rocks *r, const rocksdb_readoptions_t *read, struct bytes key,
                    struct arena *a, struct bytes *ret)
{
    char *text = NULL;
    if (r->failed < 0 && r->failed != -ERR_NO_SPACE)
        return r->failed;
    rocksdb_pinnableslice_t *v = rocksdb_get_pinned(r->db, read, chars(key), key.n, &text);
    if (text)
        return rocks_error(text, "get", NULL);
    if (!v)
        return -ERR_NOT_FOUND;
    size_t n = 0;
    const char *p = rocksdb_pinnableslice_value(v, &n);
    *ret = arena_copy(a, bytes_of(p, n));
    rocksdb_pinnableslice_destroy(v);
    return 0;
}

static int rocks_get(struct store *s, struct store_view *view, struct bytes key, struct arena *a,
                     struct bytes *ret)
{
    return get_with(rocks_of(s), view ? view->read : rocks_of(s)->read, key, a, ret);
}

/* In this tier RocksDB reports some misses as an empty value. */
static int get_cached(struct rocks *r, struct store_view *view, struct bytes key, struct arena *a,
                      struct bytes *ret)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(read, ROCKS_CACHE_TIER);
    if (view)
        rocksdb_readoptions_set_snapshot(read, view->snapshot);
    int err = get_with(r, read, key, a, ret);
    rocksdb_readoptions_destroy(read);
    return err == 0 && ret->n == 0 ? STORE_MISS : err;
}

static int rocks_try_get(struct store *s, struct store_view *view, struct bytes key,
                         struct arena *a, struct bytes *ret)
{
    struct bytes value;
    rocks_nowait_begin();
    int err = rocks_nowait_contended() ? get_cached(rocks_of(s), view, key, a, &value)
                                       : rocks_get(s, view, key, a, &value);
    if (rocks_nowait_end() || (err < 0 && err != -ERR_NOT_FOUND))
        return STORE_MISS;
    if (err == 0)
        *ret = value;
    return err;
}

static struct store_view *rocks_view_open(struct store *s)
{
    struct store_view *v = g_new(struct store_view, 1);
    v->snapshot = rocksdb_create_snapshot(rocks_of(s)->db);
    v->read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(v->read, v->snapshot);
    return v;
}

static void rocks_view_close(struct store *s, struct store_view *v)
{
    if (!v)
        return;
    rocksdb_readoptions_destroy(v->read);
    rocksdb_release_snapshot(rocks_of(s)->db, v->snapshot);
    g_free(v);
}

static struct store_iter *iter_open(struct store *s, struct store_view *view, struct bytes lo,
                                    struct bytes hi)
{
    return rocks_iter_create(rocks_of(s)->db, view ? view->snapshot : NULL, lo, hi);
}

static struct store_iter *names_open(struct store *s, struct bytes lo, struct bytes hi)
{
    return rocks_names_create(rocks_of(s)->db, lo, hi);
}

static struct store_iter *try_open(struct store *s, struct store_view *view, struct bytes lo,
                                   struct bytes hi, bool names)
{
    return rocks_try_create(rocks_of(s)->db, view ? view->snapshot : NULL, lo, hi, names);
}

static uint64_t rocks_approximate_bytes(struct store *s)
{
    uint64_t files = 0, memory = 0; /* of files with what lives in blobs */
    (void)rocksdb_property_int(rocks_of(s)->db, "rocksdb.estimate-live-data-size", &files);
    (void)rocksdb_property_int(rocks_of(s)->db, "rocksdb.cur-size-all-mem-tables", &memory);
    return files + memory;
}

static uint64_t rocks_approximate_range(struct store *s, struct bytes lo, struct bytes hi)
{
    const char *const from = chars(lo), *const to = chars(hi);
    uint64_t n = 0;
    char *text = NULL;
    rocksdb_approximate_sizes(rocks_of(s)->db, 1, &from, &lo.n, &to, &hi.n, &n, &text);
    rocksdb_free(text); /* whoever reads the range meets the error, too */
    return n;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void add_write(rocksdb_writebatch_t *b, const struct store_write *w)
{
    if (w->op == STORE_PUT)
        rocksdb_writebatch_put(b, chars(w->key), w->key.n, chars(w->value), w->value.n);
    else
        rocksdb_writebatch_delete(b, chars(w->key), w->key.n);
}

static bool worth_a_compaction(const struct rocks *r)
{
    return r->deleted >= (r->store.short_of_room ? ROCKS_DELETES_FEW : ROCKS_DELETES_MANY);
}

/* On a full disk clients may write as much as they have deleted. They must leave room to copy one
 * blob file, or that space never comes back. */
static void expect_garbage(struct rocks *r)
{
    const struct store_tuning t =
        tuning_of_store((struct store_size){.blobs = r->store.usage.bytes}, 0);
    r->store.usage.expected = MIN(t.blob_file_bytes, r->room);
    r->expected_calls = DELETION_SEEN_CALLS;
}

static int rocks_write(struct store *s, const struct store_write *w, size_t n)
{
    struct rocks *r = rocks_of(s);
    char *text = NULL;
    if (r->failed < 0)
        return r->failed;
    const size_t deleted_before = r->deleted;
    rocksdb_writebatch_clear(r->batch);
    for (size_t i = 0; i < n; i++) {
        add_write(r->batch, &w[i]);
        r->deleted += w[i].op == STORE_DELETE;
        r->unchecked_bytes += w[i].key.n + w[i].value.n;
        r->unflushed_bytes += w[i].key.n + w[i].value.n + ENTRY_EXTRA_BYTES;
    }
    if (s->short_of_room && r->deleted > deleted_before && worth_a_compaction(r))
        expect_garbage(r);
    rocksdb_write(r->db, r->write, r->batch, &text);
    if (text)
        r->failed = rocks_error(text, "write", NULL);
    return r->failed;
}

static bool is_behind(struct store *s)
{
    struct rocks *r = rocks_of(s);
    if (r->unchecked_bytes < BEHIND_CHECK_BYTES || r->failed < 0)
        return false;
    if (rocks_is_behind(r->db))
        return true;
    r->unchecked_bytes = 0;
    return false;
}

/* On the flusher's thread: touches nothing of r that changes after opening but the result. */
static void flush_now(struct store_job *j)
{
    struct rocks *r = container_of(j, struct rocks, flushing);
    char *text = NULL;
    rocksdb_flush(r->db, r->flush, &text);
    r->flush_err = text ? rocks_error(text, "flush", NULL) : 0;
}

static void flush_ended(struct store_job *j)
{
    struct rocks *r = container_of(j, struct rocks, flushing);
    store_done_fn *done = TAKE(r->done);
    if (r->failed == 0)
        r->failed = r->flush_err;
    done(r->done_arg, r->failed);
}

/* The collector sees only what is flushed. So flush when no more keys are deleted for the moment, or
 * very many were. */
static bool rocks_wants_flush(struct store *s)
{
    struct rocks *r = rocks_of(s);
    bool calm = r->deleted == r->deleted_seen;
    r->deleted_seen = r->deleted;
    if (r->unflushed_bytes + FLUSH_EXTRA_BYTES > r->room)
        return false;
    return worth_a_compaction(r) && (calm || r->deleted >= 64 * ROCKS_DELETES_MANY);
}

static void rocks_flush(struct store *s, store_done_fn *done, void *arg)
{
    struct rocks *r = rocks_of(s);
    ASSERT(!r->done);
    r->done = done;
    r->done_arg = arg;
    r->flushing = (struct store_job){.work = flush_now, .done = flush_ended};
    r->unflushed_bytes = 0;
    if (worth_a_compaction(r))
        r->deleted = 0;
    if (r->failed == 0 && r->flusher) {
        job_thread_submit(r->flusher, &r->flushing);
        return;
    }
    if (r->failed == 0)
        flush_now(&r->flushing);
    flush_ended(&r->flushing);
}

static void rocks_collect(struct store *s, uint64_t room)
{
    struct rocks *r = rocks_of(s);
    r->room = room;
    if (r->expected_calls > 0 && !r->done && --r->expected_calls == 0)
        s->usage.expected = 0;
    if (r->failed == 0 && r->collector)
        collector_run(r->collector, room, s->short_of_room, r->flusher != NULL);
}

static int rocks_checkpoint(struct store *s, const char *dir, struct errmsg *msg)
{
    /* Maybe in a job: r->failed is the owner's. RocksDB refuses what it cannot flush by itself. */
    char *text = NULL;
    rocksdb_checkpoint_t *c = rocksdb_checkpoint_object_create(rocks_of(s)->db, &text);
    /* 0: flush first; there is no WAL whose tail could be copied instead. */
    if (!text)
        rocksdb_checkpoint_create(c, dir, 0, &text);
    if (c)
        rocksdb_checkpoint_object_destroy(c);
    if (text)
        return rocks_error(text, dir, msg);
    int err = dir_write_file(dir, FORMAT_FILE, bytes_str(FORMAT_TEXT));
    if (err < 0)
        return errmsg_set(msg, err, "checkpoint %s: %s", dir, err_text(err));
    return 0;
}

static int verify_tables(struct store *s, struct bytes from, uint64_t bytes_max, struct arena *a,
                         struct bytes *ret_next, uint64_t *ret_bytes)
{
    char *next = NULL;
    size_t next_n = 0;
    char *text = rocks_verify_tables(rocks_of(s)->db, chars(from), from.n, MAX(bytes_max, 1), &next,
                                     &next_n, ret_bytes);
    if (text)
        return rocks_error(text, "verify", NULL);
    *ret_next = arena_copy(a, bytes_of(next, next_n));
    rocksdb_free(next);
    return 0;
}

/* --- opening ---------------------------------------------------------------------------------- */

static void rocks_close(struct store *s)
{
    if (!s)
        return;
    struct rocks *r = rocks_of(s);
    if (r->flusher)
        job_thread_forget(r->flusher, &r->flushing);
    collector_destroy(r->collector);
    if (r->db)
        rocksdb_close(r->db);
    rocksdb_options_destroy(r->options);
    rocksdb_readoptions_destroy(r->read);
    rocksdb_writeoptions_destroy(r->write);
    rocksdb_flushoptions_destroy(r->flush);
    rocksdb_writebatch_destroy(r->batch);
    g_free(r);
}

static const struct store_ops rocks_ops = {
    .get = rocks_get,
    .write = rocks_write,
    .view_open = rocks_view_open,
    .view_close = rocks_view_close,
    .iter_open = iter_open,
    .names_open = names_open,
    .try_get = rocks_try_get,
    .try_open = try_open,
    .iter_next = rocks_iter_next,
    .iter_close = rocks_iter_close,
    .flush = rocks_flush,
    .wants_flush = rocks_wants_flush,
    .collect = rocks_collect,
    .is_behind = is_behind,
    .checkpoint = rocks_checkpoint,
    .verify_tables = verify_tables,
    .close = rocks_close,
    .approximate_bytes = rocks_approximate_bytes,
    .approximate_range = rocks_approximate_range,
};

static bool is_of_a_store(const char *name)
{
    return g_str_has_suffix(name, ".sst") || g_str_has_suffix(name, ".blob") ||
           g_str_has_prefix(name, "MANIFEST-");
}

/* A new directory gets the version file before anything else; any other must have it. */
static int make_format(const char *dir, struct errmsg *msg)
{
    GPtrArray *files = NULL;
    int err = dir_files(dir, &files);
    if (err < 0)
        return errmsg_set(msg, err, "list %s: %s", dir, err_text(err));
    bool foreign = false, damaged = false;
    for (guint i = 0; i < files->len; i++) {
        foreign |= !g_str_has_prefix(files->pdata[i], FORMAT_FILE);
        damaged |= is_of_a_store(files->pdata[i]);
    }
    g_ptr_array_free(files, TRUE);
    if (damaged)
        return errmsg_set(msg, -ERR_CORRUPT, "%s holds a store, but no %s file", dir, FORMAT_FILE);
    if (foreign)
        return errmsg_set(msg, -ERR_FORMAT,
                          "%s is not empty and has no %s file: not a store of ours", dir,
                          FORMAT_FILE);
    err = dir_write_file(dir, FORMAT_FILE, bytes_str(FORMAT_TEXT));
    if (err < 0)
        return errmsg_set(msg, err, "write %s/%s: %s", dir, FORMAT_FILE, err_text(err));
    return 0;
}

/* make: a new directory becomes a store. */
static int check_format(const char *dir, bool make, struct errmsg *msg)
{
    char *path = g_strdup_printf("%s/%s", dir, FORMAT_FILE);
    char *text = NULL;
    unsigned version = 0;
    bool there = g_file_get_contents(path, &text, NULL, NULL);
    bool read = there && sscanf(text, FORMAT_PATTERN, &version) == 1;
    int err = 0;
    if (!there && make)
        err = make_format(dir, msg);
    else if (!there)
        err = errmsg_set(msg, -ERR_NOT_FOUND, "%s has no %s file: not a store of ours", dir,
                         FORMAT_FILE);
    else if (!read)
        err = errmsg_set(msg, -ERR_CORRUPT, "%s: not a version file", path);
    else if (version != FORMAT_VERSION)
        err = errmsg_set(msg, -ERR_FORMAT, "%s: store format %u, this version of raftfs knows %u",
                         path, version, FORMAT_VERSION);
    g_free(text);
    g_free(path);
    return err;
}

/* Opens the database of a directory whose format is known to be ours. */
static int open_db(const char *dir, bool read_only, struct rocks **ret, struct errmsg *msg)
{
    struct rocks *r = g_new0(struct rocks, 1);
    char *text = NULL;
    r->store.ops = &rocks_ops;
    r->room = UINT64_MAX;
    r->options = rocks_options();
    r->read = rocksdb_readoptions_create();
    r->write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(r->write, 1);
    r->flush = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(r->flush, 1);
    r->batch = rocksdb_writebatch_create();
    if (read_only)
        r->db = rocksdb_open_for_read_only(r->options, dir, 0, &text);
    else
        r->db = rocksdb_open(r->options, dir, &text);
    if (text) {
        r->db = NULL;
        rocks_close(&r->store);
        return rocks_error(text, dir, msg);
    }
    if (!read_only)
        r->collector = collector_create(r->db, dir, &r->store.usage);
    *ret = r;
    return 0;
}

static int open_store(const char *dir, struct rocks **ret, struct errmsg *msg)
{
    int err = dir_heal(dir);
    if (err == 0)
        err = dir_make(dir);
    if (err < 0)
        return errmsg_set(msg, err, "make %s: %s", dir, err_text(err));
    err = check_format(dir, true, msg);
    return err < 0 ? err : open_db(dir, false, ret, msg);
}

int store_rocks_open(const char *dir, struct store **ret, struct errmsg *msg)
{
    struct rocks *r;
    int err = open_store(dir, &r, msg);
    if (err == 0)
        *ret = &r->store;
    return err;
}

int store_rocks_open_read(const char *dir, struct store **ret, struct errmsg *msg)
{
    struct rocks *r;
    int err = check_format(dir, false, msg);
    if (err == 0)
        err = open_db(dir, true, &r, msg);
    if (err == 0)
        *ret = &r->store;
    return err;
}

/* --- the maker -------------------------------------------------------------------------------- */

struct rocks_maker {
    struct store_maker maker;
    struct job_thread *flusher, *jobs; /* made when they are first needed: `wake` is set by then */
    struct job_thread *readers;
};

static struct rocks_maker *maker_of(struct store_maker *m)
{
    return container_of(m, struct rocks_maker, maker);
}

static struct job_thread *thread_of(struct store_maker *m, struct job_thread **which)
{
    if (!*which)
        *which = job_thread_create(m->wake, m->wake_arg);
    return *which;
}

/* In a job, too: then an earlier opening has made the flusher, or m has no wake. */
static int maker_open(struct store_maker *m, const char *dir, struct store **ret,
                      struct errmsg *msg)
{
    struct rocks *r;
    int err = open_store(dir, &r, msg);
    if (err < 0)
        return err;
    if (m->wake)
        r->flusher = thread_of(m, &maker_of(m)->flusher);
    *ret = &r->store;
    return 0;
}

static int maker_destroy(struct store_maker *m UNUSED, const char *dir)
{
    return dir_remove(dir);
}

static int maker_replace(struct store_maker *m UNUSED, const char *from, const char *to)
{
    return dir_replace(from, to);
}

static int maker_peek(struct store_maker *m UNUSED, const char *dir, struct bytes key,
                      struct arena *a, struct bytes *ret)
{
    struct store *s;
    int err = store_rocks_open_read(dir, &s, NULL);
    if (err < 0)
        return err;
    err = rocks_get(s, NULL, key, a, ret);
    rocks_close(s);
    return err;
}

static struct store_image *maker_image_open(struct store_maker *m UNUSED, const char *dir)
{
    return image_open(dir);
}

static int maker_image_create(struct store_maker *m UNUSED, const char *dir, struct bytes tag,
                              struct store_image **ret)
{
    return image_create(dir, tag, ret);
}

static int maker_image_resume(struct store_maker *m UNUSED, const char *dir, struct arena *a,
                              struct bytes *ret_tag, uint64_t *ret_offset, struct store_image **ret)
{
    return image_resume(dir, a, ret_tag, ret_offset, ret);
}

static void maker_submit(struct store_maker *m, struct store_job *j)
{
    job_thread_submit(thread_of(m, &maker_of(m)->jobs), j);
}

static void maker_submit_read(struct store_maker *m, struct store_job *j, bool urgent)
{
    struct job_thread **readers = &maker_of(m)->readers;
    if (!*readers)
        *readers = job_thread_create_pool(READER_THREADS, m->wake, m->wake_arg);
    (urgent ? job_thread_submit_urgent : job_thread_submit)(*readers, j);
}

static void maker_forget_read(struct store_maker *m, struct store_job *j)
{
    job_thread_forget(maker_of(m)->readers, j);
}

static void maker_poll(struct store_maker *m)
{
    if (maker_of(m)->readers)
        job_thread_poll(maker_of(m)->readers);
    if (maker_of(m)->flusher)
        job_thread_poll(maker_of(m)->flusher);
    if (maker_of(m)->jobs)
        job_thread_poll(maker_of(m)->jobs);
}

static void maker_drain(struct store_maker *m)
{
    if (maker_of(m)->jobs)
        job_thread_drain(maker_of(m)->jobs);
}

static void maker_free(struct store_maker *m)
{
    job_thread_destroy(maker_of(m)->flusher);
    job_thread_destroy(maker_of(m)->jobs);
    job_thread_destroy(maker_of(m)->readers);
    g_free(maker_of(m));
}

struct store_maker *store_rocks_maker_create(void)
{
    struct rocks_maker *m = g_new0(struct rocks_maker, 1);
    m->maker = (struct store_maker){
        .open = maker_open,
        .destroy = maker_destroy,
        .replace = maker_replace,
        .peek = maker_peek,
        .image_open = maker_image_open,
        .image_size = image_size,
        .image_read = image_read,
        .image_close = image_close,
        .image_create = maker_image_create,
        .image_resume = maker_image_resume,
        .image_write = image_write,
        .image_finish = image_finish,
        .files = store_files_posix(),
        .submit = maker_submit,
        .submit_read = maker_submit_read,
        .forget_read = maker_forget_read,
        .poll = maker_poll,
        .drain = maker_drain,
        .free = maker_free,
    };
    return &m->maker;
}
