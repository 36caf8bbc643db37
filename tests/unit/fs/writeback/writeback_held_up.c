/* SPDX-License-Identifier: Apache-2.0 */
/* When a mount tells the leaders that it waits for the cluster (fs/writeback/held_up.c). */
#include "tests/unit/fs/writeback/writeback_t.h"

#define HEALTHY 0                 /* a shard of the group that always answers */
#define SILENT  (FAKE_SHARDS - 1) /* one of the group that fake_silence stops */

static bool is_in_group_of(const struct pair *p, fs_ino ino, unsigned shard)
{
    return client_group(p->a.client, (uint16_t)ino_shard(ino)) ==
           client_group(p->a.client, (uint16_t)shard);
}

/* b makes a directory in that shard's group, and a takes it. */
static fs_ino hold_directory(struct pair *p, unsigned shard)
{
    static unsigned made;
    fs_ino dir;
    do
        dir = make_dir(p->b.v, FS_ROOT, numbered(++made));
    while (!is_in_group_of(p, dir, shard));
    T_OK(try_chmod(p->a.v, dir, 0700));
    T_OK(volume_sync(p->a.v));
    return dir;
}

static void log_a_change(struct pair *p, fs_ino dir)
{
    T_OK(try_chmod(p->a.v, dir, 0750));
    assert_int_equal(stats_of(&p->a).log_changes, 1);
}

static bool reporter_rests(const struct mount *m)
{
    struct writeback *wb = writeback_of(m);
    pthread_mutex_lock(&wb->lock);
    bool rests = wb->held_up.rests;
    pthread_mutex_unlock(&wb->lock);
    return rests;
}

TEST(a_batch_for_a_silent_group_is_reported_to_the_other_group)
{
    struct pair p = writeback_pair();
    (void)hold_directory(&p, HEALTHY);
    fs_ino dir = hold_directory(&p, SILENT);
    log_a_change(&p, dir);
    fake_silence(p.k, true);
    TUNE(&p.a, held_up_ns, MILLISECONDS(1));
    TUNE(&p.a, batch_ns, 0);
    T_EVENTUALLY(fake_held_up(p.a.client, HEALTHY).awaited == 1u << ino_shard(dir));
    fake_silence(p.k, false);
    T_OK(volume_sync(p.a.v));
    pair_end(&p);
}

TEST(a_clean_for_a_silent_group_is_reported)
{
    struct pair p = writeback_pair();
    (void)hold_directory(&p, HEALTHY);
    fs_ino dir = hold_directory(&p, SILENT);
    fake_silence(p.k, true);
    TUNE(&p.a, clean_ns, 0);
    T_EVENTUALLY(stats_of(&p.a).dirty == 0);
    TUNE(&p.a, held_up_ns, MILLISECONDS(1));
    T_EVENTUALLY(fake_held_up(p.a.client, HEALTHY).awaited & 1u << ino_shard(dir));
    fake_silence(p.k, false);
    pair_end(&p);
}

TEST(reports_are_repeated_until_the_batch_has_landed)
{
    struct pair p = writeback_pair();
    log_a_change(&p, hold_directory(&p, HEALTHY));
    fake_hold_batches(p.a.client, true);
    TUNE(&p.a, held_up_ns, MILLISECONDS(1));
    TUNE(&p.a, batch_ns, 0);
    T_EVENTUALLY(fake_held_up(p.a.client, HEALTHY).reports >= 3);
    assert_int_equal(fake_held_up(p.a.client, SILENT).reports, 0);
    fake_hold_batches(p.a.client, false);
    T_EVENTUALLY(reporter_rests(&p.a));
    pair_end(&p);
}

static uint64_t batch_asked_ns(const struct mount *m)
{
    struct writeback *wb = writeback_of(m);
    pthread_mutex_lock(&wb->lock);
    uint64_t asked_ns = wb->log.asked_ns;
    pthread_mutex_unlock(&wb->lock);
    return asked_ns;
}

TEST(the_wait_of_a_batch_counts_from_its_first_change)
{
    struct pair p = writeback_pair();
    log_a_change(&p, hold_directory(&p, HEALTHY));
    uint64_t logged_ns = clock_mono_ns();
    fake_hold_batches(p.a.client, true);
    TUNE(&p.a, batch_ns, 0);
    T_EVENTUALLY(batch_asked_ns(&p.a) != 0);
    assert_true(batch_asked_ns(&p.a) <= logged_ns);
    fake_hold_batches(p.a.client, false);
    pair_end(&p);
}

struct observation {
    const struct mount *mount;
    uint64_t asked_ns;
};

static void observe(void *arg)
{
    struct observation *o = arg;
    o->asked_ns = batch_asked_ns(o->mount);
}

TEST(the_wait_of_a_batch_begins_again_after_an_error)
{
    struct pair p = writeback_pair();
    log_a_change(&p, hold_directory(&p, HEALTHY));
    uint64_t logged_ns = clock_mono_ns();
    fake_fail_write(p.a.client, 1, -ERR_IO);
    struct observation retry = {&p.a};
    fake_before_write(p.a.client, 2, observe, &retry);
    T_OK(volume_sync(p.a.v));
    assert_true(retry.asked_ns > logged_ns);
    pair_end(&p);
}

TEST(the_wait_of_a_batch_goes_on_when_it_is_refused_for_damage)
{
    struct pair p = writeback_pair();
    log_a_change(&p, hold_directory(&p, HEALTHY));
    uint64_t logged_ns = clock_mono_ns();
    fake_fail_write(p.a.client, 1, -ERR_CORRUPT);
    struct observation retry = {&p.a};
    fake_before_write(p.a.client, 2, observe, &retry);
    T_OK(volume_sync(p.a.v));
    assert_in_range(retry.asked_ns, 1, logged_ns);
    pair_end(&p);
}

T_MAIN()
