/* SPDX-License-Identifier: Apache-2.0 */
/* Old segments that are kept for other members, and entries read back from them. */
#include "cluster/store/wal/archive.h"
#include "tests/unit/store/wal/fake_log.h"

#define GID    1
#define NOBODY UINT64_MAX
#define TOC    LOG_DIR "/catalog"

static uint64_t needed; /* by some member, in every group */

static uint64_t first_needed(void *ctx, uint32_t gid)
{
    return needed;
}

static struct archive *archive(const struct log *l)
{
    return wal_archive(l->w);
}

static void keep(struct log *l, uint64_t from, uint64_t limit)
{
    needed = from;
    archive_configure(archive(l), limit, first_needed, NULL);
}

/* Batches of one block or more, each flushed at once: 16 of them fill a segment. */
static void write_flushed(struct log *l, uint64_t term, unsigned batches)
{
    for (unsigned i = 0; i < batches; i++) {
        model_append(&l->model, l->w, GID, term, 3);
        model_flushed(&l->model, l->w, GID, model_last(&l->model, GID));
        T_OK(log_submit(l));
    }
}

static void begin_with_archive(struct log *l)
{
    log_init(l);
    keep(l, 1, UINT64_MAX);
    write_flushed(l, 1, 150);
    assert_true(archive_bytes(archive(l)) >= 5 * SEGMENT_BYTES);
}

static void restart(struct log *l)
{
    log_restart(l);
    log_is_as_modelled(l);
    keep(l, needed, UINT64_MAX);
    T_OK(log_submit(l));
}

/* Reads all flushed entries after this one, and compares them with the model. */
static int read_after(struct log *l, uint64_t after)
{
    return model_read_back(&l->model, l->w, GID, after);
}

static struct log_span span_after(struct log *l, uint64_t after, uint64_t term_max)
{
    const struct model_group *g = &l->model.groups[GID];
    const struct log_query q = {GID, after, term_max, g->start, g->start_term};
    struct log_span span;
    assert_true(log_index_find(archive_index(archive(l)), &q, &span));
    return span;
}

static void trim_all(struct log *l)
{
    for (unsigned i = 0; i < 100; i++)
        wal_trim(l->w);
}

static GByteArray *archived(struct log *l, uint64_t seq)
{
    g_autofree char *path = segment_archived_path(LOG_DIR, seq);
    return fake_disk_bytes(&l->disk, path);
}

TEST(entries_that_a_member_needs_can_be_read_long_after_their_flush)
{
    struct log l;
    begin_with_archive(&l);
    T_OK(read_after(&l, 0));
    T_OK(read_after(&l, 200));
    assert_true(wal_bytes(l.w) <= 4 * SEGMENT_BYTES);
    log_finish(&l);
}

TEST(segments_that_nobody_needs_are_recycled_as_without_an_archive)
{
    struct log l;
    log_init(&l);
    keep(&l, NOBODY, UINT64_MAX);
    write_flushed(&l, 1, 150);
    assert_int_equal(archive_bytes(archive(&l)), 0);
    assert_true(fake_disk_files(&l.disk) <= 4);
    log_finish(&l);
}

TEST(the_archive_goes_when_the_member_has_caught_up)
{
    struct log l;
    begin_with_archive(&l);
    needed = 250;
    trim_all(&l);
    T_OK(read_after(&l, 249));
    assert_int_equal(read_after(&l, 0), -ERR_NOT_FOUND);
    needed = model_last(&l.model, GID) + 1;
    trim_all(&l);
    assert_int_equal(archive_bytes(archive(&l)), 0);
    assert_null(fake_disk_bytes(&l.disk, TOC));
    log_finish(&l);
}

TEST(the_archive_and_its_toc_stay_within_the_limit)
{
    struct log l;
    log_init(&l);
    keep(&l, 1, 3 * SEGMENT_BYTES);
    write_flushed(&l, 1, 150);
    uint64_t toc = fake_disk_bytes(&l.disk, TOC)->len;
    write_flushed(&l, 1, 1500);
    assert_int_equal(archive_bytes(archive(&l)), 3 * SEGMENT_BYTES);
    assert_true(fake_disk_bytes(&l.disk, TOC)->len < 4 * toc);
    restart(&l);
    T_OK(read_after(&l, model_last(&l.model, GID) - 120));
    log_finish(&l);
}

TEST(the_archive_outlives_restarts)
{
    struct log l;
    begin_with_archive(&l);
    for (uint64_t term = 2; term < 5; term++) {
        restart(&l);
        T_OK(read_after(&l, 0));
        write_flushed(&l, term, 50);
    }
    log_finish(&l);
}

TEST(a_start_reads_no_archived_segment_and_damage_there_is_not_the_logs)
{
    struct log l;
    begin_with_archive(&l);
    for (uint64_t seq = 1; archived(&l, seq); seq++)
        memset(archived(&l, seq)->data, 0xee, SEGMENT_BYTES);
    log_close(&l);
    T_OK(log_open(&l));
    log_is_as_modelled(&l);
    assert_int_equal(span_after(&l, 0, 0).seq, 1);
    assert_int_equal(read_after(&l, 0), -ERR_CORRUPT);
    log_finish(&l);
}

TEST(a_flipped_bit_is_never_read_as_an_entry)
{
    struct log l;
    unsigned noticed = 0;
    begin_with_archive(&l);
    for (size_t at = 0; at < 600; at += 7) {
        archived(&l, 2)->data[WAL_BLOCK + at] ^= 4;
        noticed += read_after(&l, 0) == -ERR_CORRUPT; /* else all was as in the model */
        archived(&l, 2)->data[WAL_BLOCK + at] ^= 4;
    }
    assert_true(noticed > 20);
    log_finish(&l);
}

