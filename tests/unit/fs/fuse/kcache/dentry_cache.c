/* SPDX-License-Identifier: Apache-2.0 */
/* Which names of directories the kernel may cache, and what waits for them. */
#include "tests/unit/fs/fuse/kcache/fake_volume.h"

#define DIR_1 ino_make(5, 1, 1)
#define DIR_2 ino_make(5, 1, 2)
#define DIR_3 ino_make(5, 1, 3)

static struct dentry_grant late; /* a reply that is written while a change waits */
static struct kcache *late_sender;

static void on_sleep(void)
{
    assert_int_equal(cache_name_until(fake.cache, fake.now_ns, DIR_1, 'a', "a", DIR_2), 0);
    if (late_sender)
        dentry_cache_sent(TAKE(late_sender), &late);
}

static struct kcache *begin(void)
{
    struct kcache *k = fake_begin();
    fake.on_sleep = on_sleep;
    return k;
}

/* The name becomes valid in the cache; then the kernel looks it up. */
static struct dentry_grant ask_for(struct kcache *k, fs_ino dir, const char *name, fs_ino ino)
{
    const struct cache_name what = {(uint64_t)*name, name, ino, S_IFDIR};
    cache_put_name(fake.cache, cache_ask_name(fake.cache, dir, what.hash), fake_group, fake.now_ns,
                   dir, &what);
    return dentry_cache_grant(k, dir, name, ino);
}

static struct dentry_grant ask(struct kcache *k, fs_ino dir, const char *name)
{
    return ask_for(k, dir, name, *name == 'a' ? DIR_2 : DIR_3);
}

static uint64_t reply(struct kcache *k, struct dentry_grant grant)
{
    dentry_cache_sent(k, &grant);
    return grant.timeout_ns;
}

static uint64_t look(struct kcache *k, fs_ino dir, const char *name)
{
    return reply(k, ask(k, dir, name));
}

static void change(fs_ino dir, const char *name)
{
    struct cache_write w;
    cache_write_name(fake.cache, fake.now_ns, dir, (uint64_t)*name, name, &w);
    cache_written_name(fake.cache, &w, fake_group, fake.now_ns, NULL);
}

TEST(a_change_of_a_name_waits_until_its_timeout_is_over)
{
    struct kcache *k = begin();
    assert_int_equal(look(k, DIR_1, "a"), DENTRY_TIMEOUT_NS);
    change(DIR_1, "b");
    change(DIR_2, "a");
    assert_int_equal(fake.slept_ns, 0);
    change(DIR_1, "a");
    assert_int_equal(fake.slept_ns, DENTRY_TIMEOUT_NS + KERNEL_DELAY_NS);
    fake_end(k);
}

TEST(the_timeout_ends_before_the_lease_does)
{
    struct kcache *k = begin();
    fake.now_ns += LEASE - KERNEL_DELAY_NS - 10 * MS;
    assert_int_equal(look(k, DIR_1, "a"), 10 * MS);
    fake.now_ns += 10 * MS;
    assert_int_equal(look(k, DIR_1, "b"), 0);
    fake_end(k);
}

TEST(programs_that_move_many_directories_wait_once)
{
    struct kcache *k = begin();
    for (unsigned i = 0; i < 100; i++) {
        (void)look(k, DIR_1, "a");
        change(DIR_1, "a");
    }
    assert_int_equal(fake.slept_ns, DENTRY_TIMEOUT_NS + KERNEL_DELAY_NS);
    fake.now_ns += DENTRY_PAUSE_NS;
    cache_lease(fake.cache, fake_group, fake.now_ns + LEASE);
    assert_int_equal(look(k, DIR_1, "a"), DENTRY_TIMEOUT_NS);
    fake_end(k);
}

TEST(a_recall_of_a_name_its_directory_or_its_shard_waits)
{
    struct key one = key_dentry(DIR_1, 'a', "a"), shard = one, all = one;
    all.n = 11;
    shard.n = 2;
    const struct key *keys[] = {&one, &all, &shard};
    for (unsigned i = 0; i < ARRAY_LEN(keys); i++) {
        struct kcache *k = begin();
        (void)look(k, DIR_1, "a");
        fake_recall(KEY(key_dentry(DIR_2, 'a', "a")));
        assert_int_equal(fake.slept_ns, 0);
        fake_recall(key_view(keys[i]));
        assert_int_equal(fake.slept_ns, DENTRY_TIMEOUT_NS + KERNEL_DELAY_NS);
        fake_end(k);
    }
}

TEST(the_end_of_a_groups_promises_waits_for_all_names)
{
    struct kcache *k = begin();
    (void)look(k, DIR_1, "a");
    fake_forget_group();
    assert_int_equal(fake.slept_ns, DENTRY_TIMEOUT_NS + KERNEL_DELAY_NS);
    fake_end(k);
}

/* Its thread was not scheduled. */
TEST(a_change_waits_for_a_reply_that_is_written_late)
{
    struct kcache *k = begin();
    late = ask(k, DIR_1, "a");
    late_sender = k;
    change(DIR_1, "a");
    assert_true(fake.slept_ns > DENTRY_TIMEOUT_NS + KERNEL_DELAY_NS);
    fake_end(k);
}

TEST(a_directory_has_moved_if_the_kernel_had_another_name_of_it_cached_then)
{
    struct kcache *k = begin();
    (void)look(k, DIR_1, "a");
    assert_true(dentry_cache_moved(k, DIR_1, "b", DIR_2, fake.now_ns));
    assert_false(dentry_cache_moved(k, DIR_1, "a", DIR_2, fake.now_ns));
    assert_false(dentry_cache_moved(k, DIR_1, "b", DIR_1, fake.now_ns));
    assert_false(dentry_cache_moved(k, DIR_1, "b", DIR_2,
                                    fake.now_ns + DENTRY_TIMEOUT_NS + KERNEL_DELAY_NS));
    fake_end(k);
}

TEST(a_directory_has_still_moved_after_its_new_name_got_a_timeout)
{
    struct kcache *k = begin();
    uint64_t then_ns = fake.now_ns;
    (void)look(k, DIR_1, "a");
    assert_int_equal(reply(k, ask_for(k, DIR_1, "b", DIR_2)), 0);
    fake.now_ns += DENTRY_TIMEOUT_NS + KERNEL_DELAY_NS;
    assert_int_equal(reply(k, ask_for(k, DIR_1, "b", DIR_2)), DENTRY_TIMEOUT_NS);
    assert_true(dentry_cache_moved(k, DIR_1, "b", DIR_2, then_ns));
    assert_false(dentry_cache_moved(k, DIR_1, "b", DIR_2, fake.now_ns));
    fake_end(k);
}

TEST(the_number_of_names_in_use_is_bounded)
{
    struct kcache *k = begin();
    unsigned n = 0;
    while (n < 2000 && reply(k, ask_for(k, ino_make(5, 2, n), "a", ino_make(5, 3, n))))
        n++;
    assert_int_equal(n, 1024);
    fake.now_ns += DENTRY_TIMEOUT_NS + KERNEL_DELAY_NS;
    assert_int_equal(look(k, DIR_1, "a"), DENTRY_TIMEOUT_NS);
    fake_end(k);
}

T_MAIN()
