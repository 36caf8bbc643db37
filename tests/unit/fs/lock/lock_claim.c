/* SPDX-License-Identifier: Apache-2.0 */
/* Locks move from one volume to another, and are never free in between. */
#include "fs/lock/lock_delegation.h"
#include "tests/unit/fs/handover_t.h"

/* `old` has the bytes 0 to 9 locked on w.a. It moves to w.b, and `rival` wants them. */
static struct pair w;
static struct mount rival;
static struct holder_t old, next;

static struct volume_lock bytes(int type, uint64_t owner, uint64_t start, uint64_t end)
{
    return (struct volume_lock){
        .owner = owner, .start = start, .end = end, .type = type, .pid = 42};
}

static int set(struct volume *v, int type, uint64_t start, uint64_t end)
{
    const struct volume_lock l = bytes(type, 1, start, end);
    return volume_setlk(v, w.ino, &l, false);
}

static bool is_locked(uint64_t start, uint64_t end)
{
    struct volume_lock l = bytes(F_WRLCK, 2, start, end);
    T_OK(volume_getlk(rival.v, w.ino, &l));
    return l.type != F_UNLCK;
}

static void begin_unlocked(void)
{
    w = pair_with_file(O_RDWR);
    rival = mount_on(w.k);
    old = holder_of(w.a.v, TAKE(w.f));
    next = holder_import(&old, w.b.v);
}

static void begin(void)
{
    begin_unlocked();
    T_OK(holder_lock(&old, bytes(F_WRLCK, 1, 0, 9)));
}

/* Whatever has happened, nothing stays locked. */
static void end(void)
{
    if (old.v)
        holder_end(&old);
    if (next.v)
        holder_end(&next);
    assert_false(is_locked(0, UINT64_MAX));
    mount_end(&rival);
    pair_end(&w);
}

/* As another guest of that node would. */
static void cause_delegation(struct volume *v)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, w.ino);
    for (bool is_delegated = false; !is_delegated;) {
        T_OK(set(v, F_WRLCK, 900, 900));
        T_OK(set(v, F_UNLCK, 900, 900));
        pthread_mutex_lock(&vn->lock);
        is_delegated = locks_of(vn)->delegation != NULL;
        pthread_mutex_unlock(&vn->lock);
    }
}

/* The row does not list the lock. */
static void begin_delegated(void)
{
    begin_unlocked();
    cause_delegation(w.a.v);
    T_OK(holder_lock(&old, bytes(F_WRLCK, 1, 0, 9)));
}

/* The lock is next's, and only next's. */
static void check_moved(void)
{
    holder_end(&old);
    assert_true(is_locked(0, 0));
    T_ERRNO(EAGAIN, set(w.a.v, F_RDLCK, 9, 9));
    T_OK(holder_lock(&next, bytes(F_UNLCK, 1, 0, 9)));
    assert_false(is_locked(0, 9));
}

TEST(a_claimed_lock_outlasts_the_old_holder_and_ends_with_the_next)
{
    begin();
    T_OK(holder_claim(&old, &next));
    check_moved();
    end();
}

TEST(a_claim_takes_one_read_and_one_write)
{
    begin();
    T_OK(holder_lock(&old, bytes(F_RDLCK, 2, 20, 29)));
    const unsigned reads = fake_reads(w.b.client), writes = fake_writes(w.b.client);
    T_OK(holder_claim(&old, &next));
    assert_int_equal(fake_reads(w.b.client), reads + 1);
    assert_int_equal(fake_writes(w.b.client), writes + 1);
    end();
}

TEST(each_owner_keeps_its_own_ranges_and_their_types)
{
    const struct volume_lock flock = {
        .flock = true, .owner = 3, .end = UINT64_MAX, .type = F_WRLCK};
    struct volume_lock seen = bytes(F_WRLCK, 1, 25, 25);
    begin();
    T_OK(holder_lock(&old, bytes(F_RDLCK, 2, 20, 29)));
    T_OK(holder_lock(&old, flock));
    T_OK(holder_claim(&old, &next));
    holder_end(&old);
    T_ERRNO(EAGAIN, volume_setlk(rival.v, w.ino, &flock, false));
    T_ERRNO(EAGAIN, holder_lock(&next, bytes(F_RDLCK, 2, 0, 0)));
    T_OK(holder_lock(&next, bytes(F_RDLCK, 1, 0, 0)));
    T_OK(volume_getlk(w.b.v, w.ino, &seen));
    assert_int_equal(seen.type, F_RDLCK);
    assert_int_equal(seen.owner, next.names + 2);
    assert_int_equal(seen.pid, 42);
    holder_end(&next);
    T_OK(volume_setlk(rival.v, w.ino, &flock, false));
    end();
}

