/* SPDX-License-Identifier: Apache-2.0 */
/* Bad pages and damaged plain values, in memory: what they cost, and how they are repaired. */
#include "cluster/store/pages/file_check.h"
#include "tests/unit/store/pages/damaged.h"

/* --- finding ---------------------------------------------------------------------------------- */

TEST(a_flipped_bit_costs_its_page_and_no_other)
{
    FIXTURE(f);
    fill_with_bad_page(f);
    for (unsigned i = 0; i < BLOCK_PAGES; i++)
        assert_int_equal(page_error(f, 0, i), i == BAD ? STORE_DAMAGED : 0);
    assert_int_equal(counts(f).found, 1);
}

TEST(an_unreadable_sector_costs_its_page_and_no_other)
{
    FIXTURE(f);
    fill(f);
    set_readable(f, locate(f, 0, BAD), false);
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
    assert_int_equal(counts(f).found, 1);
}

static struct store_files real;

static int garble_the_cache(struct store_file *file, void *p, size_t n, uint64_t offset,
                            enum file_read how)
{
    int err = real.read_at(file, p, n, offset, how);
    *(uint8_t *)p ^= how != FILE_READ_DISK;
    return err;
}

TEST(a_page_that_is_wrong_only_in_the_cache_is_not_bad)
{
    FIXTURE(f);
    fill(f);
    real = *f->fs;
    f->fs->read_at = garble_the_cache;
    assert_values(f, f->store);
}

static int fail_open_once(struct store_files *fs, const char *path, struct store_file **ret)
{
    fs->open = real.open;
    return -ERR_IO;
}

TEST(a_file_that_opens_at_the_second_try_has_no_bad_page)
{
    FIXTURE(f);
    fill(f);
    real = *f->fs;
    f->fs->open = fail_open_once;
    assert_values(f, f->store);
}

static int lack_descriptors(struct store_files *fs, const char *path, struct store_file **ret)
{
    return -ERR_NO_DESCRIPTORS;
}

TEST(a_lack_of_descriptors_fails_reads_and_edits_but_makes_no_page_bad)
{
    FIXTURE(f);
    fill(f);
    real = *f->fs;
    f->fs->open = lack_descriptors;
    T_ERR(ERR_NO_DESCRIPTORS, read_error(f, NULL, 0));
    T_ERR(ERR_NO_DESCRIPTORS, try_edit(f, 0, 0, &(struct store_patch){.data = bytes_str("x")}));
    assert_int_equal(counts(f).found, 0);
    f->fs->open = real.open;
    assert_healed(f);
}

TEST(a_read_that_must_not_wait_leaves_the_verdict_to_one_that_may)
{
    FIXTURE(f);
    struct bytes got;
    fill(f);
    T_OK(read_error(f, NULL, 0));
    flip(f, 0, BAD);
    assert_int_equal(f->store->ops->try_get(f->store, NULL, key_of(0), &f->arena, &got),
                     STORE_MISS);
    assert_int_equal(counts(f).damaged, 0);
}

TEST(the_list_survives_a_restart_but_being_lost_does_not)
{
    FIXTURE(f);
    fill_with_bad_page(f);
    pages_set_lost(f->store->pages, key_of(0), serial_of(f, 0));
    assert_int_equal(read_error(f, NULL, 0), STORE_LOST);
    T_OK(try_flush(f));
    reopen(f);
    assert_int_equal(counts(f).damaged, 1);
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
}

TEST(an_iterator_names_a_damaged_value_and_goes_on_behind_it)
{
    FIXTURE(f);
    const struct store_ops *ops = f->store->ops;
    struct bytes key, value;
    size_t size;
    put_value(f, 1, BLOCK);
    write_blocks(f, 0, 1);
    write_blocks(f, 2, 1);
    T_OK(try_flush(f));
    flip(f, 0, BAD);
    set_plain_readable(f, 1, false);
    struct store_iter *it = ops->iter_open(f->store, NULL, BYTES_NONE, BYTES_NONE);
    for (unsigned i = 0; i < 2; i++) {
        assert_false(ops->iter_next(it, &key, &value));
        assert_false(ops->iter_skip(it, false, &key, &size));
        assert_true(ops->iter_skip(it, true, &key, &size));
        assert_bytes(key, key_of(i));
        assert_int_equal(size, BLOCK);
    }
    assert_true(ops->iter_next(it, &key, &value));
    assert_bytes(value, f->expected[2]);
    T_OK(ops->iter_close(it));
}

