/* SPDX-License-Identifier: Apache-2.0 */
/* Side files in the archive, and reading their entries back. */
#include "tests/unit/store/wal/fake_log.h"

#include "cluster/store/wal/archive.h"

static uint64_t needed;

static uint64_t first_needed(void *ctx, uint32_t gid)
{
    return needed;
}

static void configure(struct log *l, uint64_t limit, uint64_t from)
{
    needed = from;
    archive_configure(wal_archive(l->w), limit, first_needed, NULL);
    wal_trim(l->w);
}

/* A side file that the log has let go of. Returns the placement of its one entry. */
static struct wal_placement free_a_file(struct log *l)
{
    log_use_sides(l, 1);
    const struct wal_placement p = log_append_paged(l, 1);
    assert_true(p.file != 0);
    log_idle(l);
    log_flush(l, 1);
    log_empty_batch(l);
    return p;
}

static struct wal_placement archive_a_file(struct log *l)
{
    configure(l, UINT64_MAX, 1);
    wal_use_side_files(l->w, true);
    log_empty_batch(l);
    return free_a_file(l);
}

static bool finds(struct log *l, uint64_t after)
{
    const struct model_group *g = &l->model.groups[1];
    const struct log_query q = {1, after, 0, g->start, g->start_term};
    struct log_span span;
    return log_index_find(archive_index(wal_archive(l->w)), &q, &span);
}

/* Until the segment with the entries so far is archived. */
static void archive_segments(struct log *l)
{
    const uint64_t bytes = archive_bytes(wal_archive(l->w));
    while (archive_bytes(wal_archive(l->w)) < bytes + 2 * SEGMENT_BYTES) {
        log_append(l, 1, 1);
        log_flush(l, 1);
    }
}

TEST(a_side_file_that_a_member_needs_is_archived_and_read_back)
{
    struct log l;
    log_init(&l);
    const struct wal_placement p = archive_a_file(&l);
    assert_null(log_side(&l, p.file, false));
    assert_int_equal(archive_bytes(wal_archive(l.w)), log_side(&l, p.file, true)->len);
    T_OK(model_read_back(&l.model, l.w, 1, 0));
    log_finish(&l);
}

TEST(an_archived_side_file_is_read_back_after_a_restart_also_from_an_archived_segment)
{
    struct log l;
    log_init(&l);
    archive_a_file(&l);
    for (unsigned life = 0; life < 2; life++) {
        const uint64_t bytes = archive_bytes(wal_archive(l.w));
        log_close(&l);
        T_OK(log_open(&l));
        configure(&l, UINT64_MAX, 1);
        assert_int_equal(archive_bytes(wal_archive(l.w)), bytes);
        T_OK(model_read_back(&l.model, l.w, 1, 0));
        archive_segments(&l);
    }
    log_finish(&l);
}

TEST(an_archived_side_file_goes_when_nobody_needs_its_entries)
{
    struct log l;
    log_init(&l);
    const struct wal_placement p = archive_a_file(&l);
    configure(&l, UINT64_MAX, p.index);
    assert_non_null(log_side(&l, p.file, true));
    configure(&l, UINT64_MAX, p.index + 1);
    assert_null(log_side(&l, p.file, true));
    assert_int_equal(archive_bytes(wal_archive(l.w)), 0);
    log_finish(&l);
}

TEST(the_oldest_side_file_goes_when_the_archive_is_over_its_limit)
{
    struct log l;
    log_init(&l);
    const struct wal_placement older = archive_a_file(&l), newer = free_a_file(&l);
    configure(&l, archive_bytes(wal_archive(l.w)) - 1, 1);
    assert_null(log_side(&l, older.file, true));
    assert_non_null(log_side(&l, newer.file, true));
    T_OK(model_read_back(&l.model, l.w, 1, older.index));
    log_finish(&l);
}

