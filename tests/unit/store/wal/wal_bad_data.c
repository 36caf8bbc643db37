/* SPDX-License-Identifier: Apache-2.0 */
/* Entries whose data is bad or unreadable: that is damage only if they are still needed. */
#include "cluster/store/wal/segment.h"
#include "tests/lib/logged_entries.h"
#include "tests/unit/store/wal/fake_log.h"

/* Closes the log. Of several copies of the entry, this is the oldest. */
static struct logged_entry find_entry(struct log *l, uint64_t index)
{
    log_close(l);
    g_autoptr(GArray) all = logged_entries(&l->disk.disk, LOG_DIR);
    for (guint i = 0; i < all->len; i++) {
        const struct logged_entry e = g_array_index(all, struct logged_entry, i);
        if (e.gid == 0 && e.index == index)
            return e;
    }
    fail_msg("entry %u is not in the log", (unsigned)index);
    return (struct logged_entry){0};
}

static void flip_bit(struct log *l, struct logged_entry e)
{
    g_autofree char *path = segment_path(LOG_DIR, e.seq);
    fake_disk_flip(&l->disk, path, e.offset);
}

static void reopen_with_bad_entry(struct log *l, uint64_t index)
{
    flip_bit(l, find_entry(l, index));
    T_OK(log_open(l));
}

static void flush_upto(struct log *l, uint64_t index)
{
    model_flushed(&l->model, l->w, 0, index);
    T_OK(log_submit(l));
}

/* Entries 1 to 6 of group 0, each in its own batch, and a batch of group 1 after them. */
static void six_entries(struct log *l)
{
    log_init(l);
    for (unsigned i = 0; i < 6; i++)
        log_append(l, 0, 1);
    log_append(l, 1, 1);
}

TEST(bad_data_up_to_the_start_only_shortens_the_old_entries)
{
    for (uint64_t bad = 1; bad <= 4; bad++) {
        struct log l;
        six_entries(&l);
        flush_upto(&l, 4);
        reopen_with_bad_entry(&l, bad);
        log_is_as_modelled(&l);
        assert_int_equal(log_found(&l, 0)->start_index, bad);
        assert_true(l.rec.bad_data);
        T_CONTAINS(l.rec.text, "has a bad checksum");
        log_finish(&l);
    }
}

TEST(bad_data_after_the_start_is_damage_and_is_not_returned)
{
    for (uint64_t bad = 5; bad <= 6; bad++) {
        struct log l;
        six_entries(&l);
        flush_upto(&l, 4);
        reopen_with_bad_entry(&l, bad);
        const struct wal_group *g = log_found(&l, 0);
        assert_true(l.rec.damaged && g->damaged);
        assert_int_equal(g->start_index + g->n_entries, bad - 1);
        assert_false(log_found(&l, 1)->damaged);
        log_finish(&l);
    }
}

TEST(bad_data_that_is_not_needed_hides_none_that_is)
{
    struct log l;
    six_entries(&l);
    flush_upto(&l, 4);
    flip_bit(&l, find_entry(&l, 2));
    reopen_with_bad_entry(&l, 5);
    assert_true(log_found(&l, 0)->damaged);
    T_CONTAINS(l.rec.text, "batch 5");
    log_finish(&l);
}

