/* SPDX-License-Identifier: Apache-2.0 */
/* Which replies hide a new mtime from the kernel. */
#include "fs/fuse/base/linux_version.h"
#include "tests/unit/fs/fuse/kcache/fake_volume.h"

#define INO    7
#define THREAD 100
#define SIZE   FS_BLOCK
#define PAGES  (SIZE / KIB(4))
#define OLD_NS 1

static struct kcache *k;
static struct page_handle file;

static bool masks(enum attr_reply kind)
{
    struct volume_attr a = fake.valid.attr;
    return mtime_mask_apply(k, kind, THREAD, &a);
}

static void write_at(uint32_t thread, uint64_t off, uint64_t n)
{
    mtime_mask_wrote(&file, thread, off, n);
    fake.valid.attr.size = MAX(fake.valid.attr.size, off + n);
    fake.valid.attr.mtime_ns++;
}

static void look_up(void)
{
    k = fake_begin();
    k->masks_mtime = true;
    fake.valid.attr = (struct volume_attr){
        .ino = INO, .mode = S_IFREG | 0644, .nlink = 1, .size = SIZE, .mtime_ns = OLD_NS};
    mtime_mask_record(k, INO, REPLY_UNSEEN, &fake.valid.attr);
}

static void open_read_and_write(void)
{
    struct eof_io io;
    page_cache_open(k, INO, true, &file);
    page_cache_read_begin(&file, &io, THREAD, 0, SIZE);
    page_cache_read_end(&file, &io, SIZE);
    write_at(THREAD, 0, 1);
}

static void begin(void)
{
    look_up();
    open_read_and_write();
}

static void end(void)
{
    page_cache_close(&file);
    fake_end(k);
}

TEST(an_untested_kernel_gets_the_true_mtime)
{
    assert_false(mtime_mask_is_supported(0));
    assert_false(mtime_mask_is_supported(LINUX_VERSION(5, 19)));
    assert_true(mtime_mask_is_supported(LINUX_VERSION(6, 12)));
    assert_false(mtime_mask_is_supported(LINUX_VERSION(99, 0)));
}

TEST(a_read_gets_the_old_mtime)
{
    begin();
    struct volume_attr a = fake.valid.attr;
    assert_true(mtime_mask_apply(k, REPLY_UNSEEN, THREAD, &a));
    assert_int_equal(a.mtime_ns, OLD_NS);
    assert_int_equal(fake.notified, 0);
    end();
}

TEST(a_stat_gets_the_true_mtime_after_an_invalidation)
{
    begin();
    struct volume_attr a = fake.valid.attr;
    assert_true(mtime_mask_apply(k, REPLY_STAT, THREAD, &a));
    assert_int_equal(a.mtime_ns, OLD_NS + 1);
    assert_int_equal(fake.notified, 1);
    end();
}

TEST(a_reply_that_is_newer_than_the_pages_is_not_masked)
{
    begin();
    fake.valid.attr.data_version++;
    assert_false(masks(REPLY_UNSEEN) || masks(REPLY_STAT));
    end();
}

TEST(nothing_is_masked_during_or_after_a_direct_overwrite)
{
    struct eof_io io;
    begin();
    page_cache_direct_begin(&file, &io, 0, 1);
    assert_false(masks(REPLY_STAT));
    page_cache_direct_end(&file, &io, 1, false);
    assert_false(masks(REPLY_STAT));
    end();
}

TEST(nothing_is_masked_after_a_loss_even_if_the_pages_are_new)
{
    begin();
    struct page_handle first = file;
    fake_publish(CHANGE_ROLLED_BACK, INO);
    invalidate_stale_pages(k, INO);
    open_read_and_write();
    assert_false(masks(REPLY_UNSEEN));
    page_cache_close(&first);
    end();
}

TEST(nothing_is_masked_beside_an_alias)
{
    begin();
    mtime_mask_record(k, INO + 1, REPLY_UNSEEN, &fake.valid.attr);
    assert_false(masks(REPLY_UNSEEN));
    end();
}

