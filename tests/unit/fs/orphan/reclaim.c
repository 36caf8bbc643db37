/* SPDX-License-Identifier: Apache-2.0 */
/* What is removed leaves nothing in the store, however many extended attributes it had. */
#include <stdio.h>
#include <unistd.h>
#include "fs/orphan/reclaim.h"
#include "tests/unit/fs/volume_t.h"

#define MANY 1200 /* more than one transaction deletes */

static void add_attributes(struct volume *v, fs_ino ino)
{
    char name[16];
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(name, sizeof(name), "user.%u", i);
        T_OK(volume_setxattr(v, ino, name, "x", 1, 0, &root));
    }
}

TEST(a_removed_directory_leaves_no_attributes)
{
    struct pair w = pair_begin();
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d");
    add_attributes(w.a.v, d);
    make_file(w.a.v, d, "f");
    T_ERRNO(ENOTEMPTY, volume_rmdir(w.a.v, FS_ROOT, "d", &root));
    assert_int_equal(fake_count_keys(w.k, 'X'), MANY);
    T_OK(volume_unlink(w.a.v, d, "f", &root));
    T_OK(volume_rmdir(w.a.v, FS_ROOT, "d", &root));
    T_EVENTUALLY(fake_count_keys(w.k, 'X') == 0);
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    pair_end(&w);
}

TEST(a_directory_replaced_by_a_rename_leaves_no_attributes)
{
    struct pair w = pair_begin();
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d");
    add_attributes(w.a.v, make_dir(w.a.v, FS_ROOT, "old"));
    T_OK(volume_rename(w.a.v, FS_ROOT, "d", FS_ROOT, "old", 0, &root));
    assert_int_equal(find(w.b.v, FS_ROOT, "old"), d);
    T_EVENTUALLY(fake_count_keys(w.k, 'X') == 0);
    pair_end(&w);
}

TEST(a_removed_file_leaves_no_attributes)
{
    struct pair w = pair_begin();
    add_attributes(w.a.v, make_file(w.a.v, FS_ROOT, "f"));
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    assert_int_equal(fake_count_keys(w.k, 'X'), 0);
    pair_end(&w);
}

/* By itself it would look an hour later. */
TEST(a_mount_hears_at_once_when_another_asks_what_it_uses)
{
    struct pair w = pair_begin();
    __atomic_store_n(&w.b.v->orphan->keeper_ns, UINT64_C(3600000000000), __ATOMIC_RELAXED);
    for (unsigned i = 0; i < 2; i++) { /* the first time it may have been about to look */
        (void)make_file(w.a.v, FS_ROOT, "f");
        T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
        T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    }
    pair_end(&w);
}

/* In an hour it would look by itself. */
static struct mount mount_that_sleeps(struct fake_cluster *k)
{
    struct mount m = mount_on(k);
    __atomic_store_n(&m.v->orphan->keeper_ns, UINT64_C(3600000000000), __ATOMIC_RELAXED);
    return m;
}

static void remove_new(struct mount *m)
{
    (void)make_file(m->v, FS_ROOT, "gone");
    T_OK(volume_unlink(m->v, FS_ROOT, "gone", &root));
}

TEST(a_removed_file_that_is_open_does_not_delay_the_others)
{
    struct fake_cluster *k = fake_cluster_create();
    struct mount m = mount_that_sleeps(k);
    struct volume_file *f = create_file(m.v, "f", O_RDWR);
    T_OK(volume_unlink(m.v, FS_ROOT, "f", &root));
    for (unsigned i = 0; i < 4; i++) { /* the first times it may have been about to look */
        remove_new(&m);
        T_EVENTUALLY(fake_count_keys(k, 'O') == 1);
    }
    volume_file_close(f);
    T_EVENTUALLY(fake_count_keys(k, 'O') == 0);
    mount_end(&m);
    fake_cluster_destroy(k);
}

static void close_it(void *arg)
{
    struct volume_file **f = arg;
    volume_file_close(TAKE(*f));
}

/* The mount has looked at that file, which was open, and is about to ask about another one. */
TEST(a_removed_file_that_is_closed_during_a_question_is_reclaimed_soon)
{
    struct fake_cluster *k = fake_cluster_create();
    struct mount a = mount_that_sleeps(k), b = mount_on(k);
    struct volume_file *f = create_file(a.v, "f", O_RDWR);
    T_OK(volume_unlink(a.v, FS_ROOT, "f", &root));
    fake_before_write_by(a.client, a.v->orphan->keeper.id, close_it, &f);
    remove_new(&a);
    T_EVENTUALLY(fake_count_keys(k, 'O') == 0);
    mount_end(&a);
    mount_end(&b);
    fake_cluster_destroy(k);
}

