/* SPDX-License-Identifier: Apache-2.0 */
/* A group of the cluster answers nothing for long: the files that lie elsewhere do not feel it. */
#include "cluster/base/clock.h"
#include "tests/unit/fs/volume_t.h"

#define FILES 20

/* Files of a directory lie where it does. */
static fs_ino dir_in_group_1(struct mount *m)
{
    for (unsigned i = 0;; i++) {
        char name[16];
        g_snprintf(name, sizeof(name), "dir%u", i);
        fs_ino dir = make_dir(m->v, FS_ROOT, name);
        if (client_group(m->client, (uint16_t)ino_shard(dir)))
            return dir;
    }
}

static void open_files(struct mount *m, struct volume_file *ret[FILES])
{
    fs_ino dir = dir_in_group_1(m);
    for (unsigned i = 0; i < FILES; i++) {
        char name[16];
        g_snprintf(name, sizeof(name), "f%u", i);
        ret[i] = open_file(m->v, make_file(m->v, dir, name), O_RDWR);
    }
}

TEST(what_nobody_flushed_is_written_all_the_same)
{
    SKIP_WITH_WRITEBACK("it needs new directories in both groups");
    struct pair w = pair_begin();
    struct volume_file *silent[FILES], *f = create_file(w.a.v, "f", O_RDWR);
    open_files(&w.a, silent);
    fake_silence(w.k, true);
    for (unsigned i = 0; i < FILES; i++)
        put(silent[i], "text", 0);
    for (unsigned size = 1; size <= 3; size++) {
        put(f, "x", size - 1);
        T_EVENTUALLY(attr_of(w.b.v, volume_file_ino(f)).size == size);
    }
    volume_file_close(f);
    fake_silence(w.k, false);
    for (unsigned i = 0; i < FILES; i++) {
        T_EVENTUALLY(attr_of(w.b.v, volume_file_ino(silent[i])).size == 4);
        volume_file_close(silent[i]);
    }
    pair_end(&w);
}

struct writer {
    struct volume *v;
    struct volume_file *f;
    pthread_t thread;
    bool done;
    uint64_t mtime_ns;
};

#define SIZE MIB(6) /* more than a file may have in memory */

static void *write_large(void *arg)
{
    struct writer *t = arg;
    uint8_t *data = g_malloc0(MIB(1));
    for (uint64_t off = 0; off < SIZE; off += MIB(1))
        assert_int_equal(volume_write(t->f, data, MIB(1), off, &root), MIB(1));
    g_free(data);
    return NULL;
}

/* Small ones: what is large lies in all groups. */
static void *write_many(void *arg)
{
    struct writer *t = arg;
    uint8_t *data = g_malloc0(FS_INODE_STRIPE);
    for (unsigned i = 0; i < 100; i++) {
        char name[16];
        g_snprintf(name, sizeof(name), "small%u", i);
        struct volume_file *f = create_file(t->v, name, O_RDWR);
        assert_int_equal(volume_write(f, data, FS_INODE_STRIPE, 0, &root), FS_INODE_STRIPE);
        if (i % 2)
            T_OK(volume_fsync(f));
        volume_file_close(f);
    }
    g_free(data);
    __atomic_store_n(&t->done, true, __ATOMIC_SEQ_CST);
    return NULL;
}

static uint64_t buffered(struct volume *v)
{
    return __atomic_load_n(&v->data->dirty_bytes, __ATOMIC_RELAXED) +
           __atomic_load_n(&v->data->aside_bytes, __ATOMIC_RELAXED);
}

TEST(writers_who_wait_for_the_group_leave_the_others_room)
{
    SKIP_WITH_WRITEBACK("it needs new directories in both groups");
    struct pair w = pair_begin();
    struct volume_file *silent[FILES];
    struct writer waiting[FILES] = {0}, near = {.v = w.a.v};
    open_files(&w.a, silent);
    fake_silence(w.k, true);
    for (unsigned i = 0; i < FILES; i++) {
        waiting[i].f = silent[i];
        assert_int_equal(pthread_create(&waiting[i].thread, NULL, write_large, &waiting[i]), 0);
    }
    T_EVENTUALLY(buffered(w.a.v) > MIB(30)); /* of 32 */
    assert_int_equal(pthread_create(&near.thread, NULL, write_many, &near), 0);
    T_EVENTUALLY(__atomic_load_n(&near.done, __ATOMIC_SEQ_CST));
    pthread_join(near.thread, NULL);
    fake_silence(w.k, false);
    for (unsigned i = 0; i < FILES; i++) {
        pthread_join(waiting[i].thread, NULL);
        assert_int_equal(attr_of(w.a.v, volume_file_ino(silent[i])).size, SIZE);
        volume_file_close(silent[i]);
    }
    pair_end(&w);
}