TEST(entries_whose_side_file_is_gone_are_not_found_also_after_restarts)
{
    struct log l;
    log_init(&l);
    const struct wal_placement p = free_a_file(&l);
    log_append(&l, 1, 1);
    log_flush(&l, 1);
    for (unsigned life = 0; life < 3; life++) { /* at last its segment is an archived one */
        configure(&l, UINT64_MAX, 1);
        assert_false(finds(&l, p.index - 1));
        T_OK(model_read_back(&l.model, l.w, 1, p.index));
        if (life == 1)
            archive_segments(&l);
        log_close(&l);
        T_OK(log_open(&l));
    }
    log_finish(&l);
}

TEST(removing_an_archived_side_file_by_hand_loses_only_its_entries)
{
    struct log l;
    log_init(&l);
    g_autofree char *path = side_path(LOG_DIR, archive_a_file(&l).file, true);
    assert_true(g_str_has_suffix(path, ".old"));
    fake_disk_remove(&l.disk, path);
    T_ERR(ERR_NOT_FOUND, model_read_back(&l.model, l.w, 1, 0));
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(bad_pages_are_never_read_back)
{
    struct log l;
    log_init(&l);
    log_side(&l, archive_a_file(&l).file, true)->data[9] ^= 1;
    T_ERR(ERR_CORRUPT, model_read_back(&l.model, l.w, 1, 0));
    log_finish(&l);
}

TEST(a_read_goes_on_in_a_side_file_that_is_removed_meanwhile)
{
    struct span_read r;
    struct log l;
    log_init(&l);
    const struct wal_placement p = archive_a_file(&l);
    struct archive *a = wal_archive(l.w);
    T_OK(archive_read_begin(a, 1, log_index_from(archive_index(a), 1, p.index), &r));
    configure(&l, 0, 1);
    assert_null(log_side(&l, p.file, true));
    T_OK(span_read_run(&r));
    archive_read_end(a, &r);
    span_read_finish(&r);
    log_finish(&l);
}

TEST(an_archived_side_file_is_free_space_only_without_another_link)
{
    struct log l;
    log_init(&l);
    configure(&l, UINT64_MAX, 1);
    log_use_sides(&l, 1);
    g_autofree char *path = wal_side_path(l.w, log_append_paged(&l, 1).file);
    fake_disk_link(&l.disk, path, "/node/store/link");
    log_idle(&l);
    log_flush(&l, 1);
    log_empty_batch(&l);
    const struct archive *a = wal_archive(l.w);
    assert_true(archive_bytes(a) > 0);
    assert_int_equal(archive_free_bytes(a), 0);
    fake_disk_remove(&l.disk, "/node/store/link");
    wal_house(l.w);
    assert_int_equal(archive_free_bytes(a), archive_bytes(a));
    log_finish(&l);
}

TEST(a_full_log_takes_the_space_of_archived_side_files_at_once)
{
    struct log l;
    log_init(&l);
    const struct wal_placement p = archive_a_file(&l);
    l.disk.slow_work = true;
    log_append(&l, 2, 1); /* pins the segment */
    l.disk.space = 3 * SEGMENT_BYTES;
    while (log_side(&l, p.file, true))
        log_append(&l, 2, 1);
    assert_true(wal_space(l.w) >= SEGMENT_BYTES);
    log_finish(&l);
}

TEST(spans_and_the_bytes_since_a_segment_count_pages)
{
    uint64_t bytes;
    struct log l;
    log_init(&l);
    log_append(&l, 1, 1);
    log_use_sides(&l, 1);
    const struct wal_placement p = log_append_paged(&l, 1);
    const uint64_t page_bytes = log_side(&l, p.file, false)->len;
    const struct archive *a = wal_archive(l.w);
    log_index_count(archive_index(a), 1, p.index - 1, p.index, &bytes);
    assert_true(bytes > page_bytes);
    assert_int_equal(archive_bytes_since(a, 1), SEGMENT_BYTES + page_bytes);
    log_finish(&l);
}

T_MAIN()
