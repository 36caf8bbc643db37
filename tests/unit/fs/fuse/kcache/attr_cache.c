/* SPDX-License-Identifier: Apache-2.0 */
/* Which attributes the kernel may cache, and when they are invalidated. */
#include "tests/unit/fs/fuse/kcache/fake_volume.h"

#define FILE_1 ino_make(5, 1, 1)
#define FILE_2 ino_make(5, 1, 2)

/* A GETATTR; returns its timeout. */
static uint64_t look(struct kcache *k, fs_ino ino)
{
    struct volume_attr a = {.ino = ino};
    struct attr_grant grant = attr_cache_grant(k, &a);
    attr_cache_sent(k, &grant);
    return grant.timeout_ns;
}

/* Repeats that until there is a timeout. */
static void cache_in_kernel(struct kcache *k, fs_ino ino)
{
    for (unsigned i = 0; i < 10 && look(k, ino) == 0; i++) {
        fake.now_ns += KERNEL_DELAY_NS;
        fake.valid.until_ns = fake.now_ns + fake.suspended_ns + LEASE;
    }
    assert_true(look(k, ino) > 0);
}

TEST(attributes_get_a_timeout_once_they_were_repeated_twice_since_the_last_change)
{
    struct kcache *k = fake_begin();
    assert_true(look(k, FILE_1) == 0);
    assert_true(look(k, FILE_1) == 0);
    fake.now_ns += KERNEL_DELAY_NS;
    assert_true(look(k, FILE_1) == 0);
    fake.now_ns += KERNEL_DELAY_NS;
    assert_true(look(k, FILE_1) > 0);
    fake.valid.stamp++; /* new attributes, without an event */
    fake.now_ns += 2 * ATTR_TIMEOUT_NS;
    fake.valid.until_ns = fake.now_ns + LEASE;
    assert_true(look(k, FILE_1) == 0);
    fake_end(k);
}

TEST(the_timeout_ends_before_the_lease_does)
{
    struct kcache *k = fake_begin();
    cache_in_kernel(k, FILE_1);
    fake.valid.until_ns = fake.now_ns + KERNEL_DELAY_NS + 100 * MS;
    assert_true(look(k, FILE_1) <= 100 * MS);
    fake.valid.until_ns = fake.now_ns + KERNEL_DELAY_NS;
    assert_true(look(k, FILE_1) == 0);
    fake_end(k);
}

TEST(a_change_invalidates_the_inode_if_the_kernel_has_it_cached)
{
    struct kcache *k = fake_begin();
    cache_in_kernel(k, FILE_1);
    fake_publish(CHANGE_INODE, FILE_2);
    assert_int_equal(fake.notified, 0);
    fake_publish(CHANGE_INODE, FILE_1);
    assert_int_equal(fake.notified, 1);
    fake_publish(CHANGE_INODE, FILE_1);
    assert_int_equal(fake.notified, 1);
    assert_true(look(k, FILE_1) == 0);
    fake_end(k);
}

TEST(a_directory_gets_a_timeout_at_once_after_a_change_that_left_its_stamp)
{
    struct kcache *k = fake_begin();
    fake.valid.attr.mode = S_IFDIR;
    cache_in_kernel(k, FILE_1);
    for (unsigned n = 1; n <= 3; n++) {
        fake_publish(CHANGE_INODE, FILE_1);
        assert_int_equal(fake.notified, n);
        assert_true(look(k, FILE_1) > 0);
    }
    fake_publish(CHANGE_INODE, FILE_1);
    fake.valid.stamp++;
    assert_true(look(k, FILE_1) == 0);
    fake_end(k);
}

TEST(a_directory_created_here_gets_a_timeout_at_once_and_is_settled_later)
{
    struct kcache *k = fake_begin();
    struct volume_attr a = fake.valid.attr = (struct volume_attr){.ino = FILE_1, .mode = S_IFDIR};
    attr_cache_mkdir(k, &a);
    struct attr_grant grant = attr_cache_grant(k, &a);
    assert_true(grant.timeout_ns > 0 && !grant.settled);
    fake.now_ns += 2 * KERNEL_DELAY_NS;
    assert_true(attr_cache_grant(k, &a).settled);
    fake_end(k);
}

