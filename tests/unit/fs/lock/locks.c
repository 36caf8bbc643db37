/* SPDX-License-Identifier: Apache-2.0 */
/* Locks and extended attributes over two mounts, and who may do what. */
#include <poll.h>
#include <sys/xattr.h>
#include <unistd.h>
#include "fs/lock/lock_delegation.h"
#include "tests/unit/fs/volume_t.h"

static struct volume_lock whole(int type, uint64_t owner)
{
    return (struct volume_lock){.owner = owner, .end = UINT64_MAX, .type = type, .pid = 42};
}

TEST(a_lock_excludes_the_other_mount)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 1), seen = whole(F_RDLCK, 9);
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    T_ERRNO(EAGAIN, volume_setlk(w.b.v, ino, &l, false));
    T_OK(volume_getlk(w.b.v, ino, &seen));
    assert_int_equal(seen.type, F_WRLCK);
    T_OK(volume_setlk(w.a.v, ino, &un, false));
    T_OK(volume_setlk(w.b.v, ino, &l, false));
    T_OK(volume_setlk(w.b.v, ino, &un, false));
    pair_end(&w);
}

TEST(flock_and_fcntl_do_not_meet)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), fl = whole(F_WRLCK, 2);
    fl.flock = true;
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    T_OK(volume_setlk(w.b.v, ino, &fl, false));
    fl.owner = 3;
    T_ERRNO(EAGAIN, volume_setlk(w.a.v, ino, &fl, false));
    pair_end(&w);
}

TEST(an_unlock_without_a_lock_asks_nothing)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock un = whole(F_UNLCK, 1);
    unsigned reads = fake_reads(w.a.client), writes = fake_writes(w.a.client);
    T_OK(volume_setlk(w.a.v, ino, &un, false));
    assert_int_equal(fake_reads(w.a.client), reads);
    assert_int_equal(fake_writes(w.a.client), writes);
    pair_end(&w);
}

/* How the holder of a write lock lets readers in. */
static void check_flushes_first(int type)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), down = whole(type, 1), shared = whole(F_RDLCK, 1);
    struct volume_file *f = open_file(w.a.v, ino, O_RDWR);
    struct volume_file *g = open_file(w.b.v, ino, O_RDWR);
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    put(f, "one", 0);
    T_OK(volume_setlk(w.a.v, ino, &down, false));
    T_OK(volume_setlk(w.b.v, ino, &shared, false));
    char text[8] = {0};
    assert_int_equal(volume_read(g, text, 8, 0), 3);
    volume_file_close(f);
    volume_file_close(g);
    pair_end(&w);
}

TEST(an_unlock_flushes_first)
{
    check_flushes_first(F_UNLCK);
}

TEST(a_write_lock_that_becomes_a_read_lock_flushes_first)
{
    check_flushes_first(F_RDLCK);
}

TEST(an_unlock_whose_flush_fails_says_so_and_unlocks)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 1);
    struct volume_file *f = open_file(w.a.v, ino, O_RDWR);
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    put(f, "one", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_setlk(w.a.v, ino, &un, false));
    T_OK(volume_setlk(w.b.v, ino, &l, false));
    volume_file_close(f);
    pair_end(&w);
}

TEST(the_locks_of_an_ended_mount_are_broken)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1);
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    fake_expire(w.a.client);
    T_OK(volume_setlk(w.b.v, ino, &l, false));
    pair_end(&w);
}

TEST(a_lock_stands_while_nobody_can_say_whether_its_mount_has_ended)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1);
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    fake_fail_sessions(w.b.client);
    T_ERRNO(EAGAIN, volume_setlk(w.b.v, ino, &l, false));
    pair_end(&w);
}

/* Another thread finds the session ended, and locks another file under the new one. */
static void end_session_in_between(void *arg)
{
    struct mount *m = arg;
    struct volume_lock l = whole(F_WRLCK, 2);
    struct volume_attr a;
    fake_expire(m->client);
    T_OK(volume_mkdir(m->v, FS_ROOT, "d", &root, 0755, &a));
    T_OK(volume_setlk(m->v, find(m->v, FS_ROOT, "g"), &l, false));
}

