/* SPDX-License-Identifier: Apache-2.0 */
/* Locks of guests: to the volume all mounts of a node's guests are one. */
#include <sys/file.h>
#include <sys/resource.h>
#include "tests/unit/fs/guest/guest_t.h"

#define TOP FUSE_ROOT_ID

/* Two mounts, whose kernels call owners by the same numbers, with one file open. */
struct two {
    struct node n;
    struct kernel a, b;
    uint64_t f, fa, fb;
};

static struct two begin(void)
{
    struct two w = {.n = node_begin()};
    w.a = kernel_of(&w.n, "/home", 11);
    w.b = kernel_of(&w.n, "/home", 12);
    make_file(w.n.m.v, w.n.home, "f");
    w.f = (uint64_t)T_COUNT(k_lookup(&w.a, TOP, "f"));
    T_COUNT(k_lookup(&w.b, TOP, "f"));
    T_OK(k_open(&w.a, w.f, O_RDWR, &w.fa));
    T_OK(k_open(&w.b, w.f, O_RDWR, &w.fb));
    return w;
}

static void end(struct two *w)
{
    kernel_end(&w->a);
    kernel_end(&w->b);
    node_end(&w->n);
}

static struct fuse_file_lock get_lock(struct kernel *k, uint64_t f, uint64_t fh, uint64_t byte)
{
    const struct fuse_lk_in in = {
        .fh = fh, .owner = 99, .lk = {.start = byte, .end = byte, .type = F_WRLCK}};
    struct fuse_lk_out out;
    T_OK(ASK(k, FUSE_GETLK, f, &in, NULL));
    assert_int_equal(answer_of(k).n, sizeof(out));
    memcpy(&out, answer_of(k).p, sizeof(out));
    return out.lk;
}

TEST(a_lock_excludes_the_other_guest)
{
    struct two w = begin();
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_WRLCK));
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_WRLCK));
    T_ERRNO(EAGAIN, k_lock(&w.b, FUSE_SETLK, w.f, w.fb, 1, F_WRLCK));
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_UNLCK));
    T_OK(k_lock(&w.b, FUSE_SETLK, w.f, w.fb, 1, F_WRLCK));
    end(&w);
}

TEST(closing_frees_the_locks_of_its_process)
{
    struct two w = begin();
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_WRLCK));
    T_OK(k_flush(&w.b, w.f, w.fb, 1)); /* another process, of the same name there */
    T_ERRNO(EAGAIN, k_lock(&w.b, FUSE_SETLK, w.f, w.fb, 1, F_WRLCK));
    T_OK(k_flush(&w.a, w.f, w.fa, 1));
    T_OK(k_lock(&w.b, FUSE_SETLK, w.f, w.fb, 1, F_WRLCK));
    end(&w);
}

/* F_OFD_SETLK: the FLUSH names the process, not this owner. */
TEST(a_lock_of_the_open_file_goes_with_it)
{
    struct two w = begin();
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 5, F_WRLCK));
    T_OK(k_flush(&w.a, w.f, w.fa, 1));
    T_ERRNO(EAGAIN, k_lock(&w.b, FUSE_SETLK, w.f, w.fb, 1, F_WRLCK));
    T_OK(k_release(&w.a, w.f, w.fa));
    T_OK(k_lock(&w.b, FUSE_SETLK, w.f, w.fb, 1, F_WRLCK));
    end(&w);
}

static int flock_file(struct kernel *k, uint64_t f, uint64_t fh, int type)
{
    const struct fuse_lk_in in = {
        .fh = fh, .owner = 1, .lk.type = (uint32_t)type, .lk_flags = FUSE_LK_FLOCK};
    return ASK(k, FUSE_SETLK, f, &in, NULL);
}

TEST(flock_belongs_to_the_open_file)
{
    struct two w = begin();
    uint64_t again;
    T_OK(k_open(&w.a, w.f, O_RDONLY, &again));
    T_OK(flock_file(&w.a, w.f, w.fa, F_WRLCK));
    T_ERRNO(EAGAIN, flock_file(&w.a, w.f, again, F_RDLCK));
    T_ERRNO(EAGAIN, flock_file(&w.b, w.f, w.fb, F_RDLCK));
    T_OK(k_release(&w.a, w.f, w.fa));
    T_OK(flock_file(&w.a, w.f, again, F_RDLCK));
    T_OK(flock_file(&w.b, w.f, w.fb, F_RDLCK));
    end(&w);
}

