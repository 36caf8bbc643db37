/* SPDX-License-Identifier: Apache-2.0 */
/* Recovery of a log whose side files are torn, bad, unreadable or absent. */
#include "tests/unit/store/wal/fake_log.h"

#include "cluster/store/wal/format.h"
#include "cluster/store/wal/side_file.h"

enum harm { HARM_FLIP, HARM_SHORTEN, HARM_REMOVE, HARM_UNREADABLE };

static void harm(struct log *l, struct wal_placement p, enum harm how)
{
    g_autofree char *path = side_path(LOG_DIR, p.file, false);
    const uint64_t at = (uint64_t)p.page * WAL_PAGE + 77;
    if (how == HARM_FLIP)
        fake_disk_flip(&l->disk, path, at);
    else if (how == HARM_SHORTEN)
        g_byte_array_set_size(fake_disk_bytes(&l->disk, path), (guint)at);
    else if (how == HARM_REMOVE)
        assert_true(fake_disk_remove(&l->disk, path));
    else
        fake_disk_make_unreadable(&l->disk, path, at);
}

static int reopen(struct log *l)
{
    log_close(l);
    return log_open(l);
}

static uint64_t last_found(struct log *l, uint32_t gid)
{
    return log_found(l, gid)->start_index + log_found(l, gid)->n_entries;
}

/* The last batch has an entry of group 2, and entry 2 of group 1 with its pages in a side file. */
static struct wal_placement write_last_batch(struct log *l)
{
    log_use_sides(l, 1);
    log_append(l, 2, 1);
    model_append(&l->model, l->w, 2, 1, 1);
    return log_append_paged(l, 1);
}

/* --- the last batch --------------------------------------------------------------------------- */

TEST(short_or_wrong_side_data_makes_all_of_the_last_batch_a_torn_tail)
{
    for (enum harm how = HARM_FLIP; how <= HARM_SHORTEN; how++) {
        struct log l;
        log_init(&l);
        harm(&l, write_last_batch(&l), how);
        T_OK(reopen(&l));
        assert_true(l.rec.torn_tail);
        assert_false(l.rec.damaged || l.rec.bad_data);
        assert_int_equal(last_found(&l, 1), 1);
        assert_int_equal(last_found(&l, 2), 1);
        log_finish(&l);
    }
}

TEST(an_absent_side_file_of_the_last_batch_is_damage_and_no_torn_tail)
{
    struct log l;
    log_init(&l);
    harm(&l, write_last_batch(&l), HARM_REMOVE);
    T_OK(reopen(&l));
    assert_false(l.rec.torn_tail);
    assert_true(log_found(&l, 1)->damaged);
    assert_false(log_found(&l, 2)->damaged);
    assert_int_equal(last_found(&l, 2), 2);
    log_finish(&l);
}

TEST(a_last_batch_whose_side_file_cannot_be_read_fails_the_start)
{
    struct log l;
    log_init(&l);
    harm(&l, write_last_batch(&l), HARM_UNREADABLE);
    T_ERR(ERR_IO, reopen(&l));
    assert_non_null(strstr(l.msg.text, WAL_SIDE_SUFFIX));
    log_finish(&l);
}

