/* SPDX-License-Identifier: Apache-2.0 */
/* Holes in page files: a full disk gets its garbage back, and nothing that is needed is punched. */
#include "cluster/store/state/file_ids.h"
#include "tests/lib/inode_mem.h"
#include "tests/unit/store/pages/fixture.h"

#define N_VALUES   (4 * FILE_BLOCKS)
#define HALF       ((uint64_t)N_VALUES / 2 * BLOCK)
#define FLUSH_ROOM KIB(300) /* too little to copy a block */

static void delete_odd(struct fixture *f)
{
    for (unsigned i = 1; i < VALUES; i += 2)
        if (f->expected[i].p)
            delete_value(f, i);
}

static void fill(struct fixture *f)
{
    write_blocks(f, 0, N_VALUES);
    T_OK(try_flush(f));
}

/* Returns the bytes of all holes. */
static uint64_t collect_within(struct fixture *f, uint64_t room)
{
    uint64_t holes = 0;
    f->store->short_of_room = true;
    for (unsigned i = 0; i < 20; i++)
        f->store->ops->collect(f->store, room);
    g_autoptr(GArray) files = page_files(f, f->dir);
    for (guint i = 0; i < files->len; i++)
        holes += f->fs->hole_bytes(f->fs, t_path(f->dir, file_list_at(files, i)->name));
    return holes;
}

TEST(flushed_garbage_is_freed_without_any_room)
{
    FIXTURE(f);
    fill(f);
    delete_odd(f);
    T_OK(try_flush(f));
    assert_int_equal(collect_within(f, 0), HALF);
    assert_values(f, f->store);
}

TEST(holes_count_as_freed_once_and_not_as_garbage_after_a_restart)
{
    FIXTURE(f);
    fill(f);
    delete_odd(f);
    collect_within(f, FLUSH_ROOM);
    assert_int_equal(f->store->usage.freed, HALF);
    reopen(f);
    assert_int_equal(f->store->usage.garbage, 0);
    assert_int_equal(collect_within(f, GIB(1)), 0);
    assert_int_equal(f->store->usage.freed, 0);
    assert_int_equal(f->store->usage.bytes, HALF);
}

TEST(a_collector_that_cannot_flush_punches_nothing_and_asks_for_room)
{
    FIXTURE(f);
    fill(f);
    delete_odd(f);
    assert_int_equal(collect_within(f, 0), 0);
    assert_true(pages_collector_is_starved(f->store->pages));
    assert_int_equal(collect_within(f, FLUSH_ROOM), HALF);
    assert_false(pages_collector_is_starved(f->store->pages));
}

TEST(a_view_keeps_its_pages)
{
    FIXTURE(f);
    fill(f);
    struct store_view *view = f->store->ops->view_open(f->store);
    delete_odd(f);
    assert_int_equal(collect_within(f, FLUSH_ROOM), 0);
    f->store->ops->view_close(f->store, view);
    assert_int_equal(collect_within(f, FLUSH_ROOM), HALF);
}

TEST(a_checkpoint_keeps_its_pages)
{
    FIXTURE(f);
    fill(f);
    T_OK(f->store->ops->checkpoint(f->store, "/checkpoint", NULL));
    delete_odd(f);
    assert_int_equal(collect_within(f, FLUSH_ROOM), 0);
    T_OK(f->fs->remove_dir(f->fs, "/checkpoint"));
    assert_int_equal(collect_within(f, FLUSH_ROOM), HALF);
}

TEST(a_bad_page_keeps_its_place)
{
    FIXTURE(f);
    fill(f);
    set_readable(f, locate(f, 0, 3), false);
    assert_int_equal(read_error(f, NULL, 0), STORE_DAMAGED);
    delete_odd(f);
    assert_int_equal(collect_within(f, FLUSH_ROOM), HALF);
}

TEST(a_file_whose_lists_lack_a_value_is_not_punched)
{
    FIXTURE(f);
    fill(f);
    const struct store_write w = {.op = STORE_DELETE, .key = list_row_key(&f->arena, 1, 0)};
    T_OK(f->store->tables->ops->write(f->store->tables, &w, 1));
    delete_value(f, 1);
    assert_int_equal(collect_within(f, FLUSH_ROOM), 0);
    close_store(f);
}

static struct {
    struct fixture *f;
    const struct store_ops *ops;
} overtaking;

