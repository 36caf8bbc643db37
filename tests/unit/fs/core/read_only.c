/* SPDX-License-Identifier: Apache-2.0 */
/* A volume that only reads, beside one that writes. */
#include "cluster/base/proto/restoring.h"
#include "tests/unit/fs/volume_t.h"

#define LARGE (FS_INODE_STRIPE + 4 * FS_BLOCK)

/* As a certificate that may only read has it: nobody promises it anything. */
static struct mount reader_on(struct fake_cluster *k)
{
    struct errmsg msg;
    struct mount m = {.client = fake_client_create(k)};
    struct volume_options o = {.client = m.client, .read_only = true};
    T_OK_MSG(volume_open(&o, &m.v, &msg), &msg);
    return m;
}

/* a writes, b only reads. */
static struct pair writer_and_reader(void)
{
    struct pair p = {.k = fake_cluster_create()};
    p.a = mount_on(p.k);
    p.b = reader_on(p.k);
    return p;
}

TEST(it_shows_at_once_what_another_mount_changes)
{
    struct pair w = writer_and_reader();
    fs_ino ino = saved(&w.a, "first");
    assert_string_equal(text_of(w.b.v, ino), "first");
    struct volume_file *here = open_file(w.b.v, ino, O_RDONLY);
    struct volume_file *f = open_file(w.a.v, ino, O_RDWR);
    char text[16] = "";
    put(f, "other", 0);
    T_OK(volume_fsync(f));
    assert_int_equal(volume_read(here, text, sizeof(text), 0), 5);
    assert_string_equal(text, "other");
    resize(w.a.v, ino, 2);
    assert_int_equal(attr_of(w.b.v, ino).size, 2);
    volume_file_close(f);
    volume_file_close(here);
    T_OK(volume_rename(w.a.v, FS_ROOT, "f", FS_ROOT, "g", 0, &root));
    assert_int_equal(find(w.b.v, FS_ROOT, "f"), 0);
    assert_int_equal(find(w.b.v, FS_ROOT, "g"), ino);
    assert_string_equal(names_in(w.b.v, FS_ROOT), "g");
    pair_end(&w);
}

TEST(it_refuses_each_change)
{
    struct pair w = writer_and_reader();
    struct volume *v = w.b.v;
    fs_ino ino = saved(&w.a, "text");
    struct volume_attr a = {.mode = 0600};
    struct volume_file *f;
    T_ERRNO(EROFS, volume_mkdir(v, FS_ROOT, "d", &root, 0755, &a));
    T_ERRNO(EROFS, volume_mknod(v, FS_ROOT, "n", &root, S_IFREG | 0644, 0, NULL, &a));
    T_ERRNO(EROFS, volume_create(v, FS_ROOT, "n", &root, 0644, O_RDWR, &f, &a));
    T_ERRNO(EROFS, volume_tmpfile(v, FS_ROOT, &root, 0644, O_RDWR, &f, &a));
    T_ERRNO(EROFS, volume_link(v, ino, FS_ROOT, "n", &root, &a));
    T_ERRNO(EROFS, volume_rename(v, FS_ROOT, "f", FS_ROOT, "n", 0, &root));
    T_ERRNO(EROFS, volume_unlink(v, FS_ROOT, "f", &root));
    T_ERRNO(EROFS, volume_setattr(v, ino, &root, VOLUME_MODE, &a, &a));
    T_ERRNO(EROFS, volume_setattr(v, ino, &root, VOLUME_SIZE, &a, &a));
    T_ERRNO(EROFS, volume_setxattr(v, ino, "user.x", "1", 1, 0, &root));
    assert_string_equal(names_in(w.a.v, FS_ROOT), "f");
    assert_string_equal(text_of(w.a.v, ino), "text");
    pair_end(&w);
}

TEST(it_opens_files_for_reading_alone)
{
    struct pair w = writer_and_reader();
    fs_ino ino = saved(&w.a, "text"), d = make_dir(w.a.v, FS_ROOT, "d");
    struct volume_file *f;
    T_ERRNO(EROFS, volume_file_open(w.b.v, ino, O_WRONLY, &root, &f));
    T_ERRNO(EROFS, volume_file_open(w.b.v, ino, O_RDWR, &root, &f));
    T_ERRNO(EROFS, volume_file_open(w.b.v, ino, O_RDONLY | O_TRUNC, &root, &f));
    T_ERRNO(EISDIR, volume_file_open(w.b.v, d, O_WRONLY, &root, &f));
    assert_string_equal(text_of(w.b.v, ino), "text");
    pair_end(&w);
}

