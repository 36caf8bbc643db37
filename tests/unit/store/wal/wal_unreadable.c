/* SPDX-License-Identifier: Apache-2.0 */
/* Parts of the log that the disk cannot read, heads included. */
#include "cluster/store/wal/inspect.h"
#include "cluster/store/wal/salvage.h"
#include "tests/unit/store/wal/fake_log.h"

static void make_unreadable(struct log *l, uint64_t seq, uint64_t offset)
{
    g_autofree char *path = segment_path(LOG_DIR, seq);
    fake_disk_make_unreadable(&l->disk, path, offset);
}

static void errors_pass(struct log *l, uint64_t seq)
{
    make_unreadable(l, seq, UINT64_MAX);
}

/* Closes the log. Each batch here has one block. */
static void lose_batch(struct log *l, uint64_t number)
{
    log_close(l);
    make_unreadable(l, 1, log_batch_at(l, 1, number));
}

static void vote(struct log *l, uint32_t gid, uint64_t term, uint32_t candidate)
{
    model_hard(&l->model, l->w, gid, term, candidate);
    T_OK(log_submit(l));
}

/* Batches 1 to 3, with one entry of group 0 each. */
static void three_entries(struct log *l)
{
    log_init(l);
    for (unsigned i = 0; i < 3; i++)
        log_append(l, 0, 1);
}

static void is_refused(struct log *l)
{
    const unsigned writes = l->disk.writes, files = fake_disk_files(&l->disk);
    T_ERR(ERR_IO, log_open(l));
    assert_int_equal(l->disk.writes, writes);
    assert_int_equal(fake_disk_files(&l->disk), files);
    errors_pass(l, 1);
    T_OK(log_open(l));
    log_is_as_modelled(l);
    log_finish(l);
}

static void is_skipped(struct log *l)
{
    T_OK_MSG(log_open(l), &l->msg);
    log_is_as_modelled(l);
    T_CONTAINS(l->rec.text, "cannot be read");
    log_finish(l);
}

TEST(flushed_entries_are_skipped_and_later_ones_are_found)
{
    for (uint64_t number = 1; number <= 3; number++) {
        struct log l;
        three_entries(&l);
        log_append(&l, 1, 2);
        log_flush(&l, 0);
        log_append(&l, 0, 1);
        lose_batch(&l, number);
        is_skipped(&l);
    }
}

TEST(a_needed_entry_is_not_skipped)
{
    struct log l;
    three_entries(&l);
    log_append(&l, 1, 1);
    log_flush(&l, 1);
    lose_batch(&l, 3);
    is_refused(&l);
}

TEST(a_vote_is_skipped_if_a_later_batch_repeats_it)
{
    struct log l;
    three_entries(&l);
    vote(&l, 1, 7, 2);
    log_flush(&l, 0);
    lose_batch(&l, 4);
    is_skipped(&l);
}

TEST(a_vote_that_nothing_repeats_is_not_skipped)
{
    struct log l;
    three_entries(&l);
    log_flush(&l, 0);
    vote(&l, 1, 7, 2);
    vote(&l, 0, 7, 2);
    lose_batch(&l, 5);
    is_refused(&l);
}

/* The log ends at the same index with or without the unreadable batch. */
TEST(an_entry_before_the_gap_may_have_been_replaced_in_it)
{
    struct log l;
    three_entries(&l);
    model_truncate(&l.model, l.w, 0, 3);
    model_append(&l.model, l.w, 0, 2, 1);
    T_OK(log_submit(&l));
    log_append(&l, 1, 1);
    log_flush(&l, 1);
    lose_batch(&l, 4);
    is_refused(&l);
}

TEST(the_end_of_the_log_is_never_skipped)
{
    struct log l;
    three_entries(&l);
    log_flush(&l, 0);
    vote(&l, 0, 7, 2);
    lose_batch(&l, 5);
    is_refused(&l);
}

TEST(nothing_is_read_back_from_before_a_gap)
{
    struct log l;
    three_entries(&l);
    log_flush(&l, 0);
    lose_batch(&l, 2);
    T_OK(log_open(&l));
    T_ERR(ERR_NOT_FOUND, model_read_back(&l.model, l.w, 0, 0));
    log_finish(&l);
}

/* --- salvage ---------------------------------------------------------------------------------- */

