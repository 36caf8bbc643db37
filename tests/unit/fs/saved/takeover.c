/* SPDX-License-Identifier: Apache-2.0 */
/* A volume that takes over from the saved state of one that has crashed. */
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>
#include "fs/lock/lock.h"
#include "fs/orphan/orphan.h"
#include "fs/orphan/reclaim.h"
#include "fs/saved/saved.h"
#include "fs/session_recovery.h"
#include "tests/unit/fs/volume_t.h"

#define HANDLE 1

static struct fake_cluster *cluster;
static struct mount peer;
static struct client *client;
static int state_fd;
static struct saved *records;
static struct volume *v;
static struct volume_file *f; /* open, or NULL */
static fs_ino ino;
static bool writeback;
static struct cache *cache; /* of the next start; or NULL */

static void start(void)
{
    T_OK(saved_open(state_fd, &records, NULL));
    const struct volume_options o = {.client = client,
                                     .cache = cache,
                                     .writeback = writeback,
                                     .saved = records,
                                     .recovers = true,
                                     .flush_after_ns = UINT64_MAX / 4};
    T_OK(volume_open(&o, &v, NULL));
    v->core->space_margin = 0;
    f = file_inherit(v, HANDLE);
}

/* Stores no buffer, and releases no lock. */
static void stop(void)
{
    session_recovery_stop(v->recovery);
    volume_file_close(f);
    volume_close(v);
    saved_close(records);
    close(state_fd);
}

static void crash(void)
{
    const int copy = memfd_create("state", 0);
    pthread_mutex_lock(&v->lock);
    assert_true(sendfile(copy, state_fd, &(off_t){0}, INT32_MAX) > 0);
    v->stopping = true; /* the keeper reclaims nothing more */
    pthread_mutex_unlock(&v->lock);
    reclaim_stop(v);
    v->orphan->keeper.started = v->orphan->waker.started = false;
    stop();
    state_fd = copy;
}

static void restart(void)
{
    crash();
    start();
}

static void reopen(int flags)
{
    volume_file_close(f);
    f = open_file(v, ino, flags);
    file_save_as(f, HANDLE);
}

static int set_up(void **state UNUSED)
{
    mounts_writeback = WRITEBACK_NONE;
    writeback = false;
    cluster = fake_cluster_create();
    peer = mount_on(cluster);
    ino = saved(&peer, "old");
    client = fake_client_create(cluster);
    state_fd = memfd_create("state", 0);
    start();
    reopen(O_RDWR);
    return 0;
}

static int tear_down(void **state UNUSED)
{
    stop();
    client_destroy(client);
    mount_end(&peer);
    fake_cluster_destroy(cluster);
    return 0;
}

static int lock(struct volume *on, int type)
{
    return volume_setlk(on, ino, &(struct volume_lock){.owner = 1, .end = UINT64_MAX, .type = type},
                        false);
}

TEST_WITH(after_a_drain_nothing_is_lost_or_reported, set_up, tear_down)
{
    put(f, "new", 0);
    assert_int_equal(data_drain(v), 0);
    restart();
    T_OK(volume_fsync(f));
    assert_string_equal(text_of(peer.v, ino), "new");
}

TEST_WITH(buffered_data_is_reported_by_one_write_and_one_fsync_whatever_restarts_between, set_up,
          tear_down)
{
    reopen(O_WRONLY);
    put(f, "new", 0);
    restart();
    restart();
    T_ERRNO(EIO, volume_flush(f));
    T_ERRNO(EIO, (int)volume_write(f, "x", 1, 0, &root));
    restart();
    T_OK(volume_file_usable(f));
    T_ERRNO(EIO, volume_fsync(f));
    restart();
    T_OK(volume_fsync(f));
}

static uint32_t state_version(void)
{
    uint32_t version = 0;
    assert_int_equal(pread(state_fd, &version, sizeof(version), 8), sizeof(version));
    return version;
}

TEST_WITH(a_lost_write_is_not_read_as_old_data_however_often_the_mount_crashes, set_up, tear_down)
{
    char c;
    put(f, "longer", 1);
    for (int i = 0; i < 2; i++) {
        restart();
        assert_int_equal(volume_read(f, &c, 1, 0), 1);
        T_ERRNO(EIO, (int)volume_read(f, &c, 1, 1));
        assert_int_equal(attr_of(v, ino).size, 7);
    }
}

