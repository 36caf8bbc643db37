/* SPDX-License-Identifier: Apache-2.0 */
/* Locks that one mount gives out by itself: they exclude as those in the row do. */
#include "fs/lock/lock_delegation.h"
#include "tests/unit/fs/volume_t.h"

static struct volume_lock whole(int type, uint64_t owner)
{
    return (struct volume_lock){.owner = owner, .end = UINT64_MAX, .type = type, .pid = 42};
}

static void lock(struct volume *v, fs_ino ino, int type, uint64_t owner)
{
    const struct volume_lock l = whole(type, owner);
    T_OK(volume_setlk(v, ino, &l, false));
}

static void is_refused(struct volume *v, fs_ino ino, int type, uint64_t owner)
{
    const struct volume_lock l = whole(type, owner);
    T_ERRNO(EAGAIN, volume_setlk(v, ino, &l, false));
}

static bool is_delegated(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, ino);
    pthread_mutex_lock(&vn->lock);
    bool delegated = locks_of(vn)->delegation != NULL;
    pthread_mutex_unlock(&vn->lock);
    return delegated;
}

/* The owner 99 has none left. */
static void delegate(struct volume *v, fs_ino ino)
{
    for (unsigned i = 0; i < 5; i++) {
        lock(v, ino, F_WRLCK, 99);
        lock(v, ino, F_UNLCK, 99);
    }
    assert_true(is_delegated(v, ino));
}

/* Two mounts, and a file whose locks the first gives out. */
static struct pair pair_delegated(void)
{
    struct pair w = pair_with_file(O_RDWR);
    delegate(w.a.v, w.ino);
    return w;
}

TEST(a_mount_that_locks_alone_asks_nothing)
{
    struct pair w = pair_delegated();
    unsigned reads = fake_reads(w.a.client), writes = fake_writes(w.a.client);
    for (unsigned i = 0; i < 10; i++) {
        lock(w.a.v, w.ino, F_WRLCK, 1);
        is_refused(w.a.v, w.ino, F_RDLCK, 2);
        lock(w.a.v, w.ino, F_UNLCK, 1);
    }
    assert_int_equal(fake_reads(w.a.client), reads);
    assert_int_equal(fake_writes(w.a.client), writes);
    pair_end(&w);
}

TEST(a_program_that_locks_once_leaves_the_list_in_the_row)
{
    struct pair w = pair_with_file(O_RDWR);
    lock(w.a.v, w.ino, F_WRLCK, 1);
    lock(w.a.v, w.ino, F_UNLCK, 1);
    assert_false(is_delegated(w.a.v, w.ino));
    pair_end(&w);
}

TEST(a_lock_given_out_here_excludes_the_other_mount)
{
    struct pair w = pair_delegated();
    struct volume_lock seen = whole(F_RDLCK, 9);
    lock(w.a.v, w.ino, F_WRLCK, 1);
    is_refused(w.b.v, w.ino, F_RDLCK, 1);
    T_OK(volume_getlk(w.b.v, w.ino, &seen));
    assert_int_equal(seen.type, F_WRLCK);
    lock(w.a.v, w.ino, F_UNLCK, 1);
    lock(w.b.v, w.ino, F_WRLCK, 1);
    is_refused(w.a.v, w.ino, F_RDLCK, 1);
    pair_end(&w);
}

TEST(what_a_look_says_of_a_file_that_nobody_locks_is_true)
{
    struct pair w = pair_delegated();
    struct volume_lock here = whole(F_WRLCK, 9), there = here;
    T_OK(volume_getlk(w.a.v, w.ino, &here));
    assert_int_equal(here.type, F_UNLCK);
    T_OK(volume_getlk(w.b.v, w.ino, &there));
    assert_int_equal(there.type, F_UNLCK);
    pair_end(&w);
}

