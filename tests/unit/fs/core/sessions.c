/* SPDX-License-Identifier: Apache-2.0 */
/* The session ends while files are open: a laptop slept, say. It is not recovered, so what was lost
 * is an error; all else goes on under the next session. */
#include <linux/falloc.h>
#include <stdio.h>
#include "tests/unit/fs/volume_t.h"

static int64_t append_x(struct volume_file *f)
{
    return volume_write(f, "x", 1, 0, &root);
}

TEST(files_that_are_open_go_on_under_the_next_session)
{
    struct pair w = pair_with_file(O_RDWR);
    struct volume_file *log = create_file(w.a.v, "log", O_WRONLY | O_APPEND);
    char c = 0;
    put(w.f, "text", 0);
    T_OK(volume_fsync(w.f));
    assert_int_equal(append_x(log), 1);
    fake_expire(w.a.client);
    make_dir(w.a.v, FS_ROOT, "d"); /* nor is this an error */
    assert_int_equal(volume_read(w.f, &c, 1, 3), 1);
    assert_int_equal(c, 't');
    put(w.f, "n", 0);
    T_OK(volume_fsync(w.f));
    assert_int_equal(append_x(log), 1);
    T_OK(volume_fsync(log));
    assert_string_equal(text_of(w.b.v, w.ino), "next");
    assert_string_equal(text_of(w.b.v, volume_file_ino(log)), "xx");
    volume_file_close(log);
    pair_end(&w);
}

TEST(data_that_was_not_written_is_an_error_once_for_each_handle)
{
    struct pair w = pair_with_file(O_WRONLY);
    struct volume_file *g = open_file(w.a.v, w.ino, O_WRONLY);
    put(w.f, "lost", 0);
    fake_expire(w.a.client);
    make_dir(w.a.v, FS_ROOT, "d");
    T_ERRNO(EIO, volume_fsync(w.f));
    assert_int_equal(attr_of(w.b.v, w.ino).size, 0);
    put(w.f, "new", 0);
    T_OK(volume_fsync(w.f));
    assert_int_equal(append_x(g), -EIO);
    put(g, "N", 0);
    T_ERRNO(EIO, volume_fsync(g));
    T_OK(volume_fsync(g));
    assert_string_equal(text_of(w.b.v, w.ino), "New");
    volume_file_close(g);
    pair_end(&w);
}

/* A flush finds out: what it sends is as old as the session. */
TEST(a_flush_is_not_sent_again_under_the_next_session)
{
    struct pair w = pair_with_file(O_WRONLY);
    put(w.f, "old", 0);
    fake_expire(w.a.client);
    T_ERRNO(EIO, volume_fsync(w.f));
    T_OK(volume_fsync(w.f));
    assert_int_equal(attr_of(w.b.v, w.ino).size, 0);
    pair_end(&w);
}

static struct volume_lock whole(int type)
{
    return (struct volume_lock){.owner = 1, .end = UINT64_MAX, .type = type};
}

/* The other mount has it by then. */
TEST(a_program_that_held_a_lock_hears_of_its_loss_before_it_writes)
{
    for (int append = 0; append < 2; append++) {
        struct pair w = pair_with_file(append ? O_RDWR | O_APPEND : O_RDWR);
        struct volume_lock l = whole(F_WRLCK);
        T_OK(volume_setlk(w.a.v, w.ino, &l, false));
        fake_expire(w.a.client);
        make_dir(w.a.v, FS_ROOT, "d");
        T_OK(volume_setlk(w.b.v, w.ino, &l, false));
        assert_int_equal(append_x(w.f), -EIO);
        assert_int_equal(append_x(w.f), -EIO);
        T_ERRNO(EIO, volume_setlk(w.a.v, w.ino, &l, false));
        T_ERRNO(EIO, volume_fsync(w.f));
        pair_end(&w);
    }
}

TEST(a_program_that_held_a_lock_truncates_nothing_before_it_hears_of_its_loss)
{
    struct pair w = pair_with_file(O_RDWR);
    struct volume_lock l = whole(F_WRLCK);
    put(w.f, "text", 0);
    T_OK(volume_fsync(w.f));
    T_OK(volume_setlk(w.a.v, w.ino, &l, false));
    fake_expire(w.a.client);
    make_dir(w.a.v, FS_ROOT, "d");
    T_ERRNO(EIO, volume_fallocate(w.f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 4, &root));
    T_ERRNO(EIO, volume_file_usable(w.f)); /* what ftruncate(2) asks for */
    assert_string_equal(text_of(w.b.v, w.ino), "text");
    pair_end(&w);
}

/* Another thread finds the session ended, and a new one begins. */
static void lose_session(void *arg)
{
    struct mount *m = arg;
    fake_expire(m->client);
    make_dir(m->v, FS_ROOT, "d");
}