TEST(it_has_no_session_and_sends_no_write)
{
    struct pair w = writer_and_reader();
    fs_ino ino = saved(&w.a, "text");
    struct volume_requests asked;
    assert_string_equal(text_of(w.b.v, ino), "text");
    volume_get_requests(w.b.v, &asked);
    assert_int_equal(asked.writes, 0);
    assert_int_equal(fake_writes(w.b.client), 0);
    assert_int_equal(client_session(w.b.client), 0);
    pair_end(&w);
}

TEST(a_lock_is_refused_for_no_other_mount_would_see_it)
{
    struct pair w = writer_and_reader();
    fs_ino ino = saved(&w.a, "text");
    struct volume_lock lock = {.owner = 1, .end = UINT64_MAX, .type = F_RDLCK};
    T_ERRNO(ENOLCK, volume_setlk(w.b.v, ino, &lock, false));
    T_ERRNO(ENOLCK, volume_getlk(w.b.v, ino, &lock));
    lock.type = F_UNLCK; /* as at each close */
    T_OK(volume_setlk(w.b.v, ino, &lock, false));
    pair_end(&w);
}

static int read_byte(struct volume_file *f, uint64_t off)
{
    char c;
    return (int)volume_read(f, &c, 1, off);
}

/* The other mount keeps it, so its blocks are there, and may go at any moment. */
TEST(a_file_that_is_removed_while_it_is_open_here_is_gone)
{
    struct pair w = writer_and_reader();
    struct volume_file *kept = create_file(w.a.v, "f", O_RDWR);
    put_many(kept, 'x', LARGE, 0);
    T_OK(volume_fsync(kept));
    struct volume_file *f = open_file(w.b.v, volume_file_ino(kept), O_RDONLY);
    struct volume_attr a;
    assert_int_equal(read_byte(f, LARGE - 1), 1);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    T_ERRNO(ESTALE, read_byte(f, 0));
    T_ERRNO(ESTALE, read_byte(f, LARGE - 1));
    T_ERRNO(ESTALE, volume_getattr(w.b.v, volume_file_ino(f), &a));
    volume_file_close(f);
    volume_file_close(kept);
    pair_end(&w);
}

/* The other mount has removed the file, and begins to reclaim it: blocks go first. */
static void remove_and_free(void *arg)
{
    struct pair *w = arg;
    const struct content content = content_of(w->a.v, w->ino);
    T_OK(volume_unlink(w->a.v, FS_ROOT, "f", &root));
    const uint64_t last = LARGE / FS_BLOCK;
    const unsigned shard = schema_block_shard(content, last - 1, w->a.v->shards);
    T_OK(delete_range(w->a.v, KEY(key_block(shard, w->ino, BLOCKS_WITH_INODE)),
                      KEY(key_block(shard, w->ino, (uint32_t)last)), NULL));
}

TEST(a_removal_in_the_midst_of_a_read_is_not_taken_for_zeros)
{
    struct pair w = writer_and_reader();
    w.f = create_file(w.a.v, "f", O_RDWR);
    w.ino = volume_file_ino(w.f);
    put_many(w.f, 'x', LARGE, 0);
    T_OK(volume_fsync(w.f));
    struct volume_file *f = open_file(w.b.v, w.ino, O_RDONLY);
    fake_after_read(w.b.client, remove_and_free, &w); /* that of the inode */
    T_ERRNO(ESTALE, read_byte(f, LARGE - 1));
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_new_store_stays_empty)
{
    struct fake_cluster *k = fake_cluster_create();
    struct client *c = fake_client_create(k);
    struct volume_options o = {.client = c, .read_only = true};
    struct volume *v;
    struct errmsg msg = {""};
    T_ERRNO(ENOENT, volume_open(&o, &v, &msg));
    T_CONTAINS(msg.text, "no files yet");
    client_destroy(c);
    fake_cluster_destroy(k);
}

TEST(a_restored_store_can_be_read_before_anybody_has_written_there)
{
    struct fake_cluster *k = fake_cluster_create();
    struct mount old = mount_on(k);
    fs_ino ino = saved(&old, "text");
    struct txn t CLEANUP(txn_finish) = {0};
    const uint8_t restored = RESTORED;
    txn_put(&t, restoring_key(), bytes_of(&restored, 1));
    T_OK(txn_run(old.client, &t, 0, NULL));
    struct mount m = reader_on(k);
    assert_string_equal(text_of(m.v, ino), "text");
    mount_end(&m);
    mount_end(&old);
    fake_cluster_destroy(k);
}

T_MAIN()
