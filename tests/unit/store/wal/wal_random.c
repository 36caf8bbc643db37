/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The log against its model under crashes, kills and failing operations: everything acknowledged is
 * found again, nothing that was never submitted is invented, and a batch is found whole or not at
 * all. Most tests run both without and with side files.
 */
#include "tests/lib/t.h"

#include "cluster/store/wal/archive.h"
#include "tests/lib/logged_entries.h"
#include "tests/unit/store/fake_disk.h"
#include "tests/unit/store/wal/wal_model.h"

#define DIR           "/node/wal"
#define SEGMENT_BYTES KIB(64)
/* A submit must stay one batch, with its pages. */
#define PAGED_SEGMENT_BYTES KIB(192)
#define SIDE_FILE_BYTES     KIB(32)

struct run {
    struct fake_disk disk;
    struct rng rng;
    struct wal *w;
    struct model now;   /* with what is queued */
    struct model acked; /* as of the last submit that succeeded */
    GPtrArray *maybe;   /* struct model *: as of each submit since, in any life: may be found */
    bool paged;
    uint64_t segment_bytes;
    struct rng ids;
    unsigned placed; /* entries, in side files */
};

static void free_model(void *p)
{
    model_finish(p);
    g_free(p);
}

static void run_init(struct run *r, uint64_t seed, bool paged)
{
    *r = (struct run){.paged = paged, .segment_bytes = paged ? PAGED_SEGMENT_BYTES : SEGMENT_BYTES};
    rng_seed(&r->ids, ~seed);
    fake_disk_init(&r->disk, seed);
    rng_seed(&r->rng, seed);
    model_init(&r->now);
    model_init(&r->acked);
    r->now.paged = paged;
    r->maybe = g_ptr_array_new_with_free_func(free_model);
}

static void run_finish(struct run *r)
{
    wal_close(TAKE(r->w));
    fake_disk_finish(&r->disk);
    model_finish(&r->now);
    model_finish(&r->acked);
    g_ptr_array_free(r->maybe, TRUE);
}

static void on_placed(void *arg, const struct wal_placement *p)
{
    struct run *r = arg;
    if (p->file == 0)
        return;
    g_autofree char *path = wal_side_path(r->w, p->file);
    const GByteArray *file = fake_disk_bytes(&r->disk, path);
    assert_non_null(file);
    assert_true(model_is_placed(p, bytes_of(file->data, file->len)));
    r->placed++;
}

/* Opens and checks; what is found becomes the state from which the run goes on. */
static int run_open(struct run *r)
{
    const struct wal_options options = {
        .segment_bytes = r->segment_bytes,
        .side_file_bytes = SIDE_FILE_BYTES,
        .rng = &r->ids,
        .placed = on_placed,
        .arg = r,
    };
    r->disk.work = NULL;
    struct wal_recovery rec = {0};
    struct errmsg msg = {""};
    char why[200] = "", ignored[200];
    int err = wal_open(&r->disk.disk, DIR, &options, &r->w, &rec, &msg);
    if (err < 0)
        return err;
    wal_restate_groups(r->w, true);
    if (rec.damaged)
        fail_msg("damage where there is none: %s", rec.text);
    /* Starts alone may make two alike: then the later one is right, or does no harm. */
    const struct model *is = NULL;
    for (guint i = r->maybe->len; i-- > 0 && !is;)
        if (model_is(r->maybe->pdata[i], &rec, ignored, sizeof(ignored)))
            is = r->maybe->pdata[i];
    if (!is && model_is(&r->acked, &rec, why, sizeof(why)))
        is = &r->acked;
    if (!is)
        fail_msg("not as acknowledged: %s; nor as any of %u submits after", why, r->maybe->len);
    model_copy(&r->now, is);
    wal_recovery_finish(&rec);
    wal_use_side_files(r->w, r->paged);
    return 0;
}

static void on_done(void *arg, int err)
{
    *(int *)arg = err;
}

/* 1: under way; else the result. */
static int run_submit(struct run *r)
{
    static int result;
    result = 1;
    struct model *submitted = g_new0(struct model, 1);
    model_init(submitted);
    model_copy(submitted, &r->now);
    g_ptr_array_add(r->maybe, submitted);
    wal_submit(r->w, on_done, &result);
    /* In any order, and perhaps not all of them. */
    while (result == 1 && rng_below(&r->rng, r->paged ? 30 : 8) > 0)
        fake_disk_complete_nth(&r->disk, (unsigned)rng_below(&r->rng, r->disk.waiting.length));
    if (result == 0) {
        model_copy(&r->acked, submitted);
        g_ptr_array_set_size(r->maybe, 0);
    }
    return result;
}

/* What a node does between submits. */
static void run_house(struct run *r)
{
    while (rng_below(&r->rng, 4) > 0 && fake_disk_work(&r->disk))
        ;
    if (rng_below(&r->rng, 4) == 0)
        wal_trim(r->w);
    if (rng_below(&r->rng, 3) == 0)
        wal_house(r->w);
    if (rng_below(&r->rng, 10) == 0)
        wal_use_side_files(r->w, rng_below(&r->rng, 5) > 0);
}