TEST(a_lock_asked_for_under_an_ended_session_is_not_taken)
{
    struct pair w = pair_begin();
    fs_ino f = make_file(w.a.v, FS_ROOT, "f"), g = make_file(w.a.v, FS_ROOT, "g");
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 2);
    fake_before_write(w.a.client, 1, end_session_in_between, &w.a);
    T_ERRNO(EIO, volume_setlk(w.a.v, f, &l, false));
    T_OK(volume_setlk(w.b.v, f, &l, false));
    T_OK(volume_setlk(w.a.v, g, &un, false));
    T_OK(volume_setlk(w.b.v, g, &l, false));
    pair_end(&w);
}

TEST(an_unlock_under_an_ended_session_leaves_the_next_one_its_locks)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f"), g = make_file(w.a.v, FS_ROOT, "g");
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 1), un2 = whole(F_UNLCK, 2);
    struct volume_file *f = open_file(w.a.v, ino, O_RDWR);
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    put(f, "lost", 0);
    fake_before_write(w.a.client, 1, end_session_in_between, &w.a); /* the flush's */
    T_ERRNO(EIO, volume_setlk(w.a.v, ino, &un, false));
    T_OK(volume_setlk(w.a.v, g, &un2, false));
    T_OK(volume_setlk(w.b.v, g, &l, false));
    volume_file_close(f);
    pair_end(&w);
}

/* A leader has no space, but the one before it logged the request. */
TEST(a_lock_that_was_refused_and_taken_all_the_same_is_released)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 1);
    fake_fail_answer(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_setlk(w.a.v, ino, &l, false));
    T_ERRNO(EAGAIN, volume_setlk(w.b.v, ino, &l, false));
    T_OK(volume_setlk(w.a.v, ino, &un, false));
    T_OK(volume_setlk(w.b.v, ino, &l, false));
    pair_end(&w);
}

TEST(an_unlock_after_a_lock_that_another_has_asks_nothing)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 1);
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    T_ERRNO(EAGAIN, volume_setlk(w.b.v, ino, &l, false));
    unsigned reads = fake_reads(w.b.client);
    T_OK(volume_setlk(w.b.v, ino, &un, false));
    assert_int_equal(fake_reads(w.b.client), reads);
    pair_end(&w);
}

struct waiter {
    struct volume *v;
    fs_ino ino;
    struct volume_lock lock;
    struct client_cancel cancel;
    bool waiting, done;
    int rc;
};

static void *wait_for_lock(void *arg)
{
    struct waiter *t = arg;
    volume_thread_cancel(&t->cancel);
    __atomic_store_n(&t->waiting, true, __ATOMIC_SEQ_CST);
    t->rc = volume_setlk(t->v, t->ino, &t->lock, true);
    __atomic_store_n(&t->done, true, __ATOMIC_SEQ_CST);
    return NULL;
}

TEST(a_waiter_gets_the_lock_when_it_is_free)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 1);
    struct waiter t = {.v = w.b.v, .ino = ino, .lock = whole(F_WRLCK, 7)};
    T_OK(client_cancel_init(&t.cancel));
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    T_EVENTUALLY(__atomic_load_n(&t.waiting, __ATOMIC_SEQ_CST));
    T_OK(volume_setlk(w.a.v, ino, &un, false));
    pthread_join(thread, NULL);
    T_OK(t.rc);
    T_ERRNO(EAGAIN, volume_setlk(w.a.v, ino, &l, false));
    client_cancel_finish(&t.cancel);
    pair_end(&w);
}

static bool is_listed(struct volume *v, uint64_t owner, bool waits)
{
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(struct lock_listed));
    bool missing, found = false;
    T_OK(volume_list_locks(v, all, &missing));
    for (guint i = 0; i < all->len; i++) {
        const struct lock_listed *l = &g_array_index(all, struct lock_listed, i);
        found |= l->is.owner == owner && l->waits == waits;
    }
    return found;
}

TEST(a_waiter_is_listed_until_it_has_the_lock)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 1);
    struct waiter t = {.v = w.b.v, .ino = ino, .lock = whole(F_WRLCK, 7)};
    pthread_t thread;
    T_OK(client_cancel_init(&t.cancel));
    t.lock.flock = l.flock = un.flock = true;
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    T_EVENTUALLY(is_listed(w.b.v, 7, true));
    T_OK(volume_setlk(w.a.v, ino, &un, false));
    pthread_join(thread, NULL);
    assert_true(is_listed(w.a.v, 7, false));
    assert_false(is_listed(w.b.v, 7, true));
    client_cancel_finish(&t.cancel);
    pair_end(&w);
}