TEST(bad_data_of_a_truncated_entry_does_no_harm)
{
    struct log l;
    six_entries(&l);
    model_truncate(&l.model, l.w, 0, 3);
    model_append(&l.model, l.w, 0, 2, 3);
    T_OK(log_submit(&l));
    reopen_with_bad_entry(&l, 3);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(nor_does_that_of_an_entry_that_was_logged_again)
{
    struct log l;
    six_entries(&l);
    model_log_again(&l.model, l.w, 0);
    T_OK(log_submit(&l));
    reopen_with_bad_entry(&l, 3);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(only_the_entry_with_bad_data_cannot_be_read_back)
{
    struct log l;
    log_init(&l);
    log_append(&l, 0, 6);
    flush_upto(&l, 6);
    reopen_with_bad_entry(&l, 3);
    T_ERR(ERR_CORRUPT, model_read_back(&l.model, l.w, 0, 2));
    T_OK(model_read_back(&l.model, l.w, 0, 3));
    log_finish(&l);
}

/* --- entries of several blocks, which the model does not know --------------------------------- */

static void append_large(struct log *l, uint64_t index, size_t bytes)
{
    struct wal_entry e = {.term = 1, .index = index, .data = buf_alloc(bytes)};
    memset(e.data->data, 'x', bytes);
    wal_append(l->w, 0, &e, 1);
    buf_unref(e.data);
    T_OK(log_submit(l));
}

/* Group 1 keeps all segments. Entries 1 to 3 of group 0 follow, each in its own batch. */
static void three_large_entries(struct log *l, size_t bytes, uint64_t flushed)
{
    log_init(l);
    log_append(l, 1, 1);
    for (uint64_t index = 1; index <= 3; index++)
        append_large(l, index, bytes);
    wal_start(l->w, 0, flushed, 1, 0, false);
    T_OK(log_submit(l));
}

/* Entry 2 is then in the middle of a segment; the first of two; the only one. */
static const size_t sizes[] = {KIB(12), KIB(30), KIB(40)};

TEST(bad_data_in_the_first_batch_of_a_segment_is_no_torn_tail)
{
    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        struct log l;
        three_large_entries(&l, sizes[i], 2);
        reopen_with_bad_entry(&l, 2);
        assert_false(l.rec.damaged || l.rec.torn_tail);
        assert_int_equal(log_found(&l, 0)->n_entries, 1);
        log_finish(&l);
    }
}

static void make_unreadable(struct log *l, uint64_t seq, uint64_t offset)
{
    g_autofree char *path = segment_path(LOG_DIR, seq);
    fake_disk_make_unreadable(&l->disk, path, offset);
}

TEST(an_unreadable_block_of_data_fails_the_start_only_if_it_is_needed)
{
    for (size_t i = 0; i < 2 * ARRAY_LEN(sizes); i++) {
        struct log l;
        const bool needed = i % 2;
        three_large_entries(&l, sizes[i / 2], needed ? 1 : 2);
        const struct logged_entry e = find_entry(&l, 2);
        make_unreadable(&l, e.seq, e.offset + WAL_BLOCK);
        assert_int_equal(log_open(&l), needed ? -ERR_IO : 0);
        assert_false(l.rec.damaged || l.rec.torn_tail);
        log_finish(&l);
    }
}

TEST(an_unreadable_block_of_the_last_batch_is_no_torn_tail)
{
    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        struct log l;
        log_init(&l);
        append_large(&l, 1, sizes[i]);
        append_large(&l, 2, sizes[i]);
        const uint64_t seq = wal_bytes(l.w) / SEGMENT_BYTES;
        log_close(&l);
        make_unreadable(&l, seq, log_batch_at(&l, seq, 2) + WAL_BLOCK);
        T_ERR(ERR_IO, log_open(&l));
        log_finish(&l);
    }
}

TEST(a_segment_with_an_unreadable_block_is_not_used_again)
{
    struct log l;
    three_large_entries(&l, KIB(12), 3);
    const struct logged_entry e = find_entry(&l, 2);
    make_unreadable(&l, e.seq, e.offset + WAL_BLOCK);
    T_OK(log_open(&l));
    model_flushed(&l.model, l.w, 1, 1);
    for (uint64_t index = 4; index < 12; index++) {
        append_large(&l, index, KIB(40));
        wal_start(l.w, 0, index, 1, 0, false);
        T_OK(log_submit(&l));
        log_restart(&l);
    }
    assert_false(l.rec.bad_data);
    log_finish(&l);
}

T_MAIN()