TEST(a_change_that_was_begun_ends_with_its_session)
{
    struct pair w = pair_begin();
    struct volume_file *log = create_file(w.a.v, "log", O_WRONLY | O_APPEND);
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    struct volume_attr a = {0};
    put(f, "text", 0);
    T_OK(volume_flush(f));
    fake_before_write_by(w.a.client, pthread_self(), lose_session, &w.a);
    assert_int_equal(append_x(log), -EIO);
    T_OK(volume_rmdir(w.a.v, FS_ROOT, "d", &root));
    fake_before_write_by(w.a.client, pthread_self(), lose_session, &w.a);
    T_ERRNO(EIO, volume_setattr(w.a.v, volume_file_ino(f), &root, VOLUME_SIZE, &a, &a));
    assert_string_equal(text_of(w.b.v, volume_file_ino(f)), "text");
    assert_int_equal(attr_of(w.b.v, volume_file_ino(log)).size, 0);
    volume_file_close(f);
    volume_file_close(log);
    pair_end(&w);
}

/* Nobody asked this mount whether it has the file open. */
TEST(a_file_unlinked_before_the_next_session_is_lost_and_no_other)
{
    struct pair w = pair_with_file(O_RDWR);
    struct volume_file *g = create_file(w.a.v, "g", O_RDWR);
    char c;
    put(w.f, "text", 0);
    put(g, "text", 0);
    T_OK(volume_flush(w.f));
    T_OK(volume_flush(g));
    fake_expire(w.a.client);
    T_OK(volume_unlink(w.b.v, FS_ROOT, "f", &root));
    make_dir(w.a.v, FS_ROOT, "d");
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(volume_read(w.f, &c, 1, 0), -EIO);
        assert_int_equal(append_x(w.f), -EIO);
    }
    assert_int_equal(volume_read(g, &c, 1, 0), 1);
    volume_file_close(g);
    pair_end(&w);
}

static bool is_held(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    uint64_t session = volume_session(v);
    pthread_mutex_lock(&vn->lock);
    bool held = vn->session == session;
    pthread_mutex_unlock(&vn->lock);
    return held;
}

TEST(a_file_unlinked_under_the_next_session_stays_while_it_is_open)
{
    struct pair w = pair_with_file(O_RDWR);
    char c;
    put(w.f, "text", 0);
    T_OK(volume_flush(w.f));
    fake_expire(w.a.client);
    make_dir(w.a.v, FS_ROOT, "d");
    T_EVENTUALLY(is_held(w.a.v, w.ino)); /* though nobody used it */
    T_OK(volume_unlink(w.b.v, FS_ROOT, "f", &root));
    make_file(w.b.v, FS_ROOT, "g");
    T_OK(volume_unlink(w.b.v, FS_ROOT, "g", &root));
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 1); /* the others are reclaimed */
    assert_int_equal(volume_read(w.f, &c, 1, 0), 1);
    assert_int_equal(c, 't');
    volume_file_close(TAKE(w.f));
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    pair_end(&w);
}

static void *go_on(void *arg)
{
    make_dir(arg, FS_ROOT, "d");
    return NULL;
}

static bool opens_session(struct volume *v)
{
    bool held = pthread_mutex_trylock(&v->core->session_lock) != 0;
    if (!held)
        pthread_mutex_unlock(&v->core->session_lock);
    return held;
}

struct reader {
    struct volume_file *f;
    struct client_cancel x;
    bool done;
};

static void *read_interrupted(void *arg)
{
    struct reader *r = arg;
    char c;
    volume_thread_cancel(&r->x);
    assert_int_equal(volume_read(r->f, &c, 1, 0), -EINTR);
    __atomic_store_n(&r->done, true, __ATOMIC_SEQ_CST);
    return NULL;
}

TEST(a_read_is_interrupted_though_another_thread_waits_for_the_next_session)
{
    struct pair w = pair_with_file(O_RDWR);
    struct reader r = {.f = w.f};
    pthread_t opener, reader;
    T_OK(client_cancel_init(&r.x));
    client_cancel_fire(&r.x);
    fake_refuse_session(w.a.client, true);
    fake_expire(w.a.client);
    assert_int_equal(pthread_create(&opener, NULL, go_on, w.a.v), 0); /* it cannot be interrupted */
    T_EVENTUALLY(opens_session(w.a.v));
    assert_int_equal(pthread_create(&reader, NULL, read_interrupted, &r), 0);
    T_EVENTUALLY(__atomic_load_n(&r.done, __ATOMIC_SEQ_CST));
    fake_refuse_session(w.a.client, false);
    pthread_join(reader, NULL);
    pthread_join(opener, NULL);
    client_cancel_finish(&r.x);
    pair_end(&w);
}

struct losing {
    struct pair w;
    unsigned left;
};