TEST(a_waiter_is_interrupted)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1);
    struct waiter t = {.v = w.b.v, .ino = ino, .lock = whole(F_WRLCK, 7)};
    T_OK(client_cancel_init(&t.cancel));
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    T_EVENTUALLY(__atomic_load_n(&t.waiting, __ATOMIC_SEQ_CST));
    assert_false(__atomic_load_n(&t.done, __ATOMIC_SEQ_CST));
    client_cancel_fire(&t.cancel);
    pthread_join(thread, NULL);
    T_ERRNO(EINTR, t.rc);
    client_cancel_finish(&t.cancel);
    pair_end(&w);
}

/* Holds one file and wants the other; told of a deadlock it lets go of what it has. */
static void *lock_both(void *arg)
{
    struct waiter *t = arg;
    struct volume_lock un = whole(F_UNLCK, t->lock.owner);
    fs_ino held = find(t->v, FS_ROOT, t->lock.owner == 1 ? "f" : "g");
    t->rc = volume_setlk(t->v, t->ino, &t->lock, true);
    if (t->rc == -EDEADLK)
        T_OK(volume_setlk(t->v, held, &un, false));
    return NULL;
}

TEST(of_two_who_wait_for_each_other_one_is_told)
{
    struct pair w = pair_begin();
    fs_ino f = make_file(w.a.v, FS_ROOT, "f"), g = make_file(w.a.v, FS_ROOT, "g");
    struct waiter one = {.v = w.a.v, .ino = g, .lock = whole(F_WRLCK, 1)};
    struct waiter two = {.v = w.a.v, .ino = f, .lock = whole(F_WRLCK, 2)};
    pthread_t thread;
    T_OK(volume_setlk(w.a.v, f, &one.lock, false));
    T_OK(volume_setlk(w.a.v, g, &two.lock, false));
    assert_int_equal(pthread_create(&thread, NULL, lock_both, &one), 0);
    (void)lock_both(&two);
    pthread_join(thread, NULL);
    assert_int_equal(one.rc + two.rc, -EDEADLK);
    pair_end(&w);
}

/* As SQLite asks before it uses the memory that NAME-shm stands for. */
TEST(sqlite_is_kept_from_memory_that_another_mount_shares)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "db-shm");
    struct volume_lock open = {.owner = 1, .start = 128, .end = 128, .type = F_RDLCK};
    struct volume_lock here = open, there = open;
    here.type = there.type = F_WRLCK;
    here.owner = there.owner = 2;
    T_OK(volume_setlk(w.a.v, ino, &open, false));
    T_OK(volume_getlk(w.a.v, ino, &here));
    assert_int_equal(here.type, F_RDLCK);
    T_OK(volume_getlk(w.b.v, ino, &there));
    assert_int_equal(there.type, F_WRLCK);
    pair_end(&w);
}

/* How many owners hold locks of this file here or have asked for one. */
static unsigned owners(struct volume *v, fs_ino ino)
{
    struct vnode *vn = vnode_find(v, ino);
    if (!vn)
        return 0;
    pthread_mutex_lock(&vn->lock);
    unsigned n = locks_of(vn)->lockers ? locks_of(vn)->lockers->len : 0;
    pthread_mutex_unlock(&vn->lock);
    vnode_put(vn);
    return n;
}

/* One thread waits while another one closes the file. */
TEST(a_lock_got_after_another_threads_unlock_is_released)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 1);
    struct waiter t = {.v = w.a.v, .ino = ino, .lock = l};
    T_OK(client_cancel_init(&t.cancel));
    T_OK(volume_setlk(w.b.v, ino, &l, false));
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    T_EVENTUALLY(owners(w.a.v, ino) == 1);
    T_OK(volume_setlk(w.a.v, ino, &un, false));
    T_OK(volume_setlk(w.b.v, ino, &un, false));
    pthread_join(thread, NULL);
    T_OK(t.rc);
    T_OK(volume_setlk(w.a.v, ino, &un, false));
    T_OK(volume_setlk(w.b.v, ino, &l, false));
    client_cancel_finish(&t.cancel);
    pair_end(&w);
}

static struct volume_lock part(int type, uint64_t start, uint64_t end)
{
    return (struct volume_lock){.owner = 1, .start = start, .end = end, .type = type};
}

/* Another mount takes what is asked for, and another thread of the same owner a part behind it. */
static void lock_two_parts(void *arg)
{
    struct pair *w = arg;
    fs_ino ino = find(w->a.v, FS_ROOT, "f");
    struct volume_lock first = part(F_WRLCK, 0, 9), second = part(F_WRLCK, 10, 19);
    T_OK(volume_setlk(w->b.v, ino, &first, false));
    T_OK(volume_setlk(w->a.v, ino, &second, false));
}