TEST(the_locks_of_other_guests_stay_where_they_are)
{
    begin();
    T_OK(set(w.a.v, F_WRLCK, 100, 100));
    T_OK(set(w.b.v, F_WRLCK, 200, 200));
    T_OK(holder_claim(&old, &next));
    check_moved();
    holder_end(&next);
    assert_true(is_locked(100, 100) && is_locked(200, 200));
    T_OK(set(w.a.v, F_UNLCK, 100, 100));
    T_OK(set(w.b.v, F_UNLCK, 200, 200));
    end();
}

TEST(an_owner_of_the_same_name_in_another_session_keeps_its_lock)
{
    begin();
    struct volume_lock l = bytes(F_WRLCK, old.names + 1, 100, 100);
    T_OK(volume_setlk(rival.v, w.ino, &l, false));
    T_OK(holder_claim(&old, &next));
    holder_end(&next);
    T_ERRNO(EAGAIN, set(w.a.v, F_RDLCK, 100, 100));
    l.type = F_UNLCK;
    T_OK(volume_setlk(rival.v, w.ino, &l, false));
    end();
}

TEST(the_next_volume_may_be_the_old_one)
{
    begin_delegated();
    holder_end(&next);
    next = holder_import(&old, w.a.v);
    T_OK(holder_claim(&old, &next));
    check_moved();
    end();
}

/* --- delegations -------------------------------------------------------------------------------- */

TEST(a_claim_recalls_the_list_from_the_old_volume)
{
    begin_delegated();
    T_OK(holder_claim(&old, &next));
    check_moved();
    end();
}

static void delegate_old(void *arg UNUSED)
{
    cause_delegation(w.a.v);
    T_OK(set(w.a.v, F_WRLCK, 100, 100));
}

TEST(a_delegation_that_begins_during_a_claim_is_recalled_with_its_new_locks)
{
    begin();
    fake_before_write_by(w.b.client, pthread_self(), delegate_old, NULL);
    T_OK(holder_claim(&old, &next));
    check_moved();
    assert_true(is_locked(100, 100));
    T_OK(set(w.a.v, F_UNLCK, 100, 100));
    end();
}

static _Atomic bool may_pay, has_paid;

static int pay(void *ctx UNUSED, fs_ino locked UNUSED, const struct lock_debt *debt UNUSED)
{
    has_paid = may_pay;
    return has_paid ? 0 : -EINTR;
}

TEST(a_claim_waits_for_the_debt_of_a_delegation)
{
    const struct lock_debt debt = {.scope = DEBT_EVERYONE};
    begin();
    locks_set_debtor(w.a.v, (struct lock_debtor){.pay = pay});
    T_EVENTUALLY(locks_defer(w.a.v, w.ino, &debt, true));
    T_ERRNO(ETIMEDOUT, holder_claim_until(&old, &next, in_ms(10)));
    may_pay = true;
    T_OK(holder_claim(&old, &next));
    assert_true(has_paid);
    check_moved();
    end();
}

TEST(a_list_that_has_ended_with_its_session_is_not_claimed)
{
    begin_delegated();
    const struct key row = key_lock(w.ino);
    fake_mute(w.a.client, key_view(&row)); /* so that it is not written back */
    fake_expire(w.a.client);
    const int rc = holder_claim(&old, &next);
    assert_true(rc == -ENOLCK || rc == 0); /* it may have been idle for a second */
    fake_mute(w.a.client, BYTES_NONE);
    end();
}

/* --- lost locks --------------------------------------------------------------------------------- */

static void rival_takes_it(void *arg UNUSED)
{
    fake_expire(w.a.client);
    T_OK(set(rival.v, F_WRLCK, 0, 0));
}

