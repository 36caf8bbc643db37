/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The collector on real RocksDB against a model, beside random writes, views, crashes and kills.
 * Tables, levels and blobs are made tiny, so that a few MB have the shape of a large store.
 */
#include "tests/lib/t.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/codec.h"
#include "cluster/store/state/blob_collector.h"
#include "cluster/store/state/rocks.h"
#include "tests/unit/store/state/disk_store.h"

#define KEYS       3000
#define BATCH_KEYS 16
#define BLOB_MIN   1024
#define VALUE_MOST 4096
#define APPLIED    "applied"

/* The state after `applied` batches, which follow from the seed. */
struct model {
    uint64_t seed, applied;
    uint64_t value_of[KEYS]; /* seed of the value; 0: absent */
};

struct rig {
    const char *dir;
    rocksdb_t *db;
    struct store store; /* for its usage */
    struct blob_collector *collector;
    struct slow_scans *scans;
    struct model model;
    uint64_t flushed;
};

static void no_error(char *text)
{
    if (text)
        fail_msg("RocksDB: %s", text);
}

static struct bytes key_of(char text[16], unsigned i)
{
    return bytes_of(text, (size_t)snprintf(text, 16, "k%05u", i));
}

/* One in four is too small for a blob file. */
static struct bytes value_of(uint8_t p[VALUE_MOST], uint64_t seed)
{
    struct rng rng;
    rng_seed(&rng, seed);
    size_t n = rng_below(&rng, 4) == 0 ? rng_below(&rng, 64)
                                       : BLOB_MIN + rng_below(&rng, VALUE_MOST - BLOB_MIN);
    for (size_t at = 0; at < n; at += 8)
        put_le64(p + at, rng_next(&rng));
    return bytes_of(p, n);
}

/* Applies the next batch to the model, and adds it to b unless that is NULL. Keys are neighbours or
 * from everywhere. */
static void next_batch(struct model *m, rocksdb_writebatch_t *b)
{
    struct rng rng;
    uint8_t p[VALUE_MOST];
    char text[16];
    rng_seed(&rng, m->seed + ++m->applied);
    const bool neighbours = rng_below(&rng, 4) == 0;
    unsigned i = 0;
    for (unsigned k = 0; k < BATCH_KEYS; k++) {
        i = (neighbours && k > 0 ? i + 1 : (unsigned)rng_below(&rng, KEYS)) % KEYS;
        m->value_of[i] = rng_below(&rng, 5) == 0 ? 0 : rng_next(&rng) | 1;
        const struct bytes key = key_of(text, i);
        if (b && m->value_of[i] == 0) {
            rocksdb_writebatch_delete(b, text, key.n);
        } else if (b) {
            const struct bytes value = value_of(p, m->value_of[i]);
            rocksdb_writebatch_put(b, text, key.n, (const char *)value.p, value.n);
        }
    }
    put_le64(p, m->applied);
    if (b)
        rocksdb_writebatch_put(b, APPLIED, strlen(APPLIED), (const char *)p, 8);
}

static void check(rocksdb_t *db, const rocksdb_snapshot_t *view, const struct model *m)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(read, view);
    for (unsigned i = 0; i < KEYS; i++) {
        uint8_t p[VALUE_MOST];
        char key[16], *text = NULL;
        size_t n = 0;
        char *found = rocksdb_get(db, read, key, key_of(key, i).n, &n, &text);
        no_error(text);
        if (m->value_of[i] == 0
                ? found != NULL
                : !found || !bytes_eq(bytes_of(found, n), value_of(p, m->value_of[i])))
            fail_msg("%s is wrong after batch %" G_GUINT64_FORMAT, key, m->applied);
        rocksdb_free(found);
    }
    rocksdb_readoptions_destroy(read);
}

static uint64_t applied_in(rocksdb_t *db)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    char *text = NULL;
    size_t n;
    char *found = rocksdb_get(db, read, APPLIED, strlen(APPLIED), &n, &text);
    no_error(text);
    uint64_t applied = found ? get_le64((const uint8_t *)found) : 0;
    rocksdb_free(found);
    rocksdb_readoptions_destroy(read);
    return applied;
}

/* The store must hold a prefix of the batches, not shorter than what was flushed. */
static void rig_open(struct rig *r)
{
    rocksdb_options_t *o = rocks_options();
    char *text = NULL;
    rocksdb_options_set_min_blob_size(o, BLOB_MIN);
    rocksdb_options_set_blob_file_size(o, KIB(512));
    rocksdb_options_set_target_file_size_base(o, KIB(8));
    rocksdb_options_set_max_bytes_for_level_base(o, KIB(16));
    rocksdb_options_set_max_bytes_for_level_multiplier(o, 2);
    r->db = rocksdb_open(o, r->dir, &text);
    no_error(text);
    rocksdb_options_destroy(o);
    r->scans = slow_scans_create();
    r->collector = blob_collector_create(r->db, r->dir, &r->store, r->scans);
    const uint64_t applied = applied_in(r->db);
    assert_true(applied >= r->flushed);
    r->model = (struct model){.seed = r->model.seed};
    while (r->model.applied < applied)
        next_batch(&r->model, NULL);
    check(r->db, NULL, &r->model);
}

/* Like a crash: nothing is flushed. */
static void rig_close(struct rig *r)
{
    blob_collector_destroy(r->collector);
    slow_scans_destroy(r->scans);
    rocksdb_close(r->db);
}