TEST(a_refused_lock_leaves_another_threads_to_be_released)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock first = part(F_WRLCK, 0, 9), second = part(F_WRLCK, 10, 19);
    struct volume_lock un = whole(F_UNLCK, 1);
    fake_before_write(w.a.client, 1, lock_two_parts, &w);
    T_ERRNO(EAGAIN, volume_setlk(w.a.v, ino, &first, false));
    T_OK(volume_setlk(w.a.v, ino, &un, false));
    T_OK(volume_setlk(w.b.v, ino, &second, false));
    pair_end(&w);
}

static pthread_t asking;

/* The kernel calls a new process as one that was killed, whose close is still under way. */
static void ask_in_between(void *arg)
{
    struct waiter *t = arg;
    assert_int_equal(pthread_create(&asking, NULL, wait_for_lock, t), 0);
    for (unsigned ms = 0; ms < 100 && !__atomic_load_n(&t->done, __ATOMIC_SEQ_CST); ms++)
        (void)poll(NULL, 0, 1);
}

TEST(an_unlock_leaves_what_its_owner_asks_for_meanwhile)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 1);
    struct waiter t = {.v = w.a.v, .ino = ino, .lock = l};
    T_OK(client_cancel_init(&t.cancel));
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    fake_before_write(w.a.client, 1, ask_in_between, &t);
    T_OK(volume_setlk(w.a.v, ino, &un, false));
    pthread_join(asking, NULL);
    T_OK(t.rc);
    T_ERRNO(EAGAIN, volume_setlk(w.b.v, ino, &l, false));
    client_cancel_finish(&t.cancel);
    pair_end(&w);
}

/* The holder's lock went with the session, too, but nobody else asks for it. */
TEST(a_waiter_for_a_lock_of_its_own_session_hears_of_its_end)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1), fl = l;
    struct volume_attr a;
    struct waiter t = {.v = w.a.v, .ino = ino, .lock = whole(F_WRLCK, 7)};
    T_OK(client_cancel_init(&t.cancel));
    T_OK(volume_setlk(w.a.v, ino, &l, false));
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    T_EVENTUALLY(owners(w.a.v, ino) == 2);
    fake_expire(w.a.client);
    T_OK(volume_mkdir(w.a.v, FS_ROOT, "d", &root, 0755, &a));
    fl.flock = true; /* so that the waiter looks again at once */
    T_OK(volume_setlk(w.b.v, ino, &fl, false));
    T_EVENTUALLY(__atomic_load_n(&t.done, __ATOMIC_SEQ_CST));
    pthread_join(thread, NULL);
    T_ERRNO(EIO, t.rc);
    client_cancel_finish(&t.cancel);
    pair_end(&w);
}

TEST(two_who_share_an_flock_may_both_want_it_alone)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock shared = whole(F_RDLCK, 1), alone = whole(F_WRLCK, 1),
                       un = whole(F_UNLCK, 1);
    shared.flock = alone.flock = un.flock = true;
    struct waiter t = {.v = w.a.v, .ino = ino, .lock = alone};
    T_OK(client_cancel_init(&t.cancel));
    T_OK(volume_setlk(w.a.v, ino, &shared, false));
    T_OK(volume_setlk(w.b.v, ino, &shared, false));
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    T_EVENTUALLY(volume_setlk(w.b.v, ino, &alone, false) == 0);
    T_OK(volume_setlk(w.b.v, ino, &un, false));
    pthread_join(thread, NULL);
    T_OK(t.rc);
    client_cancel_finish(&t.cancel);
    pair_end(&w);
}

/* The asking process is interrupted and closes the file while the request is still on its way. */
static void give_up_in_between(void *arg)
{
    struct waiter *t = arg;
    struct volume_lock un = whole(F_UNLCK, 1);
    T_OK(volume_setlk(t->v, t->ino, &un, false));
    client_cancel_fire(&t->cancel);
}

