/* SPDX-License-Identifier: Apache-2.0 */
/* What the log promises: order, durability, segments that are used again, torn tails, errors. */
#include "cluster/store/wal/format.h"
#include "tests/unit/store/wal/fake_log.h"

/* --- what is promised ------------------------------------------------------------------------- */

TEST(a_new_log_is_empty)
{
    struct log l;
    log_init(&l);
    assert_int_equal(l.rec.n_groups, 0);
    assert_false(l.rec.torn_tail);
    assert_int_equal(wal_queued_bytes(l.w), 0);
    assert_int_equal(wal_space(l.w), SEGMENT_BYTES);
    log_finish(&l);
}

TEST(what_was_acknowledged_survives_power_loss)
{
    struct log l;
    log_init(&l);
    model_hard(&l.model, l.w, 1, 3, 2);
    log_append(&l, 1, 5);
    log_append(&l, 2, 3);
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(nothing_queued_costs_no_write)
{
    struct log l;
    log_init(&l);
    unsigned ops = l.disk.ops;
    T_OK(log_submit(&l));
    assert_int_equal(l.disk.ops, ops);
    log_finish(&l);
}

TEST(many_appends_of_many_groups_are_one_write_and_one_sync)
{
    struct log l;
    log_init(&l);
    log_append(&l, 0, 1);
    unsigned syncs = l.disk.syncs, writes = l.disk.writes;
    for (unsigned i = 0; i < 30; i++)
        model_append(&l.model, l.w, i % MODEL_GROUPS, 1, 1);
    T_OK(log_submit(&l));
    assert_int_equal(l.disk.syncs, syncs + 1);
    assert_int_equal(l.disk.writes, writes + 1);
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(what_is_queued_during_a_write_goes_with_the_next)
{
    struct log l;
    log_init(&l);
    l.disk.deferred = true;
    int first, second;
    model_append(&l.model, l.w, 0, 1, 2);
    log_begin(&l, &first);
    assert_int_equal(first, 1); /* it is under way */
    model_append(&l.model, l.w, 0, 1, 2);
    size_t queued = wal_queued_bytes(l.w);
    assert_true(fake_disk_complete(&l.disk));
    assert_int_equal(first, 0);
    assert_int_equal(wal_queued_bytes(l.w), queued);
    log_begin(&l, &second);
    assert_int_equal(second, 1);
    assert_true(fake_disk_complete(&l.disk));
    assert_int_equal(second, 0);
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(truncation_survives_replay)
{
    struct log l;
    log_init(&l);
    log_append(&l, 0, 10);
    model_truncate(&l.model, l.w, 0, 4);
    T_OK(log_submit(&l));
    log_restart(&l);
    log_is_as_modelled(&l);
    model_append(&l.model, l.w, 0, 2, 2);
    T_OK(log_submit(&l));
    log_restart(&l);
    log_is_as_modelled(&l);
    assert_int_equal(log_found(&l, 0)->n_entries, 5);
    log_finish(&l);
}

/* A member that was away for a moment would need the whole state without them. */
TEST(entries_before_the_start_are_found_as_long_as_they_are_there)
{
    struct log l;
    log_init(&l);
    log_append(&l, 0, 10);
    model_flushed(&l.model, l.w, 0, 7);
    log_append(&l, 0, 1);
    log_restart(&l);
    log_is_as_modelled(&l);
    assert_int_equal(log_found(&l, 0)->start_index, 1);
    assert_int_equal(log_found(&l, 0)->n_entries, 10);
    log_finish(&l);
}

TEST(a_reset_forgets_everything_before_and_after)
{
    struct log l;
    log_init(&l);
    log_append(&l, 0, 10);
    model_start(&l.model, l.w, 0, 7, true);
    log_append(&l, 0, 1);
    log_restart(&l);
    log_is_as_modelled(&l);
    assert_int_equal(log_found(&l, 0)->start_index, 7);
    assert_int_equal(log_found(&l, 0)->n_entries, 1);
    log_finish(&l);
}

TEST(an_entry_larger_than_a_segment_gets_a_larger_one)
{
    struct log l;
    log_init(&l);
    struct buf *b = buf_alloc(3 * SEGMENT_BYTES);
    memset(b->data, 'x', b->len);
    const struct wal_entry e = {1, 1, 10, 2, b};
    wal_append(l.w, 0, &e, 1);
    T_OK(log_submit(&l));
    log_restart(&l);
    assert_int_equal(log_found(&l, 0)->n_entries, 1);
    assert_int_equal(log_found(&l, 0)->entries[0].data->len, 3 * SEGMENT_BYTES);
    buf_unref(b);
    log_finish(&l);
}

/* Small ones may be: zeroes go ahead of them into a new segment. */
TEST(large_batches_are_written_once)
{
    const struct wal_options options = {.segment_bytes = MIB(4)};
    struct log l;
    log_init(&l);
    log_close(&l);
    T_OK_MSG(wal_open(&l.disk.disk, "/node/other", &options, &l.w, &l.rec, &l.msg), &l.msg);
    struct buf *b = buf_alloc(KIB(100));
    memset(b->data, 'x', b->len);
    uint64_t before = l.disk.written;
    for (unsigned i = 1; i <= 20; i++) {
        const struct wal_entry e = {1, i, 10, 2, b};
        wal_append(l.w, 0, &e, 1);
        T_OK(log_submit(&l));
    }
    assert_true(l.disk.written - before <= 20 * KIB(104));
    buf_unref(b);
    log_finish(&l);
}

/* --- segments --------------------------------------------------------------------------------- */

/* One segment is freed after each submit. */
static void log_free_segments(struct log *l)
{
    for (unsigned i = 0; i < 4; i++)
        T_OK(log_submit(l));
}

TEST(a_hard_state_survives_the_recycling_of_its_segment)
{
    struct log l;
    log_init(&l);
    model_hard(&l.model, l.w, 2, 9, 3);
    T_OK(log_submit(&l));
    log_fill_segments(&l, 0, 3);
    model_start(&l.model, l.w, 0, model_last(&l.model, 0), false);
    T_OK(log_submit(&l));
    assert_null(log_segment(&l, 1)); /* the one that held it */
    log_restart(&l);
    log_is_as_modelled(&l);
    assert_int_equal(log_found(&l, 2)->vote, 3);
    log_finish(&l);
}

TEST(segments_are_reused_instead_of_allocated)
{
    struct log l;
    log_init(&l);
    for (unsigned i = 0; i < 20; i++) {
        log_fill_segments(&l, 0, 2);
        model_start(&l.model, l.w, 0, model_last(&l.model, 0), false);
        log_free_segments(&l);
    }
    assert_true(fake_disk_files(&l.disk) <= 6);
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(a_start_frees_segments_only_once_it_is_durable)
{
    struct log l;
    log_init(&l);
    log_fill_segments(&l, 0, 3);
    l.disk.deferred = true;
    int result;
    model_append(&l.model, l.w, 1, 1, 1);
    log_begin(&l, &result);
    model_start(&l.model, l.w, 0, model_last(&l.model, 0), false); /* queued behind it */
    assert_true(fake_disk_complete(&l.disk));
    assert_int_equal(result, 0);
    assert_non_null(log_segment(&l, 1));
    log_begin(&l, &result);
    assert_non_null(log_segment(&l, 1));
    assert_true(fake_disk_complete(&l.disk));
    assert_null(log_segment(&l, 1));
    log_finish(&l);
}

TEST(stale_bytes_of_a_recycled_segment_are_never_seen)
{
    struct log l;
    log_init(&l);
    for (unsigned i = 0; i < 4; i++) {
        log_fill_segments(&l, 0, 2);
        model_start(&l.model, l.w, 0, model_last(&l.model, 0), false);
        T_OK(log_submit(&l));
    }
    /* Now segments begin in files full of valid batches of earlier lives. */
    for (unsigned i = 0; i < 6; i++) {
        log_append(&l, 1, 2);
        log_restart(&l);
        log_is_as_modelled(&l);
    }
    log_finish(&l);
}

TEST(the_pinning_group_is_the_one_that_holds_the_oldest_segment)
{
    struct log l;
    uint64_t bytes = 1;
    log_init(&l);
    wal_pinning_group(l.w, &bytes);
    assert_int_equal(bytes, 0);
    log_append(&l, 2, 1);
    log_fill_segments(&l, 0, 3);
    assert_true(wal_pinning_group(l.w, &bytes) == 0 || wal_pinning_group(l.w, &bytes) == 2);
    model_start(&l.model, l.w, 0, model_last(&l.model, 0), false);
    T_OK(log_submit(&l));
    assert_int_equal(wal_pinning_group(l.w, &bytes), 2);
    assert_int_equal(bytes, SEGMENT_BYTES);
    model_start(&l.model, l.w, 2, 1, false);
    wal_pinning_group(l.w, &bytes);
    assert_int_equal(bytes, 0); /* its start is queued */
    log_free_segments(&l);
    assert_int_equal(wal_bytes(l.w), SEGMENT_BYTES);
    log_finish(&l);
}

/* As when its replica is removed. */
static void log_forget(struct log *l, uint32_t gid)
{
    struct model_group *g = &l->model.groups[gid];
    wal_suspect(l->w, gid, g->term, g->vote, 0, 0, 0);
    g->start = g->start_term = 0;
    g_array_set_size(g->terms, 0);
    g_array_set_size(g->old, 0);
    T_OK(log_submit(l));
}

/* Its entries may lie in the very segment that says so. */
TEST(a_group_that_was_forgotten_holds_no_segment)
{
    struct log l;
    log_init(&l);
    for (unsigned i = 0; i < 2; i++) {
        log_append(&l, 1, 5);
        log_forget(&l, 1);
        if (i == 1) /* recovery concludes the same */
            log_restart(&l);
        log_fill_segments(&l, 0, 3);
        model_start(&l.model, l.w, 0, model_last(&l.model, 0), false);
        log_free_segments(&l);
        assert_int_equal(wal_bytes(l.w), SEGMENT_BYTES);
    }
    log_finish(&l);
}

/* A group that lost a tail and then stands still, below where that tail ended. */
TEST(entries_that_were_truncated_hold_no_segment)
{
    struct log l;
    log_init(&l);
    for (unsigned i = 0; i < 4; i++) {
        uint64_t from = model_last(&l.model, 1) + 3;
        log_append(&l, 1, 12);
        if (i % 2 == 1) /* else both lie in one segment */
            log_fill_segments(&l, 0, 1);
        model_truncate(&l.model, l.w, 1, from);
        log_append(&l, 1, 2);
        if (i >= 2) /* recovery concludes the same */
            log_restart(&l);
        log_fill_segments(&l, 0, 3);
        model_start(&l.model, l.w, 0, model_last(&l.model, 0), false);
        model_start(&l.model, l.w, 1, model_last(&l.model, 1), false);
        log_free_segments(&l);
        log_free_segments(&l);
        assert_int_equal(wal_bytes(l.w), SEGMENT_BYTES);
        log_restart(&l);
        log_is_as_modelled(&l);
    }
    log_finish(&l);
}

/* The end of a group that cannot go on would hold the log, so it is logged again. */
TEST(what_is_logged_again_holds_no_older_segment)
{
    struct log l;
    log_init(&l);
    log_append(&l, 1, 20);
    log_fill_segments(&l, 0, 3);
    model_start(&l.model, l.w, 0, model_last(&l.model, 0), false);
    log_free_segments(&l);
    assert_true(wal_bytes(l.w) > 3 * SEGMENT_BYTES);
    model_log_again(&l.model, l.w, 1);
    log_free_segments(&l);
    assert_int_equal(wal_bytes(l.w), SEGMENT_BYTES);
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

static void submit_failing(struct log *l, unsigned op)
{
    l->disk.fail_at = l->disk.ops + op;
    (void)!log_submit(l);
    l->disk.fail_at = 0;
}

/* Entries that were acknowledged, logged again behind so much else that it takes several batches:
 * a crash between two of them finds the old ones or the new ones. */
TEST(what_is_joined_is_one_batch_whatever_stands_before)
{
    for (unsigned i = 0; i < 100; i++) {
        struct log l;
        /* A segment holds some 120. */
        unsigned op = i % 10 + 1, before = 60 + i / 10 * 10, n = i / 10 % 2 ? 40 : 200;
        log_init(&l);
        log_append(&l, 1, n);
        model_append(&l.model, l.w, 0, 1, before);
        model_log_again(&l.model, l.w, 1);
        submit_failing(&l, op);
        log_restart(&l);
        assert_int_equal(log_found(&l, 1)->n_entries, n);
        submit_failing(&l,
                       11 - op); /* the last batch that was found is written again: as one, too */
        log_restart(&l);
        assert_int_equal(log_found(&l, 1)->n_entries, n);
        log_finish(&l);
    }
}

/* --- torn tails ------------------------------------------------------------------------------- */

TEST(a_torn_tail_is_cut)
{
    struct log l;
    log_init(&l);
    log_append(&l, 0, 3);
    struct model before;
    model_init(&before);
    model_copy(&before, &l.model);
    log_append(&l, 0, 30); /* batch 2, several blocks */
    log_close(&l);
    uint64_t at = log_batch_at(&l, 1, 2);
    memset(log_segment(&l, 1)->data + at + WAL_BLOCK, 0, WAL_BLOCK);
    T_OK(log_open(&l));
    assert_true(l.rec.torn_tail);
    model_copy(&l.model, &before);
    log_is_as_modelled(&l);
    /* And the cut holds: what is appended now is found, the torn batch is not. */
    log_append(&l, 0, 1);
    log_restart(&l);
    log_is_as_modelled(&l);
    model_finish(&before);
    log_finish(&l);
}

TEST(a_batch_is_found_whole_or_not_at_all)
{
    struct rng seeds = t_rng();
    for (unsigned i = 0; i < 50; i++) {
        struct log l;
        log_init(&l);
        rng_seed(&l.disk.rng, rng_next(&seeds));
        log_append(&l, 0, 2);
        l.disk.deferred = true;
        int result;
        struct model after;
        model_init(&after);
        model_copy(&after, &l.model);
        model_append(&after, l.w, 0, 1, 20);
        log_begin(&l, &result);
        log_close(&l);
        fake_disk_crash(&l.disk, FAKE_TEAR);
        l.disk.deferred = false;
        T_OK(log_open(&l));
        if (log_found(&l, 0)->n_entries > 2)
            model_copy(&l.model, &after);
        log_is_as_modelled(&l);
        model_finish(&after);
        log_finish(&l);
    }
}

TEST(a_batch_seen_after_a_kill_survives_once_the_first_submit_is_done)
{
    struct log l;
    log_init(&l);
    log_append(&l, 0, 2);
    l.disk.fail_at = l.disk.ops + 2; /* the sync: the pages are clean and not on the disk */
    model_append(&l.model, l.w, 0, 1, 2);
    T_ERR(ERR_IO, log_submit(&l));
    log_close(&l);
    T_OK(log_open(&l));
    log_is_as_modelled(&l); /* from the page cache */
    assert_true(wal_queued_bytes(l.w) > 0);
    T_OK(log_submit(&l));
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

/* --- errors ----------------------------------------------------------------------------------- */

TEST(a_failed_sync_ends_the_log)
{
    struct log l;
    log_init(&l);
    log_append(&l, 0, 1);
    l.disk.fail_at = l.disk.ops + 2;
    model_append(&l.model, l.w, 0, 1, 1);
    T_ERR(ERR_IO, log_submit(&l));
    model_append(&l.model, l.w, 0, 1, 1);
    unsigned ops = l.disk.ops;
    T_ERR(ERR_IO, log_submit(&l));
    T_ERR(ERR_IO, wal_reserve(l.w));
    assert_int_equal(l.disk.ops, ops); /* and touches nothing */
    log_finish(&l);
}

TEST(a_full_disk_is_seen_one_segment_ahead)
{
    struct log l;
    log_init(&l);
    l.disk.space = 2 * SEGMENT_BYTES + 100;
    log_append(&l, 0, 1);
    assert_true(wal_space(l.w) > SEGMENT_BYTES);
    while (wal_space(l.w) > SEGMENT_BYTES)
        log_append(&l, 0, 3);
    while (wal_space(l.w) > SEGMENT_BYTES / 2)
        log_append(&l, 0, 1); /* what remains still works */
    T_ERR(ERR_NO_SPACE, wal_reserve(l.w));
    int err = 0;
    while (err == 0) {
        model_append(&l.model, l.w, 0, 1, 3);
        err = log_submit(&l);
    }
    assert_int_equal(err, -ERR_NO_SPACE);
    assert_true(wal_queued_bytes(l.w) > 0);
    T_ERR(ERR_NO_SPACE, log_submit(&l));
    l.disk.space = UINT64_MAX;
    T_OK(wal_reserve(l.w));
    T_OK(log_submit(&l));
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(freed_segments_end_a_full_disk)
{
    struct log l;
    log_init(&l);
    l.disk.space = 2 * SEGMENT_BYTES + 100;
    log_append(&l, 0, 1);
    while (wal_space(l.w) > SEGMENT_BYTES / 2)
        log_append(&l, 0, 1);
    T_ERR(ERR_NO_SPACE, wal_reserve(l.w));
    model_start(&l.model, l.w, 0, model_last(&l.model, 0), false);
    T_OK(log_submit(&l));
    T_OK(wal_reserve(l.w));
    assert_true(wal_space(l.w) >= SEGMENT_BYTES);
    log_finish(&l);
}

/* A later write would meet a full disk in its middle. */
TEST(a_segment_that_was_half_allocated_is_allocated_anew)
{
    struct log l;
    log_init(&l);
    log_append(&l, 0, 1);
    g_byte_array_set_size(log_segment(&l, 2), SEGMENT_BYTES / 2);
    log_restart(&l);
    for (unsigned seq = 1; seq < 9; seq++)
        if (log_segment(&l, seq))
            assert_int_equal(log_segment(&l, seq)->len, SEGMENT_BYTES);
    log_finish(&l);
}

/* Fills all segments that there are, on a disk that has no room for another one. The last append
 * stays queued; returns the group's last entry before it. */
static uint64_t run_out_of_room(struct log *l)
{
    uint64_t last = 0;
    log_fill_segments(l, 0, 3);
    model_start(&l->model, l->w, 0, model_last(&l->model, 0), false);
    log_free_segments(l);
    l->disk.space = 0;
    for (int err = 0; err == 0; err = log_submit(l)) {
        last = model_last(&l->model, 0);
        model_append(&l->model, l->w, 0, 1, 3);
    }
    T_ERR(ERR_NO_SPACE, wal_reserve(l->w));
    T_ERR(ERR_NO_SPACE, log_submit(l));
    return last;
}

/* What frees segments stands behind what finds no room. */
TEST(a_log_that_ran_out_of_room_is_freed_by_starts)
{
    struct log l;
    log_init(&l);
    for (unsigned i = 0; i < 3; i++) {
        uint64_t last = run_out_of_room(&l);
        model_start(&l.model, l.w, 0, last, false);
        T_OK(wal_reserve(l.w));
        log_free_segments(&l);
        assert_int_equal(wal_bytes(l.w), SEGMENT_BYTES);
        log_restart(&l);
        log_is_as_modelled(&l);
        l.disk.space = UINT64_MAX;
    }
    log_finish(&l);
}

/* So does what forgets entries or cuts them off, which moves no start. */
TEST(a_log_that_ran_out_of_room_is_freed_by_what_forgets)
{
    for (unsigned cut = 0; cut < 2; cut++) {
        struct log l;
        log_init(&l);
        (void)run_out_of_room(&l);
        if (cut)
            model_truncate(&l.model, l.w, 0, l.model.groups[0].start + 1);
        else
            model_start(&l.model, l.w, 0, l.model.groups[0].start, true);
        T_OK(wal_reserve(l.w));
        log_free_segments(&l);
        assert_int_equal(wal_bytes(l.w), SEGMENT_BYTES);
        log_restart(&l);
        log_is_as_modelled(&l);
        log_finish(&l);
    }
}

/* An allocation that fails has taken all that was left, and others write, too. */
TEST(a_full_disk_is_left_alone_until_it_has_room)
{
    struct log l;
    log_init(&l);
    (void)run_out_of_room(&l);
    unsigned ops = l.disk.ops;
    T_ERR(ERR_NO_SPACE, wal_reserve(l.w));
    assert_int_equal(l.disk.ops, ops);
    l.disk.space = UINT64_MAX;
    T_OK(wal_reserve(l.w));
    log_finish(&l);
}

static int no_allocation(struct disk_file *f UNUSED, uint64_t size UNUSED)
{
    fail_msg("the log takes what is left of the disk");
    return -ERR_NO_SPACE;
}

TEST(nor_does_a_log_that_frees_itself_take_what_is_left)
{
    struct log l;
    log_init(&l);
    uint64_t last = run_out_of_room(&l);
    const struct disk_ops *ops = l.disk.disk.ops;
    struct disk_ops watched = *ops;
    watched.allocate = no_allocation;
    l.disk.disk.ops = &watched;
    model_start(&l.model, l.w, 0, last, false);
    T_OK(wal_reserve(l.w));
    T_OK(log_submit(&l));
    l.disk.disk.ops = ops;
    log_finish(&l);
}

TEST(a_log_that_ran_out_of_room_can_be_opened_again)
{
    struct log l;
    log_init(&l);
    uint64_t last = run_out_of_room(&l);
    g_array_set_size(l.model.groups[0].terms, (guint)(last - l.model.groups[0].start));
    log_restart(&l);
    log_is_as_modelled(&l);
    T_OK(log_submit(&l));
    model_start(&l.model, l.w, 0, last, false);
    log_free_segments(&l);
    assert_int_equal(wal_bytes(l.w), SEGMENT_BYTES);
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

T_MAIN(T(a_new_log_is_empty), T(what_was_acknowledged_survives_power_loss),
       T(nothing_queued_costs_no_write), T(many_appends_of_many_groups_are_one_write_and_one_sync),
       T(what_is_queued_during_a_write_goes_with_the_next), T(truncation_survives_replay),
       T(entries_before_the_start_are_found_as_long_as_they_are_there),
       T(a_reset_forgets_everything_before_and_after),
       T(an_entry_larger_than_a_segment_gets_a_larger_one), T(large_batches_are_written_once),
       T(a_hard_state_survives_the_recycling_of_its_segment),
       T(segments_are_reused_instead_of_allocated),
       T(a_start_frees_segments_only_once_it_is_durable),
       T(stale_bytes_of_a_recycled_segment_are_never_seen),
       T(the_pinning_group_is_the_one_that_holds_the_oldest_segment),
       T(a_group_that_was_forgotten_holds_no_segment),
       T(entries_that_were_truncated_hold_no_segment),
       T(what_is_logged_again_holds_no_older_segment),
       T(what_is_joined_is_one_batch_whatever_stands_before), T(a_torn_tail_is_cut),
       T(a_batch_is_found_whole_or_not_at_all),
       T(a_segment_that_was_half_allocated_is_allocated_anew),
       T(a_batch_seen_after_a_kill_survives_once_the_first_submit_is_done),
       T(a_failed_sync_ends_the_log), T(a_full_disk_is_seen_one_segment_ahead),
       T(freed_segments_end_a_full_disk), T(a_log_that_ran_out_of_room_is_freed_by_starts),
       T(a_log_that_ran_out_of_room_is_freed_by_what_forgets),
       T(a_full_disk_is_left_alone_until_it_has_room),
       T(nor_does_a_log_that_frees_itself_take_what_is_left),
       T(a_log_that_ran_out_of_room_can_be_opened_again))