static int delete_and_get(struct store *s, struct store_view *view, struct bytes key,
                          struct arena *a, struct bytes *ret)
{
    s->ops = overtaking.ops;
    delete_value(overtaking.f, 2);
    return s->ops->get(s, view, key, a, ret);
}

TEST(a_deletion_that_overtakes_the_collector_is_not_punched_before_its_flush)
{
    FIXTURE(f);
    fill(f);
    const struct bytes before = keep(f, 2);
    delete_value(f, 1);
    T_OK(try_flush(f));
    overtaking.f = f;
    overtaking.ops = f->store->tables->ops;
    struct store_ops ops = *overtaking.ops;
    ops.get = delete_and_get;
    f->store->tables->ops = &ops;
    collect_within(f, 0);
    assert_null(f->expected[2].p);
    reopen(f);
    assert_shows(f->store, NULL, 2, before);
}

static int refuse_punch(struct store_files *fs, const char *path, uint64_t offset, uint64_t n)
{
    return -ERR_INVALID;
}

TEST(a_file_system_without_holes_gets_its_garbage_back_by_copying)
{
    FIXTURE(f);
    f->fs->punch = refuse_punch;
    fill(f);
    delete_odd(f);
    collect_within(f, MIB(1));
    assert_int_equal(files_bytes(f), HALF);
}

static bool always(struct store_files *fs, const char *dir)
{
    return true;
}

TEST(where_only_whole_extents_are_freed_a_file_is_copied_in_parts_that_fit)
{
    FIXTURE(f);
    f->fs->frees_whole_extents = always;
    pages_set_file_pages(f->store->pages, 256 * BLOCK_PAGES);
    write_blocks(f, 0, 256);
    delete_odd(f);
    T_OK(try_flush(f));
    f->store->short_of_room = true;
    f->store->ops->collect(f->store, MIB(3));
    assert_in_range(f->store->usage.copied, 1, MIB(3));
    collect_within(f, MIB(3));
    assert_int_equal(files_bytes(f), 128 * BLOCK);
    assert_values(f, f->store);
}

static int (*plain_list)(struct store_files *fs, const char *dir, GArray **ret);

static int list_as_compressed(struct store_files *fs, const char *dir, GArray **ret)
{
    const int err = plain_list(fs, dir, ret);
    for (guint i = 0; err == 0 && i < (*ret)->len; i++)
        file_list_at(*ret, i)->may_have_holes = true;
    return err;
}

TEST(garbage_in_compressed_files_is_not_taken_for_holes)
{
    FIXTURE(f);
    fill(f);
    delete_odd(f);
    T_OK(try_flush(f));
    plain_list = f->fs->list;
    f->fs->list = list_as_compressed;
    reopen(f);
    assert_int_equal(f->store->usage.garbage, HALF);
    assert_int_equal(collect_within(f, 0), HALF);
}

TEST(a_punched_side_file_loses_its_identity_also_if_no_hole_shows)
{
    FIXTURE(f);
    const char *path = "/other/8000000000000001" PAGE_FILE_SUFFIX;
    fill(f);
    T_OK(f->fs->make_dir(f->fs, "/other"));
    T_OK(f->fs->rename(f->fs, locate(f, 0, 0).path, path));
    g_autoptr(GArray) files = page_files(f, "/other");
    file_list_at(files, 0)->id.random = 1;
    T_OK(file_ids_save(f->fs, "/other", files));
    T_OK(f->fs->punch(f->fs, path, 0, PAGE_BYTES));
    files_mem_find(f->fs, path)->holes = 0;
    g_autoptr(GArray) catalog = file_ids_load(f->fs, "/other");
    assert_int_equal(catalog->len, 0);
}

TEST(the_holes_of_a_real_file_are_added_up_also_one_at_its_end)
{
    struct store_files *fs = store_files_posix();
    const char *path = t_path(t_tmpdir(), "f");
    t_shell("head -c 4M /dev/urandom >%s", path);
    assert_int_equal(fs->hole_bytes(fs, path), 0);
    T_OK(fs->punch(fs, path, MIB(1), MIB(1)));
    T_OK(fs->punch(fs, path, MIB(3), MIB(1)));
    assert_int_equal(fs->hole_bytes(fs, path), MIB(2));
}

T_MAIN()