static void release_in_between(void *arg)
{
    struct two *w = arg;
    struct kernel own = w->a;
    own.out = (struct enc){0};
    T_OK(k_release(&own, w->f, w->fa));
    kernel_end(&own);
}

/* close(2) has returned, and RELEASE is still on its way. */
TEST(a_lock_of_a_file_that_is_being_closed_is_waited_for)
{
    struct two w = begin();
    uint64_t again;
    T_OK(k_open(&w.a, w.f, O_RDWR, &again));
    T_OK(flock_file(&w.a, w.f, w.fa, F_WRLCK));
    T_OK(k_flush(&w.a, w.f, w.fa, 1));
    fake_after_read(w.n.m.client, release_in_between, &w);
    T_OK(flock_file(&w.a, w.f, again, F_WRLCK));
    end(&w);
}

TEST(one_mount_has_so_many_who_lock)
{
    struct two w = begin();
    int rc = 0;
    uint64_t owner = 1;
    for (; rc == 0 && owner < 10000; owner++)
        rc = k_lock(&w.a, FUSE_SETLK, w.f, w.fa, owner, F_RDLCK);
    T_ERRNO(ENOLCK, rc);
    T_OK(k_lock(&w.b, FUSE_SETLK, w.f, w.fb, 1, F_RDLCK));
    end(&w);
}

TEST(a_process_is_named_at_its_own_machine_only)
{
    struct two w = begin();
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_RDLCK));
    struct fuse_file_lock l = get_lock(&w.a, w.f, w.fa, 7);
    assert_int_equal(l.type, F_RDLCK);
    assert_int_equal(l.pid, 42);
    assert_int_equal(l.end, INT64_MAX);
    l = get_lock(&w.b, w.f, w.fb, 7);
    assert_int_equal(l.type, F_RDLCK);
    assert_int_equal(l.pid, 0);
    end(&w);
}

/* fs/lock/lock.c tells why. */
TEST(sqlite_shares_no_memory_with_another_guest)
{
    struct two w = begin();
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_RDLCK));
    assert_int_equal(get_lock(&w.a, w.f, w.fa, 128).type, F_RDLCK);
    assert_int_equal(get_lock(&w.b, w.f, w.fb, 128).type, F_WRLCK);
    end(&w);
}

struct waiter {
    struct kernel *k;
    uint64_t f, fh;
    int rc;
};

static void *wait_for_lock(void *arg)
{
    struct waiter *t = arg;
    t->rc = k_lock(t->k, FUSE_SETLKW, t->f, t->fh, 1, F_WRLCK);
    return NULL;
}

/* Until it waits, nobody ends it: so the interrupt is sent again, as a mount does. */
static void interrupt(struct kernel *k, uint64_t unique)
{
    struct kernel own = *k;
    const struct fuse_interrupt_in in = {.unique = unique};
    own.out = (struct enc){0};
    T_OK(ASK(&own, FUSE_INTERRUPT, 0, &in, NULL));
    assert_int_equal(own.out.n, 0);
    kernel_end(&own);
}

static bool has_ended(pthread_t t)
{
    return pthread_tryjoin_np(t, NULL) == 0;
}

TEST(who_waits_for_a_lock_can_be_interrupted)
{
    struct two w = begin();
    struct waiter t = {.k = &w.b, .f = w.f, .fh = w.fb};
    pthread_t thread;
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_WRLCK));
    uint64_t unique = w.b.unique + 1;
    struct kernel by = w.b;
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    T_EVENTUALLY((interrupt(&by, unique), has_ended(thread)));
    assert_int_equal(t.rc, -EINTR);
    end(&w);
}

TEST(one_interrupt_can_name_all_waiters)
{
    struct two w = begin();
    struct waiter t = {.k = &w.b, .f = w.f, .fh = w.fb};
    struct kernel by = w.b;
    pthread_t thread;
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_WRLCK));
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    T_EVENTUALLY((interrupt(&by, GUEST_ALL_WAITERS), has_ended(thread)));
    assert_int_equal(t.rc, -EINTR);
    end(&w);
}

