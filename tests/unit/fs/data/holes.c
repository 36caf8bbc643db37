/* SPDX-License-Identifier: Apache-2.0 */
/* Sparse files: what they take, and where their data is. */
#include <linux/falloc.h>
#include "tests/unit/fs/volume_t.h"

#define BLOCK ((int64_t)FS_BLOCK)
#define UNITS (FS_BLOCK / 512) /* of st_blocks, in a block */

static uint64_t blocks_at(struct mount *m, struct volume_file *f)
{
    T_OK(volume_flush(f));
    return attr_of(m->v, volume_file_ino(f)).blocks;
}

TEST(a_hole_takes_nothing)
{
    struct pair w = pair_with_file(O_RDWR);
    resize(w.a.v, w.ino, MIB(500));
    assert_int_equal(blocks_at(&w.b, w.f), 0);
    put(w.f, "x", MIB(400));
    assert_int_equal(blocks_at(&w.b, w.f), UNITS);
    put(w.f, "y", MIB(400) + 5);
    assert_int_equal(blocks_at(&w.b, w.f), UNITS);
    put(w.f, "z", GIB(1));
    assert_int_equal(blocks_at(&w.b, w.f), 2 * UNITS);
    pair_end(&w);
}

TEST(a_file_without_holes_takes_its_size)
{
    struct pair w = pair_with_file(O_RDWR);
    put(w.f, "hello", 0);
    assert_int_equal(blocks_at(&w.b, w.f), 1);
    put_many(w.f, 'd', MIB(5), 0);
    put_many(w.f, 'e', MIB(5), MIB(3));
    assert_int_equal(blocks_at(&w.b, w.f), MIB(8) / 512);
    resize(w.b.v, w.ino, MIB(1) + 1);
    assert_int_equal(blocks_at(&w.a, w.f), MIB(1) / 512 + 1);
    pair_end(&w);
}

TEST(what_is_punched_is_given_back)
{
    struct pair w = pair_with_file(O_RDWR);
    put_many(w.f, 'd', MIB(40), 0);
    T_OK(volume_fallocate(w.f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, MIB(1), MIB(30), &root));
    assert_int_equal(blocks_at(&w.b, w.f), MIB(10) / 512);
    put_many(w.f, 'e', MIB(2), MIB(20));
    assert_int_equal(blocks_at(&w.b, w.f), MIB(12) / 512);
    resize(w.a.v, w.ino, MIB(21));
    assert_int_equal(blocks_at(&w.b, w.f), MIB(2) / 512);
    pair_end(&w);
}

TEST(an_append_behind_a_hole_is_counted)
{
    struct pair w = pair_with_file(O_WRONLY | O_APPEND);
    resize(w.a.v, w.ino, MIB(1) + 1);
    put(w.f, "x", 0);
    assert_int_equal(blocks_at(&w.b, w.f), UNITS);
    pair_end(&w);
}

static void uncount(struct mount *m, fs_ino ino, uint64_t counted)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_set64(&t, KEY(key_inode(ino)), INODE_COUNTED, counted);
    T_OK(volume_run(m->v, &t));
}

/* As d97c76f left it. */
TEST(a_file_that_nobody_counted_takes_its_size_until_it_is_changed)
{
    struct pair w = pair_with_file(O_RDWR);
    put(w.f, "x", 0);
    resize(w.a.v, w.ino, MIB(100));
    uncount(&w.a, w.ino, 0);
    assert_int_equal(attr_of(w.b.v, w.ino).blocks, MIB(100) / 512);
    put(w.f, "y", 0);
    assert_int_equal(blocks_at(&w.b, w.f), UNITS);
    pair_end(&w);
}

/* What a crash or a race left. */
TEST(a_wrong_count_comes_right)
{
    struct pair w = pair_with_file(O_RDWR);
    resize(w.a.v, w.ino, MIB(10));
    uncount(&w.a, w.ino, 100);
    for (unsigned i = 0; i < 600 && blocks_at(&w.b, w.f) != UNITS; i++)
        put(w.f, "x", 0);
    assert_int_equal(blocks_at(&w.b, w.f), UNITS);
    pair_end(&w);
}

