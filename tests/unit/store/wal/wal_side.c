/* SPDX-License-Identifier: Apache-2.0 */
/* Side files: when the log writes to them, their room, and when it lets go of them. */
#include "tests/unit/store/wal/fake_log.h"

#include "cluster/store/wal/pending_writes.h"

static uint32_t version_of(struct log *l, uint64_t seq)
{
    return get_le32(((const struct wal_batch_head *)log_segment(l, seq)->data)->version);
}

static bool is_placed(struct log *l, struct wal_placement p)
{
    const GByteArray *file = log_side(l, p.file, false);
    return file && model_is_placed(&p, bytes_of(file->data, file->len));
}

static void count_side(void *count, const char *name)
{
    bool archived;
    *(unsigned *)count += side_parse_name(name, &archived) != 0;
}

static unsigned side_count(struct log *l)
{
    unsigned count = 0;
    T_OK(l->disk.disk.ops->list(&l->disk.disk, LOG_DIR, count_side, &count));
    return count;
}

/* A closed file with one entry of group 1, which is not in the last batch. */
static struct wal_placement closed_file(struct log *l)
{
    log_use_sides(l, 1);
    const struct wal_placement p = log_append_paged(l, 1);
    log_empty_batch(l);
    log_idle(l);
    return p;
}

/* --- writing ---------------------------------------------------------------------------------- */

TEST(the_pages_of_an_entry_are_where_its_placement_says)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    for (uint64_t index = 2; index < 8; index++) {
        const struct wal_placement p = log_append_paged(&l, 1);
        assert_true(p.gid == 1 && p.index == index && p.term == MODEL_PAGED_TERM);
        assert_true(p.file >> 63);
        assert_true(is_placed(&l, p));
    }
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(pages_in_a_side_file_are_not_written_to_the_segment)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    const uint64_t space = wal_space(l.w);
    log_append_paged(&l, 1);
    assert_int_equal(space - wal_space(l.w), WAL_BLOCK);
    log_finish(&l);
}

TEST(nothing_of_format_3_is_written_while_side_files_are_off)
{
    struct log l;
    log_init(&l);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(log_append_paged(&l, 1).file, 0);
    wal_use_side_files(l.w, true);
    log_append(&l, 2, 3); /* nor while they are not used */
    assert_int_equal(l.placed->len, 3);
    assert_int_equal(version_of(&l, 1), 2);
    assert_int_equal(version_of(&l, 2), 0);
    assert_int_equal(side_count(&l), 0);
    log_finish(&l);
}

TEST(format_3_begins_with_a_new_segment_where_an_older_program_sees_it)
{
    struct log l;
    log_init(&l);
    log_append(&l, 1, 1);
    log_use_sides(&l, 1);
    assert_int_equal(version_of(&l, 1), 2);
    assert_int_equal(version_of(&l, 2), 3);
    log_finish(&l);
}

static void append_paged_at_once(void *l, int err)
{
    T_OK(err);
    log_use_sides(l, 1);
}

TEST(a_segment_of_format_2_gets_no_side_data_if_no_other_is_ready)
{
    struct log l;
    log_init(&l);
    model_append(&l.model, l.w, 1, 1, 1);
    wal_submit(l.w, append_paged_at_once, &l); /* the next segment is made after `done` */
    assert_int_equal(log_last_placed(&l).file, 0);
    log_finish(&l);
}

TEST(the_first_batch_of_a_segment_is_written_whole)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    while (!log_segment(&l, 3)) {
        const struct wal_placement p = log_append_paged(&l, 1);
        assert_int_equal(p.file == 0, log_segment(&l, 3) != NULL);
    }
    log_finish(&l);
}

TEST(entries_are_written_whole_until_a_side_file_is_ready)
{
    struct log l;
    log_init(&l);
    l.disk.slow_work = true;
    log_use_sides(&l, 1);
    assert_int_equal(log_append_paged(&l, 1).file, 0);
    assert_int_equal(side_count(&l), 0);
    assert_true(fake_disk_work(&l.disk));
    assert_true(is_placed(&l, log_append_paged(&l, 1)));
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(a_batch_writes_to_four_side_files_at_most_each_of_one_group)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 0);
    for (uint32_t gid = 10; gid < 10 + SIDE_WRITES_MAX + 1; gid++) {
        struct wal_range range = {0, 1};
        struct wal_entry e = {
            .term = 1, .index = 1, .data = buf_alloc(WAL_PAGE), .ranges = &range, .n_ranges = 1};
        memset(e.data->data, (int)gid, WAL_PAGE);
        wal_append(l.w, gid, &e, 1);
        buf_unref(e.data);
    }
    T_OK(log_submit(&l));
    for (guint i = 1; i <= SIDE_WRITES_MAX; i++) {
        const struct wal_placement *p = &g_array_index(l.placed, struct wal_placement, i);
        assert_int_equal(log_side(&l, p->file, false)->len, WAL_PAGE);
        assert_int_equal(log_side(&l, p->file, false)->data[0], p->gid);
    }
    assert_int_equal(log_last_placed(&l).file, 0);
    log_finish(&l);
}

