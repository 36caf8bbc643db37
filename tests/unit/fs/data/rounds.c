/* SPDX-License-Identifier: Apache-2.0 */
/* How often large and sparse files wait for the network: requests that are in flight together count
 * as one round. */
#include "tests/unit/fs/volume_t.h"

#define BUFFER ((uint64_t)EXTENTS_MAX * FS_BLOCK)
#define SPARSE MIB(240)

/* Only the test's thread flushes, and its buffer may be as large as it can get. */
static struct pair with_file(void)
{
    mounts_writeback = WRITEBACK_NONE;
    struct pair w = patient_pair();
    w.a.v->data->buffer_inode_max = 2 * BUFFER + MIB(1);
    w.a.v->data->buffer_total_max = 4 * BUFFER;
    w.f = create_file(w.a.v, "f", O_RDWR);
    w.ino = volume_file_ino(w.f);
    return w;
}

static unsigned rounds_of_fsync(struct pair *w)
{
    unsigned before = fake_rounds(w->a.client);
    T_OK(volume_fsync(w->f));
    return fake_rounds(w->a.client) - before;
}

static unsigned rounds_of_resize(struct pair *w, uint64_t size)
{
    unsigned before = fake_rounds(w->a.client);
    resize(w->a.v, w->ino, size);
    return fake_rounds(w->a.client) - before;
}

/* A byte in the first stripe, and `hi` at SPARSE. */
static struct pair with_sparse_file(void)
{
    struct pair w = with_file();
    put(w.f, "a", MIB(1));
    put(w.f, "z", SPARSE - 1);
    resize(w.a.v, w.ino, SPARSE - MIB(1));
    return w;
}

TEST(all_blocks_of_a_full_buffer_are_in_flight_together)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = with_file();
    put_many(w.f, 'x', BUFFER - FS_BLOCK, FS_STRIPE - MIB(1) - FS_BLOCK);
    assert_int_equal(rounds_of_fsync(&w), 3); /* `hi`, the blocks, the size */
    pair_end(&w);
}

TEST(a_file_that_grows_by_full_buffers_needs_no_round_for_hi)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = with_file();
    for (uint64_t off = 0; off < 6 * BUFFER; off += BUFFER - FS_BLOCK) {
        put_many(w.f, 'x', BUFFER - FS_BLOCK, off);
        w.a.v->data->buffer_inode_max = BUFFER;
        unsigned rounds = rounds_of_fsync(&w);
        w.a.v->data->buffer_inode_max = 2 * BUFFER + MIB(1);
        if (off > FS_STRIPE)
            assert_int_equal(rounds, 2);
    }
    pair_end(&w);
}

TEST(cutting_off_a_hole_takes_one_round_for_all_its_stripes)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = with_sparse_file();
    /* The size, the search for blocks behind it, counting those before it, and the count. */
    assert_int_equal(rounds_of_resize(&w, SPARSE / 2), 4);
    assert_int_equal(attr_of(w.b.v, w.ino).blocks, FS_BLOCK / 512);
    pair_end(&w);
}

TEST(growing_over_a_hole_takes_one_round_for_all_its_stripes)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = with_sparse_file();
    resize(w.a.v, w.ino, MIB(2));
    assert_int_equal(rounds_of_resize(&w, SPARSE), 2);
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1)), 'a');
    assert_int_equal(byte_at(w.b.v, w.ino, SPARSE - 1), 0);
    pair_end(&w);
}

TEST(so_does_a_write_behind_a_hole)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = with_sparse_file();
    resize(w.a.v, w.ino, MIB(2));
    put(w.f, "y", SPARSE - 2);
    assert_int_equal(rounds_of_fsync(&w), 2);
    pair_end(&w);
}

TEST(blocks_among_the_holes_are_found_and_freed)
{
    struct pair w = with_sparse_file();
    put(w.f, "m", SPARSE / 2);
    resize(w.a.v, w.ino, MIB(2));
    assert_int_equal(fake_count_keys(w.k, 'C'), 1);
    resize(w.a.v, w.ino, SPARSE);
    assert_int_equal(byte_at(w.b.v, w.ino, SPARSE / 2), 0);
    pair_end(&w);
}

TEST(small_writes_in_one_stripe_share_requests_and_are_all_counted)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    const unsigned blocks = TXN_READS_MAX + 10;
    struct pair w = with_file();
    put(w.f, "z", 2 * FS_STRIPE);
    T_OK(volume_fsync(w.f));
    for (uint64_t i = 0; i < blocks; i++) {
        put_many(w.f, 'x', KIB(2), FS_STRIPE + 3 * i * FS_BLOCK);
        put_many(w.f, 'y', KIB(2), FS_STRIPE + 3 * i * FS_BLOCK + KIB(32));
    }
    unsigned before = fake_writes(w.a.client);
    T_OK(volume_fsync(w.f));
    assert_int_equal(fake_writes(w.a.client) - before, 3); /* two for the blocks, and the inode */
    assert_int_equal(attr_of(w.b.v, w.ino).blocks, (blocks + 1) * FS_BLOCK / 512);
    pair_end(&w);
}

T_MAIN()