TEST(a_lock_that_another_mount_takes_during_the_claim_stays_with_it)
{
    begin();
    fake_before_write_by(w.b.client, pthread_self(), rival_takes_it, NULL);
    T_ERRNO(ENOLCK, holder_claim(&old, &next));
    holder_end(&next);
    T_ERRNO(EAGAIN, set(w.b.v, F_RDLCK, 0, 0));
    T_OK(set(rival.v, F_UNLCK, 0, 0));
    end();
}

TEST(a_list_that_is_delegated_to_a_third_mount_has_no_lock_to_claim)
{
    begin();
    fake_expire(w.a.client);
    T_OK(set(rival.v, F_WRLCK, 0, 0));
    cause_delegation(rival.v);
    T_ERRNO(ENOLCK, holder_claim(&old, &next));
    T_OK(set(rival.v, F_UNLCK, 0, 0));
    end();
}

/* The row changes, but the holder's record does not, as after an aborted request. */
static int claim_after(int type, uint64_t start, uint64_t end)
{
    const struct volume_lock l = bytes(type, old.names + 1, start, end);
    T_OK(volume_setlk(w.a.v, w.ino, &l, false));
    return holder_claim(&old, &next);
}

TEST(no_lock_moves_if_one_byte_is_missing_or_only_shared)
{
    begin();
    T_ERRNO(ENOLCK, claim_after(F_UNLCK, 5, 5));
    T_ERRNO(ENOLCK, claim_after(F_RDLCK, 5, 5));
    holder_end(&next);
    assert_true(is_locked(0, 0));
    end();
}

TEST(a_lock_of_another_guest_on_the_next_volume_does_not_stand_in)
{
    begin();
    fake_expire(w.a.client);
    T_OK(set(w.b.v, F_WRLCK, 0, 9));
    T_ERRNO(ENOLCK, holder_claim(&old, &next));
    T_OK(set(w.b.v, F_UNLCK, 0, 9));
    end();
}

TEST(locks_beyond_those_that_are_relied_on_move_too)
{
    begin();
    T_OK(holder_lock(&old, bytes(F_RDLCK, 1, 20, 29)));
    T_OK(claim_after(F_WRLCK, 25, 25));
    holder_end(&old);
    T_ERRNO(EAGAIN, set(rival.v, F_RDLCK, 25, 25));
    end();
}

TEST(a_claim_under_a_session_that_has_ended_moves_nothing)
{
    begin();
    fake_expire(w.b.client);
    T_ERRNO(EIO, holder_claim(&old, &next));
    holder_end(&next);
    assert_true(is_locked(0, 0));
    end();
}

TEST(claimed_locks_count_as_lost_when_the_next_session_ends)
{
    begin();
    T_OK(holder_claim(&old, &next));
    fake_expire(w.b.client);
    (void)make_dir(w.b.v, FS_ROOT, "d");
    T_ERRNO(EIO, volume_file_usable(next.f));
    end();
}

TEST(a_name_that_occurs_twice_is_refused)
{
    begin();
    next.names = old.names;
    T_ERRNO(EINVAL, holder_claim(&old, &next));
    end();
}

/* --- unknown outcomes --------------------------------------------------------------------------- */

TEST(a_claim_whose_answer_was_lost_can_be_repeated)
{
    begin();
    fake_fail_answer(w.b.client, 1, -ERR_TIMEOUT);
    T_ERRNO(ETIMEDOUT, holder_claim(&old, &next));
    cause_delegation(w.b.v);
    T_OK(holder_claim(&old, &next));
    check_moved();
    end();
}

TEST(a_claim_whose_answer_was_lost_is_released_with_its_handles)
{
    begin();
    fake_fail_answer(w.b.client, 1, -ERR_TIMEOUT);
    T_ERRNO(ETIMEDOUT, holder_claim(&old, &next));
    end();
}

TEST(an_abandoned_claim_does_not_land_after_the_release)
{
    begin();
    fake_fail_write(w.b.client, 1, -ERR_TIMEOUT);
    T_ERRNO(ETIMEDOUT, holder_claim(&old, &next));
    holder_end(&next);
    fake_finish_write(w.b.client);
    end();
}