TEST(joined_entries_are_written_whole)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    model_log_again(&l.model, l.w, 1);
    T_OK(log_submit(&l));
    assert_int_equal(l.placed->len, 2);
    assert_int_equal(log_last_placed(&l).file, 0);
    log_finish(&l);
}

TEST(a_batch_with_its_pages_fits_into_a_segment)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    model_append(&l.model, l.w, 1, MODEL_PAGED_TERM, 30);
    assert_true(wal_queued_bytes(l.w) > 30 * WAL_PAGE);
    T_OK(log_submit(&l));
    assert_int_equal(l.placed->len, 31);
    log_restart(&l);
    log_is_as_modelled(&l);
    assert_true(wal_queued_bytes(l.w) < SEGMENT_BYTES);
    for (uint64_t seq = 1; log_segment(&l, seq); seq++)
        assert_int_equal(log_segment(&l, seq)->len, SEGMENT_BYTES);
    log_finish(&l);
}

TEST(a_batch_is_done_only_when_all_its_files_are_synced)
{
    for (unsigned last = 0; last < 3; last++) {
        int result;
        struct log l;
        log_init(&l);
        log_use_sides(&l, 1);
        log_use_sides(&l, 2);
        l.disk.deferred = true;
        model_append(&l.model, l.w, 1, MODEL_PAGED_TERM, 1);
        model_append(&l.model, l.w, 2, MODEL_PAGED_TERM, 1);
        log_begin(&l, &result);
        assert_int_equal(l.disk.waiting.length, 3); /* in parallel */
        for (unsigned i = 3; i-- > 0;)
            if (i != last)
                fake_disk_complete_nth(&l.disk, i);
        assert_int_equal(result, 1);
        assert_int_equal(l.placed->len, 2);
        fake_disk_complete(&l.disk);
        assert_int_equal(result, 0);
        assert_int_equal(l.placed->len, 4);
        log_finish(&l);
    }
}

TEST(a_failed_write_or_sync_of_a_side_file_is_final_and_places_nothing)
{
    for (unsigned op = 1; op <= 2; op++) {
        struct log l;
        log_init(&l);
        log_use_sides(&l, 1);
        l.disk.fail_at = l.disk.ops + op;
        model_append(&l.model, l.w, 1, MODEL_PAGED_TERM, 1);
        T_ERR(ERR_IO, log_submit(&l));
        T_ERR(ERR_IO, log_submit(&l));
        assert_int_equal(l.placed->len, 1);
        log_finish(&l);
    }
}

TEST(a_side_file_has_a_durable_name_before_it_is_used)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    assert_true(log_append_paged(&l, 2).file != 0);
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(a_truncated_entry_keeps_its_place_and_its_successor_gets_another)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    const struct wal_placement old = log_append_paged(&l, 1);
    model_truncate(&l.model, l.w, 1, old.index);
    const struct wal_placement again = log_append_paged(&l, 1);
    assert_true(again.index == old.index && again.page > old.page);
    assert_true(is_placed(&l, old) && is_placed(&l, again));
    log_finish(&l);
}

TEST(a_side_file_ends_at_its_size_and_is_not_continued_after_a_restart)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    const struct wal_placement first = log_append_paged(&l, 1);
    while (log_append_paged(&l, 1).file == first.file)
        assert_true(log_side(&l, first.file, false)->len <= SIDE_FILE_BYTES);
    const struct wal_placement second = log_last_placed(&l);
    assert_true(is_placed(&l, second));
    log_restart(&l);
    log_use_sides(&l, 1);
    const struct wal_placement third = log_append_paged(&l, 1);
    assert_true(third.file != second.file && third.page == 0 && is_placed(&l, second));
    log_finish(&l);
}

/* --- room ------------------------------------------------------------------------------------- */

TEST(reserved_room_is_counted_and_given_back_after_ten_idle_seconds)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    const struct wal_placement p = log_append_paged(&l, 1);
    log_append_paged(&l, 1);
    for (unsigned i = 1; i < SIDE_IDLE_CALLS; i++)
        wal_house(l.w);
    assert_true(wal_side_reserved(l.w) >= SIDE_FILE_BYTES); /* with the next file */
    assert_int_equal(wal_side_reserved(l.w), fake_disk_reserved(&l.disk));
    wal_house(l.w);
    assert_int_equal(wal_side_reserved(l.w), 0);
    assert_int_equal(fake_disk_reserved(&l.disk), 0);
    assert_int_equal(side_count(&l), 1);
    assert_true(is_placed(&l, p));
    log_finish(&l);
}

TEST(switching_off_gives_the_room_back_once_the_batch_has_ended)
{
    int result;
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    l.disk.deferred = true;
    model_append(&l.model, l.w, 1, MODEL_PAGED_TERM, 1);
    log_begin(&l, &result);
    wal_use_side_files(l.w, false);
    while (fake_disk_complete(&l.disk))
        ;
    assert_int_equal(result, 0);
    assert_int_equal(fake_disk_reserved(&l.disk), 0);
    log_finish(&l);
}