TEST(a_directory_that_has_changed_since_its_creation_gets_no_timeout_at_once)
{
    struct kcache *k = fake_begin();
    struct volume_attr a = fake.valid.attr = (struct volume_attr){.ino = FILE_1, .mode = S_IFDIR};
    fake.valid.attr.ctime_ns++;
    attr_cache_mkdir(k, &a);
    assert_true(look(k, FILE_1) == 0);
    fake_end(k);
}

static void expect_invalid_in_cache(void)
{
    struct inode row;
    assert_int_equal(cache_inode(fake.cache, fake.now_ns, FILE_1, NULL, &row), CACHED_HINT);
}

TEST(a_recall_reaches_the_cache_before_the_kernel)
{
    struct kcache *k = fake_begin();
    struct inode row = {.ino = FILE_1};
    cache_put_inode(fake.cache, cache_ask_inode(fake.cache, FILE_1), fake_group, fake.now_ns, &row);
    cache_in_kernel(k, FILE_1);
    assert_int_equal(cache_inode(fake.cache, fake.now_ns, FILE_1, NULL, &row), CACHED_VALID);
    fake.on_notify = expect_invalid_in_cache;
    fake_recall(KEY(key_inode(FILE_1)));
    assert_int_equal(fake.notified, 1);
    fake_end(k);
}

/* The reply to a LOOKUP that creates it may be in flight, and would be applied. */
TEST(an_inode_that_the_kernel_does_not_have_yet_is_invalidated_again)
{
    struct kcache *k = fake_begin();
    cache_in_kernel(k, FILE_1);
    fake.unknown = 3;
    fake_recall(KEY(key_inode(FILE_1)));
    assert_int_equal(fake.notified, 1);
    fake_end(k);
}

TEST(an_inode_that_the_kernel_never_gets_does_not_block_a_recall)
{
    struct kcache *k = fake_begin();
    cache_in_kernel(k, FILE_1);
    fake.unknown = UINT_MAX;
    fake_recall(KEY(key_inode(FILE_1)));
    assert_int_equal(fake.notified, 0);
    fake_end(k);
}

TEST(a_delayed_reply_is_invalidated)
{
    struct kcache *k = fake_begin();
    struct volume_attr a = {.ino = FILE_1};
    cache_in_kernel(k, FILE_1);
    struct attr_grant grant = attr_cache_grant(k, &a);
    assert_true(grant.timeout_ns > 0);
    fake_recall(KEY(key_inode(FILE_1)));
    fake.now_ns += 2 * KERNEL_DELAY_NS;
    attr_cache_sent(k, &grant);
    assert_int_equal(fake.notified, 2);
    fake_end(k);
}

TEST(losing_a_groups_promises_invalidates_every_inode)
{
    struct kcache *k = fake_begin();
    cache_in_kernel(k, FILE_1);
    cache_in_kernel(k, FILE_2);
    assert_true(look(k, FILE_1) > 0);
    fake_forget_group();
    assert_int_equal(fake.notified, 2);
    fake_end(k);
}

/* The kernel's timeouts did not run meanwhile. */
TEST(after_a_suspend_the_next_reply_invalidates_everything)
{
    struct kcache *k = fake_begin();
    cache_in_kernel(k, FILE_1);
    fake.suspended_ns += 1000 * MS;
    fake.valid.until_ns = 0;
    assert_true(look(k, FILE_2) == 0);
    assert_int_equal(fake.notified, 1);
    fake_end(k);
}

TEST(after_a_suspend_the_next_lease_invalidates_everything)
{
    struct kcache *k = fake_begin();
    cache_in_kernel(k, FILE_1);
    fake.suspended_ns += 1000 * MS;
    cache_listener(fake.cache)->lease(fake.cache, fake_group, UINT64_MAX);
    assert_int_equal(fake.notified, 1);
    fake_end(k);
}

/* A LOOKUP of a new name leaves the kernel an ACL that it had read before. */
TEST(lookups_alone_earn_no_timeout)
{
    struct kcache *k = fake_begin();
    struct volume_attr a = {.ino = FILE_1};
    assert_true(look(k, FILE_1) == 0);
    for (unsigned i = 0; i < 3; i++) {
        fake.now_ns += KERNEL_DELAY_NS;
        assert_true(attr_cache_grant_lookup(k, &a).timeout_ns == 0);
    }
    assert_true(look(k, FILE_1) > 0);
    assert_true(attr_cache_grant_lookup(k, &a).timeout_ns > 0);
    fake_end(k);
}

