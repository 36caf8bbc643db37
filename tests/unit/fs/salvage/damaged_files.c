/* SPDX-License-Identifier: Apache-2.0 */
/* From the key of a block to the paths of its file. */
#include "fs/salvage/damaged_files.h"

#include "cluster/base/clock.h"
#include "tests/unit/fs/volume_t.h"

#define SEARCH_MS 600000

static void add_block(struct damaged_files *all, fs_ino content_id, uint32_t block)
{
    assert_true(damaged_files_add(all, KEY(key_block(0, content_id, block)), 0));
}

static void on_file(void *text, const struct damaged_file *f)
{
    g_string_append_printf(text, "%s@%u ",
                           f->path         ? f->path
                           : f->is_removed ? "removed"
                                           : "unknown",
                           (unsigned)(f->offset / FS_BLOCK));
}

/* Ends both. */
static void names(struct pair *p, struct damaged_files *all, size_t max, uint64_t ms,
                  const char *expected)
{
    g_autoptr(GString) text = g_string_new(NULL);
    T_OK(volume_sync(p->a.v));
    damaged_files_name(all, p->b.client, max, clock_mono_ms() + ms, on_file, text);
    assert_string_equal(text->str, expected);
    damaged_files_destroy(all);
    pair_end(p);
}

TEST(a_file_is_named_once_with_its_first_block)
{
    struct pair p = pair_begin();
    struct damaged_files *all = damaged_files_create();
    const fs_ino ino = make_file(p.a.v, make_dir(p.a.v, make_dir(p.a.v, FS_ROOT, "a"), "b"), "f");
    add_block(all, ino, 7);
    add_block(all, ino, 3);
    names(&p, all, 9, SEARCH_MS, "/a/b/f@3 ");
}

TEST(a_name_is_found_in_another_shard)
{
    struct pair p = pair_begin();
    struct damaged_files *all = damaged_files_create();
    struct volume_attr attr;
    const fs_ino dir = make_dir(p.a.v, FS_ROOT, "a"), ino = make_file(p.a.v, dir, "f");
    assert_int_not_equal(ino_shard(ino), ino_shard(FS_ROOT));
    T_OK(volume_link(p.a.v, ino, FS_ROOT, "g", &root, &attr));
    add_block(all, ino, 0);
    names(&p, all, 9, SEARCH_MS, "/a/f@0 /g@0 ");
}

TEST(blocks_without_a_name_belong_to_a_removed_file)
{
    struct pair p = pair_begin();
    struct damaged_files *all = damaged_files_create();
    add_block(all, make_file(p.a.v, FS_ROOT, "f"), 0);
    T_OK(volume_unlink(p.a.v, FS_ROOT, "f", &root));
    names(&p, all, 9, SEARCH_MS, "removed@0 ");
}

TEST(a_file_is_reported_although_the_time_is_over)
{
    struct pair p = pair_begin();
    struct damaged_files *all = damaged_files_create();
    add_block(all, make_file(p.a.v, FS_ROOT, "f"), 0);
    names(&p, all, 9, 0, "unknown@0 ");
}

TEST(only_so_many_files_are_named)
{
    struct pair p = pair_begin();
    struct damaged_files *all = damaged_files_create();
    add_block(all, make_file(p.a.v, FS_ROOT, "f"), 0);
    add_block(all, make_file(p.a.v, FS_ROOT, "g"), 0);
    assert_false(damaged_files_add(all, KEY(key_super()), 0));
    assert_int_equal(damaged_files_count(all), 2);
    names(&p, all, 1, SEARCH_MS, "/f@0 ");
}

T_MAIN()
