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
#include "cluster/store/state/store_rocks.h"

#include <unistd.h>
#include "cluster/base/lack.h"
#include "cluster/store/state/blob_collector.h"
#include "cluster/store/state/blob_file.h"
#include "cluster/store/state/dir.h"
#include "cluster/store/state/format.h"
#include "cluster/store/state/rocks.h"
#include "cluster/store/state/rocks_iter.h"
#include "cluster/store/state/rocks_nowait.h"
#include "cluster/store/state/rocks_verify.h"
#include "cluster/store/state/size_estimate.h"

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
    char *dir;
    _Atomic bool has_pages; /* says its format */
    rocksdb_t *db;
    rocksdb_env_t *env;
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
    struct rocks_verifier *verifier;
    struct size_estimate size;
    struct slow_scans *scans;
    struct blob_collector *collector; /* NULL: opened for reading, or without compactions */
    /* Estimates, which the owner shares with the threads on which the page store writes: */
    _Atomic size_t deleted, deleted_seen; /* keys towards the next flush; at the last wants_flush */
    _Atomic unsigned expected_calls;      /* of collect, until usage.expected ends */
    _Atomic uint64_t unflushed_bytes;     /* written since the last flush began */
    _Atomic uint64_t room;                /* as of the last collect */
    _Atomic uint64_t unchecked_bytes; /* written since RocksDB was last found not to be behind */
    _Atomic bool flush_starts_pass;   /* the last collect ran in the background, with space to spare */
    _Atomic bool has_met_damage; /* in a compaction, which fails all later writes and flushes */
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
    struct rocks *r = rocks_of(s);
    return rocks_iter_report_to(rocks_iter_create(r->db, view ? view->snapshot : NULL, lo, hi), r->scans);
}

static struct store_iter *names_open(struct store *s, struct bytes lo, struct bytes hi)
{
    return rocks_iter_report_to(rocks_names_create(rocks_of(s)->db, lo, hi), rocks_of(s)->scans);
}

static struct store_iter *try_open(struct store *s, struct store_view *view, struct bytes lo,
                                   struct bytes hi, bool names)
{
    struct rocks *r = rocks_of(s);
    return rocks_iter_report_to(rocks_try_create(r->db, view ? view->snapshot : NULL, lo, hi, names), r->scans);
}

static bool first_key(struct store *s, struct store_view *view, struct bytes lo, struct arena *a,
                      struct bytes *ret_key, size_t *ret_size)
{
    return rocks_first_key(rocks_of(s)->db, view ? view->snapshot : NULL, lo, a, ret_key, ret_size);
}

static uint64_t rocks_approximate_bytes(struct store *s)
{
    return size_estimate_get(&rocks_of(s)->size, rocks_of(s)->db);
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
    const uint64_t bytes = r->store.usage.bytes + r->store.page_bytes;
    const struct store_tuning t = tuning_of_store((struct store_size){.blobs = bytes});
    r->store.usage.expected = MIN(t.blob_file_bytes, r->room);
    r->expected_calls = DELETION_SEEN_CALLS;
}

static int write_error(struct rocks *r, char *text)
{
    int err = rocks_error(text, "write", NULL);
    if (err == -ERR_CORRUPT)
        r->has_met_damage = true;
    return err;
}

static int rocks_write(struct store *s, const struct store_write *w, size_t n)
{
    struct rocks *r = rocks_of(s);
    char *text = NULL;
    if (r->failed < 0)
        return r->failed;
    size_t deleted = 0, bytes = 0;
    rocksdb_writebatch_clear(r->batch);
    for (size_t i = 0; i < n; i++) {
        add_write(r->batch, &w[i]);
        deleted += w[i].op == STORE_DELETE;
        bytes += w[i].key.n + w[i].value.n;
    }
    r->deleted += deleted;
    r->unchecked_bytes += bytes;
    r->unflushed_bytes += bytes + n * ENTRY_EXTRA_BYTES;
    if (s->short_of_room && deleted > 0 && worth_a_compaction(r))
        expect_garbage(r);
    rocksdb_write(r->db, r->write, r->batch, &text);
    if (text)
        r->failed = write_error(r, text);
    return r->failed;
}

static bool is_behind(struct store *s)
{
    struct rocks *r = rocks_of(s);
    if (r->unchecked_bytes < BEHIND_CHECK_BYTES || r->failed < 0 || s->skips_compactions)
        return false;
    if (rocks_is_behind(r->db))
        return true;
    r->unchecked_bytes = 0;
    return false;
}

static int rocks_flush_now(struct store *s)
{
    struct rocks *r = rocks_of(s);
    char *text = NULL;
    r->unflushed_bytes = 0;
    rocksdb_flush(r->db, r->flush, &text);
    if (text)
        return write_error(r, text);
    /* A fast writer fills level 0 between two calls of collect, before the collector can merge it (find_garbage.c). */
    if (r->flush_starts_pass && r->failed == 0)
        blob_collector_ask(r->collector);
    return 0;
}

/* On the flusher's thread: touches nothing of r that changes after opening but the result. */
static void flush_now(struct store_job *j)
{
    struct rocks *r = container_of(j, struct rocks, flushing);
    r->flush_err = rocks_flush_now(&r->store);
}