/* The first byte behind `off` of a stripe that lies in this group. */
static uint64_t stripe_in(struct mount *m, fs_ino ino, unsigned group, uint64_t off)
{
    do
        off = (off / FS_STRIPE + 1) * FS_STRIPE;
    while (client_group(m->client, (uint16_t)schema_block_shard(content_of(m->v, ino),
                                                                off / FS_BLOCK, FAKE_SHARDS)) !=
           group);
    return off;
}

/* Of a file whose last block lies in the group. */
static fs_ino make_far(struct mount *m, const char *name)
{
    struct volume_file *f = create_file(m->v, name, O_RDWR);
    fs_ino ino = volume_file_ino(f);
    put(f, "text", stripe_in(m, ino, 1, 0));
    volume_file_close(f);
    return ino;
}

static void *look_and_close(void *arg)
{
    struct writer *t = arg;
    struct volume_attr a;
    T_OK(volume_stat(t->v, volume_file_ino(t->f), &a));
    volume_file_close(t->f);
    __atomic_store_n(&t->done, true, __ATOMIC_SEQ_CST);
    return NULL;
}

static bool would_wait(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    return vn && flush_would_wait(vn);
}

static void *stat_file(void *arg)
{
    struct writer *t = arg;
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(t->v, volume_file_ino(t->f));
    __atomic_store_n(&t->done, vnode_flush(vn, FLUSH_STAT) == -EBUSY, __ATOMIC_SEQ_CST);
    return NULL;
}

/* The test holds the flush slot, like a flush over a slow link. */
TEST(stat_stops_waiting_for_a_flush_when_a_write_waits_for_room)
{
    struct pair w = pair_begin();
    w.f = create_file(w.a.v, "f", O_RDWR);
    struct writer upload = {.f = w.f}, ls = {.v = w.a.v, .f = w.f};
    struct vnode *vn = vnode_find(w.a.v, volume_file_ino(w.f));
    T_OK(vnode_claim(vn));
    put(w.f, "text", 0);
    assert_int_equal(pthread_create(&ls.thread, NULL, stat_file, &ls), 0);
    assert_int_equal(pthread_create(&upload.thread, NULL, write_large, &upload), 0);
    pthread_join(ls.thread, NULL);
    assert_true(ls.done);
    vnode_release(vn);
    vnode_put(vn);
    pthread_join(upload.thread, NULL);
    pair_end(&w);
}

TEST(stat_after_the_last_write_of_a_large_file_is_final)
{
    struct pair w = pair_begin();
    struct writer upload = {.f = create_file(w.a.v, "f", O_RDWR)};
    const fs_ino ino = volume_file_ino(upload.f);
    struct volume_attr before, after;
    (void)write_large(&upload);
    T_OK(volume_stat(w.a.v, ino, &before));
    volume_file_close(upload.f);
    T_OK(volume_stat(w.b.v, ino, &after));
    assert_int_equal(before.size, after.size);
    assert_int_equal(before.mtime_ns, after.mtime_ns);
    assert_int_equal(before.ctime_ns, after.ctime_ns);
    pair_end(&w);
}

static void *stat_for_mtime(void *arg)
{
    struct writer *t = arg;
    struct volume_attr a;
    T_OK(volume_stat(t->v, volume_file_ino(t->f), &a));
    t->mtime_ns = a.mtime_ns;
    __atomic_store_n(&t->done, true, __ATOMIC_SEQ_CST);
    return NULL;
}

/* Like a flush on a slow link. True once that has taken longer than an outage, or stat has given up. */
static bool advance(const struct writer *stat, uint64_t began_ns)
{
    progress_step();
    return clock_mono_ns() > began_ns + OUTAGE_NS * 5 / 4 || __atomic_load_n(&stat->done, __ATOMIC_SEQ_CST);
}

TEST(stat_waits_for_a_flush_that_is_slow_but_advances)
{
    struct pair w = pair_begin();
    struct writer stat = {.v = w.a.v, .f = create_file(w.a.v, "f", O_RDWR)};
    const fs_ino ino = volume_file_ino(stat.f);
    T_OK(vnode_claim(stat.f->vn));
    put(stat.f, "text", 0);
    const uint64_t began_ns = clock_mono_ns();
    (void)progress_count_in(&stat.f->vn->progress);
    progress_step();
    assert_int_equal(pthread_create(&stat.thread, NULL, stat_for_mtime, &stat), 0);
    T_EVENTUALLY(advance(&stat, began_ns));
    (void)progress_count_in(NULL);
    const bool gave_up = __atomic_load_n(&stat.done, __ATOMIC_SEQ_CST);
    vnode_release(stat.f->vn);
    pthread_join(stat.thread, NULL);
    volume_file_close(stat.f);
    assert_false(gave_up);
    assert_int_equal(attr_of(w.b.v, ino).mtime_ns, stat.mtime_ns);
    pair_end(&w);
}