TEST_WITH(an_inherited_state_keeps_its_version_until_a_file_is_marked, set_up, tear_down)
{
    assert_int_equal(pwrite(state_fd, &(uint32_t){SAVED_VERSION_OLDEST}, 4, 8), 4);
    restart();
    put(f, "new", 0);
    assert_int_equal(state_version(), SAVED_VERSION_OLDEST);
    restart();
    assert_int_equal(state_version(), SAVED_VERSION);
}

TEST_WITH(a_lock_is_recovered_if_the_session_times_out_between_two_processes, set_up, tear_down)
{
    T_OK(lock(v, F_WRLCK));
    crash();
    fake_time_out(client);
    T_OK(client_new_session(client));
    start();
    T_OK(volume_file_usable(f));
    T_ERRNO(EAGAIN, lock(peer.v, F_WRLCK));
}

TEST_WITH(with_writeback_a_lost_buffer_fails_every_sync_until_it_is_acknowledged, set_up, tear_down)
{
    writeback = true;
    restart();
    put(f, "new", 0);
    restart();
    restart();
    T_ERRNO(EIO, data_sync(v));
    T_OK(volume_resume(v));
    T_OK(data_sync(v));
}

TEST_WITH(buffered_appends_are_reported, set_up, tear_down)
{
    struct cache *promised = cache =
        cache_create(VOLUME_CACHE); /* appends are buffered only under a promise */
    fake_promise(client, cache_listener(cache), true);
    restart();
    reopen(O_WRONLY | O_APPEND);
    put(f, "stored", 0);
    put(f, "buffered", 0);
    cache = NULL;
    restart();
    fake_promise(client, NULL, false);
    cache_destroy(promised);
    T_ERRNO(EIO, volume_fsync(f));
}

TEST_WITH(the_loss_of_a_closed_file_waits_for_a_later_fsync, set_up, tear_down)
{
    put(f, "new", 0);
    restart();
    volume_file_close(TAKE(f));
    restart();
    reopen(O_RDONLY);
    T_ERRNO(EIO, volume_fsync(f));
}

TEST_WITH(a_lock_stays_until_its_owner_releases_it, set_up, tear_down)
{
    T_OK(lock(v, F_WRLCK));
    restart();
    restart();
    T_ERRNO(EAGAIN, lock(peer.v, F_WRLCK));
    T_OK(lock(v, F_UNLCK));
    T_OK(lock(peer.v, F_WRLCK));
}

TEST_WITH(a_lock_whose_session_ended_meanwhile_is_reported_before_the_next_write, set_up, tear_down)
{
    T_OK(lock(v, F_WRLCK));
    crash();
    fake_expire(client);
    start();
    T_ERRNO(EIO, (int)volume_write(f, "x", 1, 0, &root));
}

TEST_WITH(a_reference_keeps_a_removed_file, set_up, tear_down)
{
    struct volume_attr a;
    volume_file_close(TAKE(f));
    T_OK(volume_lookup_ref(v, FS_ROOT, "f", &a));
    T_OK(volume_unlink(v, FS_ROOT, "f", &root));
    restart();
    assert_string_equal(text_of(v, ino), "old");
    volume_unref(v, ino, 1);
    T_EVENTUALLY(fake_count_keys(cluster, 'O') == 0);
}

TEST_WITH(a_file_without_a_name_can_still_get_one, set_up, tear_down)
{
    struct volume_attr a;
    volume_file_close(f);
    T_OK(volume_tmpfile(v, FS_ROOT, &root, 0600, O_RDWR, &f, &a));
    file_save_as(f, HANDLE);
    restart();
    T_OK(volume_link(v, a.ino, FS_ROOT, "named", &root, &a));
}

TEST_WITH(a_rewrite_that_does_not_fit_still_gets_the_old_contents_back, set_up, tear_down)
{
    reopen(O_WRONLY | O_TRUNC);
    restart();
    v->core->space_wait_ns = 0;
    fake_full(cluster, true);
    put_many(f, 'n', MIB(1), 0);
    T_ERRNO(ENOSPC, volume_flush(f));
    assert_string_equal(text_of(peer.v, ino), "old");
}

T_MAIN()