/* Taken from the last to the first, and the first one is in nobody's way. */
static void expect_lowest_conflict(struct pair *w)
{
    for (int start = 30; start >= 0; start -= 10) {
        const struct volume_lock l = {.owner = 1 + (start == 30),
                                      .start = (uint64_t)start,
                                      .end = (uint64_t)start + 4,
                                      .type = start ? F_WRLCK : F_RDLCK};
        T_OK(volume_setlk(w->a.v, w->ino, &l, false));
    }
    struct volume_lock here = whole(F_RDLCK, 9), there = here;
    T_OK(volume_getlk(w->a.v, w->ino, &here));
    T_OK(volume_getlk(w->b.v, w->ino, &there));
    assert_true(here.start == 10 && here.end == 14);
    assert_true(there.start == 10 && there.end == 14);
    pair_end(w);
}

TEST(getlk_reports_the_conflicting_lock_with_the_lowest_offset)
{
    struct pair w = pair_with_file(O_RDWR);
    expect_lowest_conflict(&w);
    w = pair_delegated();
    expect_lowest_conflict(&w);
}

TEST(what_was_written_under_such_a_lock_is_there_for_the_next_holder)
{
    struct pair w = pair_delegated();
    lock(w.a.v, w.ino, F_WRLCK, 1);
    put(w.f, "one", 0);
    lock(w.a.v, w.ino, F_UNLCK, 1);
    lock(w.b.v, w.ino, F_RDLCK, 1);
    assert_string_equal(text_of(w.b.v, w.ino), "one");
    pair_end(&w);
}

struct waiter {
    struct volume *v;
    fs_ino ino;
    struct client_cancel cancel;
    bool waits, done;
};

static void *wait_for_lock(void *arg)
{
    struct waiter *t = arg;
    const struct volume_lock l = whole(F_WRLCK, 7);
    volume_thread_cancel(&t->cancel);
    __atomic_store_n(&t->waits, true, __ATOMIC_SEQ_CST);
    T_OK(volume_setlk(t->v, t->ino, &l, true));
    __atomic_store_n(&t->done, true, __ATOMIC_SEQ_CST);
    return NULL;
}

static void check_waiter(bool elsewhere)
{
    struct pair w = pair_delegated();
    struct waiter t = {.v = elsewhere ? w.b.v : w.a.v, .ino = w.ino};
    pthread_t thread;
    T_OK(client_cancel_init(&t.cancel));
    lock(w.a.v, w.ino, F_WRLCK, 1);
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    T_EVENTUALLY(__atomic_load_n(&t.waits, __ATOMIC_SEQ_CST));
    lock(w.a.v, w.ino, F_UNLCK, 1);
    T_EVENTUALLY(__atomic_load_n(&t.done, __ATOMIC_SEQ_CST));
    pthread_join(thread, NULL);
    is_refused(elsewhere ? w.a.v : w.b.v, w.ino, F_RDLCK, 7);
    client_cancel_finish(&t.cancel);
    pair_end(&w);
}

TEST(a_process_here_that_waits_gets_the_lock)
{
    check_waiter(false);
}

TEST(a_process_of_another_mount_that_waits_gets_the_lock)
{
    check_waiter(true);
}

TEST(a_mount_whose_session_has_ended_gives_out_none)
{
    struct pair w = pair_delegated();
    fake_expire(w.a.client);
    lock(w.b.v, w.ino, F_WRLCK, 1);
    const struct volume_lock l = whole(F_WRLCK, 2);
    assert_true(volume_setlk(w.a.v, w.ino, &l, false) < 0);
    is_refused(w.a.v, w.ino, F_RDLCK, 2);
    pair_end(&w);
}

/* Its thread still has a lease, and the cluster gives it no new session. */
TEST(a_mount_that_knows_of_its_sessions_end_gives_out_none)
{
    struct pair w = pair_delegated();
    const struct volume_lock l = whole(F_WRLCK, 2);
    struct client_cancel cancel;
    struct volume_attr attr;
    T_OK(client_cancel_init(&cancel));
    volume_thread_cancel(&cancel);
    (void)volume_thread_patience(10);
    fake_expire(w.a.client);
    fake_refuse_session(w.a.client, true);
    assert_true(volume_mkdir(w.a.v, FS_ROOT, "d", &root, 0755, &attr) < 0);
    assert_true(volume_setlk(w.a.v, w.ino, &l, false) < 0);
    /* A grant is checked again afterwards, but getlk trusts any list that opens. */
    struct vnode *vn = vnode_get(w.a.v, w.ino);
    GArray *list;
    const int rc = lock_delegation_open(vn, volume_session(w.a.v), &list);
    if (rc == 0)
        lock_delegation_close(vn);
    vnode_put(vn);
    assert_int_not_equal(rc, 0);
    fake_refuse_session(w.a.client, false);
    (void)volume_thread_patience(0);
    volume_thread_cancel(NULL);
    client_cancel_finish(&cancel);
    pair_end(&w);
}

