/* SPDX-License-Identifier: Apache-2.0 */
/* A log that is not as it was written: the damage is found, and which groups it harms. */
#include <inttypes.h>
#include "cluster/base/codec.h"
#include "cluster/store/wal/format.h"
#include "cluster/store/wal/record.h"
#include "tests/unit/store/wal/fake_log.h"

/* Batches 1, 2, 3 of groups 0, 1, 2 in segment 1; the log is closed. */
static void three_batches(struct log *l)
{
    log_init(l);
    for (uint32_t gid = 0; gid < 3; gid++)
        log_append(l, gid, 2);
    log_close(l);
}

TEST(a_flipped_bit_in_data_names_its_group)
{
    struct log l;
    three_batches(&l);
    uint64_t data = sizeof(struct wal_batch_head) + sizeof(struct wal_record_head);
    log_segment(&l, 1)->data[log_batch_at(&l, 1, 2) + data] ^= 4;
    T_OK(log_open(&l));
    assert_true(l.rec.damaged);
    T_CONTAINS(l.rec.text, "0000000000000001");
    T_CONTAINS(l.rec.text, "batch 2");
    assert_false(log_found(&l, 0)->damaged);
    assert_true(log_found(&l, 1)->damaged);
    assert_false(log_found(&l, 2)->damaged);
    assert_int_equal(log_found(&l, 2)->n_entries, 2);
    log_finish(&l);
}

static enum record_verdict verdict_of_state(uint64_t start, uint64_t last)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct wal_group_data data;
    struct record r =
        state_record(&(struct wal_state){.start_index = start, .last_index = last}, &data);
    record_add(&e, &r);
    records_seal(e.p, e.n, 1);
    struct bytes rest = enc_view(&e);
    return record_next(&rest, 1, &r);
}

TEST(a_state_whose_log_ends_before_its_start_is_no_valid_record)
{
    assert_int_equal(verdict_of_state(7, 7), RECORD_OK);
    assert_int_not_equal(verdict_of_state(7, 0), RECORD_OK);
}

TEST(a_flipped_bit_in_a_head_damages_every_group)
{
    const size_t places[] = {offsetof(struct wal_batch_head, number),
                             sizeof(struct wal_batch_head) + offsetof(struct wal_record_head, gid)};
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        struct log l;
        three_batches(&l);
        log_segment(&l, 1)->data[log_batch_at(&l, 1, 2) + places[i]] ^= 16;
        T_OK(log_open(&l));
        assert_true(l.rec.damaged);
        assert_true(log_found(&l, 0)->damaged);
        assert_true(log_found(&l, 2)->damaged);
        log_finish(&l);
    }
}

TEST(any_flipped_bit_is_damage_or_a_cut_tail_but_never_believed)
{
    struct rng rng = t_rng();
    for (unsigned i = 0; i < 300; i++) {
        struct log l;
        three_batches(&l);
        /* Anywhere in the first two batches: heads, records, padding. */
        uint64_t at = rng_below(&rng, log_batch_at(&l, 1, 3));
        log_segment(&l, 1)->data[at] ^= (uint8_t)(1u << rng_below(&rng, 8));
        T_OK(log_open(&l));
        char why[200];
        if (!l.rec.damaged && !model_is(&l.model, &l.rec, why, sizeof(why)))
            fail_msg("byte %" PRIu64 ": %s", at, why);
        log_finish(&l);
    }
}

TEST(damage_is_found_again_at_the_next_start)
{
    struct log l;
    three_batches(&l);
    log_segment(&l, 1)->data[log_batch_at(&l, 1, 2)] ^= 1;
    T_OK(log_open(&l));
    assert_true(l.rec.damaged);
    wal_hard(l.w, 0, 5, 1);
    T_OK(log_submit(&l));
    log_close(&l);
    T_OK(log_open(&l));
    assert_true(l.rec.damaged);
    assert_true(log_found(&l, 0)->damaged);
    log_finish(&l);
}

static void three_segments(struct log *l)
{
    log_init(l);
    log_append(l, 1, 1);
    log_fill_segments(l, 0, 3);
    log_close(l);
}

