/* SPDX-License-Identifier: Apache-2.0 */
/* A log told piece by piece: what is where, and each kind of end and damage under its own name. */
#include <inttypes.h>
#include "cluster/store/wal/inspect.h"
#include "tests/unit/store/wal/fake_log.h"

static const char *const states[] = {"whole", "damaged", "torn", "superseded"};
static const char *const uses[] = {"used", "ready", "stale", "torn", "swapped"};
static const char *const rests[] = {"nothing", "zeroes", "stale", "torn", "other"};

static void on_segment(void *ctx, const struct wal_segment_seen *s)
{
    g_string_append_printf(ctx, "segment %" PRIu64 " %s", s->seq, uses[s->use]);
    if (s->holds)
        g_string_append_printf(ctx, " %" PRIu64, s->holds);
    g_string_append_c(ctx, '\n');
}

static void on_batch(void *ctx, const struct batch *b, enum wal_batch_state state)
{
    g_string_append_printf(ctx, "batch %" PRIu64 " %s\n", b->number, states[state]);
}

static void on_record(void *ctx, const struct record *r, const char *fault)
{
    static const char names[] = "?GEHTS";
    if (fault)
        g_string_append_printf(ctx, "bad %s\n", fault);
    else
        g_string_append_printf(ctx, "%c%" PRIu32 ":%" PRIu64 "\n", names[r->type], r->gid,
                               r->index);
}

static void on_damage(void *ctx, const char *text)
{
    g_string_append_printf(ctx, "damage %s\n", text);
}

static void on_rest(void *ctx, const struct wal_rest_seen *r)
{
    g_string_append_printf(ctx, "%s %s", r->last ? "end" : "rest", rests[r->what]);
    if (r->holds)
        g_string_append_printf(ctx, " %" PRIu64, r->holds);
    g_string_append_c(ctx, '\n');
}

/* Three batches of one entry each, of groups 0, 1 and 2; the log is closed. */
static void three_batches(struct log *l)
{
    log_init(l);
    for (uint32_t gid = 0; gid < 3; gid++)
        log_append(l, gid, 1);
    log_close(l);
}

static void three_segments(struct log *l)
{
    log_init(l);
    for (unsigned i = 0; i < 40; i++)
        log_append(l, 0, 1);
    log_close(l);
}

/* One word or line for each event, of the last look. */
static GString *text;

static int look(struct log *l)
{
    if (!text)
        text = g_string_new(NULL);
    g_string_truncate(text, 0);
    const struct wal_observer o = {on_segment, on_batch, on_record, on_damage, on_rest, text};
    wal_recovery_finish(&l->rec);
    return wal_inspect(&l->disk.disk, LOG_DIR, &o, &l->rec, &l->msg);
}

/* What is told of the log as it lies there. */
static const char *told(struct log *l)
{
    unsigned ops = l->disk.ops;
    T_OK_MSG(look(l), &l->msg);
    assert_int_equal(l->disk.ops, ops); /* nothing was changed */
    return text->str;
}

static uint8_t *byte_of(struct log *l, uint64_t seq, uint64_t at)
{
    GByteArray *b = log_segment(l, seq);
    assert_non_null(b);
    assert_true(at < b->len);
    return &b->data[at];
}

/* Batch n of three_batches stands in block n - 1; its records begin behind its head. */
#define BATCH(n)  (((n)-1) * (uint64_t)WAL_BLOCK)
#define RECORD(n) (BATCH(n) + sizeof(struct wal_batch_head))
#define DATA(n)   (RECORD(n) + sizeof(struct wal_record_head))

/* --- a good log ------------------------------------------------------------------------------- */

TEST(a_whole_log_is_told_batch_by_batch)
{
    struct log l;
    three_batches(&l);
    assert_string_equal(told(&l), "segment 1 used\nbatch 1 whole\nE0:1\nbatch 2 whole\nE1:1\n"
                                  "batch 3 whole\nE2:1\nend zeroes\nsegment 2 ready\n");
    assert_false(l.rec.damaged);
    log_finish(&l);
}