TEST(a_small_value_that_is_unreadable_is_damage_to_the_store)
{
    FIXTURE(f);
    put_value(f, 0, 100);
    set_plain_readable(f, 0, false);
    T_ERR(ERR_CORRUPT, read_error(f, NULL, 0));
    set_plain_readable(f, 0, true);
}

/* --- whole files ------------------------------------------------------------------------------ */

static void check_files(struct fixture *f)
{
    while (pages_check_is_due(f->store->pages))
        T_OK(pages_check_step(f->store->pages, NULL));
    assert_int_equal(pages_count_short_files(f->store->pages), 0);
}

TEST(a_file_that_is_absent_at_the_opening_costs_only_its_pages)
{
    FIXTURE(f);
    fill(f);
    T_OK(f->fs->remove(f->fs, locate(f, 0, 0).path));
    reopen(f);
    assert_int_equal(pages_count_short_files(f->store->pages), 1);
    check_files(f);
    assert_int_equal(counts(f).found, FILE_PAGES);
    for (unsigned i = 0; i < FILE_BLOCKS; i++)
        repair(f, i, f->expected[i], 0);
    collect(f);
    assert_healed(f);
}

/* 0.4.0 opens no store that uses a short file. */
TEST(a_short_file_is_no_longer_used_after_its_repair)
{
    FIXTURE(f);
    fill(f);
    const char *path = locate(f, 0, 0).path;
    const size_t size = FILE_BYTES - PAGE_BYTES;
    uint8_t *head = arena_alloc(&f->arena, size);
    T_OK(f->fs->read(f->fs, path, head, size, 0));
    struct store_file *file;
    T_OK(f->fs->create(f->fs, path, &file));
    T_OK(f->fs->append(file, bytes_of(head, size)));
    T_OK(f->fs->sync(file));
    f->fs->close(file);
    T_OK(f->fs->sync_dir(f->fs, f->dir));
    reopen(f);
    check_files(f);
    assert_int_equal(counts(f).found, 1);
    repair(f, FILE_BLOCKS - 1, f->expected[FILE_BLOCKS - 1], 0);
    collect(f);
    reopen(f);
    assert_int_equal(pages_count_short_files(f->store->pages), 0);
    assert_healed(f);
}

TEST(a_file_that_is_put_back_gives_its_pages_again)
{
    FIXTURE(f);
    fill(f);
    const char *newest = locate(f, FILE_BLOCKS, 0).path, *away = t_path(f->dir, "away");
    T_OK(f->fs->rename(f->fs, newest, away));
    reopen(f);
    check_files(f);
    write_blocks(f, 100, 1); /* must not take the file's id */
    T_OK(try_flush(f));
    collect(f);
    T_OK(f->fs->rename(f->fs, away, newest));
    for (unsigned i = 0; i < FILE_BLOCKS; i++)
        reread(f, FILE_BLOCKS + i);
    assert_healed(f);
}

TEST(a_file_that_is_removed_while_it_has_a_descriptor_loses_nothing)
{
    FIXTURE(f);
    write_blocks(f, 0, 1);
    T_OK(try_flush(f));
    T_OK(read_error(f, NULL, 0));
    T_OK(f->fs->remove(f->fs, locate(f, 0, 0).path));
    T_OK(pages_find_short_files(f->store->pages));
    check_files(f);
    T_OK(try_flush(f));
    reopen(f);
    assert_healed(f);
}

TEST(one_bad_page_has_the_rest_of_its_file_checked)
{
    FIXTURE(f);
    fill_with_bad_page(f);
    set_readable(f, locate(f, 1, 0), false);
    check_files(f);
    assert_int_equal(counts(f).found, 2);
}

/* --- writing to what is damaged --------------------------------------------------------------- */