TEST(a_missing_segment_is_damage)
{
    struct log l;
    three_segments(&l);
    assert_true(fake_disk_remove(&l.disk, LOG_DIR "/0000000000000002.seg"));
    T_OK(log_open(&l));
    assert_true(l.rec.damaged);
    assert_true(log_found(&l, 0)->damaged);
    log_finish(&l);
}

TEST(the_missing_oldest_segment_is_damage_to_the_groups_that_need_it)
{
    struct log l;
    three_segments(&l);
    assert_true(fake_disk_remove(&l.disk, LOG_DIR "/0000000000000001.seg"));
    T_OK(log_open(&l));
    assert_true(l.rec.damaged);
    T_CONTAINS(l.rec.text, "missing");
    assert_true(log_found(&l, 0)->damaged);
    assert_true(log_found(&l, 1)->damaged);
    log_finish(&l);
}

TEST(swapped_segments_are_damage)
{
    struct log l;
    three_segments(&l);
    fake_disk_swap(&l.disk, LOG_DIR "/0000000000000002.seg", LOG_DIR "/0000000000000003.seg");
    T_OK(log_open(&l));
    assert_true(l.rec.damaged);
    assert_true(log_found(&l, 0)->damaged);
    log_finish(&l);
}

TEST(a_damaged_first_batch_is_damage_if_others_follow)
{
    struct log l;
    three_segments(&l);
    log_segment(&l, 2)->data[20] ^= 1;
    T_OK(log_open(&l));
    assert_true(l.rec.damaged);
    log_finish(&l);
}

TEST(a_damaged_beginning_of_the_log_harms_only_who_needs_what_it_held)
{
    struct log l;
    three_segments(&l); /* the first batch has the only entry of group 1, and nothing of group 0 */
    log_segment(&l, 1)->data[20] ^= 1;
    T_OK(log_open(&l));
    assert_true(log_found(&l, 1)->damaged);
    assert_false(log_found(&l, 0)->damaged);
    assert_int_equal(log_found(&l, 0)->n_entries, model_last(&l.model, 0));
    log_finish(&l);
}

TEST(a_damaged_beginning_that_nobody_needs_is_no_damage)
{
    struct log l;
    log_init(&l);
    log_append(&l, 1, 1);
    log_fill_segments(&l, 0, 3);
    model_start(&l.model, l.w, 1, 1, false);
    T_OK(log_submit(&l));
    log_close(&l);
    log_segment(&l, 1)->data[20] ^= 1;
    T_OK(log_open(&l));
    assert_false(l.rec.damaged);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(a_newer_format_is_refused_with_file_and_versions)
{
    struct log l;
    three_batches(&l);
    struct wal_batch_head *h = (struct wal_batch_head *)log_segment(&l, 1)->data;
    put_le32(h->version, WAL_VERSION + 1);
    put_le32(h->crc, crc32c(0, h, offsetof(struct wal_batch_head, crc)));
    T_ERR(ERR_FORMAT, log_open(&l));
    T_CONTAINS(l.msg.text, "/0000000000000001.seg has log format 4, ");
    T_CONTAINS(l.msg.text, "knows 3");
    T_CONTAINS(l.msg.text, "newer version");
    log_finish(&l);
}

T_MAIN(T(a_flipped_bit_in_data_names_its_group), T(a_flipped_bit_in_a_head_damages_every_group),
       T(a_state_whose_log_ends_before_its_start_is_no_valid_record),
       T(any_flipped_bit_is_damage_or_a_cut_tail_but_never_believed),
       T(damage_is_found_again_at_the_next_start), T(a_missing_segment_is_damage),
       T(the_missing_oldest_segment_is_damage_to_the_groups_that_need_it),
       T(swapped_segments_are_damage), T(a_damaged_first_batch_is_damage_if_others_follow),
       T(a_damaged_beginning_of_the_log_harms_only_who_needs_what_it_held),
       T(a_damaged_beginning_that_nobody_needs_is_no_damage),
       T(a_newer_format_is_refused_with_file_and_versions))