TEST(a_damaged_toc_costs_only_the_archive)
{
    struct log l;
    begin_with_archive(&l);
    fake_disk_bytes(&l.disk, TOC)->data[20] ^= 1;
    log_close(&l);
    T_OK(log_open(&l));
    log_is_as_modelled(&l);
    assert_int_equal(read_after(&l, 0), -ERR_NOT_FOUND);
    keep(&l, 1, UINT64_MAX);
    trim_all(&l);
    assert_null(archived(&l, 1));
    log_finish(&l);
}

TEST(archived_files_may_be_removed_while_the_log_runs)
{
    struct log l;
    begin_with_archive(&l);
    for (uint64_t seq = 1; archived(&l, seq); seq++) {
        g_autofree char *path = segment_archived_path(LOG_DIR, seq);
        fake_disk_remove(&l.disk, path);
    }
    assert_int_equal(read_after(&l, 0), -ERR_NOT_FOUND);
    keep(&l, 1, 2 * SEGMENT_BYTES);
    trim_all(&l);
    write_flushed(&l, 1, 300);
    assert_int_equal(archive_bytes(archive(&l)), 2 * SEGMENT_BYTES);
    log_finish(&l);
}

/* A program that knows no archive has recycled the segment in which entries were replaced. */
TEST(an_archive_that_does_not_end_where_the_log_begins_is_not_used)
{
    struct log l;
    begin_with_archive(&l);
    log_fill_segments(&l, GID, 3);
    write_flushed(&l, 1, 1);
    uint64_t oldest = archive_bytes(archive(&l)) / SEGMENT_BYTES + 1;
    g_autofree char *path = segment_path(LOG_DIR, oldest);
    log_close(&l);
    assert_true(fake_disk_remove(&l.disk, path));
    T_OK(log_open(&l));
    log_is_as_modelled(&l);
    assert_int_equal(log_index_from(archive_index(archive(&l)), GID, 1)->seq, oldest + 1);
    log_finish(&l);
}

TEST(truncated_entries_are_not_read)
{
    struct log l;
    log_init(&l);
    keep(&l, 1, UINT64_MAX);
    log_fill_segments(&l, GID, 3);
    model_truncate(&l.model, l.w, GID, 20);
    write_flushed(&l, 2, 150);
    T_OK(read_after(&l, 0));
    restart(&l);
    T_OK(read_after(&l, 0));
    log_finish(&l);
}

TEST(entries_that_were_logged_again_are_read_once)
{
    struct log l;
    begin_with_archive(&l);
    log_append(&l, GID, 10);
    model_log_again(&l.model, l.w, GID);
    write_flushed(&l, 1, 100);
    T_OK(read_after(&l, 0));
    restart(&l);
    T_OK(read_after(&l, 0));
    log_finish(&l);
}

TEST(entries_before_a_snapshot_of_another_history_are_not_read)
{
    struct log l;
    begin_with_archive(&l);
    uint64_t snapshot = model_last(&l.model, GID);
    model_start(&l.model, l.w, GID, snapshot, true); /* of term 7 */
    write_flushed(&l, 7, 100);
    for (unsigned life = 0; life < 2; life++) {
        T_OK(read_after(&l, snapshot));
        assert_int_equal(read_after(&l, snapshot - 1), -ERR_NOT_FOUND);
        restart(&l);
    }
    log_finish(&l);
}

TEST(a_query_backs_up_over_terms_that_the_member_cannot_have)
{
    struct log l;
    begin_with_archive(&l);
    uint64_t last_of_first_term = model_last(&l.model, GID);
    write_flushed(&l, 3, 50);
    write_flushed(&l, 4, 50);
    struct log_span span = span_after(&l, model_last(&l.model, GID) - 10, 2);
    assert_int_equal(span.first, last_of_first_term + 1);
    assert_int_equal(span.prev_term, 1);
    log_finish(&l);
}

static void a_read_survives(struct log *l, uint64_t after)
{
    struct span_read read;
    const struct log_span span = span_after(l, after, 0);
    T_OK(archive_read_begin(archive(l), GID, &span, &read));
    keep(l, NOBODY, UINT64_MAX);
    write_flushed(l, 1, 150);
    T_OK(span_read_run(&read));
    archive_read_end(archive(l), &read);
    span_read_finish(&read);
    trim_all(l);
    write_flushed(l, 1, 20);
    assert_true(wal_bytes(l->w) + archive_bytes(archive(l)) <= 2 * SEGMENT_BYTES);
}

TEST(an_archived_segment_is_not_recycled_while_it_is_read)
{
    struct log l;
    begin_with_archive(&l);
    a_read_survives(&l, 0);
    log_finish(&l);
}

TEST(a_segment_in_use_is_not_recycled_while_it_is_read)
{
    struct log l;
    log_init(&l);
    write_flushed(&l, 1, 2);
    a_read_survives(&l, 0);
    log_finish(&l);
}

TEST(a_full_disk_takes_the_archive_and_the_log_goes_on)
{
    struct log l;
    log_init(&l);
    l.disk.space = 8 * SEGMENT_BYTES + KIB(30);
    keep(&l, 1, UINT64_MAX);
    write_flushed(&l, 1, 400);
    assert_true(archive_bytes(archive(&l)) > 0);
    restart(&l);
    write_flushed(&l, 1, 100);
    log_finish(&l);
}

T_MAIN()