TEST(a_batch_written_again_in_the_next_segment_is_superseded)
{
    struct log l;
    three_batches(&l);
    T_OK(log_open(&l));
    log_append(&l, 0, 1);
    log_close(&l);
    T_CONTAINS(told(&l), "batch 2 whole\nE1:1\nbatch 3 superseded\nrest zeroes\n");
    T_CONTAINS(told(&l), "used\nbatch 3 whole\nG0:0\nG1:0\nE2:1\n");
    log_finish(&l);
}

TEST(stale_bytes_of_an_earlier_life_are_told_as_such)
{
    struct log l;
    log_init(&l);
    for (unsigned i = 0; i < 40; i++)
        log_append(&l, 0, 1);
    model_start(&l.model, l.w, 0, model_last(&l.model, 0), false);
    for (unsigned i = 0; i < 23; i++) /* what was segment 1 is the spare, 2 is in use as 6 */
        log_append(&l, 0, 1);
    log_close(&l);
    T_CONTAINS(told(&l), "segment 5 stale 1\nsegment 6 used\n");
    T_CONTAINS(told(&l), "end stale 2\nsegment 7 ready\n");
    assert_false(l.rec.damaged);
    log_finish(&l);
}

/* --- torn tails ------------------------------------------------------------------------------- */

TEST(a_last_batch_that_is_not_whole_is_a_torn_tail)
{
    struct log l;
    three_batches(&l);
    *byte_of(&l, 1, DATA(3)) ^= 1;
    T_CONTAINS(told(&l), "batch 3 torn\nbad its data has a wrong checksum\nend torn\n");
    assert_false(l.rec.damaged);
    assert_true(l.rec.torn_tail);
    log_finish(&l);
}

TEST(a_last_batch_without_a_head_is_bytes_that_are_no_batch)
{
    struct log l;
    three_batches(&l);
    *byte_of(&l, 1, BATCH(3)) ^= 1;
    T_CONTAINS(told(&l), "batch 2 whole\nE1:1\nend other\n");
    assert_false(l.rec.damaged);
    log_finish(&l);
}

TEST(a_segment_torn_in_its_first_batch_was_not_begun)
{
    struct log l;
    three_batches(&l);
    T_OK(log_open(&l));
    log_append(&l, 0, 1);
    log_close(&l);
    *byte_of(&l, 3, RECORD(1)) ^= 1; /* 2 became 3: a ready file gets a new name at each opening */
    T_CONTAINS(told(&l), "batch 3 whole\nE2:1\nend zeroes\nsegment 3 torn\n");
    log_finish(&l);
}

/* --- damage ----------------------------------------------------------------------------------- */

TEST(damage_names_batch_and_record_and_what_is_wrong)
{
    struct log l;
    three_batches(&l);
    *byte_of(&l, 1, DATA(2)) ^= 1;
    T_CONTAINS(told(&l),
               "damage segment 0000000000000001, offset 4096: batch 2 has a bad checksum");
    T_CONTAINS(text->str, "batch 2 damaged\nbad its data has a wrong checksum\nbatch 3 whole\n");
    *byte_of(&l, 1, RECORD(2)) ^= 1;
    T_CONTAINS(told(&l), "batch 2 damaged\nbad its header has a wrong checksum\nbatch 3 whole\n");
    *byte_of(&l, 1, BATCH(2)) ^= 1;
    T_CONTAINS(told(&l), "batches 2..2 are damaged or missing (no valid batch header is there), "
                         "valid ones follow them\n"
                         "batch 3 whole\n");
    log_finish(&l);
}

TEST(a_lost_write_is_told_by_the_zeroes_in_its_place)
{
    struct log l;
    three_batches(&l);
    memset(byte_of(&l, 1, BATCH(2)), 0, WAL_BLOCK);
    T_CONTAINS(told(&l), "batches 2..2 are damaged or missing (only zeroes are there");
    log_finish(&l);
}

TEST(a_missing_segment_is_named)
{
    struct log l;
    three_segments(&l);
    assert_true(fake_disk_remove(&l.disk, LOG_DIR "/0000000000000002.seg"));
    T_CONTAINS(told(&l), "damage segment 0000000000000002 is missing, and with it batches 16..31");
    log_finish(&l);
}

