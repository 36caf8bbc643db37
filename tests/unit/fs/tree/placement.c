/* SPDX-License-Identifier: Apache-2.0 */
/* In which shards new directories lie. A change within one shard needs no two-phase commit. */
#include "tests/unit/fs/volume_t.h"

static fs_ino numbered_dir(struct volume *v, fs_ino parent, unsigned i)
{
    char name[16];
    g_snprintf(name, sizeof(name), "%u", i);
    return make_dir(v, parent, name);
}

static unsigned largest(const unsigned counts[FAKE_SHARDS])
{
    unsigned most = 0;
    for (unsigned i = 0; i < FAKE_SHARDS; i++)
        most = MAX(most, counts[i]);
    return most;
}

/* Makes n directories, each with `width` subdirectories, level by level. Returns how many of them lie
 * beside their parents. */
static unsigned make_tree(struct volume *v, fs_ino top, unsigned n, unsigned width,
                          unsigned counts[FAKE_SHARDS])
{
    g_autofree fs_ino *dirs = g_new(fs_ino, n + 1);
    unsigned beside = 0;
    dirs[0] = top;
    for (unsigned i = 0; i < n; i++) {
        dirs[i + 1] = numbered_dir(v, dirs[i / width], i);
        counts[ino_shard(dirs[i + 1])]++;
        beside += ino_shard(dirs[i + 1]) == ino_shard(dirs[i / width]);
    }
    return beside;
}

/* Write-back has its own placement. */
static struct pair begin(void)
{
    mounts_writeback = WRITEBACK_NONE;
    return pair_begin();
}

TEST(a_small_tree_lies_in_one_shard)
{
    SKIP_WITH_WRITEBACK("that places directories by its own rule");
    struct pair w = begin();
    unsigned counts[FAKE_SHARDS] = {0};
    assert_int_equal(make_tree(w.a.v, make_dir(w.a.v, FS_ROOT, "top"), 20, 3, counts), 20);
    pair_end(&w);
}

TEST(directories_below_the_root_are_spread)
{
    SKIP_WITH_WRITEBACK("that places directories by its own rule");
    struct pair w = begin();
    unsigned counts[FAKE_SHARDS] = {0};
    assert_true(make_tree(w.a.v, FS_ROOT, 12, 12, counts) < 6);
    pair_end(&w);
}

TEST(a_directory_that_is_made_and_removed_again_and_again_stays_beside_its_parent)
{
    SKIP_WITH_WRITEBACK("that places directories by its own rule");
    struct pair w = begin();
    fs_ino top = make_dir(w.a.v, FS_ROOT, "top");
    for (unsigned i = 0; i < 200; i++) {
        assert_int_equal(ino_shard(make_dir(w.a.v, top, "lock")), ino_shard(top));
        T_OK(volume_rmdir(w.a.v, top, "lock", &root));
    }
    pair_end(&w);
}

TEST(a_large_tree_of_any_shape_is_spread_over_all_shards)
{
    SKIP_WITH_WRITEBACK("that places directories by its own rule");
    static const unsigned widths[] = {1, 2, 10, 3000};
    for (unsigned i = 0; i < ARRAY_LEN(widths); i++) {
        struct pair w = begin();
        unsigned counts[FAKE_SHARDS] = {0};
        (void)make_tree(w.a.v, make_dir(w.a.v, FS_ROOT, "top"), 3000, widths[i], counts);
        assert_true(largest(counts) < 3 * 3000 / FAKE_SHARDS);
        pair_end(&w);
    }
}

TEST(so_is_what_many_short_lived_mounts_add_to_one_directory)
{
    SKIP_WITH_WRITEBACK("that places directories by its own rule");
    struct pair w = begin();
    unsigned counts[FAKE_SHARDS] = {0};
    fs_ino top = make_dir(w.a.v, FS_ROOT, "top");
    for (unsigned i = 0; i < 80; i++) {
        struct mount m = mount_on(w.k);
        counts[ino_shard(numbered_dir(m.v, top, i))]++;
        mount_end(&m);
    }
    assert_true(largest(counts) < 40);
    pair_end(&w);
}

