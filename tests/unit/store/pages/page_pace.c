/* SPDX-License-Identifier: Apache-2.0 */
/* Back pressure: who waits for garbage collection, and for how long. */
#include "tests/unit/store/pages/fixture.h"

static bool lags(struct fixture *f)
{
    return pages_collector_lags(f->store->pages);
}

/* Half of the store is garbage, and the collector is at work. */
static void leave_garbage(struct fixture *f, unsigned n_files)
{
    write_blocks(f, 0, n_files * FILE_BLOCKS);
    T_OK(try_flush(f));
    pace_count_gain(f->store->pages, 0);
    for (unsigned i = 1; i < n_files * FILE_BLOCKS; i += 2)
        delete_value(f, i);
}

static struct watch {
    struct fixture *f;
    struct store_files real;
    uint64_t read_while_lagging;
} watched;

static int watched_read_at(struct store_file *file, void *p, size_t n, uint64_t offset,
                           enum file_read how)
{
    watched.read_while_lagging += lags(watched.f) ? n : 0;
    return watched.real.read_at(file, p, n, offset, how);
}

TEST(overwrites_beyond_the_limit_wait_until_the_collector_has_gained_as_much)
{
    FIXTURE(f);
    leave_garbage(f, 100);
    write_blocks(f, 0, FILE_BLOCKS);
    assert_true(lags(f));
    assert_false(store_is_behind(f->store));
    watched = (struct watch){f, *f->fs};
    f->fs->read_at = watched_read_at;
    collect(f);
    assert_in_range(watched.read_while_lagging, FILE_BYTES / 2, 2 * FILE_BYTES);
}

TEST(a_store_whose_overwrites_do_not_wait_falls_behind)
{
    FIXTURE(f);
    leave_garbage(f, 100);
    write_blocks(f, 0, 5 * FILE_BLOCKS);
    assert_true(store_is_behind(f->store));
}

TEST(a_deletion_makes_nobody_wait)
{
    FIXTURE(f);
    leave_garbage(f, 100);
    assert_false(lags(f));
}

TEST(new_data_waits_only_for_a_bounded_part_of_a_deletion)
{
    FIXTURE(f);
    leave_garbage(f, 100);
    write_blocks(f, 100 * FILE_BLOCKS, 28 * FILE_BLOCKS);
    pace_count_gain(f->store->pages, 22 * FILE_PAGES);
    assert_false(lags(f));
}

TEST(a_burst_on_a_small_store_does_not_wait)
{
    FIXTURE(f);
    leave_garbage(f, 4);
    for (unsigned i = 0; i < 3; i++)
        write_blocks(f, 0, 4 * FILE_BLOCKS);
    assert_false(lags(f));
}

TEST(nobody_waits_for_garbage_that_a_checkpoint_keeps)
{
    FIXTURE(f);
    leave_garbage(f, 100);
    T_OK(f->store->ops->checkpoint(f->store, "/checkpoint", NULL));
    collect(f);
    pace_count_gain(f->store->pages, 0);
    write_blocks(f, 0, FILE_BLOCKS);
    assert_false(lags(f));
}

TEST(nobody_waits_for_a_collector_without_room)
{
    FIXTURE(f);
    leave_garbage(f, 100);
    write_blocks(f, 0, FILE_BLOCKS);
    f->store->ops->collect(f->store, 0);
    assert_false(lags(f));
}

/* --- more files than a survey looks at -------------------------------------------------------- */

#define SMALL_FILE_PAGES 8u /* two for each value */

static void write_many_files(struct fixture *f)
{
    pages_set_file_pages(f->store->pages, SMALL_FILE_PAGES);
    write_blocks(f, 0, VALUES);
    T_OK(try_flush(f));
    collect(f);
}

/* Leaves one live page in each of the value's files. */
static void overwrite_most(struct fixture *f, unsigned value)
{
    write_at(f, value, PAGE_BYTES, (BLOCK_PAGES - 2) * PAGE_BYTES);
}

TEST(files_that_do_not_change_are_not_due_for_a_survey)
{
    FIXTURE(f);
    write_many_files(f);
    const struct pages *p = f->store->pages;
    assert_in_range(p->ranking.due.length, 0, 1);
    assert_in_range(p->ranking.sums.all, p->all_pages - SMALL_FILE_PAGES, p->all_pages);
}

TEST(among_many_files_those_with_the_most_garbage_are_emptied_first)
{
    FIXTURE(f);
    write_many_files(f);
    for (unsigned value = 0; value < VALUES; value++) {
        if (value < VALUES / 4 * 3)
            write_at(f, value, 7 * PAGE_BYTES, 2 * PAGE_BYTES);
        else
            overwrite_most(f, value);
    }
    T_OK(try_flush(f));
    collect(f);
    assert_true(f->store->usage.freed > 0);
    assert_in_range(f->store->usage.copied, 1, f->store->usage.freed / 4);
}

TEST(many_files_that_a_view_has_kept_for_long_go_when_it_is_closed)
{
    FIXTURE(f);
    write_many_files(f);
    struct store_view *view = f->store->ops->view_open(f->store);
    for (unsigned value = 0; value < VALUES; value++)
        delete_value(f, value);
    T_OK(try_flush(f));
    collect(f);
    f->store->ops->view_close(f->store, view);
    collect(f);
    assert_in_range(count_files(f), 0, 1);
}

T_MAIN()
