/* SPDX-License-Identifier: Apache-2.0 */
/* The table of entries is bounded, and never drops what the kernel relies on. */
#include "tests/unit/fs/fuse/kcache/fake_volume.h"

#define FILE_1      ino_make(5, 1, 1)
#define ENTRIES_MAX (BUCKETS * BUCKET_ENTRIES)

static uint64_t look(struct kcache *k, fs_ino ino)
{
    struct volume_attr a = {.ino = ino};
    return attr_cache_grant(k, &a).timeout_ns;
}

static void look_at_many(struct kcache *k)
{
    for (unsigned i = 0; i < 3 * ENTRIES_MAX; i++)
        (void)look(k, ino_make(5, 2, i));
}

static unsigned count_entries(const struct kcache *k)
{
    unsigned n = 0;
    for (unsigned i = 0; i < BUCKETS; i++)
        for (const struct inode_entry *e = k->buckets[i].entries; e; e = e->next)
            n++;
    return n;
}

TEST(the_number_of_entries_is_bounded)
{
    struct kcache *k = fake_begin();
    look_at_many(k);
    assert_in_range(count_entries(k), ENTRIES_MAX / 2, ENTRIES_MAX);
    fake_end(k);
}

TEST(attributes_that_the_kernel_uses_are_invalidated_however_many_inodes_follow)
{
    struct kcache *k = fake_begin();
    while (look(k, FILE_1) == 0)
        fake.now_ns += KERNEL_DELAY_NS;
    look_at_many(k);
    fake_publish(CHANGE_INODE, FILE_1);
    assert_int_equal(fake.notified, 1);
    fake_end(k);
}

TEST(a_name_that_the_kernel_uses_is_waited_for_however_many_inodes_follow)
{
    struct kcache *k = fake_begin();
    const struct cache_name name = {'a', "a", FILE_1, S_IFDIR};
    cache_put_name(fake.cache, cache_ask_name(fake.cache, FS_ROOT, 'a'), fake_group, fake.now_ns,
                   FS_ROOT, &name);
    struct dentry_grant grant = dentry_cache_grant(k, FS_ROOT, "a", FILE_1);
    dentry_cache_sent(k, &grant);
    look_at_many(k);
    fake_recall(KEY(key_dentry(FS_ROOT, 'a', "a")));
    assert_int_equal(fake.slept_ns, DENTRY_TIMEOUT_NS + KERNEL_DELAY_NS);
    fake_end(k);
}

TEST(open_files_exceed_the_bound_until_they_are_closed)
{
    const unsigned n = 2 * ENTRIES_MAX;
    struct kcache *k = fake_begin();
    struct page_handle *files = g_new(struct page_handle, n);
    for (unsigned i = 0; i < n; i++)
        page_cache_open(k, ino_make(5, 3, i), true, &files[i]);
    (void)look(k, FILE_1);
    assert_int_equal(count_entries(k), n + 1);
    for (unsigned i = 0; i < n; i++)
        page_cache_close(&files[i]);
    assert_in_range(count_entries(k), 1, ENTRIES_MAX);
    g_free(files);
    fake_end(k);
}

static bool keeps_pages(struct kcache *k)
{
    struct page_handle h;
    page_cache_open(k, FILE_1, true, &h);
    bool keep = page_cache_may_keep(&h);
    page_cache_flush(&h);
    page_cache_close(&h);
    return keep;
}

TEST(a_stat_of_many_files_does_not_cost_the_pages_of_others)
{
    struct kcache *k = fake_begin();
    assert_false(keeps_pages(k));
    look_at_many(k);
    assert_true(keeps_pages(k));
    fake_end(k);
}

static void change_file(void)
{
    fake.valid.until_ns = 0;
    fake_publish(CHANGE_INODE, FILE_1);
}

static void lose_leases(void)
{
    fake.valid.until_ns = 0;
    fake_forget_group();
}

/* The subscriber has found nothing to invalidate. */
TEST(a_change_right_after_the_volume_was_asked_prevents_the_timeout)
{
    void (*const changes[])(void) = {change_file, lose_leases};
    for (unsigned i = 0; i < ARRAY_LEN(changes); i++) {
        struct kcache *k = fake_begin();
        fake.valid.attr = (struct volume_attr){.ino = FILE_1, .mode = S_IFDIR};
        attr_cache_mkdir(k, &fake.valid.attr);
        fake.on_valid_attr = changes[i];
        assert_int_equal(look(k, FILE_1), 0);
        fake_end(k);
    }
}

T_MAIN()