TEST(it_has_the_lock_when_the_other_mount_is_gone)
{
    struct two w = begin();
    struct waiter t = {.k = &w.b, .f = w.f, .fh = w.fb};
    pthread_t thread;
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_WRLCK));
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    T_OK(ASK_OF(&w.a, FUSE_DESTROY, 0, NULL));
    pthread_join(thread, NULL);
    T_OK(t.rc);
    end(&w);
}

TEST(all_waits_end_before_the_node_does)
{
    struct two w = begin();
    struct waiter t = {.k = &w.b, .f = w.f, .fh = w.fb};
    pthread_t thread;
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_WRLCK));
    assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
    guests_cancel(w.n.guests);
    pthread_join(thread, NULL);
    assert_int_equal(t.rc, -EINTR);
    end(&w);
}

TEST(who_waits_ends_with_the_mount_whenever_that_ends)
{
    struct two w = begin();
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_WRLCK));
    for (unsigned i = 0; i < 300; i++) {
        struct kernel k = kernel_of(&w.n, "/home", 100 + i), by = k;
        struct waiter t = {.k = &k, .f = w.f};
        pthread_t thread;
        T_COUNT(k_lookup(&k, TOP, "f"));
        T_OK(k_open(&k, w.f, O_RDWR, &t.fh));
        assert_int_equal(pthread_create(&thread, NULL, wait_for_lock, &t), 0);
        T_OK(ASK_OF(&by, FUSE_DESTROY, 0, NULL));
        pthread_join(thread, NULL);
        assert_true(t.rc < 0);
        T_OK(ASK_OF(&by, FUSE_DESTROY, 0, NULL)); /* it may have come anew */
        kernel_end(&by);
        kernel_end(&k);
    }
    end(&w);
}

TEST(nobody_waits_whom_no_interrupt_would_reach)
{
    struct two w = begin();
    struct rlimit was, none;
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_WRLCK));
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &was), 0);
    none = (struct rlimit){0, was.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    int rc = k_lock(&w.b, FUSE_SETLKW, w.f, w.fb, 1, F_WRLCK);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &was), 0);
    T_ERRNO(ENOLCK, rc);
    end(&w);
}

static void abort_change_under_lock(struct two *w)
{
    T_OK(k_lock(&w->a, FUSE_SETLK, w->f, w->fa, 1, F_WRLCK));
    fake_fail_write(w->n.m.client, 1, -ERR_CANCELED);
    T_ERRNO(EINTR, k_chmod(&w->a, w->f, 0600));
}

static void *unlock_file(void *arg)
{
    struct waiter *t = arg;
    t->rc = k_lock(t->k, FUSE_SETLK, t->f, t->fh, 1, F_UNLCK);
    return NULL;
}

TEST(an_unlock_waits_for_the_transaction_of_an_aborted_change)
{
    struct two w = begin();
    struct waiter t = {&w.a, w.f, w.fa};
    struct kernel signals = w.a;
    pthread_t thread;
    abort_change_under_lock(&w);
    const uint64_t unique = w.a.unique + 1;
    T_OK(pthread_create(&thread, NULL, unlock_file, &t));
    T_EVENTUALLY((interrupt(&signals, unique), has_ended(thread)));
    T_ERRNO(EAGAIN, k_lock(&w.b, FUSE_SETLK, w.f, w.fb, 1, F_WRLCK));
    fake_finish_write(w.n.m.client);
    T_OK(k_lock(&w.a, FUSE_SETLK, w.f, w.fa, 1, F_UNLCK));
    end(&w);
}

TEST(a_mount_that_ends_keeps_its_locks_until_its_changes_are_stored)
{
    struct two w = begin();
    abort_change_under_lock(&w);
    T_OK(ASK_OF(&w.a, FUSE_DESTROY, 0, NULL));
    T_ERRNO(EAGAIN, k_lock(&w.b, FUSE_SETLK, w.f, w.fb, 1, F_WRLCK));
    fake_finish_write(w.n.m.client);
    guests_tick(w.n.guests, 0);
    T_OK(k_lock(&w.b, FUSE_SETLK, w.f, w.fb, 1, F_WRLCK));
    end(&w);
}

T_MAIN()