/* While the first file is flushed, the other one is flushed too, and written again. */
static void flush_and_write_others(void *arg)
{
    struct volume_file **f = arg;
    for (unsigned i = 0; i < 2; i++) {
        pthread_mutex_lock(&f[i]->vn->lock);
        const bool is_first = f[i]->vn->claimed;
        pthread_mutex_unlock(&f[i]->vn->lock);
        if (!is_first) {
            T_OK(volume_flush(f[i]));
            put(f[i], "more", 4);
        }
    }
}

TEST(a_sync_of_all_files_does_not_wait_for_later_data)
{
    struct pair w = pair_begin();
    struct volume_file *f[] = {create_file(w.a.v, "f", O_RDWR), create_file(w.a.v, "g", O_RDWR)};
    pthread_mutex_lock(&w.a.v->lock);
    w.a.v->data->flush_after_ns = 3600 * DIRTY_NS;
    pthread_mutex_unlock(&w.a.v->lock);
    put(f[0], "text", 0);
    put(f[1], "text", 0);
    fake_before_write_by(w.a.client, pthread_self(), flush_and_write_others, f);
    T_OK(data_sync_all(w.a.v));
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(attr_of(w.b.v, volume_file_ino(f[i])).size, 4);
        volume_file_close(f[i]);
    }
    pair_end(&w);
}

TEST(files_that_cannot_be_flushed_tell_their_size_and_are_closed)
{
    struct pair w = pair_begin();
    fs_ino ino[2] = {make_far(&w.a, "far"), make_far(&w.a, "too")};
    uint64_t size[2];
    struct writer t[2];
    for (unsigned i = 0; i < 2; i++) {
        t[i] = (struct writer){.v = w.a.v, .f = open_file(w.a.v, ino[i], O_RDWR)};
        size[i] = attr_of(w.a.v, ino[i]).size;
    }
    fake_silence(w.k, true);
    for (unsigned i = 0; i < 2; i++)
        put(t[i].f, "more", size[i]);
    for (unsigned i = 0; i < 2; i++) {
        T_EVENTUALLY(would_wait(w.a.v, ino[i]));
        assert_int_equal(pthread_create(&t[i].thread, NULL, look_and_close, &t[i]), 0);
        T_EVENTUALLY(__atomic_load_n(&t[i].done, __ATOMIC_SEQ_CST));
        pthread_join(t[i].thread, NULL);
    }
    fake_silence(w.k, false);
    for (unsigned i = 0; i < 2; i++)
        T_EVENTUALLY(attr_of(w.b.v, ino[i]).size == size[i] + 4);
    pair_end(&w);
}

static void *cut(void *arg)
{
    struct writer *t = arg;
    struct volume_attr a = {0};
    T_OK(volume_setattr(t->v, volume_file_ino(t->f), &root, VOLUME_SIZE, &a, &a));
    return NULL;
}

/* As a thread of raftfs does: it can be interrupted. */
static void *cut_and_tell(void *arg)
{
    struct writer *t = arg;
    struct client_cancel x;
    T_OK(client_cancel_init(&x));
    volume_thread_cancel(&x);
    (void)cut(t);
    client_cancel_finish(&x);
    __atomic_store_n(&t->done, true, __ATOMIC_SEQ_CST);
    return NULL;
}

TEST(a_file_is_cut_though_what_lies_there_cannot_be_freed_yet)
{
    struct pair w = pair_begin();
    struct writer t = {.v = w.a.v, .f = open_file(w.a.v, make_far(&w.a, "far"), O_RDWR)};
    fake_silence(w.k, true);
    assert_int_equal(pthread_create(&t.thread, NULL, cut_and_tell, &t), 0);
    T_EVENTUALLY(__atomic_load_n(&t.done, __ATOMIC_SEQ_CST));
    pthread_join(t.thread, NULL);
    put(t.f, "x", 0);
    T_OK(volume_fsync(t.f));
    assert_int_equal(attr_of(w.b.v, volume_file_ino(t.f)).size, 1);
    fake_silence(w.k, false);
    volume_file_close(t.f);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "far", &root));
    T_EVENTUALLY(fake_count_keys(w.k, 'C') == 0);
    pair_end(&w);
}