TEST(locks_outlive_a_change_of_leader)
{
    struct pair w = pair_delegated();
    lock(w.a.v, w.ino, F_WRLCK, 1);
    fake_elect(w.k);
    is_refused(w.a.v, w.ino, F_RDLCK, 2);
    is_refused(w.b.v, w.ino, F_RDLCK, 2);
    lock(w.a.v, w.ino, F_UNLCK, 1);
    lock(w.b.v, w.ino, F_WRLCK, 1);
    pair_end(&w);
}

TEST(a_list_that_nobody_uses_is_given_back)
{
    struct pair w = pair_delegated();
    lock(w.a.v, w.ino, F_WRLCK, 1);
    T_EVENTUALLY(!is_delegated(w.a.v, w.ino));
    is_refused(w.b.v, w.ino, F_RDLCK, 1);
    pair_end(&w);
}

TEST(a_mount_that_is_closed_gives_its_lists_back)
{
    struct pair w = pair_delegated();
    volume_file_close(TAKE(w.f));
    fake_on_observe(w.a.client, NULL, NULL);
    volume_close(TAKE(w.a.v)); /* its session lives on */
    lock(w.b.v, w.ino, F_WRLCK, 1);
    pair_end(&w);
}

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

TEST(a_list_that_is_asked_for_does_not_wait_for_those_of_a_silent_group)
{
    struct pair w = pair_delegated();
    const struct volume_lock l = whole(F_WRLCK, 1);
    struct volume_file *silent[20], *last = create_file(w.a.v, "last", O_RDWR);
    fs_ino dir = dir_in_group_1(&w.a);
    for (unsigned i = 0; i < ARRAY_LEN(silent); i++) {
        char name[16];
        g_snprintf(name, sizeof(name), "f%u", i);
        silent[i] = open_file(w.a.v, make_file(w.a.v, dir, name), O_RDWR);
        delegate(w.a.v, volume_file_ino(silent[i]));
    }
    delegate(w.a.v, volume_file_ino(last));
    fake_silence(w.k, true);
    T_EVENTUALLY(!is_delegated(w.a.v, w.ino)); /* the silent ones are next */
    T_EVENTUALLY(volume_setlk(w.b.v, volume_file_ino(last), &l, false) == 0);
    fake_silence(w.k, false);
    for (unsigned i = 0; i < ARRAY_LEN(silent); i++)
        volume_file_close(silent[i]);
    volume_file_close(last);
    pair_end(&w);
}

/* The request that delegates has no answer; late: it is executed only when the lock was released. */
static void check_unanswered(bool late)
{
    struct pair w = pair_with_file(O_RDWR);
    const struct volume_lock l = whole(F_WRLCK, 1);
    for (unsigned i = 0; i < 3; i++)
        lock(w.a.v, w.ino, i % 2 ? F_UNLCK : F_WRLCK, 99);
    lock(w.a.v, w.ino, F_UNLCK, 99);
    if (late)
        fake_fail_write(w.a.client, 1, -ERR_TIMEOUT);
    else
        fake_fail_answer(w.a.client, 1, -ERR_TIMEOUT);
    T_ERRNO(ETIMEDOUT, volume_setlk(w.a.v, w.ino, &l, false));
    if (!late)
        is_refused(w.b.v, w.ino, F_WRLCK, 1);
    lock(w.a.v, w.ino, F_UNLCK, 1);
    if (late)
        fake_finish_write(w.a.client);
    lock(w.b.v, w.ino, F_WRLCK, 1);
    is_refused(w.a.v, w.ino, F_WRLCK, 1);
    pair_end(&w);
}

TEST(a_lock_taken_with_a_list_that_nobody_heard_of_is_released)
{
    check_unanswered(false);
}

TEST(a_list_that_comes_late_takes_nothing)
{
    check_unanswered(true);
}