/* How many of 100 subdirectories lie in the group of their parent. */
static unsigned count_in_group(unsigned nodes, bool below_root, bool fills)
{
    struct pair w = begin();
    fake_spread(w.k, nodes);
    const fs_ino top = below_root ? FS_ROOT : make_dir(w.a.v, FS_ROOT, "top");
    unsigned n = 0;
    for (unsigned i = 0; i < 100; i++) {
        const fs_ino dir = numbered_dir(w.a.v, top, i);
        n += shards_are_together(w.a.v, ino_shard(dir), ino_shard(top));
        if (!fills)
            continue;
        struct volume_file *f = open_file(w.a.v, make_file(w.a.v, dir, "f"), O_WRONLY);
        put(f, "text", 0);
        volume_file_close(f);
    }
    pair_end(&w);
    return n;
}

TEST(on_three_nodes_many_subdirectories_stay_in_the_group_of_their_parent)
{
    assert_int_equal(count_in_group(3, false, true), 100);
}

TEST(those_of_the_root_and_those_on_more_nodes_are_spread_over_the_groups)
{
    assert_in_range(count_in_group(3, true, true), 25, 80);
    assert_in_range(count_in_group(4, false, true), 25, 80);
}

TEST(so_are_those_that_a_mount_leaves_for_others_to_fill)
{
    assert_in_range(count_in_group(3, false, false), 25, 80);
}

TEST(a_new_directory_is_known_to_be_empty_until_another_mount_fills_it)
{
    mounts_promises = PROMISE_ALL;
    struct pair w = begin();
    const fs_ino dir = make_dir(w.a.v, make_dir(w.a.v, FS_ROOT, "top"), "new");
    const unsigned reads = fake_reads(w.a.client);
    assert_int_equal(find(w.a.v, dir, "f"), 0);
    assert_int_equal(fake_reads(w.a.client), reads);
    const fs_ino made = make_file(w.b.v, dir, "f");
    assert_int_equal(find(w.a.v, dir, "f"), made);
    pair_end(&w);
}

static void fill_new(void *mount)
{
    struct volume *v = ((struct mount *)mount)->v;
    make_file(v, find(v, find(v, FS_ROOT, "top"), "new"), "f");
}

TEST(a_file_is_found_that_another_mount_made_before_mkdir_had_its_answer)
{
    struct pair w = begin();
    const fs_ino top = make_dir(w.a.v, FS_ROOT, "top");
    fake_after_write_by(w.a.client, pthread_self(), fill_new, &w.b);
    assert_string_equal(names_in(w.a.v, make_dir(w.a.v, top, "new")), "f");
    pair_end(&w);
}

/* The most that a shard gets of `n` directories, and how many go to the first two, which are local. */
static unsigned place_with_local_leader(unsigned n, unsigned *ret_local)
{
    struct pair w = begin();
    unsigned counts[FAKE_SHARDS] = {0};
    fake_lead_locally(w.a.client, 2);
    (void)make_tree(w.a.v, FS_ROOT, n, 10, counts);
    pair_end(&w);
    *ret_local = counts[0] + counts[1];
    return largest(counts);
}

TEST(a_small_tree_goes_to_shards_that_are_led_from_this_machine)
{
    SKIP_WITH_WRITEBACK("that places directories by its own rule");
    unsigned local;
    (void)place_with_local_leader(50, &local);
    assert_int_equal(local, 50);
}

TEST(a_large_tree_is_spread_beyond_them)
{
    SKIP_WITH_WRITEBACK("that places directories by its own rule");
    unsigned local;
    assert_true(place_with_local_leader(3000, &local) < 3 * 3000 / FAKE_SHARDS);
}

T_MAIN()