TEST(what_was_cut_off_but_not_freed_is_read_by_no_mount)
{
    struct pair w = pair_begin();
    fs_ino ino = make_far(&w.a, "far");
    struct volume_file *f = open_file(w.b.v, ino, O_RDONLY);
    uint64_t size = attr_of(w.b.v, ino).size;
    struct writer t = {.v = w.a.v, .f = open_file(w.a.v, ino, O_RDWR)};
    char text[4];
    fake_silence(w.k, true);
    assert_int_equal(pthread_create(&t.thread, NULL, cut_and_tell, &t), 0);
    T_EVENTUALLY(__atomic_load_n(&t.done, __ATOMIC_SEQ_CST));
    pthread_join(t.thread, NULL);
    fake_silence(w.k, false);
    assert_int_equal(volume_read(f, text, 4, size - 4), 0);
    volume_file_close(f);
    volume_file_close(t.f);
    pair_end(&w);
}

/* It has the file to itself until the group answers, if nobody can interrupt it. */
TEST(freeing_blocks_there_holds_up_no_other_files)
{
    struct pair w = pair_begin();
    struct writer t = {.v = w.a.v, .f = open_file(w.a.v, make_far(&w.a, "far"), O_RDWR)};
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    struct volume_attr a;
    fake_silence(w.k, true);
    assert_int_equal(pthread_create(&t.thread, NULL, cut, &t), 0);
    T_EVENTUALLY(attr_of(w.b.v, volume_file_ino(t.f)).size == 0);
    put(t.f, "x", 0);
    put(f, "x", 0);
    T_EVENTUALLY(attr_of(w.b.v, volume_file_ino(f)).size == 1);
    T_OK(volume_stat(w.a.v, volume_file_ino(t.f), &a));
    assert_int_equal(a.size, 1);
    fake_silence(w.k, false);
    pthread_join(t.thread, NULL);
    volume_file_close(t.f);
    volume_file_close(f);
    pair_end(&w);
}

/* Behind the end there may be what a crash left. */
TEST(cleaning_a_gap_there_holds_up_no_other_files)
{
    struct pair w = pair_begin();
    struct volume_file *far = open_file(w.a.v, make_far(&w.a, "far"), O_RDWR);
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(far);
    resize(w.a.v, ino, 0);
    fake_silence(w.k, true);
    put(far, "x", stripe_in(&w.a, ino, 0, stripe_in(&w.a, ino, 1, 0)));
    put(f, "x", 0);
    T_EVENTUALLY(attr_of(w.b.v, volume_file_ino(f)).size == 1);
    fake_silence(w.k, false);
    volume_file_close(far);
    volume_file_close(f);
    pair_end(&w);
}

static bool in_use(struct mount *m, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(m->v, ino);
    return vn != NULL;
}

TEST(space_of_removed_files_is_free_all_the_same)
{
    struct pair w = pair_begin();
    fs_ino far = make_far(&w.a, "far");
    T_EVENTUALLY(!in_use(&w.a, far)); /* by the flusher, or it would be left for later */
    (void)make_file(w.a.v, FS_ROOT, "near");
    fake_silence(w.k, true);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "far", &root));
    T_OK(volume_unlink(w.a.v, FS_ROOT, "near", &root));
    T_EVENTUALLY(fake_count_keys(w.k, 'I') == 2); /* the root and the far one */
    fake_silence(w.k, false);
    T_EVENTUALLY(fake_count_keys(w.k, 'I') == 1);
    assert_int_equal(fake_count_keys(w.k, 'C'), 0);
    pair_end(&w);
}

static bool count_entry(void *arg, const char *name UNUSED, fs_ino ino UNUSED, uint32_t type UNUSED,
                        uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    ++*(unsigned *)arg;
    return true;
}

/* A job takes what such a list names for its input. */
TEST(a_list_fails_rather_than_leave_out_a_file_that_does_not_answer)
{
    struct pair w = pair_unpromised();
    w.f = create_file(w.a.v, "f", O_RDWR);
    struct key row = key_inode(volume_file_ino(w.f));
    struct client_cancel x;
    unsigned n = 0;
    T_OK(client_cancel_init(&x));
    volume_thread_cancel(&x);
    (void)volume_thread_patience(20);
    fake_mute(w.a.client, key_view(&row));
    T_ERRNO(ETIMEDOUT, volume_readdir(w.a.v, FS_ROOT, 0, true, count_entry, &n));
    fake_mute(w.a.client, BYTES_NONE);
    T_OK(volume_readdir(w.a.v, FS_ROOT, 0, true, count_entry, &n));
    assert_int_equal(n, 1);
    (void)volume_thread_patience(0);
    volume_thread_cancel(NULL);
    client_cancel_finish(&x);
    pair_end(&w);
}