TEST(a_list_whose_return_may_still_happen_gives_out_none)
{
    struct pair w = pair_delegated();
    struct vnode *vn = vnode_get(w.a.v, w.ino);
    fake_fail_write(w.a.client, 1, -ERR_TIMEOUT);
    T_ERRNO(ETIMEDOUT, lock_delegation_return(vn));
    vnode_put(vn);
    lock(w.a.v, w.ino, F_WRLCK, 1);
    fake_finish_write(w.a.client);
    is_refused(w.b.v, w.ino, F_RDLCK, 1);
    pair_end(&w);
}

/* --- many at once ------------------------------------------------------------------------------- */

#define PLACES 4

struct crowd {
    struct pair w;
    int holders[PLACES]; /* readers, or -1: a writer */
};
struct one {
    struct crowd *all;
    struct volume *v;
    uint64_t owner, seed;
};

static void enter(int *holders, bool write)
{
    int before = write ? 0 : __atomic_fetch_add(holders, 1, __ATOMIC_SEQ_CST);
    if (write)
        assert_true(__atomic_compare_exchange_n(holders, &before, -1, false, __ATOMIC_SEQ_CST,
                                                __ATOMIC_SEQ_CST));
    assert_true(before >= 0);
}

static void leave(int *holders, bool write)
{
    __atomic_fetch_add(holders, write ? 1 : -1, __ATOMIC_SEQ_CST);
}

static void *lock_often(void *arg)
{
    struct one *me = arg;
    struct rng r;
    rng_seed(&r, me->seed);
    for (unsigned i = 0; i < 400; i++) {
        uint64_t at = rng_below(&r, PLACES);
        bool write = rng_chance(&r, 500000), wait = rng_chance(&r, 300000);
        struct volume_lock l = {.owner = me->owner, .start = at, .end = at};
        l.type = write ? F_WRLCK : F_RDLCK;
        int rc = volume_setlk(me->v, me->all->w.ino, &l, wait);
        assert_true(rc == 0 || (rc == -EAGAIN && !wait));
        if (rc)
            continue;
        enter(&me->all->holders[at], write);
        if (rng_chance(&r, 10000))
            fake_elect(me->all->w.k);
        leave(&me->all->holders[at], write);
        l.type = F_UNLCK;
        T_OK(volume_setlk(me->v, me->all->w.ino, &l, false));
    }
    return NULL;
}

TEST(whoever_has_a_lock_has_it_alone)
{
    struct rng r = t_rng();
    struct crowd c = {.w = pair_with_file(O_RDWR)};
    struct one them[5];
    pthread_t threads[5];
    for (unsigned i = 0; i < 5; i++) { /* one at the other mount, so that it often has none */
        them[i] = (struct one){&c, i ? c.w.a.v : c.w.b.v, i + 1, rng_next(&r)};
        assert_int_equal(pthread_create(&threads[i], NULL, lock_often, &them[i]), 0);
    }
    for (unsigned i = 0; i < 5; i++)
        pthread_join(threads[i], NULL);
    pair_end(&c.w);
}

static GArray *list_all(struct volume *v)
{
    GArray *all = g_array_new(FALSE, FALSE, sizeof(struct lock_listed));
    bool missing;
    T_OK(volume_list_locks(v, all, &missing));
    assert_false(missing);
    return all;
}

TEST(a_lock_given_out_here_is_listed_here_and_elsewhere_its_mount)
{
    struct pair w = pair_delegated();
    lock(w.a.v, w.ino, F_WRLCK, 7);
    g_autoptr(GArray) here = list_all(w.a.v), there = list_all(w.b.v);
    assert_int_equal(here->len, 1);
    assert_int_equal(there->len, 1);
    const struct lock_listed *h = &g_array_index(here, struct lock_listed, 0);
    const struct lock_listed *t = &g_array_index(there, struct lock_listed, 0);
    assert_true(h->ino == w.ino && h->is.owner == 7 && !h->is.delegated);
    assert_true(t->ino == w.ino && t->is.delegated && t->is.session == h->is.session);
    lock(w.a.v, w.ino, F_UNLCK, 7);
    pair_end(&w);
}

T_MAIN()
