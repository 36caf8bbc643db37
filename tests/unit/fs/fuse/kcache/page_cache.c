/* SPDX-License-Identifier: Apache-2.0 */
/* Whether an open may keep the pages of a file. */
#include "tests/unit/fs/fuse/kcache/fake_volume.h"

#define FILE_1 ino_make(5, 1, 1)

static struct kcache *begin(void)
{
    struct kcache *k = fake_begin();
    fake.valid.attr = (struct volume_attr){.size = 100, .data_version = 7, .mtime_ns = 1};
    return k;
}

static bool open_keeps(struct kcache *k, struct page_handle *ret)
{
    page_cache_open(k, FILE_1, true, ret);
    return page_cache_may_keep(ret);
}

static void read_and_close(struct page_handle *h)
{
    struct eof_io io;
    page_cache_read_begin(h, &io, 1, 0, 1);
    page_cache_read_end(h, &io, 1);
    page_cache_close(h);
}

static bool kept(struct kcache *k)
{
    struct page_handle h;
    bool keep = open_keeps(k, &h);
    read_and_close(&h);
    return keep;
}

TEST(pages_are_kept_as_long_as_the_data_has_the_same_version)
{
    struct kcache *k = begin();
    assert_false(kept(k));
    assert_true(kept(k));
    fake.valid.attr.mtime_ns++; /* touch */
    assert_true(kept(k));
    fake.valid.attr.data_version++; /* other data, and `touch -r` */
    fake.valid.attr.mtime_ns--;
    assert_false(kept(k));
    assert_true(kept(k));
    fake_end(k);
}

TEST(no_pages_are_kept_without_valid_attributes)
{
    struct kcache *k = begin();
    assert_false(kept(k));
    fake.valid.until_ns = 0;
    assert_false(kept(k));
    fake.valid.until_ns = UINT64_MAX;
    assert_true(kept(k));
    fake_end(k);
}

/* What is written here may be lost before the cluster has it. */
TEST(a_change_by_this_mount_makes_the_next_open_drop_the_pages)
{
    const enum change_kind kinds[] = {CHANGE_DATA, CHANGE_INODE};
    for (unsigned i = 0; i < ARRAY_LEN(kinds); i++) {
        struct kcache *k = begin();
        struct page_handle h;
        assert_false(kept(k));
        fake_publish(kinds[i], FILE_1);
        assert_false(open_keeps(k, &h));
        fake_publish(kinds[i], FILE_1);
        read_and_close(&h);
        assert_false(kept(k));
        fake_end(k);
    }
}

TEST(a_recall_that_leaves_the_data_version_leaves_the_pages)
{
    struct kcache *k = begin();
    assert_false(kept(k));
    fake_recall(KEY(key_inode(FILE_1)));
    assert_true(kept(k));
    fake_end(k);
}

TEST(an_open_does_not_rely_on_another_whose_reply_is_in_flight)
{
    struct kcache *k = begin();
    struct page_handle first, second;
    assert_false(open_keeps(k, &first));
    assert_false(open_keeps(k, &second));
    read_and_close(&second);
    assert_true(kept(k));
    page_cache_close(&first);
    fake_end(k);
}

/* Its blocks change one after the other, and then the version. */
TEST(pages_of_a_large_file_are_kept_while_no_block_changes)
{
    struct kcache *k = begin();
    fake.valid.attr.size = FS_INODE_STRIPE + 1;
    fake.grants_block_leases = false;
    assert_false(kept(k));
    assert_false(kept(k));
    fake.grants_block_leases = true;
    assert_false(kept(k));
    assert_true(kept(k));
    fake.blocks_version++;
    assert_false(kept(k));
    assert_true(kept(k));
    fake.valid.attr.data_version++;
    assert_false(kept(k));
    assert_true(kept(k));
    fake_end(k);
}

TEST(pages_of_a_huge_file_are_kept_between_its_changes)
{
    struct kcache *k = begin();
    fake.valid.attr.size = FS_FILE_MAX;
    fake.grants_block_leases = true;
    for (unsigned i = 0; i < 5; i++, fake.blocks_version++) {
        assert_false(kept(k));
        assert_true(kept(k));
    }
    fake_end(k);
}

TEST(after_three_recalled_leases_a_huge_file_gets_none_for_ten_seconds)
{
    struct kcache *k = begin();
    fake.valid.attr.size = FS_FILE_MAX;
    fake.grants_block_leases = true;
    fake.valid.until_ns = UINT64_MAX;
    for (unsigned i = 0; i < 3; i++, fake.blocks_version++)
        assert_false(kept(k));
    assert_false(kept(k));
    assert_false(kept(k));
    fake.now_ns += 10000 * MS;
    assert_false(kept(k));
    assert_true(kept(k));
    fake_end(k);
}

T_MAIN()
