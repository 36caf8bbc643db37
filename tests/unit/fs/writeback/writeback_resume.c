/* SPDX-License-Identifier: Apache-2.0 */
/* A mount that has lost its log goes on when its owner says so. */
#include "fs/orphan/reclaim.h"
#include "tests/unit/fs/writeback/writeback_t.h"

static void lose_log(struct pair *p)
{
    assert_true(stats_of(&p->a).log_changes > 0);
    fake_expire(p->a.client);
    T_ERRNO(EIO, volume_sync(p->a.v));
    T_EVENTUALLY(volume_live_session(p->a.v) == client_session(p->a.client));
}

static void lose_and_resume(struct pair *p)
{
    lose_log(p);
    T_OK(volume_resume(p->a.v));
}

TEST(after_resume_changes_are_logged_again)
{
    struct pair p = writeback_pair();
    make_file(p.a.v, p.ino, "lost");
    lose_and_resume(&p);
    assert_int_equal(stats_of(&p.a).lost_changes, 0);
    assert_string_equal(stats_of(&p.a).lost_names, "");
    T_EVENTUALLY(try_chmod(p.a.v, p.ino, 0700) == 0 && stats_of(&p.a).log_changes > 0);
    make_file(p.a.v, p.ino, "new");
    T_OK(volume_sync(p.a.v));
    assert_string_equal(names_in(p.a.v, p.ino), "new");
    assert_string_equal(names_in(p.b.v, p.ino), "new");
    pair_end(&p);
}

TEST(only_the_handles_of_files_that_lost_changes_keep_their_error)
{
    struct pair p = writeback_pair();
    fs_ino kept = save_in(p.a.v, p.ino, "kept", "old"), lost = save_in(p.a.v, p.ino, "lost", "old");
    T_OK(volume_sync(p.a.v));
    struct volume_file *sound = open_file(p.a.v, kept, O_RDWR), *f = open_file(p.a.v, lost, O_RDWR);
    put(f, "new", 0);
    T_OK(volume_flush(f));
    lose_and_resume(&p);

    put(sound, "new", 0);
    T_OK(volume_fsync(sound));
    assert_string_equal(text_of(p.b.v, kept), "new");
    T_ERRNO(EIO, (int)volume_write(f, "x", 1, 0, &root));
    T_ERRNO(EIO, volume_fsync(f));
    volume_file_close(f);
    volume_file_close(sound);
    assert_string_equal(text_of(p.a.v, lost), "old");
    pair_end(&p);
}

TEST(until_resume_a_file_opens_only_for_reading)
{
    struct pair p = writeback_pair();
    struct volume_file *f;
    fs_ino ino = save_in(p.a.v, p.ino, "f", "old");
    T_OK(volume_sync(p.a.v));
    T_OK(try_chmod(p.a.v, ino, 0600));
    lose_log(&p);
    T_ERRNO(EIO, volume_file_open(p.a.v, ino, O_RDWR, &root, &f));
    T_ERRNO(EIO, volume_file_open(p.a.v, ino, O_WRONLY | O_APPEND, &root, &f));
    assert_string_equal(text_of(p.a.v, ino), "old");
    T_OK(volume_resume(p.a.v));
    volume_file_close(open_file(p.a.v, ino, O_RDWR));
    pair_end(&p);
}

TEST(resume_does_not_acknowledge_a_later_loss)
{
    struct pair p = writeback_pair();
    make_file(p.a.v, p.ino, "first");
    T_OK(volume_resume(p.a.v));
    lose_and_resume(&p);
    T_EVENTUALLY(try_chmod(p.a.v, p.ino, 0700) == 0 && stats_of(&p.a).log_changes > 0);
    lose_log(&p);
    T_ERRNO(EIO, try_mknod(p.a.v, p.ino, "later"));
    pair_end(&p);
}

TEST(a_mount_without_write_back_can_be_resumed_too)
{
    struct pair p = writeback_pair();
    T_OK(volume_resume(p.b.v));
    pair_end(&p);
}

static void expire(void *client)
{
    fake_expire(client);
}

static void resume_in_new_session(void *mount)
{
    struct mount *m = mount;
    T_EVENTUALLY(volume_live_session(m->v) == client_session(m->client));
    T_ERRNO(EIO, volume_check_loss(m->v));
    T_OK(volume_resume(m->v));
}

/* The open file keeps the real keeper away. This one reads the unlinked inode from the log. That is lost while it
 * looks for the blocks, and the mount resumes before it deletes them. */
TEST(a_reclaim_that_has_seen_a_lost_unlink_deletes_nothing_afterwards)
{
    struct pair p = writeback_pair();
    p.f = create_in(p.a.v, p.ino, "f", 0);
    fs_ino file = volume_file_ino(p.f);
    put(p.f, "far", FS_INODE_STRIPE);
    T_OK(volume_fsync(p.f));
    unsigned blocks = fake_count_keys(p.k, 'C');
    assert_true(blocks > 0);
    T_OK(volume_unlink(p.a.v, p.ino, "f", &root));
    g_autoptr(GArray) asked = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    g_autoptr(GHashTable) answered =
        g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, g_free);
    g_array_append_val(asked, file);
    fake_before_write(p.a.client, 1, expire, p.a.client);
    fake_after_read(p.a.client, resume_in_new_session, &p.a);
    reap(&(struct keeper){.v = p.a.v, .asked = asked, .answered = answered});
    assert_int_equal(find(p.b.v, p.ino, "f"), file);
    assert_int_equal(fake_count_keys(p.k, 'C'), blocks);
    pair_end(&p);
}

T_MAIN()