/* Again and again, so that the last try of a read meets it, too. */
static void lose_sessions(void *arg)
{
    struct losing *l = arg;
    char name[16];
    if (--l->left)
        fake_after_read(l->w.a.client, lose_sessions, l);
    g_snprintf(name, sizeof(name), "d%u", l->left);
    fake_expire(l->w.a.client);
    make_dir(l->w.a.v, FS_ROOT, name);
}

TEST(a_read_ends_well_however_often_the_session_ends_meanwhile)
{
    struct losing l = {pair_unpromised(), READ_TRIES + 2};
    char c;
    l.w.f = create_file(l.w.a.v, "f", O_RDWR);
    put(l.w.f, "text", 0);
    T_OK(volume_fsync(l.w.f));
    fake_after_read(l.w.a.client, lose_sessions, &l);
    assert_int_equal(volume_read(l.w.f, &c, 1, 0), 1);
    assert_int_equal(l.left, 0);
    pair_end(&l.w);
}

static void interrupt(void *arg)
{
    client_cancel_fire(arg);
}

TEST(a_change_that_is_interrupted_before_the_next_session_is_no_io_error)
{
    struct pair w = pair_begin();
    struct client_cancel x;
    struct volume_attr a;
    T_OK(client_cancel_init(&x));
    volume_thread_cancel(&x);
    fake_refuse_session(w.a.client, true);
    fake_expire(w.a.client);
    fake_before_write_by(w.a.client, pthread_self(), interrupt, &x);
    T_ERRNO(EINTR, volume_mkdir(w.a.v, FS_ROOT, "d", &root, 0755, &a));
    fake_refuse_session(w.a.client, false);
    volume_thread_cancel(NULL);
    client_cancel_finish(&x);
    pair_end(&w);
}

static void lose_session_and_room(void *arg)
{
    struct pair *w = arg;
    lose_session(&w->a);
    fake_full(w->k, true);
}

TEST(contents_that_found_no_space_are_not_sent_under_the_next_session)
{
    mounts_flush_after_ns = UINT64_C(3600000000000); /* this thread flushes, nobody else */
    struct pair w = pair_with_file(O_RDWR);
    mounts_flush_after_ns = 0;
    struct volume_attr a;
    put(w.f, "old", 0);
    T_OK(volume_flush(w.f));
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    put(f, "new", 0);
    fake_before_write_by(w.a.client, pthread_self(), lose_session_and_room, &w);
    T_OK(volume_stat(w.a.v, w.ino, &a)); /* as ls(1) does before the writer is done */
    fake_full(w.k, false);
    T_ERRNO(EIO, volume_fsync(f));
    T_OK(volume_flush(f));
    assert_string_equal(text_of(w.b.v, w.ino), "");
    volume_file_close(f);
    pair_end(&w);
}

static int rename_f(struct pair *w, unsigned flags, struct rename_attempt *attempt)
{
    return rename_recorded(w->a.v, FS_ROOT, "f", FS_ROOT, "g", flags, &root, attempt);
}

static void expire(void *client)
{
    fake_expire(client);
}

static void time_out(void *client)
{
    fake_time_out(client);
}

TEST(a_rename_succeeds_if_only_its_answer_is_lost_with_the_session)
{
    SKIP_WITH_WRITEBACK("the fault must hit the rename, not a batch");
    struct pair w = pair_with_file(O_RDONLY);
    fake_after_write_by(w.a.client, pthread_self(), time_out, w.a.client);
    fake_fail_answer(w.a.client, 1, -ERR_NO_SESSION);
    T_OK(rename_f(&w, RENAME_NOREPLACE, &(struct rename_attempt){0}));
    assert_string_equal(names_in(w.a.v, FS_ROOT), "g");
    pair_end(&w);
}

TEST(a_rename_whose_result_is_forgotten_fails_because_a_rival_may_have_won)
{
    SKIP_WITH_WRITEBACK("the fault must hit the rename, not a batch");
    struct pair w = pair_with_file(O_RDONLY);
    make_file(w.a.v, FS_ROOT, "g");
    fake_after_write_by(w.a.client, pthread_self(), expire, w.a.client);
    fake_fail_answer(w.a.client, 1, -ERR_NO_SESSION);
    T_ERRNO(EIO, rename_f(&w, 0, &(struct rename_attempt){0}));
    pair_end(&w);
}

TEST(an_inherited_rename_has_the_result_of_its_receipt_and_is_not_repeated)
{
    struct pair w = pair_with_file(O_RDONLY);
    struct rename_attempt attempt = {.receipt = {volume_session(w.a.v), .state = RECEIPT_SENT}};
    T_ERRNO(EIO, rename_f(&w, 0, &attempt));
    attempt.receipt.state = RECEIPT_DONE;
    T_OK(rename_f(&w, 0, &attempt));
    assert_string_equal(names_in(w.b.v, FS_ROOT), "f");
    pair_end(&w);
}

T_MAIN()