/* Between two questions there is a pause. */
TEST(a_file_removed_right_after_a_question_is_asked_about_soon)
{
    struct fake_cluster *k = fake_cluster_create();
    struct mount a = mount_that_sleeps(k), b = mount_on(k);
    for (unsigned i = 0; i < 4; i++) {
        remove_new(&a);
        T_EVENTUALLY(fake_count_keys(k, 'O') == 0);
    }
    mount_end(&a);
    mount_end(&b);
    fake_cluster_destroy(k);
}

TEST(more_files_than_one_question_holds_go_without_a_pause)
{
    enum { FILES = 3000 };
    struct fake_cluster *k = fake_cluster_create();
    struct mount m = mount_that_sleeps(k);
    char name[16];
    for (unsigned i = 0; i < FILES; i++) {
        snprintf(name, sizeof(name), "f%u", i);
        (void)make_file(m.v, FS_ROOT, name);
    }
    for (unsigned i = 0; i < FILES; i++) {
        snprintf(name, sizeof(name), "f%u", i);
        T_OK(volume_unlink(m.v, FS_ROOT, name, &root));
    }
    T_EVENTUALLY(fake_count_keys(k, 'O') == 0);
    mount_end(&m);
    fake_cluster_destroy(k);
}

enum { MANY_FILES = 640 };

static void remove_while_open(struct mount *m, struct volume_file *ret[MANY_FILES])
{
    char name[16];
    for (unsigned i = 0; i < MANY_FILES; i++) {
        snprintf(name, sizeof(name), "f%u", i);
        ret[i] = create_file(m->v, name, O_RDWR);
        T_OK(volume_unlink(m->v, FS_ROOT, name, &root));
    }
}

static void close_all(struct volume_file *files[MANY_FILES])
{
    for (unsigned i = 0; i < MANY_FILES; i++)
        volume_file_close(files[i]);
}

/* They are let go together, for then it looks once. */
TEST(the_foreign_orphans_are_passed_over_only_when_most_have_left_the_queue)
{
    struct pair w = pair_begin();
    struct volume *v = w.a.v;
    unsigned kept[5];
    pthread_mutex_lock(&v->lock); /* the keeper sees none of them */
    for (fs_ino ino = 1; ino <= ARRAY_LEN(kept); ino++) {
        g_hash_table_add(v->orphans.inos, g_memdup2(&ino, sizeof(ino)));
        g_hash_table_add(v->orphan->foreign, g_memdup2(&ino, sizeof(ino)));
    }
    for (fs_ino ino = 1; ino <= ARRAY_LEN(kept); ino++) {
        g_hash_table_remove(v->orphans.inos, &ino);
        foreign_trim(v);
        kept[ino - 1] = g_hash_table_size(v->orphan->foreign);
    }
    pthread_mutex_unlock(&v->lock);
    assert_memory_equal(kept, ((unsigned[]){5, 5, 2, 2, 0}), sizeof(kept));
    pair_end(&w);
}

TEST(removed_files_are_deleted_many_at_a_time)
{
    struct fake_cluster *k = fake_cluster_create();
    struct mount m = mount_that_sleeps(k);
    struct volume_file *files[MANY_FILES];
    remove_while_open(&m, files);
    unsigned before = fake_written_behind(m.client);
    close_all(files);
    T_EVENTUALLY(fake_count_keys(k, 'O') == 0);
    assert_in_range(fake_written_behind(m.client) - before, MANY_FILES / 21, MANY_FILES / 21 + 10);
    assert_int_equal(fake_count_keys(k, 'I'), 1);
    mount_end(&m);
    fake_cluster_destroy(k);
}

/* A new mount first looks for removed files in all shards. */
static void await_first_look(struct mount *m)
{
    T_EVENTUALLY(fake_read_behind(m->client, 'O') >= FAKE_SHARDS);
}

TEST(a_mount_asks_for_no_row_of_a_removed_file_that_it_knows)
{
    struct fake_cluster *k = fake_cluster_create();
    struct mount m = mount_that_sleeps(k);
    await_first_look(&m); /* or that finds the file before the unlink has cached its row */
    remove_new(&m);
    T_EVENTUALLY(fake_count_keys(k, 'O') == 0);
    assert_int_equal(fake_read_behind(m.client, 'I'), 0);
    mount_end(&m);
    fake_cluster_destroy(k);
}