static int run_steps(struct run *r, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        unsigned changes = (unsigned)rng_between(&r->rng, 1, 4);
        for (unsigned k = 0; k < changes; k++)
            model_random(&r->now, r->w, &r->rng);
        if (r->paged)
            run_house(r);
        int err = run_submit(r);
        if (err != 0)
            return err;
    }
    return 0;
}

/* The end of a process: killed, or with the machine. */
static void run_end(struct run *r)
{
    wal_close(TAKE(r->w));
    if (rng_below(&r->rng, 4) > 0)
        fake_disk_crash(&r->disk, (enum fake_loss)rng_below(&r->rng, 3));
}

/* Returns how many entries were placed. */
static unsigned crash_often(bool paged)
{
    struct rng seeds = t_rng();
    unsigned placed = 0;
    for (unsigned k = 0; k < t_rounds(60); k++) {
        struct run r;
        run_init(&r, rng_next(&seeds), paged);
        r.disk.deferred = true;
        r.disk.slow_work = k % 2;
        for (unsigned life = 0; life < 12; life++) {
            T_OK(run_open(&r));
            run_steps(&r, (unsigned)rng_below(&r.rng, 40));
            run_end(&r);
        }
        T_OK(run_open(&r));
        placed += r.placed;
        run_finish(&r);
    }
    return placed;
}

TEST(what_is_found_after_crashes_is_what_was_acknowledged)
{
    assert_int_equal(crash_often(false), 0);
}

TEST(what_is_found_after_crashes_with_side_files_is_what_was_acknowledged)
{
    assert_true(crash_often(true) > t_rounds(500));
}

static uint64_t all_is_needed(void *ctx, uint32_t gid)
{
    return 1;
}

/* How many flushed entries of the model's were read back; all of them must be there if `all`. */
static uint64_t read_back(struct run *r, bool all)
{
    uint64_t count = 0;
    for (uint32_t gid = 0; gid < MODEL_GROUPS; gid++) {
        const struct model_group *g = &r->now.groups[gid];
        uint64_t n = all ? g->old->len : rng_below(&r->rng, g->start + 1);
        /* A side file of replaced entries may go, and its floor hides their successors, too. */
        const uint64_t floor = log_index_floor(archive_index(wal_archive(r->w)), gid);
        if (all && r->paged)
            n = MIN(n, g->start - MIN(floor, g->start));
        int err = model_read_back(&r->now, r->w, gid, g->start - n);
        if (all || err != -ERR_NOT_FOUND)
            T_OK(err);
        count += err == 0 ? n : 0;
    }
    return count;
}

TEST(what_is_read_back_after_crashes_is_what_was_flushed)
{
    struct rng seeds = t_rng();
    uint64_t count = 0;
    for (unsigned k = 0; k < t_rounds(32); k++) {
        struct run r;
        const bool unlimited = k % 2 == 0;
        run_init(&r, rng_next(&seeds), k >= t_rounds(20));
        r.disk.slow_work = k % 4 < 2;
        for (unsigned life = 0; life < 8; life++) {
            T_OK(run_open(&r));
            archive_configure(wal_archive(r.w), unlimited ? UINT64_MAX : 3 * r.segment_bytes,
                              all_is_needed, NULL);
            T_OK(run_steps(&r, 1 + (unsigned)rng_below(&r.rng, 80)));
            count += read_back(&r, unlimited);
            if (!unlimited) { /* the life ends at any operation */
                r.disk.fail_at = r.disk.ops + 1 + (unsigned)rng_below(&r.rng, 60);
                run_steps(&r, 30);
                r.disk.fail_at = 0;
            }
            run_end(&r);
        }
        run_finish(&r);
    }
    assert_true(count > t_rounds(1000));
}

/* One life of the workload with the n-th operation failing; true if it did fail. */
static bool fault_life(struct run *r, unsigned n)
{
    r->disk.fail_at = r->disk.ops + n;
    int err = run_open(r);
    if (err == 0)
        err = run_steps(r, 60);
    bool hit = r->disk.ops >= r->disk.fail_at;
    if (err == 0 && hit)
        err = run_steps(r, 1); /* it failed between two submits: the next one must tell */
    r->disk.fail_at = 0;
    if (!hit)
        assert_int_equal(err, 0);
    else if (!r->paged) /* the log can do without a side file that it cannot make or remove */
        assert_true(err < 0);
    return hit;
}

static void fail_each_operation(bool paged)
{
    struct rng seeds = t_rng();
    uint64_t seed = rng_next(&seeds);
    unsigned n = 1;
    for (bool hit = true; hit; n++) {
        struct run r;
        run_init(&r, seed, paged);
        T_OK(run_open(&r));
        T_OK(run_steps(&r, 30));
        wal_close(TAKE(r.w));
        hit = fault_life(&r, n);
        run_end(&r);
        T_OK(run_open(&r));
        T_OK(run_steps(&r, 5));
        wal_close(TAKE(r.w));
        fake_disk_crash(&r.disk, FAKE_LOSE_ALL);
        T_OK(run_open(&r));
        run_finish(&r);
    }
    assert_true(n > 100);
}

