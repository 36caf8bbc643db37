/* SPDX-License-Identifier: Apache-2.0 */
/* Blocks of a large file that another mount changes. */
#include "fs/coherence.h"

#include "tests/lib/t.h"
#include "tests/unit/fs/volume_t.h"

#define SIZE (3 * FS_STRIPE)

static struct pair begin(void)
{
    struct pair w = pair_with_file(O_RDWR);
    resize(w.a.v, w.ino, SIZE);
    return w;
}

TEST(a_changed_block_ends_the_lease_before_the_version_goes_up)
{
    struct pair w = begin();
    struct block_lease *h = block_lease_create(w.b.v, w.ino, SIZE);
    assert_true(block_lease_is_valid(w.b.v, h));
    struct txn t CLEANUP(txn_finish) = {0};
    uint64_t block = 2 * BLOCKS_PER_STRIPE;
    txn_put(&t,
            KEY(key_block(schema_block_shard(content_of(w.a.v, w.ino), block, w.a.v->shards), w.ino,
                          (uint32_t)block)),
            bytes_of("text", 4));
    T_OK(volume_run(w.a.v, &t));
    assert_false(block_lease_is_valid(w.b.v, h));
    block_lease_destroy(h);
    pair_end(&w);
}

TEST(blocks_of_other_files_may_change)
{
    struct pair w = begin();
    struct block_lease *h = block_lease_create(w.b.v, w.ino, SIZE);
    struct volume_file *f = create_file(w.a.v, "other", O_RDWR);
    put_many(f, 'x', MIB(1), 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_true(block_lease_is_valid(w.b.v, h));
    block_lease_destroy(h);
    pair_end(&w);
}

TEST(a_new_leader_has_promised_nothing_of_the_blocks)
{
    struct pair w = begin();
    struct block_lease *h = block_lease_create(w.b.v, w.ino, SIZE);
    fake_elect(w.k);
    assert_false(block_lease_is_valid(w.b.v, h));
    block_lease_destroy(h);
    pair_end(&w);
}

TEST(without_promises_there_is_no_lease)
{
    struct pair w = pair_unpromised();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    assert_null(block_lease_create(w.b.v, ino, SIZE));
    pair_end(&w);
}

TEST(blocks_that_cannot_be_read_get_a_lease)
{
    struct pair w = begin();
    fake_lose_blocks(w.k, true);
    struct block_lease *h = block_lease_create(w.b.v, w.ino, SIZE);
    assert_non_null(h);
    block_lease_destroy(h);
    pair_end(&w);
}

static unsigned reads_for_a_huge_lease(const struct pair *w)
{
    (void)attr_of(w->b.v, w->ino);
    const unsigned before = fake_reads(w->b.client);
    struct block_lease *h = block_lease_create(w->b.v, w->ino, FS_FILE_MAX);
    assert_non_null(h);
    block_lease_destroy(h);
    return fake_reads(w->b.client) - before;
}

TEST(the_lease_of_a_huge_file_takes_one_request_for_each_group)
{
    struct pair w = begin();
    assert_int_equal(reads_for_a_huge_lease(&w), 2);
    pair_end(&w);
}

TEST(the_lease_of_a_huge_file_covers_every_shard)
{
    struct pair w = begin();
    for (unsigned shard = 0; shard < FAKE_SHARDS; shard++) {
        struct block_lease *h = block_lease_create(w.b.v, w.ino, FS_FILE_MAX);
        struct txn t CLEANUP(txn_finish) = {0};
        txn_put(&t, KEY(key_block(shard, w.ino, 99 * BLOCKS_PER_STRIPE)), bytes_str("text"));
        T_OK(volume_run(w.a.v, &t));
        assert_false(block_lease_is_valid(w.b.v, h));
        block_lease_destroy(h);
    }
    pair_end(&w);
}

TEST(after_a_timeout_one_lease_asks_each_shard_alone)
{
    struct pair w = begin();
    fake_silence(w.k, true);
    assert_null(block_lease_create(w.b.v, w.ino, FS_FILE_MAX));
    fake_silence(w.k, false);
    assert_int_equal(reads_for_a_huge_lease(&w), FAKE_SHARDS);
    assert_int_equal(reads_for_a_huge_lease(&w), 2);
    pair_end(&w);
}

T_MAIN()