/* Group 0 lacks its third entry, and has a fourth. Group 1 needs only an entry after the gap. */
static void salvage_with_a_needed_entry_lost(struct log *l)
{
    log_init(l);
    log_append(l, 0, 2);
    model_append(&l->model, l->w, 1, 1, 1);
    log_append(l, 0, 1);
    log_append(l, 0, 1);
    log_append(l, 1, 1);
    model_flushed(&l->model, l->w, 1, 1);
    T_OK(log_submit(l));
    lose_batch(l, 2);
    T_ERR(ERR_IO, log_open(l));
    T_OK(wal_salvage(&l->disk.disk, LOG_DIR, &l->rec, NULL));
}

TEST(salvage_keeps_the_entries_before_a_missing_one)
{
    struct log l;
    salvage_with_a_needed_entry_lost(&l);
    assert_true(log_found(&l, 0)->damaged);
    assert_int_equal(log_found(&l, 0)->n_entries, 2);
    log_finish(&l);
}

TEST(salvage_keeps_the_entries_after_a_gap_that_their_group_does_not_need)
{
    struct log l;
    salvage_with_a_needed_entry_lost(&l);
    assert_int_equal(log_found(&l, 1)->start_index, 1);
    assert_int_equal(log_found(&l, 1)->n_entries, 1);
    log_finish(&l);
}

TEST(salvage_takes_an_unreadable_end_for_damage)
{
    struct log l;
    three_entries(&l);
    lose_batch(&l, 3);
    T_OK(wal_salvage(&l.disk.disk, LOG_DIR, &l.rec, NULL));
    assert_true(log_found(&l, 0)->damaged);
    assert_int_equal(log_found(&l, 0)->n_entries, 2);
    log_finish(&l);
}

/* --- any block of any log --------------------------------------------------------------------- */

static void random_log(struct log *l, uint64_t seed)
{
    struct rng rng;
    rng_seed(&rng, seed);
    log_init(l);
    for (uint64_t batches = 5 + rng_below(&rng, 40); batches > 0; batches--) {
        for (uint64_t changes = 1 + rng_below(&rng, 3); changes > 0; changes--)
            model_random(&l->model, l->w, &rng);
        T_OK(log_submit(l));
        for (uint32_t gid = 0; gid < MODEL_GROUPS; gid++)
            if (l->model.groups[gid].terms->len > 0 && rng_below(&rng, 3) == 0)
                log_flush(l, gid);
        if (rng_below(&rng, 15) == 0)
            log_restart(l);
    }
    log_close(l);
}

/* True: the block was skipped. */
static bool is_exact_or_refused(struct log *l, uint64_t seed, uint64_t seq, uint64_t at)
{
    struct wal_recovery found = {0};
    char why[200];
    make_unreadable(l, seq, at);
    const int err = wal_inspect(&l->disk.disk, LOG_DIR, NULL, &found, NULL);
    errors_pass(l, seq);
    if (err == -ERR_IO)
        return false;
    T_OK(err);
    if (found.damaged || !model_is(&l->model, &found, why, sizeof(why)))
        fail_msg("seed %u, segment %u, offset %u: %s", (unsigned)seed, (unsigned)seq, (unsigned)at,
                 found.damaged ? found.text : why);
    const bool skipped = found.bad_data;
    wal_recovery_finish(&found);
    return skipped;
}

TEST(with_any_block_unreadable_the_log_is_exact_or_refused)
{
    unsigned skipped = 0;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct log l;
        random_log(&l, seed);
        for (uint64_t seq = 1; seq < 32; seq++)
            for (uint64_t at = 0; log_segment(&l, seq) && at < SEGMENT_BYTES; at += WAL_BLOCK)
                skipped += is_exact_or_refused(&l, seed, seq, at);
        log_finish(&l);
    }
    assert_true(skipped > 100);
}

TEST(a_log_goes_on_after_a_skip_whether_the_error_lasts_or_passes)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct log l;
        uint64_t seq = 1;
        random_log(&l, seed);
        while (!log_segment(&l, seq))
            seq++;
        make_unreadable(&l, seq, seed / 2 % 4 * WAL_BLOCK);
        if (log_open(&l) == 0) {
            log_append(&l, 0, 1);
            if (seed % 2 && log_segment(&l, seq))
                errors_pass(&l, seq);
            log_restart(&l);
            log_is_as_modelled(&l);
        }
        log_finish(&l);
    }
}

T_MAIN()