TEST(data_and_holes_are_found)
{
    struct pair w = pair_with_file(O_RDWR);
    struct volume_file *g;
    put(w.f, "x", 3 * FS_BLOCK + 5);
    put_many(w.f, 'd', 4 * FS_BLOCK, MIB(16) - 2 * FS_BLOCK);
    put(w.f, "x", GIB(900));
    T_OK(volume_flush(w.f));
    g = open_file(w.b.v, w.ino, O_RDONLY);
    assert_int_equal(volume_seek(g, 0, SEEK_HOLE), 0);
    assert_int_equal(volume_seek(g, 0, SEEK_DATA), 3 * BLOCK);
    assert_int_equal(volume_seek(g, 3 * FS_BLOCK + 7, SEEK_DATA), 3 * BLOCK + 7);
    assert_int_equal(volume_seek(g, 3 * FS_BLOCK + 7, SEEK_HOLE), 4 * BLOCK);
    assert_int_equal(volume_seek(g, 4 * FS_BLOCK, SEEK_DATA), (int64_t)MIB(16) - 2 * BLOCK);
    assert_int_equal(volume_seek(g, MIB(16) - 1, SEEK_HOLE), (int64_t)MIB(16) + 2 * BLOCK);
    assert_int_equal(volume_seek(g, MIB(17), SEEK_DATA), GIB(900));
    assert_int_equal(volume_seek(g, GIB(900), SEEK_HOLE), GIB(900) + 1);
    assert_int_equal(volume_seek(g, GIB(900) + 1, SEEK_HOLE), -ENXIO);
    assert_int_equal(volume_seek(g, GIB(900) + 1, SEEK_DATA), -ENXIO);
    assert_int_equal(volume_seek(g, 0, SEEK_END), -EINVAL);
    volume_file_close(g);
    pair_end(&w);
}

TEST(what_is_written_here_is_data_at_once)
{
    struct pair w = pair_with_file(O_RDWR);
    resize(w.a.v, w.ino, MIB(100));
    assert_int_equal(volume_seek(w.f, 0, SEEK_DATA), -ENXIO);
    put(w.f, "x", MIB(50));
    assert_int_equal(volume_seek(w.f, 0, SEEK_DATA), MIB(50));
    assert_int_equal(volume_seek(w.f, MIB(50), SEEK_HOLE), MIB(50) + FS_BLOCK);
    pair_end(&w);
}

TEST(the_end_of_a_full_file_is_found_without_a_search)
{
    struct pair w = pair_with_file(O_RDWR);
    put_many(w.f, 'd', MIB(40), 0);
    T_OK(volume_flush(w.f));
    unsigned reads = fake_reads(w.a.client);
    assert_int_equal(volume_seek(w.f, 0, SEEK_HOLE), MIB(40));
    assert_in_range(fake_reads(w.a.client) - reads, 0, 1);
    pair_end(&w);
}

TEST(a_file_with_holes_is_overwritten_without_reading_its_blocks)
{
    struct pair w = pair_with_file(O_RDWR);
    put_many(w.f, 'd', MIB(2), 0);
    resize(w.a.v, w.ino, MIB(4));
    fake_lose_blocks(w.k, true);
    put_many(w.f, 'e', MIB(3), 0);
    assert_int_equal(blocks_at(&w.b, w.f), MIB(3) / 512);
    pair_end(&w);
}

TEST(a_file_is_cut_within_a_block_without_reading_it)
{
    struct pair w = pair_with_file(O_RDWR);
    put_many(w.f, 'd', MIB(2), 0);
    T_OK(volume_flush(w.f));
    fake_lose_blocks(w.k, true);
    resize(w.a.v, w.ino, MIB(1) + 5);
    resize(w.a.v, w.ino, MIB(2));
    fake_lose_blocks(w.k, false);
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1) + 4), 'd');
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1) + 5), 0);
    pair_end(&w);
}

static struct pair with_lost_inline_block(unsigned block)
{
    static struct key key;
    struct pair w = pair_with_file(O_RDWR);
    put_many(w.f, 'd', MIB(20), 0);
    T_OK(volume_flush(w.f));
    T_OK(volume_sync(w.a.v));
    key = schema_block_key(content_of(w.a.v, w.ino), block, FAKE_SHARDS);
    fake_lose_inline(w.k, key_view(&key));
    return w;
}

TEST(a_file_that_is_cut_within_a_lost_inline_block_is_freed_behind_it)
{
    struct pair w = with_lost_inline_block(2);
    resize(w.a.v, w.ino, 2 * BLOCK + 5);
    assert_int_equal(fake_count_keys(w.k, 'C'), 3);
    pair_end(&w);
}

TEST(a_file_that_is_cut_within_a_lost_inline_block_can_grow_again)
{
    struct pair w = with_lost_inline_block(2);
    resize(w.a.v, w.ino, 2 * BLOCK + 5);
    put(w.f, "x", MIB(1));
    T_OK(volume_flush(w.f));
    assert_int_equal(byte_at(w.b.v, w.ino, 3 * BLOCK - 1), 0);
    pair_end(&w);
}

T_MAIN()