TEST(any_operation_may_fail)
{
    fail_each_operation(false);
}

TEST(any_operation_may_fail_with_side_files)
{
    fail_each_operation(true);
}

TEST(a_full_disk_loses_nothing_and_passes)
{
    struct rng seeds = t_rng();
    for (unsigned k = 0; k < t_rounds(40); k++) {
        struct run r;
        run_init(&r, rng_next(&seeds), k % 2);
        T_OK(run_open(&r));
        r.disk.space = r.segment_bytes * rng_between(&r.rng, 2, 5) + 5000 +
                       r.paged * SIDE_FILE_BYTES * rng_below(&r.rng, 6);
        int err;
        do
            err = run_steps(&r, 10);
        while (err == 0 && wal_space(r.w) > 0 && wal_bytes(r.w) < r.segment_bytes * 8 &&
               rng_below(&r.rng, 100) > 0);
        r.disk.space = UINT64_MAX;
        if (err != 0) {
            assert_int_equal(err, -ERR_NO_SPACE);
            T_OK(wal_reserve(r.w));
            T_OK(run_submit(&r));
        }
        T_OK(run_steps(&r, 10));
        wal_close(TAKE(r.w));
        fake_disk_crash(&r.disk, FAKE_LOSE_ALL);
        T_OK(run_open(&r));
        run_finish(&r);
    }
}

/* Flips a bit of the entry's pages, or removes their file if all its entries are flushed. A group's
 * newest file stays, because the last batch may name pages of it that the crash has lost. */
static void spoil_pages(struct run *r, const GArray *all, const struct logged_entry *e)
{
    g_autofree char *path = side_path(DIR, e->place.file, false);
    const GByteArray *file = fake_disk_bytes(&r->disk, path);
    if (!file)
        return;
    uint64_t flushed_pages = 0, newest_file = 0;
    for (guint i = 0; i < all->len; i++) {
        const struct logged_entry *each = &g_array_index(all, struct logged_entry, i);
        flushed_pages += each->flushed && each->place.file == e->place.file ? each->place.pages : 0;
        if (each->gid == e->gid && each->place.file != 0)
            newest_file = each->place.file;
    }
    if (flushed_pages == file->len / WAL_PAGE && e->place.file != newest_file)
        fake_disk_remove(&r->disk, path);
    else
        fake_disk_flip(&r->disk, path,
                       (uint64_t)e->place.page * WAL_PAGE +
                           rng_below(&r->rng, (uint64_t)e->place.pages * WAL_PAGE));
}

/* After a crash. Returns how many entries it has spoiled. */
static unsigned spoil_flushed_entries(struct run *r)
{
    g_autoptr(GArray) all = logged_entries(&r->disk.disk, DIR);
    unsigned count = 0;
    for (guint i = 0; i < all->len; i++) {
        const struct logged_entry *e = &g_array_index(all, struct logged_entry, i);
        if (!e->flushed || rng_below(&r->rng, 8) > 0)
            continue;
        g_autofree char *path = segment_path(DIR, e->seq);
        if (e->place.file == 0 || rng_below(&r->rng, 4) == 0)
            fake_disk_flip(&r->disk, path, e->offset + rng_below(&r->rng, e->bytes));
        else
            spoil_pages(r, all, e);
        count++;
    }
    return count;
}

TEST(bad_data_in_flushed_entries_loses_nothing_and_is_never_read_back)
{
    struct rng seeds = t_rng();
    unsigned spoiled = 0;
    for (unsigned k = 0; k < t_rounds(50); k++) {
        struct run r;
        run_init(&r, rng_next(&seeds), k >= t_rounds(30));
        r.disk.deferred = k % 2;
        for (unsigned life = 0; life < 10; life++) {
            T_OK(run_open(&r));
            if (run_steps(&r, 1 + (unsigned)rng_below(&r.rng, 30)) == 0)
                for (uint32_t gid = 0; gid < MODEL_GROUPS; gid++) {
                    uint64_t start = r.now.groups[gid].start;
                    int err = model_read_back(&r.now, r.w, gid, start - MIN(start, life));
                    assert_true(err == 0 || err == -ERR_NOT_FOUND || err == -ERR_CORRUPT);
                }
            wal_close(TAKE(r.w));
            fake_disk_crash(&r.disk, (enum fake_loss)rng_below(&r.rng, 3));
            spoiled += spoil_flushed_entries(&r);
        }
        T_OK(run_open(&r));
        run_finish(&r);
    }
    assert_true(spoiled > t_rounds(100));
}

T_MAIN(T(what_is_found_after_crashes_is_what_was_acknowledged), T(any_operation_may_fail),
       T(what_is_found_after_crashes_with_side_files_is_what_was_acknowledged),
       T(any_operation_may_fail_with_side_files),
       T(what_is_read_back_after_crashes_is_what_was_flushed),
       T(a_full_disk_loses_nothing_and_passes),
       T(bad_data_in_flushed_entries_loses_nothing_and_is_never_read_back))