TEST(entries_of_the_missing_oldest_segment_are_named)
{
    struct log l;
    three_segments(&l);
    assert_true(fake_disk_remove(&l.disk, LOG_DIR "/0000000000000001.seg"));
    T_CONTAINS(told(&l), "damage entries 1..15 of group 0 are missing\n");
    log_finish(&l);
}

TEST(swapped_segments_are_named)
{
    struct log l;
    three_segments(&l);
    fake_disk_swap(&l.disk, LOG_DIR "/0000000000000002.seg", LOG_DIR "/0000000000000003.seg");
    T_CONTAINS(told(&l),
               "damage file 0000000000000002.seg holds segment 0000000000000003\nsegment 1");
    T_CONTAINS(text->str, "segment 2 swapped 3\n");
    log_finish(&l);
}

/* --- what is refused -------------------------------------------------------------------------- */

TEST(a_directory_without_segments_is_no_log)
{
    struct log l;
    log_init(&l);
    log_close(&l);
    assert_true(fake_disk_remove(&l.disk, LOG_DIR "/0000000000000001.seg"));
    T_ERR(ERR_NOT_FOUND, look(&l));
    T_CONTAINS(l.msg.text, "holds no log segments");
    log_finish(&l);
}

TEST(a_newer_format_is_refused_with_file_and_versions)
{
    struct log l;
    three_batches(&l);
    put_le32(byte_of(&l, 1, offsetof(struct wal_batch_head, version)), WAL_VERSION + 1);
    put_le32(byte_of(&l, 1, offsetof(struct wal_batch_head, crc)),
             crc32c(0, byte_of(&l, 1, 0), offsetof(struct wal_batch_head, crc)));
    T_ERR(ERR_FORMAT, look(&l));
    T_CONTAINS(l.msg.text, "0000000000000001.seg has log format 4");
    T_CONTAINS(l.msg.text, "knows 3");
    log_finish(&l);
}

/* --- anything --------------------------------------------------------------------------------- */

TEST(whatever_bits_are_flipped_what_is_told_is_what_a_start_would_find)
{
    struct rng rng = t_rng();
    for (unsigned i = 0; i < 300; i++) {
        struct log l;
        three_segments(&l);
        unsigned flips = 1 + (unsigned)rng_below(&rng, 6);
        for (unsigned k = 0; k < flips; k++)
            *byte_of(&l, rng_between(&rng, 1, 3), rng_below(&rng, SEGMENT_BYTES)) ^=
                (uint8_t)(1u << rng_below(&rng, 8));
        T_OK_MSG(look(&l), &l.msg);
        bool damaged = l.rec.damaged, torn = l.rec.torn_tail;
        size_t entries = l.rec.n_groups > 0 ? l.rec.groups[0].n_entries : 0;
        assert_int_equal(damaged || l.rec.bad_data, strstr(text->str, "damage ") != NULL);
        wal_recovery_finish(&l.rec);
        T_OK(log_open(&l));
        assert_int_equal(l.rec.damaged, damaged);
        assert_int_equal(l.rec.torn_tail, torn);
        assert_int_equal(l.rec.n_groups > 0 ? l.rec.groups[0].n_entries : 0, entries);
        log_finish(&l);
    }
}

T_MAIN(T(a_whole_log_is_told_batch_by_batch),
       T(a_batch_written_again_in_the_next_segment_is_superseded),
       T(stale_bytes_of_an_earlier_life_are_told_as_such),
       T(a_last_batch_that_is_not_whole_is_a_torn_tail),
       T(a_last_batch_without_a_head_is_bytes_that_are_no_batch),
       T(a_segment_torn_in_its_first_batch_was_not_begun),
       T(damage_names_batch_and_record_and_what_is_wrong),
       T(a_lost_write_is_told_by_the_zeroes_in_its_place), T(a_missing_segment_is_named),
       T(entries_of_the_missing_oldest_segment_are_named), T(swapped_segments_are_named),
       T(a_directory_without_segments_is_no_log),
       T(a_newer_format_is_refused_with_file_and_versions),
       T(whatever_bits_are_flipped_what_is_told_is_what_a_start_would_find))