static void rig_write(struct rig *r)
{
    rocksdb_writeoptions_t *o = rocksdb_writeoptions_create();
    rocksdb_writebatch_t *b = rocksdb_writebatch_create();
    char *text = NULL;
    rocksdb_writeoptions_disable_WAL(o, 1);
    next_batch(&r->model, b);
    rocksdb_write(r->db, o, b, &text);
    no_error(text);
    rocksdb_writebatch_destroy(b);
    rocksdb_writeoptions_destroy(o);
}

static void rig_flush(struct rig *r)
{
    rocksdb_flushoptions_t *o = rocksdb_flushoptions_create();
    char *text = NULL;
    rocksdb_flush(r->db, o, &text);
    no_error(text);
    rocksdb_flushoptions_destroy(o);
    r->flushed = r->model.applied;
}

static void rig_step(struct rig *r, struct rng *rng)
{
    for (uint64_t n = 1 + rng_below(rng, 30); n > 0; n--)
        rig_write(r);
    if (rng_below(rng, 3) > 0)
        rig_flush(r);
    const uint64_t room = rng_below(rng, 3) == 0 ? rng_below(rng, MIB(1)) : GIB(1);
    blob_collector_run(r->collector, room, rng_below(rng, 2) == 0, true);
}

static uint64_t live_blob_bytes(const struct model *m)
{
    uint8_t p[VALUE_MOST];
    uint64_t sum = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        size_t n = m->value_of[i] ? value_of(p, m->value_of[i]).n : 0;
        sum += n >= BLOB_MIN ? n : 0;
    }
    return sum;
}

/* Less than 1 MiB of garbage is never collected, nor are a few entries in each upper table. */
static bool is_collected(struct rig *r, uint64_t live)
{
    blob_collector_run(r->collector, GIB(1), true, true);
    return blob_files_bytes(r->dir) < live + live / 8 + MIB(1);
}

static void check_that_all_is_collected(struct rig *r)
{
    const uint64_t live = live_blob_bytes(&r->model);
    rig_flush(r);
    T_EVENTUALLY(is_collected(r, live));
    check(r->db, NULL, &r->model);
}

TEST(collection_changes_nothing_that_reads_views_or_restarts_show)
{
    struct rng rng = t_rng();
    struct rig r = {.dir = t_path(t_tmpdir(), "store"), .model.seed = rng_next(&rng)};
    rig_open(&r);
    for (unsigned round = 0; round < 12; round++) {
        const struct model viewed = r.model;
        const rocksdb_snapshot_t *view =
            rng_below(&rng, 2) == 0 ? rocksdb_create_snapshot(r.db) : NULL;
        for (unsigned i = 0; i < 10; i++)
            rig_step(&r, &rng);
        check(r.db, NULL, &r.model);
        if (view) {
            check(r.db, view, &viewed);
            rocksdb_release_snapshot(r.db, view);
        }
        if (rng_below(&rng, 3) == 0) {
            rig_close(&r);
            rig_open(&r);
        }
    }
    check_that_all_is_collected(&r);
    rig_close(&r);
    assert_true(r.store.usage.copied > 0);
}

#define CHILD "--write-for-ever" /* DIR SEED */

/* A program of its own, because RocksDB's threads do not survive a fork. Once the collector has begun
 * to copy, it reports after each step what is flushed. */
static NORETURN void write_for_ever(const char *dir, uint64_t seed)
{
    struct rig r = {.dir = dir, .model.seed = seed};
    struct rng rng;
    rig_open(&r);
    rng_seed(&rng, seed + r.model.applied);
    for (;;) {
        rig_step(&r, &rng);
        if (r.store.usage.copied > 0 && write(STDOUT_FILENO, &r.flushed, 8) != 8)
            _exit(1);
    }
}

/* Returns the last batch that the child reported as flushed. */
static uint64_t run_and_kill(const struct rig *r, uint64_t steps)
{
    char seed[24];
    int fds[2];
    uint64_t flushed = 0;
    snprintf(seed, sizeof(seed), "%" G_GUINT64_FORMAT, r->model.seed);
    assert_int_equal(pipe(fds), 0);
    pid_t child = fork();
    if (child == 0) {
        dup2(fds[1], STDOUT_FILENO);
        close(fds[0]);
        execl("/proc/self/exe", "store-collect_random", CHILD, r->dir, seed, NULL);
        _exit(2);
    }
    close(fds[1]);
    while (steps-- > 0)
        assert_int_equal(read(fds[0], &flushed, 8), 8);
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
    while (read(fds[0], &flushed, 8) == 8)
        continue;
    close(fds[0]);
    return flushed;
}

TEST(a_kill_during_collection_leaves_a_prefix_of_the_batches)
{
    struct rng rng = t_rng();
    struct rig r = {.dir = t_path(t_tmpdir(), "store"), .model.seed = rng_next(&rng)};
    for (unsigned round = 0; round < 5; round++) {
        r.flushed = run_and_kill(&r, 1 + rng_below(&rng, 10));
        rig_open(&r);
        if (round == 4)
            check_that_all_is_collected(&r);
        rig_close(&r);
    }
}

int main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], CHILD) == 0)
        write_for_ever(argv[2], g_ascii_strtoull(argv[3], NULL, 10));
    return t_run(argc, argv, NULL, 0);
}