TEST(a_start_gives_back_the_room_that_a_crash_has_left_reserved)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    log_append_paged(&l, 1);
    struct wal *dead = TAKE(l.w); /* closing would give it back */
    log_close(&l);
    assert_true(fake_disk_reserved(&l.disk) > 0);
    T_OK(log_open(&l));
    assert_int_equal(fake_disk_reserved(&l.disk), 0);
    wal_close(dead);
    log_finish(&l);
}

TEST(no_room_is_reserved_that_would_make_the_disk_short)
{
    struct log l;
    log_init(&l);
    l.disk.space = 2 * SEGMENT_BYTES + SIDE_FILE_BYTES + KIB(100);
    log_append(&l, 1, 1);
    wal_side_leave(l.w, KIB(101));
    log_use_sides(&l, 1);
    assert_int_equal(side_count(&l), 0);
    assert_int_equal(log_append_paged(&l, 1).file, 0);
    wal_side_leave(l.w, 0);
    wal_house(l.w);
    assert_true(log_append_paged(&l, 1).file != 0);
    log_finish(&l);
}

TEST(a_log_that_finds_the_disk_full_gives_the_reserved_room_back)
{
    struct log l;
    log_init(&l);
    l.disk.space = 2 * SEGMENT_BYTES + 2 * SIDE_FILE_BYTES;
    log_use_sides(&l, 1);
    while (wal_space(l.w) >= SEGMENT_BYTES)
        log_append(&l, 2, 1);
    assert_int_equal(fake_disk_reserved(&l.disk), 0);
    T_OK(wal_reserve(l.w));
    log_finish(&l);
}

TEST(side_files_count_as_bytes_of_the_log_that_their_group_pins)
{
    uint64_t pinned;
    struct log l;
    log_init(&l);
    const uint64_t bytes = log_side(&l, closed_file(&l).file, false)->len;
    assert_int_equal(wal_bytes(l.w), SEGMENT_BYTES + bytes);
    assert_int_equal(wal_pinning_group(l.w, &pinned), 1);
    assert_int_equal(pinned, bytes);
    log_flush(&l, 1);
    wal_pinning_group(l.w, &pinned);
    assert_int_equal(pinned, 0);
    log_finish(&l);
}

/* --- freeing ---------------------------------------------------------------------------------- */

TEST(a_side_file_stays_while_an_entry_needs_it)
{
    struct log l;
    log_init(&l);
    const struct wal_placement p = closed_file(&l);
    model_flushed(&l.model, l.w, 1, p.index - 1);
    for (unsigned life = 0; life < 2; life++) {
        for (unsigned i = 0; i < 3; i++)
            log_empty_batch(&l);
        wal_trim(l.w);
        assert_int_equal(wal_queued_bytes(l.w), 0);
        assert_true(is_placed(&l, p));
        log_restart(&l);
    }
    log_finish(&l);
}

TEST(a_side_file_stays_while_it_is_open)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    const struct wal_placement p = log_append_paged(&l, 1);
    log_flush(&l, 1);
    log_empty_batch(&l);
    assert_int_equal(log_append_paged(&l, 1).file, p.file);
    log_idle(&l);
    log_empty_batch(&l);
    log_empty_batch(&l);
    assert_true(is_placed(&l, log_last_placed(&l))); /* the later entry needs it again */
    log_finish(&l);
}

TEST(a_start_that_is_only_queued_frees_no_side_file)
{
    struct log l;
    log_init(&l);
    const struct wal_placement p = closed_file(&l);
    wal_start(l.w, 1, p.index, p.term, 0, false);
    wal_trim(l.w);
    wal_house(l.w);
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(a_side_file_goes_one_batch_after_a_start_truncation_reset_or_suspect_mark_has_freed_it)
{
    for (unsigned how = 0; how < 4; how++) {
        struct log l;
        log_init(&l);
        const struct wal_placement p = closed_file(&l);
        if (how == 0)
            wal_start(l.w, 1, p.index, p.term, 0, false);
        else if (how == 1)
            wal_truncate(l.w, 1, p.index);
        else if (how == 2)
            wal_start(l.w, 1, 1, p.term, 0, true);
        else
            wal_suspect(l.w, 1, p.term, 0, 0, 0, 0);
        T_OK(log_submit(&l));
        wal_house(l.w);
        assert_true(is_placed(&l, p));
        log_empty_batch(&l);
        assert_int_equal(side_count(&l), 0);
        log_finish(&l);
    }
}

TEST(an_idle_log_writes_one_more_batch_to_free_a_side_file)
{
    struct log l;
    log_init(&l);
    closed_file(&l);
    log_flush(&l, 1);
    wal_trim(l.w);
    assert_true(wal_queued_bytes(l.w) > 0);
    T_OK(log_submit(&l));
    assert_int_equal(side_count(&l), 0);
    wal_trim(l.w);
    assert_int_equal(wal_queued_bytes(l.w), 0);
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(a_start_frees_the_side_files_that_no_entry_refers_to)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    log_restart(&l);
    assert_int_equal(side_count(&l), 1);
    T_OK(log_submit(&l));
    wal_trim(l.w);
    T_OK(log_submit(&l));
    assert_int_equal(side_count(&l), 0);
    log_finish(&l);
}

T_MAIN()