TEST(a_lock_request_that_was_left_behind_takes_nothing)
{
    struct pair w = pair_begin();
    struct waiter t = {.v = w.a.v, .ino = make_file(w.a.v, FS_ROOT, "f")};
    struct volume_lock l = whole(F_WRLCK, 1), un = whole(F_UNLCK, 1);
    T_OK(client_cancel_init(&t.cancel));
    for (unsigned round = 0; round < 2; round++) { /* never locked before; locked and unlocked */
        client_cancel_reset(&t.cancel);
        volume_thread_cancel(&t.cancel);
        fake_before_write(w.a.client, 1, give_up_in_between, &t);
        T_ERRNO(EINTR, volume_setlk(w.a.v, t.ino, &l, false));
        volume_thread_cancel(NULL);
        T_OK(volume_setlk(w.b.v, t.ino, &l, false));
        T_OK(volume_setlk(w.b.v, t.ino, &un, false));
    }
    client_cancel_finish(&t.cancel);
    pair_end(&w);
}

static void interrupt(void *cancel)
{
    client_cancel_fire(cancel);
}

TEST(a_process_that_got_a_lock_is_told_so_whatever_signal_comes)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    struct volume_lock l = whole(F_WRLCK, 1);
    struct client_cancel x;
    T_OK(client_cancel_init(&x));
    fake_before_write(w.a.client, 1, interrupt, &x);
    volume_thread_cancel(&x);
    T_OK(volume_setlk(w.a.v, ino, &l, true));
    volume_thread_cancel(NULL);
    T_ERRNO(EAGAIN, volume_setlk(w.b.v, ino, &l, false));
    client_cancel_finish(&x);
    pair_end(&w);
}

/* --- attributes ------------------------------------------------------------------------------- */

TEST(attributes_are_made_replaced_listed_and_removed)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    char value[64] = {0}, list[64];
    T_ERRNO(ENODATA, volume_setxattr(w.a.v, ino, "user.a", "1", 1, XATTR_REPLACE, &root));
    T_OK(volume_setxattr(w.a.v, ino, "user.a", "1", 1, XATTR_CREATE, &root));
    T_ERRNO(EEXIST, volume_setxattr(w.b.v, ino, "user.a", "2", 1, XATTR_CREATE, &root));
    T_OK(volume_setxattr(w.b.v, ino, "user.a", "three", 5, XATTR_REPLACE, &root));
    T_OK(volume_setxattr(w.b.v, ino, "trusted.b", "", 0, 0, &root));
    assert_int_equal(volume_getxattr(w.a.v, ino, "user.a", NULL, 0), 5);
    assert_int_equal(volume_getxattr(w.a.v, ino, "user.a", value, 4), -ERANGE);
    assert_int_equal(volume_getxattr(w.a.v, ino, "user.a", value, 64), 5);
    assert_string_equal(value, "three");
    assert_int_equal(volume_getxattr(w.a.v, ino, "trusted.b", value, 64), 0);
    assert_int_equal(volume_listxattr(w.a.v, ino, NULL, 0), 17);
    assert_int_equal(volume_listxattr(w.a.v, ino, list, 16), -ERANGE);
    assert_int_equal(volume_listxattr(w.a.v, ino, list, 64), 17);
    assert_memory_equal(list, "trusted.b\0user.a\0", 17);
    T_OK(volume_removexattr(w.a.v, ino, "user.a", &root));
    T_ERRNO(ENODATA, volume_removexattr(w.a.v, ino, "user.a", &root));
    assert_int_equal(volume_getxattr(w.b.v, ino, "user.a", NULL, 0), -ENODATA);
    pair_end(&w);
}

TEST(attribute_names_and_sizes_have_limits)
{
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    char *big = g_malloc0(KIB(64) + 1);
    assert_int_equal(volume_getxattr(w.a.v, ino, "security.capability", big, 64), -ENODATA);
    assert_int_equal(volume_getxattr(w.a.v, ino, "system.nfs4_acl", big, 64), -EOPNOTSUPP);
    T_ERRNO(EOPNOTSUPP, volume_setxattr(w.a.v, ino, "other.x", "1", 1, 0, &root));
    T_ERRNO(EOPNOTSUPP, volume_setxattr(w.a.v, ino, "user.", "1", 1, 0, &root));
    T_OK(volume_setxattr(w.a.v, ino, "user.big", big, KIB(64), 0, &root));
    assert_int_equal(volume_getxattr(w.b.v, ino, "user.big", big, KIB(64)), KIB(64));
    T_ERRNO(E2BIG, volume_setxattr(w.a.v, ino, "user.big", big, KIB(64) + 1, 0, &root));
    g_free(big);
    pair_end(&w);
}