/* The mount that deletes the file has seen it when it was small. */
TEST(a_file_that_grows_after_its_removal_leaves_no_blocks)
{
    struct pair w = pair_with_file(O_RDWR);
    await_first_look(&w.b);
    struct volume_file *f = open_file(w.b.v, w.ino, O_RDWR);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    put(f, "far", FS_INODE_STRIPE);
    T_OK(volume_flush(f));
    assert_int_equal(fake_count_keys(w.k, 'C'), 1);
    volume_file_close(f);
    volume_file_close(TAKE(w.f));
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    assert_int_equal(fake_count_keys(w.k, 'C'), 0);
    pair_end(&w);
}

TEST(what_another_mount_writes_to_a_removed_file_goes_with_it)
{
    struct pair w = pair_begin();
    fs_ino f = make_file(w.a.v, FS_ROOT, "f");
    T_OK(volume_setxattr(w.b.v, f, "user.a", "x", 1, 0, &root));
    struct volume_file *h = open_file(w.b.v, f, O_RDWR);
    put(h, "text", 0);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    T_OK(volume_flush(h));
    volume_file_close(h);
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    assert_int_equal(fake_count_keys(w.k, 'X'), 0);
    assert_int_equal(fake_count_keys(w.k, 'C'), 0);
    pair_end(&w);
}

/* Another mount finds what is left. */
TEST(a_removal_that_was_interrupted_is_ended_by_others)
{
    struct fake_cluster *k = fake_cluster_create();
    struct mount a = mount_on(k);
    add_attributes(a.v, make_dir(a.v, FS_ROOT, "d"));
    T_OK(volume_rmdir(a.v, FS_ROOT, "d", &root));
    mount_end(&a);
    struct mount b = mount_on(k);
    T_EVENTUALLY(fake_count_keys(k, 'X') == 0);
    mount_end(&b);
    fake_cluster_destroy(k);
}

/* The mount that removed it is gone by then. */
TEST(a_file_that_another_mount_had_open_is_reclaimed_later)
{
    struct fake_cluster *k = fake_cluster_create();
    struct mount a = mount_on(k), b = mount_on(k);
    struct volume_file *f = open_file(b.v, make_file(a.v, FS_ROOT, "f"), O_RDONLY);
    T_OK(volume_unlink(a.v, FS_ROOT, "f", &root));
    mount_end(&a);
    volume_file_close(f);
    remove_new(&b);
    T_EVENTUALLY(fake_count_keys(k, 'O') == 0);
    mount_end(&b);
    fake_cluster_destroy(k);
}

TEST(an_idle_mount_reclaims_what_an_ended_one_has_left)
{
    struct fake_cluster *k = fake_cluster_create();
    struct mount a = mount_on(k), b = mount_on(k);
    __atomic_store_n(&b.v->orphan->keeper_ns, 1000000, __ATOMIC_RELAXED);
    remove_new(&b);
    T_EVENTUALLY(fake_count_keys(k, 'O') == 0); /* its first scan is over */
    struct volume_file *f = open_file(b.v, make_file(a.v, FS_ROOT, "f"), O_RDONLY);
    T_OK(volume_unlink(a.v, FS_ROOT, "f", &root));
    mount_end(&a);
    volume_file_close(f);
    T_EVENTUALLY(fake_count_keys(k, 'O') == 0);
    mount_end(&b);
    fake_cluster_destroy(k);
}

/* Two mounts: the second one asks the first one something while that deletes. */
struct busy {
    struct mount a, b;
    struct fake_cluster *k;
    unsigned before;
    bool asked, answered;
};

static void look_for_answer(void *arg)
{
    struct busy *l = arg;
    l->answered = fake_count_keys(l->k, 'V') > l->before;
}

static bool is_woken(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    bool rung = v->orphan->woken;
    pthread_mutex_unlock(&v->lock);
    return rung;
}

/* The first mount is about to delete a part; the next thing that it writes shall be the answer. */
static void ask_meanwhile(void *arg)
{
    struct busy *l = arg;
    l->b = mount_on(l->k);
    remove_new(&l->b);
    T_EVENTUALLY(is_woken(l->a.v));
    l->before = fake_count_keys(l->k, 'V');
    fake_after_write_by(l->a.client, l->a.v->orphan->keeper.id, look_for_answer, l);
    l->asked = true;
}

TEST(a_mount_answers_others_while_it_deletes_a_large_file)
{
    struct busy l = {.k = fake_cluster_create()};
    l.a = mount_on(l.k);
    struct volume_file *f = create_file(l.a.v, "f", O_RDWR);
    for (unsigned i = 0; i < 4; i++)
        put(f, "x", i * FS_STRIPE + FS_INODE_STRIPE);
    T_OK(volume_fsync(f));
    volume_file_close(f);
    fake_before_write_by(l.a.client, l.a.v->orphan->keeper.id, ask_meanwhile, &l);
    T_OK(volume_unlink(l.a.v, FS_ROOT, "f", &root));
    T_EVENTUALLY(fake_count_keys(l.k, 'O') == 0);
    assert_true(l.asked && l.answered);
    mount_end(&l.a);
    mount_end(&l.b);
    fake_cluster_destroy(l.k);
}