TEST(an_abandoned_unlock_of_the_old_volume_does_not_land_after_the_claim)
{
    begin();
    fake_fail_write(w.a.client, 1, -ERR_TIMEOUT);
    T_ERRNO(ETIMEDOUT, holder_lock(&old, bytes(F_UNLCK, 1, 0, 9)));
    T_OK(holder_claim(&old, &next));
    fake_finish_write(w.a.client);
    check_moved();
    end();
}

TEST(locks_move_on_a_full_disk)
{
    begin_delegated();
    fake_full(w.k, true);
    T_OK(holder_claim(&old, &next));
    check_moved();
    end();
}

/* --- rivals ------------------------------------------------------------------------------------- */

static _Atomic bool is_released;

static void *wait_for_it(void *v)
{
    const struct volume_lock l = bytes(F_WRLCK, 1, 0, 0);
    T_OK(volume_setlk(v, w.ino, &l, true));
    assert_true(is_released);
    T_OK(set(v, F_UNLCK, 0, 0));
    return NULL;
}

static unsigned count_waiters(void)
{
    g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(struct range));
    struct locks l = {.list = list};
    T_OK(locks_read(rival.v, w.ino, &l));
    return l.waiters.n;
}

TEST(waiters_on_any_volume_stay_listed_until_the_next_holder_unlocks)
{
    pthread_t threads[3];
    begin();
    is_released = false;
    struct volume *volumes[] = {w.a.v, w.b.v, rival.v};
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, wait_for_it, volumes[i]), 0);
    T_EVENTUALLY(count_waiters() == 3);
    T_OK(holder_claim(&old, &next));
    holder_end(&old);
    assert_int_equal(count_waiters(), 3);
    is_released = true;
    holder_end(&next);
    for (unsigned i = 0; i < 3; i++)
        pthread_join(threads[i], NULL);
    end();
}

static _Atomic bool stops;

/* Another guest of a node: it tries the holder's first byte, and locks one of its own. */
static void *compete(void *v)
{
    const uint64_t own = v == w.a.v ? 100 : v == w.b.v ? 101 : 102;
    while (!stops) {
        T_ERRNO(EAGAIN, set(v, F_RDLCK, 0, 0));
        T_OK(set(v, F_WRLCK, own, own));
        assert_true(is_locked(own, own));
        T_OK(set(v, F_UNLCK, own, own));
        (void)!volume_backoff(6);
    }
    return NULL;
}

static void check_held(const struct holder_t *h)
{
    for (uint64_t at = 10; at < 18; at++) {
        const struct range byte = {.start = at, .end = at, .write = true};
        assert_int_equal(is_locked(at, at), ranges_conflict(h->held, &byte) != NULL);
    }
}

static void move_at_random(unsigned n_rivals)
{
    static const int types[] = {F_RDLCK, F_WRLCK, F_UNLCK};
    struct rng rng = t_rng();
    pthread_t threads[3];
    begin();
    holder_end(&next);
    struct volume *volumes[] = {w.a.v, w.b.v, rival.v};
    fake_shuffle(w.k, true);
    stops = false;
    for (unsigned i = 0; i < n_rivals; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, compete, volumes[i]), 0);
    for (unsigned round = 0; round < t_rounds(80); round++) {
        for (uint64_t n = rng_below(&rng, 12); n > 0; n--) {
            const uint64_t owner = rng_between(&rng, 1, 3), start = rng_between(&rng, 10, 15);
            const int type = types[rng_below(&rng, 3)];
            const int rc = holder_lock(&old, bytes(type, owner, start, start + rng_below(&rng, 3)));
            assert_true(rc == 0 || rc == -EAGAIN);
        }
        holder_move(&old, volumes[rng_below(&rng, 2)]);
        if (rng_below(&rng, 4) == 0) /* not always, since it recalls the list */
            check_held(&old);
    }
    stops = true;
    for (unsigned i = 0; i < n_rivals; i++)
        pthread_join(threads[i], NULL);
    end();
}

TEST(random_locks_stay_the_same_over_many_moves)
{
    move_at_random(0);
}

TEST(no_rival_gets_a_lock_during_many_moves)
{
    move_at_random(3);
}

T_MAIN()