/* ls(1) asks each file for its label until a filesystem says that it has none. */
TEST(a_file_without_a_selinux_label_says_that_there_are_none)
{
    static const char name[] = "security.selinux";
    struct pair w = pair_begin();
    fs_ino ino = make_file(w.a.v, FS_ROOT, "f");
    assert_int_equal(volume_getxattr(w.a.v, ino, name, NULL, 0), -EOPNOTSUPP);
    T_OK(volume_setxattr(w.a.v, ino, name, "label", 5, 0, &root));
    assert_int_equal(volume_getxattr(w.a.v, ino, name, NULL, 0), 5);
    pair_end(&w);
}

/* As setcap does, while another mount has the file open. */
static void check_cleared(int flags)
{
    static const char name[] = "security.capability";
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR | flags);
    fs_ino ino = volume_file_ino(f);
    put(f, "old", 0);
    T_OK(volume_flush(f));
    T_OK(volume_setxattr(w.b.v, ino, name, "all", 3, 0, &root));
    assert_int_equal(volume_getxattr(w.b.v, ino, name, NULL, 0), 3);
    put(f, "new", 0);
    T_OK(volume_flush(f));
    T_ERRNO(ENODATA, (int)volume_getxattr(w.b.v, ino, name, NULL, 0));
    assert_int_equal(volume_listxattr(w.b.v, ino, NULL, 0), 0);
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_write_at_another_mount_clears_capabilities)
{
    check_cleared(0);
}

TEST(an_append_at_another_mount_clears_capabilities)
{
    check_cleared(O_APPEND);
}

TEST(access_follows_owner_group_and_others)
{
    struct volume_attr a = {.mode = S_IFREG | 0640, .uid = 1000, .gid = 50};
    uint32_t groups[] = {7, 50};
    struct volume_caller member = {.uid = 5, .gid = 5, .groups = groups, .n_groups = 2};
    T_OK(volume_access(NULL, &a, &user, R_OK | W_OK));
    assert_int_equal(volume_access(NULL, &a, &user, X_OK), -EACCES);
    T_OK(volume_access(NULL, &a, &member, R_OK));
    assert_int_equal(volume_access(NULL, &a, &member, W_OK), -EACCES);
    assert_int_equal(volume_access(NULL, &a, &other, R_OK), -EACCES);
    T_OK(volume_access(NULL, &a, &root, R_OK | W_OK));
    assert_int_equal(volume_access(NULL, &a, &root, X_OK), -EACCES);
    a.mode = S_IFREG | 0077; /* the owner's own bits count, though others may more */
    assert_int_equal(volume_access(NULL, &a, &user, R_OK), -EACCES);
    a.mode = S_IFDIR;
    T_OK(volume_access(NULL, &a, &root, X_OK));
}

T_MAIN(T(a_lock_excludes_the_other_mount), T(flock_and_fcntl_do_not_meet),
       T(an_unlock_without_a_lock_asks_nothing), T(an_unlock_flushes_first),
       T(a_write_lock_that_becomes_a_read_lock_flushes_first),
       T(an_unlock_whose_flush_fails_says_so_and_unlocks),
       T(the_locks_of_an_ended_mount_are_broken),
       T(a_lock_stands_while_nobody_can_say_whether_its_mount_has_ended),
       T(a_lock_asked_for_under_an_ended_session_is_not_taken),
       T(an_unlock_under_an_ended_session_leaves_the_next_one_its_locks),
       T(a_lock_that_was_refused_and_taken_all_the_same_is_released),
       T(an_unlock_after_a_lock_that_another_has_asks_nothing),
       T(a_waiter_gets_the_lock_when_it_is_free), T(a_waiter_is_listed_until_it_has_the_lock),
       T(a_waiter_is_interrupted), T(of_two_who_wait_for_each_other_one_is_told),
       T(sqlite_is_kept_from_memory_that_another_mount_shares),
       T(a_lock_got_after_another_threads_unlock_is_released),
       T(a_refused_lock_leaves_another_threads_to_be_released),
       T(an_unlock_leaves_what_its_owner_asks_for_meanwhile),
       T(a_waiter_for_a_lock_of_its_own_session_hears_of_its_end),
       T(two_who_share_an_flock_may_both_want_it_alone),
       T(a_lock_request_that_was_left_behind_takes_nothing),
       T(a_process_that_got_a_lock_is_told_so_whatever_signal_comes),
       T(attributes_are_made_replaced_listed_and_removed), T(attribute_names_and_sizes_have_limits),
       T(a_file_without_a_selinux_label_says_that_there_are_none),
       T(a_write_at_another_mount_clears_capabilities),
       T(an_append_at_another_mount_clears_capabilities), T(access_follows_owner_group_and_others))