static int pass_barrier(void *arg)
{
    struct store_barrier *b = ((struct store *)arg)->barrier;
    int err = b ? b->sync(b) : 0;
    return err == 0 || err == -ERR_NO_SPACE || err_is_lack(err) ? err : -ERR_IO;
}

static int require_pages(struct store *s)
{
    struct rocks *r = rocks_of(s);
    int err = r->has_pages ? 0 : store_format_write(r->dir, true);
    if (err == 0)
        r->has_pages = true;
    return err;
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
    /* On a nearly full disk a pass needs a fresh figure of the room. */
    r->flush_starts_pass = r->collector && r->flusher && !s->short_of_room;
    if (r->expected_calls > 0 && !r->done && --r->expected_calls == 0)
        s->usage.expected = 0;
    if (r->failed == 0 && r->collector)
        blob_collector_run(r->collector, room, s->short_of_room, r->flusher != NULL);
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
    int err = store_format_write(dir, rocks_of(s)->has_pages);
    if (err < 0)
        return errmsg_set(msg, err, "checkpoint %s: %s", dir, err_text(err));
    return 0;
}

static int verify_tables(struct store *s, struct bytes from, uint64_t bytes_max, struct arena *a,
                         struct bytes *ret_next, uint64_t *ret_bytes)
{
    char *next = NULL;
    size_t next_n = 0;
    char *text = rocks_verify_tables(rocks_of(s)->verifier, chars(from), from.n, MAX(bytes_max, 1), &next,
                                     &next_n, ret_bytes);
    if (text)
        return rocks_error(text, "verify", NULL);
    *ret_next = arena_copy(a, bytes_of(next, next_n));
    rocksdb_free(next);
    return 0;
}

static bool is_damaged_blob_file(struct store *s, const char *name)
{
    g_autofree char *path = g_strdup_printf("%s/%s", rocks_of(s)->dir, name);
    return g_str_has_suffix(name, ".blob") && !blob_file_is_sound(path);
}

/* --- opening ---------------------------------------------------------------------------------- */

/* An empty file, by which a closing tells the next opening to skip compactions. */
static char *damage_note(const char *dir)
{
    return g_strconcat(dir, "/DAMAGED", NULL);
}

static void rocks_close(struct store *s)
{
    if (!s)
        return;
    struct rocks *r = rocks_of(s);
    if (r->flusher)
        job_thread_forget(r->flusher, &r->flushing);
    blob_collector_destroy(r->collector);
    rocks_verifier_destroy(r->verifier);
    if (r->db)
        rocksdb_close(r->db);
    g_autofree char *note = damage_note(r->dir);
    if (r->has_met_damage) /* without the note, the same compaction fails once more */
        (void)g_file_set_contents_full(note, "", 0, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
    slow_scans_destroy(r->scans);
    rocksdb_options_destroy(r->options);
    rocksdb_env_destroy(r->env);
    rocksdb_readoptions_destroy(r->read);
    rocksdb_writeoptions_destroy(r->write);
    rocksdb_flushoptions_destroy(r->flush);
    rocksdb_writebatch_destroy(r->batch);
    g_free(r->dir);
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
    .flush_now = rocks_flush_now,
    .first_key = first_key,
    .require_pages = require_pages,
    .is_damaged_blob_file = is_damaged_blob_file,
};

/* Opens the database of a directory whose format is known to be ours. */
static int open_db(const char *dir, bool read_only, struct rocks **ret, struct errmsg *msg)
{
    struct rocks *r = g_new0(struct rocks, 1);
    char *text = NULL;
    r->store.ops = &rocks_ops;
    r->room = UINT64_MAX;
    r->scans = slow_scans_create();
    r->dir = g_strdup(dir);
    g_autofree char *note = damage_note(dir);
    r->store.skips_compactions = !read_only && unlink(note) == 0;
    r->options = rocks_options();
    rocks_adapt_options(r->options, dir);
    rocksdb_options_set_disable_auto_compactions(r->options, r->store.skips_compactions);
    r->env = rocks_nowait_env_create(pass_barrier, &r->store);
    rocksdb_options_set_env(r->options, r->env);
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
    r->verifier = rocks_verifier_create(r->db);
    if (!read_only && !r->store.skips_compactions)
        r->collector = blob_collector_create(r->db, dir, &r->store, r->scans);
    *ret = r;
    return 0;
}

int store_rocks_tables_open(const char *dir, bool read_only, struct job_thread *flusher,
                            struct store **ret, struct errmsg *msg)
{
    struct rocks *r = NULL;
    bool has_pages = false;
    int err = read_only ? 0 : dir_heal(dir);
    if (err == 0 && !read_only)
        err = dir_make(dir);
    if (err < 0)
        return errmsg_set(msg, err, "make %s: %s", dir, err_text(err));
    /* Most files are opened only when a read needs them. */
    err = dir_check_readable(dir, STORE_FILES_PATTERN, msg);
    if (err == 0)
        err = store_format_check(dir, !read_only, &has_pages, msg);
    if (err == 0)
        err = open_db(dir, read_only, &r, msg);
    if (err < 0)
        return err;
    r->flusher = flusher;
    r->has_pages = has_pages;
    *ret = &r->store;
    return 0;
}