TEST(a_mount_answers_others_while_it_deletes_many_files)
{
    struct busy l = {.k = fake_cluster_create()};
    l.a = mount_that_sleeps(l.k);
    struct volume_file *files[MANY_FILES];
    remove_while_open(&l.a, files);
    fake_before_write_by(l.a.client, l.a.v->orphan->keeper.id, ask_meanwhile, &l);
    close_all(files);
    T_EVENTUALLY(fake_count_keys(l.k, 'O') == 0);
    assert_true(l.asked && l.answered);
    mount_end(&l.a);
    mount_end(&l.b);
    fake_cluster_destroy(l.k);
}

/* The first mount has an unlinked file open. Its first block beyond the inode's is a hole. */
static struct pair pair_with_sparse_orphan(void)
{
    struct pair w = pair_with_file(O_RDWR);
    put_many(w.f, 'd', FS_BLOCK, FS_INODE_STRIPE + FS_BLOCK);
    T_OK(volume_fsync(w.f));
    T_OK(volume_unlink(w.b.v, FS_ROOT, "f", &root));
    T_OK(volume_sync(w.b.v));
    return w;
}

TEST(a_hole_of_an_unlinked_file_is_one_while_the_session_lives)
{
    struct pair w = pair_with_sparse_orphan();
    char c = 'x';
    assert_int_equal(volume_read(w.f, &c, 1, FS_INODE_STRIPE), 1);
    assert_int_equal(c, 0);
    assert_int_equal(volume_seek(w.f, 0, SEEK_DATA), FS_INODE_STRIPE + FS_BLOCK);
    pair_end(&w);
}

TEST(a_hole_of_an_unlinked_file_costs_no_question_about_the_session)
{
    struct pair w = pair_with_sparse_orphan();
    char c;
    assert_int_equal(volume_read(w.f, &c, 1, FS_INODE_STRIPE), 1);
    assert_int_equal(volume_seek(w.f, 0, SEEK_DATA), FS_INODE_STRIPE + FS_BLOCK);
    assert_int_equal(fake_ends_asked(w.a.client), 0);
    pair_end(&w);
}

struct halfway {
    struct pair w;
    fs_ino content;
    int64_t read, data, hole;
    _Atomic bool done;
};

/* Follows the second mount's writes until it has deleted the block, and not yet the inode. */
static void look_halfway(void *arg)
{
    struct halfway *h = arg;
    char c;
    if (fake_count_blocks(h->w.k, h->content, BLOCKS_WITH_INODE + 2) > 0) {
        fake_after_write_by(h->w.b.client, h->w.b.v->orphan->keeper.id, look_halfway, h);
        return;
    }
    h->read = volume_read(h->w.f, &c, 1, FS_INODE_STRIPE + FS_BLOCK);
    h->data = volume_seek(h->w.f, 0, SEEK_DATA);
    h->hole = volume_seek(h->w.f, FS_INODE_STRIPE + FS_BLOCK, SEEK_HOLE);
    h->done = true;
}

TEST(a_reclaimed_block_is_not_taken_for_a_hole)
{
    struct halfway h = {pair_with_file(O_RDWR)};
    put_many(h.w.f, 'd', FS_BLOCK, FS_INODE_STRIPE + FS_BLOCK);
    T_OK(volume_fsync(h.w.f));
    h.content = content_of(h.w.b.v, h.w.ino).id;
    fake_expire(h.w.a.client);
    look_halfway(&h);
    T_OK(volume_unlink(h.w.b.v, FS_ROOT, "f", &root));
    T_EVENTUALLY(h.done);
    assert_int_equal(h.read, -EIO);
    assert_int_equal(h.data, -EIO);
    assert_int_equal(h.hole, -EIO);
    pair_end(&h.w);
}

TEST(a_large_file_is_reclaimed_on_a_full_disk)
{
    struct pair w = pair_with_sparse_orphan();
    fake_full(w.k, true);
    volume_file_close(TAKE(w.f));
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    pair_end(&w);
}

TEST(an_unlinked_file_is_not_cloned_once_the_session_has_ended)
{
    struct pair w = pair_with_sparse_orphan();
    struct volume_file *copy = create_file(w.a.v, "copy", O_RDWR);
    put(w.f, "x", MIB(2));
    T_OK(volume_fsync(w.f));
    fake_expire(w.a.client);
    assert_true(volume_clone(copy, w.f, 0, MIB(3)) < 0);
    volume_file_close(copy);
    pair_end(&w);
}

T_MAIN()