/* A LOOKUP; first: the kernel does not have the inode. */
static struct attr_grant look_up(struct kcache *k, fs_ino ino, bool first)
{
    struct volume_attr a = {.ino = ino};
    fake.one_ref = first;
    struct attr_grant grant = attr_cache_grant_lookup(k, &a);
    attr_cache_sent(k, &grant);
    return grant;
}

TEST(a_new_inode_gets_timeouts_from_the_first_getattr_until_it_changes)
{
    struct kcache *k = fake_begin();
    fake.valid.attr.mode = S_IFDIR;
    look_up(k, FILE_1, true);
    assert_true(look(k, FILE_1) > 0);
    assert_true(look_up(k, FILE_1, false).timeout_ns > 0);
    fake_publish(CHANGE_INODE, FILE_1);
    assert_int_equal(fake.notified, 1);
    assert_true(look(k, FILE_1) == 0);
    fake_end(k);
}

TEST(a_recall_does_not_wait_for_an_inode_that_the_kernel_is_creating)
{
    struct kcache *k = fake_begin();
    assert_true(look_up(k, FILE_1, true).timeout_ns == 0);
    assert_true(look_up(k, FILE_1, false).timeout_ns == 0);
    fake.unknown = UINT_MAX;
    fake_recall(KEY(key_inode(FILE_1)));
    assert_int_equal(fake.slept_ns, 0);
    assert_true(look(k, FILE_1) == 0);
    fake_end(k);
}

TEST(a_recall_does_not_wait_for_an_inode_that_the_kernel_has_forgotten)
{
    struct kcache *k = fake_begin();
    cache_in_kernel(k, FILE_1);
    fake.unknown = UINT_MAX;
    fake.forgotten = true;
    fake_recall(KEY(key_inode(FILE_1)));
    assert_int_equal(fake.slept_ns, 0);
    fake_end(k);
}

TEST(a_name_waits_for_three_replies_even_after_an_early_timeout)
{
    struct kcache *k = fake_begin();
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(look_up(k, FILE_1, i == 0).settled, i == 2);
        assert_true(look(k, FILE_1) > 0);
        fake.now_ns += 2 * KERNEL_DELAY_NS;
    }
    fake_end(k);
}

TEST(a_fast_walk_does_not_evict_the_entry_of_a_file_with_pages)
{
    struct kcache *k = fake_begin();
    struct bucket *b = bucket_lock(k, FILE_1);
    entry_get(b, FILE_1, false)->pages.known = true;
    bucket_unlock(b);
    for (unsigned i = 0; i < 2 * BUCKETS * BUCKET_ENTRIES; i++) {
        look_up(k, ino_make(5, 2, i), true);
        look(k, ino_make(5, 2, i));
    }
    assert_non_null(entry_find(bucket_lock(k, FILE_1), FILE_1));
    bucket_unlock(b);
    fake_end(k);
}

TEST(an_early_timeout_that_is_applied_late_is_still_invalidated)
{
    struct kcache *k = fake_begin();
    look_up(k, FILE_1, true);
    const uint64_t timeout_ns = look(k, FILE_1);
    fake.now_ns += 4 * KERNEL_DELAY_NS + timeout_ns;
    fake_recall(KEY(key_inode(FILE_1)));
    assert_int_equal(fake.notified, 1);
    fake_end(k);
}

static void look_up_new_inodes(struct kcache *k, uint64_t step_ns)
{
    for (unsigned i = 0; i < 32; i++) {
        fake.now_ns += step_ns;
        fake.valid.until_ns = fake.now_ns + LEASE;
        look_up(k, ino_make(5, 3, i), true);
    }
}

/* A reply that is written after the lease has ended could not be revoked. */
TEST(even_a_walk_gets_no_timeout_from_the_lookup_that_creates_an_inode)
{
    struct kcache *k = fake_begin();
    look_up_new_inodes(k, 0);
    assert_true(look_up(k, FILE_1, true).timeout_ns == 0);
    fake_end(k);
}

TEST(the_eighth_lookup_settles_a_name_only_during_a_walk)
{
    for (unsigned walks = 0; walks < 2; walks++) {
        struct kcache *k = fake_begin();
        look_up_new_inodes(k, walks ? 0 : 10 * MS);
        for (unsigned i = 1; i <= 8; i++) {
            assert_int_equal(look_up(k, FILE_2, i == 1).settled, walks && i == 8);
            look(k, FILE_2);
        }
        fake_end(k);
    }
}

T_MAIN()