TEST(overwriting_cutting_or_deleting_a_bad_page_ends_the_damage)
{
    FIXTURE(f);
    fill(f);
    for (unsigned i = 0; i < 3; i++) {
        flip(f, i, BAD);
        assert_int_equal(read_error(f, NULL, i), STORE_DAMAGED);
    }
    write_at(f, 0, BAD * PAGE_BYTES, PAGE_BYTES);
    T_OK(try_edit(f, 1, 1, &(struct store_patch){.op = PATCH_TRUNCATE, .off = BAD * PAGE_BYTES}));
    delete_value(f, 2);
    assert_healed(f);
}

TEST(small_writes_that_cover_a_bad_page_together_end_the_damage)
{
    FIXTURE(f);
    fill_with_bad_page(f);
    write_at(f, 0, BAD * PAGE_BYTES + 1000, PAGE_BYTES - 1000);
    assert_int_equal(page_error(f, 0, BAD), STORE_DAMAGED);
    write_at(f, 0, BAD * PAGE_BYTES, 1000);
    assert_healed(f);
}

TEST(an_error_that_passes_loses_neither_the_old_bytes_nor_those_written_since)
{
    FIXTURE(f);
    fill(f);
    const struct location at = locate(f, 0, BAD);
    set_readable(f, at, false);
    write_at(f, 0, BAD * PAGE_BYTES + 10, 10);
    write_at(f, 0, BAD * PAGE_BYTES + 30, 10);
    T_OK(try_flush(f));
    reopen(f);
    reread(f, 0);
    assert_int_equal(page_error(f, 0, BAD), STORE_DAMAGED);
    set_readable(f, at, true);
    reread(f, 0);
    assert_healed(f);
    assert_int_equal(counts(f).repaired, 1);
}

TEST(a_bad_page_keeps_its_file_also_for_a_copy)
{
    FIXTURE(f);
    fill(f);
    const struct location at = locate(f, 0, BAD);
    set_readable(f, at, false);
    copy_value(f, 100, 0);
    for (unsigned i = 0; i < FILE_BLOCKS; i++)
        delete_value(f, i);
    collect(f);
    set_readable(f, at, true);
    reread(f, 100);
    assert_healed(f);
    T_OK(try_flush(f));
    collect(f);
    assert_false(file_exists(f, at.path));
}

TEST(the_collector_lists_a_bad_page_leaves_it_and_comes_to_rest)
{
    FIXTURE(f);
    fill(f);
    const struct location at = locate(f, 0, BAD);
    set_readable(f, at, false);
    for (unsigned i = 1; i < FILE_BLOCKS; i++)
        delete_value(f, i);
    collect(f);
    assert_int_equal(counts(f).damaged, 1);
    const uint64_t batch = f->store->pages->batch;
    collect(f);
    assert_int_equal(f->store->pages->batch, batch);
    set_readable(f, at, true);
    reread(f, 0);
    assert_healed(f);
}

/* --- repair from a copy ----------------------------------------------------------------------- */

TEST(a_copy_repairs_a_page_only_if_it_has_its_checksum)
{
    FIXTURE(f);
    fill_with_bad_page(f);
    repair(f, 0, f->expected[1], serial_of(f, 0));
    assert_int_equal(page_error(f, 0, BAD), STORE_DAMAGED);
    repair(f, 0, f->expected[0], 0);
    assert_healed(f);
}

TEST(a_repair_leaves_a_page_that_was_overwritten_meanwhile)
{
    FIXTURE(f);
    fill(f);
    flip(f, 0, BAD);
    flip(f, 0, BAD + 1);
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
    const struct bytes before = keep(f, 0);
    const uint64_t serial = serial_of(f, 0);
    write_at(f, 0, BAD * PAGE_BYTES, PAGE_BYTES);
    repair(f, 0, before, serial);
    assert_healed(f);
}

TEST(a_page_that_was_written_to_takes_a_newer_copy_only_if_that_is_vouched_for)
{
    FIXTURE(f);
    fill_with_bad_page(f);
    write_at(f, 0, BAD * PAGE_BYTES + 10, 10);
    const struct bytes between = keep(f, 0);
    write_at(f, 0, BAD * PAGE_BYTES + 15, 10);
    repair(f, 0, between, 0);
    assert_int_equal(page_error(f, 0, BAD), STORE_DAMAGED);
    repair(f, 0, between, serial_of(f, 0));
    assert_healed(f);
}