TEST(no_reply_is_discarded_without_a_lease)
{
    begin();
    fake.valid.until_ns = 0;
    assert_false(masks(REPLY_STAT));
    end();
}

TEST(no_reply_is_discarded_once_the_mode_has_changed)
{
    begin();
    fake.valid.attr.mode = S_IFREG | 0600;
    assert_false(masks(REPLY_STAT));
    assert_true(masks(REPLY_UNSEEN));
    assert_false(masks(REPLY_STAT));
    end();
}

TEST(no_reply_is_discarded_if_the_owner_changed_during_the_open)
{
    look_up();
    fake.valid.attr.uid++;
    mtime_mask_record(k, INO, REPLY_STAT, &fake.valid.attr);
    open_read_and_write();
    assert_false(masks(REPLY_STAT));
    end();
}

TEST(no_reply_is_discarded_if_the_file_grew_during_the_open)
{
    look_up();
    fake.valid.attr.size++;
    open_read_and_write();
    assert_false(masks(REPLY_STAT));
    end();
}

TEST(no_reply_is_discarded_until_a_writer_has_raised_the_size)
{
    begin();
    write_at(THREAD, SIZE, 1);
    assert_true(masks(REPLY_STAT));
    write_at(THREAD + 1, SIZE, 2);
    assert_false(masks(REPLY_STAT));
    fake.now_ns += KERNEL_DELAY_NS;
    assert_true(masks(REPLY_STAT));
    end();
}

TEST(a_hole_in_the_last_page_drops_the_pages)
{
    begin();
    write_at(THREAD, SIZE, 1);
    write_at(THREAD, SIZE + 10, 1);
    assert_false(masks(REPLY_UNSEEN));
    end();
}

TEST(each_write_allows_four_replies_for_each_fetched_page)
{
    begin();
    for (unsigned writes = 0; writes < 2; writes++) {
        for (unsigned i = 0; i < 4 * SIZE / KIB(4); i++)
            assert_true(masks(REPLY_UNSEEN));
        assert_false(masks(REPLY_UNSEEN));
        write_at(THREAD, 0, 1);
    }
    end();
}

/* How many replies are masked, beginning so long after a write. */
static unsigned masked_after(unsigned seconds)
{
    unsigned n = 0;
    write_at(THREAD, 0, 1);
    fake.now_ns += seconds * UINT64_C(1000000000);
    while (masks(REPLY_UNSEEN))
        n++;
    return n;
}

TEST(two_seconds_after_a_write_only_one_reply_is_allowed_for_four_pages)
{
    begin();
    assert_int_equal(masked_after(1), 4 * PAGES);
    assert_int_equal(masked_after(2), PAGES / 4 + 1);
    end();
}

TEST(a_mask_ends_early_only_once_a_minute)
{
    begin();
    assert_int_equal(masked_after(2), PAGES / 4 + 1);
    assert_int_equal(masked_after(58), 4 * PAGES);
    assert_int_equal(masked_after(2), PAGES / 4 + 1);
    end();
}

static bool has_timeout_after_expiry(void)
{
    (void)masked_after(2);
    struct volume_attr a = fake.valid.attr;
    fake.valid.until_ns = UINT64_MAX;
    return attr_cache_grant(k, &a).timeout_ns > 0;
}

TEST(the_reply_after_an_early_end_has_a_timeout)
{
    begin();
    assert_true(has_timeout_after_expiry());
    end();
}

TEST(it_has_none_if_the_kernel_may_have_an_old_mode)
{
    begin();
    fake.valid.attr.mode = S_IFREG | 0600;
    assert_false(has_timeout_after_expiry());
    end();
}

TEST(replies_before_a_masked_one_earn_no_timeout)
{
    begin();
    struct volume_attr a = fake.valid.attr;
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(attr_cache_grant(k, &a).timeout_ns, 0);
        assert_true(masks(REPLY_STAT));
        fake.now_ns += KERNEL_DELAY_NS;
    }
    end();
}

T_MAIN()