TEST(the_last_batch_is_written_again_with_its_pages)
{
    int result;
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    l.disk.deferred = true;
    model_append(&l.model, l.w, 1, MODEL_PAGED_TERM, 1);
    log_begin(&l, &result);
    l.disk.deferred = false;
    T_OK(reopen(&l)); /* killed: all is in the page cache */
    log_is_as_modelled(&l);
    T_OK(log_submit(&l));
    log_restart(&l);
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(a_record_with_bad_pages_is_written_again_as_it_is_and_is_never_a_torn_tail)
{
    struct log l;
    log_init(&l);
    const struct wal_placement p = write_last_batch(&l);
    log_empty_batch(&l);
    log_segment(&l, 1)->data[log_batch_at(&l, 1, 4) + sizeof(struct wal_batch_head)] ^= 1;
    harm(&l, p, HARM_FLIP);
    for (unsigned life = 0; life < 2; life++) { /* then in the first batch of a segment */
        T_OK(reopen(&l));
        assert_true(log_found(&l, 1)->damaged);
        assert_int_equal(last_found(&l, 2), 2);
        T_OK(log_submit(&l));
    }
    log_finish(&l);
}

TEST(a_log_whose_last_batch_decays_has_the_side_files_that_it_freed)
{
    struct log l;
    log_init(&l);
    write_last_batch(&l);
    log_idle(&l);
    wal_start(l.w, 1, 2, MODEL_PAGED_TERM, 0, false);
    T_OK(log_submit(&l));
    wal_trim(l.w);
    log_segment(&l, 1)->data[log_batch_at(&l, 1, 4)] ^= 1;
    T_OK(reopen(&l));
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(a_last_batch_that_frees_its_own_side_file_keeps_it)
{
    struct log l;
    log_init(&l);
    log_use_sides(&l, 1);
    model_append(&l.model, l.w, 1, MODEL_PAGED_TERM, 1);
    log_flush(&l, 1);
    log_idle(&l);
    wal_trim(l.w);
    assert_non_null(log_side(&l, log_last_placed(&l).file, false));
    log_finish(&l);
}

/* --- earlier batches -------------------------------------------------------------------------- */

TEST(bad_or_absent_pages_of_a_needed_entry_damage_only_its_group)
{
    for (enum harm how = HARM_FLIP; how <= HARM_REMOVE; how++) {
        struct log l;
        log_init(&l);
        const struct wal_placement p = write_last_batch(&l);
        log_append(&l, 1, 1);
        harm(&l, p, how);
        T_OK(reopen(&l));
        assert_true(l.rec.damaged && log_found(&l, 1)->damaged);
        assert_false(l.rec.torn_tail || l.rec.all_damaged || log_found(&l, 2)->damaged);
        assert_non_null(strstr(l.rec.text, WAL_SIDE_SUFFIX));
        assert_int_equal(last_found(&l, 1), 1);
        log_finish(&l);
    }
}

TEST(unreadable_pages_of_a_needed_entry_fail_the_start)
{
    struct log l;
    log_init(&l);
    const struct wal_placement p = write_last_batch(&l);
    log_empty_batch(&l);
    harm(&l, p, HARM_UNREADABLE);
    T_ERR(ERR_IO, reopen(&l));
    log_finish(&l);
}

TEST(bad_absent_or_unreadable_pages_of_a_flushed_entry_only_shorten_the_old_entries)
{
    for (enum harm how = HARM_FLIP; how <= HARM_UNREADABLE; how++) {
        struct log l;
        log_init(&l);
        const struct wal_placement p = write_last_batch(&l);
        log_append(&l, 1, 2);
        log_flush(&l, 1);
        harm(&l, p, how);
        T_OK(reopen(&l));
        log_is_as_modelled(&l);
        assert_int_equal(l.rec.bad_data, how != HARM_REMOVE);
        assert_int_equal(log_found(&l, 1)->start_index, p.index);
        log_finish(&l);
    }
}

TEST(bad_pages_of_a_truncated_entry_do_no_harm)
{
    struct log l;
    log_init(&l);
    const struct wal_placement p = write_last_batch(&l);
    model_truncate(&l.model, l.w, 1, p.index);
    log_append_paged(&l, 1);
    harm(&l, p, HARM_FLIP);
    T_OK(reopen(&l));
    log_is_as_modelled(&l);
    log_finish(&l);
}

TEST(a_suspect_mark_ends_the_damage_of_an_absent_side_file)
{
    struct log l;
    log_init(&l);
    harm(&l, write_last_batch(&l), HARM_REMOVE);
    T_OK(reopen(&l));
    wal_suspect(l.w, 1, MODEL_PAGED_TERM, 0, 0, 0, 0);
    T_OK(log_submit(&l));
    log_restart(&l);
    assert_false(l.rec.damaged);
    assert_true(log_found(&l, 1)->suspect);
    log_finish(&l);
}

TEST(opening_a_damaged_log_removes_no_side_file)
{
    struct log l;
    log_init(&l);
    const struct wal_placement p = write_last_batch(&l);
    log_empty_batch(&l);
    log_segment(&l, 1)->data[log_batch_at(&l, 1, 3)] ^= 1;
    T_OK(reopen(&l));
    assert_true(l.rec.all_damaged);
    wal_trim(l.w);
    assert_non_null(log_side(&l, p.file, false));
    log_finish(&l);
}

TEST(ranges_that_do_not_fit_their_entry_are_bad_data)
{
    const struct wal_range good[] = {{3, 1}, {WAL_PAGE + 3, 1}};
    struct wal_entry e = {.data = buf_alloc(2 * WAL_PAGE + 5), .ranges = good, .n_ranges = 2};
    struct enc stored = {0};
    memset(e.data->data, 1, e.data->len);
    split_encode(&stored, &e);
    assert_false(split_is_valid(enc_view(&stored))); /* it names no file */
    split_set_place(stored.p, &(struct split_place){.file = UINT64_MAX, .pages = 2});
    assert_true(split_is_valid(enc_view(&stored)));
    /* The pages of all, the count of ranges, and each field of the second range. */
    const uint32_t wrong[][2] = {{12, 3}, {20, 0}, {20, 3}, {32, WAL_PAGE + 2}, {32, WAL_PAGE + 6},
                                 {36, 0}};
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        const uint32_t was = get_le32(stored.p + wrong[i][0]);
        put_le32(stored.p + wrong[i][0], wrong[i][1]);
        assert_false(split_is_valid(enc_view(&stored)));
        put_le32(stored.p + wrong[i][0], was);
    }
    enc_finish(&stored);
    buf_unref(e.data);
}

T_MAIN()