static void write_lost_page(struct fixture *f, unsigned value)
{
    struct store_patch lose = {.op = PATCH_LOSE, .off = BAD * PAGE_BYTES};
    struct store_patch write = {&lose, .off = lose.off,
                                .data = draw_bytes(f, &f->arena, PAGE_BYTES)};
    T_OK(try_edit(f, value, value, &write));
}

TEST(nothing_vouches_for_a_copy_of_contents_that_other_bad_ones_have_replaced)
{
    FIXTURE(f);
    fill(f);
    write_lost_page(f, 0);
    write_lost_page(f, 1);
    for (unsigned way = 0; way < 2; way++) {
        const struct bytes before = keep(f, 0);
        const uint64_t serial = serial_of(f, 0);
        if (way == 0)
            write_lost_page(f, 0);
        else
            copy_value(f, 0, 1);
        repair(f, 0, before, serial);
        assert_int_equal(page_error(f, 0, BAD), STORE_DAMAGED);
    }
}

TEST(a_serial_is_not_used_again_after_a_restart)
{
    FIXTURE(f);
    fill_with_bad_page(f);
    const uint64_t serial = serial_of(f, 0);
    T_OK(try_flush(f));
    reopen(f);
    assert_int_not_equal(serial_of(f, 0), serial);
}

TEST(a_view_reads_a_repaired_page_but_not_one_that_was_replaced)
{
    FIXTURE(f);
    fill_with_bad_page(f);
    struct store_view *view = f->store->ops->view_open(f->store);
    assert_int_equal(read_error(f, view, 0), STORE_DAMAGED);
    repair(f, 0, f->expected[0], 0);
    assert_shows(f->store, view, 0, f->expected[0]);
    write_at(f, 0, BAD * PAGE_BYTES, 16); /* one random byte may be the old one */
    assert_int_equal(read_error(f, view, 0), STORE_LOST);
    f->store->ops->view_close(f->store, view);
}

/* --- plain values ----------------------------------------------------------------------------- */

TEST(a_plain_value_takes_only_a_copy_that_is_vouched_for)
{
    FIXTURE(f);
    put_value(f, 0, BLOCK);
    set_plain_readable(f, 0, false);
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
    struct value_copy copy = {.key = key_of(0), .bytes = f->expected[0]};
    T_OK(pages_repair(f->store->pages, &copy));
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
    copy.serial = serial_of(f, 0);
    T_OK(pages_repair(f->store->pages, &copy));
    assert_healed(f);
}

TEST(a_write_to_an_unreadable_plain_value_keeps_it_until_the_error_passes)
{
    FIXTURE(f);
    put_value(f, 0, BLOCK);
    set_plain_readable(f, 0, false);
    write_at(f, 0, 10, 2 * PAGE_BYTES);
    T_OK(page_error(f, 0, 1));
    assert_int_equal(page_error(f, 0, 0), STORE_DAMAGED);
    set_plain_readable(f, 0, true);
    reread(f, 0);
    assert_healed(f);
}

TEST(a_copy_of_an_unreadable_plain_value_never_gets_the_bytes_of_its_successor)
{
    static const size_t sizes[] = {100, BLOCK};
    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        FIXTURE(f);
        put_value(f, 0, BLOCK);
        set_plain_readable(f, 0, false);
        copy_value(f, 1, 0);
        put_value(f, 0, sizes[i]);
        reread(f, 1);
        assert_int_equal(page_error(f, 1, 0), STORE_DAMAGED);
    }
}

TEST(a_lost_page_never_gets_the_bytes_of_the_plain_value_before_it)
{
    FIXTURE(f);
    put_value(f, 0, BLOCK);
    set_plain_readable(f, 0, false);
    write_at(f, 0, 10, 10);
    write_lost_page(f, 0);
    set_plain_readable(f, 0, true);
    reread(f, 0);
    assert_int_equal(page_error(f, 0, BAD), STORE_DAMAGED);
}

T_MAIN()