TEST(a_read_takes_no_longer_than_its_thread_has_patience)
{
    struct pair w = pair_begin();
    fs_ino ino = make_far(&w.a, "far");
    struct volume_file *f = open_file(w.a.v, ino, O_RDONLY);
    uint64_t size = attr_of(w.a.v, ino).size;
    struct client_cancel x;
    char text[4];
    T_OK(client_cancel_init(&x));
    volume_thread_cancel(&x);
    (void)volume_thread_patience(20);
    fake_silence(w.k, true);
    assert_int_equal(volume_read(f, text, 4, size - 4), -ETIMEDOUT);
    fake_silence(w.k, false);
    assert_int_equal(volume_read(f, text, 4, size - 4), 4);
    (void)volume_thread_patience(0);
    volume_thread_cancel(NULL);
    client_cancel_finish(&x);
    volume_file_close(f);
    pair_end(&w);
}

/* Or it could not be removed meanwhile, and the flush may wait for the room that it takes. */
TEST(what_is_flushed_already_waits_for_no_other_flush)
{
    SKIP_WITH_WRITEBACK("it needs new directories in both groups");
    struct pair w = pair_begin();
    struct volume_file *silent[FILES];
    open_files(&w.a, silent);
    fs_ino flushed = volume_file_ino(silent[0]);
    volume_file_close(silent[0]);
    fake_silence(w.k, true);
    put(silent[1], "text", 0);
    T_EVENTUALLY(would_wait(w.a.v, volume_file_ino(silent[2])));
    struct vnode *vn = vnode_get(w.a.v, flushed);
    vnode_mark_dirty(vn, false); /* it is in the queue, and somebody has flushed it */
    vnode_put(vn);
    T_EVENTUALLY(!in_use(&w.a, flushed));
    fake_silence(w.k, false);
    for (unsigned i = 1; i < FILES; i++)
        volume_file_close(silent[i]);
    pair_end(&w);
}

/* More than a mount asks about at a time. */
TEST(removed_files_that_must_wait_do_not_hold_up_the_others)
{
    enum { FAR = 1500, NEAR = 100 };
    struct fake_cluster *k = fake_cluster_create();
    struct mount m = mount_on(k);
    fs_ino far = 0;
    char name[16];
    for (unsigned i = 0; i < FAR + NEAR; i++) {
        g_snprintf(name, sizeof(name), "f%u", i);
        if (i < FAR)
            far = make_far(&m, name);
        else
            (void)make_file(m.v, FS_ROOT, name);
    }
    T_EVENTUALLY(!in_use(&m, far)); /* the last that the flusher looks at */
    fake_silence(k, true);
    for (unsigned i = 0; i < FAR + NEAR; i++) {
        g_snprintf(name, sizeof(name), "f%u", i);
        T_OK(volume_unlink(m.v, FS_ROOT, name, &root));
    }
    T_EVENTUALLY(fake_count_keys(k, 'I') == 1 + FAR);
    fake_silence(k, false);
    mount_end(&m);
    fake_cluster_destroy(k);
}

T_MAIN(T(space_of_removed_files_is_free_all_the_same),
       T(a_list_fails_rather_than_leave_out_a_file_that_does_not_answer),
       T(a_read_takes_no_longer_than_its_thread_has_patience),
       T(what_is_flushed_already_waits_for_no_other_flush),
       T(removed_files_that_must_wait_do_not_hold_up_the_others),
       T(what_nobody_flushed_is_written_all_the_same),
       T(stat_stops_waiting_for_a_flush_when_a_write_waits_for_room),
       T(stat_after_the_last_write_of_a_large_file_is_final),
       T(stat_waits_for_a_flush_that_is_slow_but_advances),
       T(a_sync_of_all_files_does_not_wait_for_later_data),
       T(files_that_cannot_be_flushed_tell_their_size_and_are_closed),
       T(a_file_is_cut_though_what_lies_there_cannot_be_freed_yet),
       T(what_was_cut_off_but_not_freed_is_read_by_no_mount),
       T(freeing_blocks_there_holds_up_no_other_files),
       T(cleaning_a_gap_there_holds_up_no_other_files),
       T(writers_who_wait_for_the_group_leave_the_others_room))
