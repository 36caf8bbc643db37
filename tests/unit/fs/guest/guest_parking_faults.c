/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A party fails between two steps of a move, while an ordinary mount competes for the lock and reclaims the file.
 * The guest may lose both. But a handle that works has kept its lock and its contents all the time.
 */
#include "tests/unit/fs/guest/parking_t.h"

enum step { PARKED, BEFORE_FETCH, FETCHED, AT_CLAIM, BEFORE_CONFIRM, CONFIRMED, RESUMED, STEPS };
enum fault {
    NO_FAULT,
    OLD_IS_BUSY,
    NEIGHBOUR_LOCKS, /* another guest of the old node, until that has a delegation */
    HARMLESS,        /* those above */
    OLD_DIES = HARMLESS,
    OLD_STALLS, /* until its session has ended */
    NEXT_STALLS_FOR_THE_PARKING,
    NEXT_STALLS_FOR_ITS_SESSION,
    NETWORK_FAILS,
    GUEST_GIVES_UP,
    FAULTS
};

static struct trial {
    enum step step;
    enum fault fault;
    enum step unlinked_at; /* STEPS: never */
    uint32_t next;
    struct luggage luggage;
    struct kernel neighbour;
    uint64_t neighbours_handle;
    bool is_unlinked, has_struck, is_dead, was_taken;
    int error; /* for the next message */
} t;

static void strike(void)
{
    struct kernel guest = other_mount(ann.mount);

    switch (t.fault) {
    case OLD_IS_BUSY:
        t.error = -EAGAIN;
        break;
    case NEIGHBOUR_LOCKS:
        for (unsigned i = 0; i < 12; i++)
            T_OK(lock_range(&t.neighbour, f, t.neighbours_handle, OWNER, i % 2 ? F_UNLCK : F_WRLCK,
                            9, 9));
        break;
    case OLD_DIES:
    case OLD_STALLS:
        t.is_dead = t.fault == OLD_DIES;
        fake_expire(servers[1].m.client);
        break;
    case NEXT_STALLS_FOR_THE_PARKING:
        tick_after(1, GUEST_PARKED_MS);
        break;
    case NEXT_STALLS_FOR_ITS_SESSION:
        fake_expire(servers[t.next].m.client);
        break;
    case NETWORK_FAILS:
        t.error = -EHOSTUNREACH;
        break;
    case GUEST_GIVES_UP:
        T_OK(ASK(&guest, GUEST_UNPARK, TOP, &t.luggage.parking, NULL));
        break;
    default:
        break;
    }
    kernel_end(&guest);
}

static void unlink_file(void)
{
    T_OK(volume_unlink(rival.m.v, rival.ann_ino, "f", &root));
    t.is_unlinked = true;
}

static void *run_step(void *arg)
{
    const enum step step = *(const enum step *)arg;

    if (step == t.unlinked_at && !t.is_unlinked)
        unlink_file();
    /* The neighbour comes last, since the rival would end its delegation. */
    const bool strikes = step == t.step && !t.has_struck;
    t.has_struck |= strikes;
    if (strikes && t.fault != NEIGHBOUR_LOCKS)
        strike();
    if (strikes && t.is_unlinked) /* it takes up to a second */
        finish_questions();
    if (strikes || step == RESUMED)
        t.was_taken |= !exists(f) || is_free(f, 0);
    if (strikes && t.fault == NEIGHBOUR_LOCKS)
        strike();
    return NULL;
}

/* On another thread, since this one has the cancel and the patience of a request. */
static void pass(enum step step)
{
    pthread_t thread;

    T_OK(pthread_create(&thread, NULL, run_step, &step));
    T_OK(pthread_join(thread, NULL));
}

static void at_claim(void *arg UNUSED)
{
    pass(AT_CLAIM);
}

static int network(uint32_t opcode, bool is_reply)
{
    pass(opcode == GUEST_FETCH ? BEFORE_FETCH + is_reply : BEFORE_CONFIRM + is_reply);
    if (opcode == GUEST_FETCH && is_reply && t.step == AT_CLAIM)
        fake_before_write_by(servers[t.next].m.client, pthread_self(), at_claim, NULL);
    if (is_reply) /* a node is busy before it has executed a request */
        return t.error == -EAGAIN ? 0 : t.error;
    const int error = t.is_dead ? -EHOSTUNREACH : t.error;
    t.error = 0;
    return error;
}

static void check(bool holds, const char *what)
{
    if (!holds)
        fail_msg("%s: fault %d at step %d, to node %u", what, t.fault, t.step, t.next);
}

static void run_trial(struct rng *rng, enum step step, enum fault fault)
{
    const struct fuse_read_in read = {.fh = fh, .size = 9};
    const uint64_t unlinked_at = rng_next(rng) % (UINT64_C(2) * STEPS);

    t = (struct trial){.step = step,
                       .fault = fault,
                       .unlinked_at = (enum step)MIN(unlinked_at, STEPS),
                       .next = 2 + (uint32_t)(rng_next(rng) % 2),
                       .neighbour = other_mount(2)};
    if (fault == NEIGHBOUR_LOCKS)
        T_OK(k_open(&t.neighbour, f, O_RDWR, &t.neighbours_handle));
    T_OK(lock_range(&ann, f, fh, OWNER, F_WRLCK, 0, 0));
    if (rng_next(rng) % 5 == 0)
        unlink_file();
    on_network = network;
    t.luggage = park(&ann);
    pass(PARKED);
    const unsigned moved = resume(&ann, t.luggage, t.next);
    tick_after(1, GUEST_PARKED_MS);
    pass(RESUMED);

    const bool reads = ASK(&ann, FUSE_READ, f, &read, NULL) == 0;
    check(!reads || bytes_eq(answer_of(&ann), bytes_str("text")), "wrong contents");
    /* Like any mount, a node may learn that its session has ended only when it stores something. */
    const bool works = reads && k_write(&ann, f, fh, "x") == 0 && k_flush(&ann, f, fh, 1) == 0;
    check(!works || (moved == 1 && !t.was_taken), "a handle works without its lock");
    check(works || fault >= HARMLESS, "lost without need");
    check(works || !exists(f) || is_free(f, 0), "a lock has no holder");
    kernel_end(&t.neighbour);
}

TEST(a_handle_that_works_after_a_fault_has_never_lost_its_lock_or_contents)
{
    struct rng rng = t_rng();

    for (enum fault fault = 0; fault < FAULTS; fault++) {
        for (enum step step = 0; step < STEPS; step++) {
            (void)set_up(NULL);
            run_trial(&rng, step, fault);
            (void)tear_down(NULL);
        }
    }
}

/* --- many files, which move on many threads --- */

static struct {
    uint64_t ino, handles[2];
} many[48];

/* All are locked, and have buffered writes. Some are unlinked, and some locked so often that they are delegated. */
static void open_many(void)
{
    for (unsigned i = 0; i < ARRAY_LEN(many); i++) {
        g_autofree char *name = g_strdup_printf("%u", i);
        uint64_t *handles = many[i].handles;
        const uint64_t ino = (uint64_t)T_COUNT(k_create(&ann, TOP, name, 0644, &handles[0]));
        many[i].ino = ino;
        T_OK(k_open(&ann, ino, O_RDWR, &handles[1]));
        for (unsigned k = 0; i % 2 && k < 20; k++)
            T_OK(lock_range(&ann, ino, handles[0], OWNER, k % 2 ? F_UNLCK : F_WRLCK, 0, 0));
        for (unsigned k = 0; k < 2; k++) {
            T_OK(lock_range(&ann, ino, handles[k], OWNER + k, F_WRLCK, k, k));
            T_OK(k_write(&ann, ino, handles[k], "text"));
        }
        if (i % 3 == 0)
            T_OK(ASK_OF(&ann, FUSE_UNLINK, TOP, name));
    }
}

static void assert_all_named_are_free(void)
{
    for (unsigned i = 0; i < ARRAY_LEN(many); i++)
        assert_true(i % 3 == 0 || (is_free(many[i].ino, 0) && is_free(many[i].ino, 1)));
}

TEST_WITH(many_files_keep_their_locks_and_contents_until_they_are_closed, set_up, tear_down)
{
    open_many();
    assert_int_equal(move(&ann, 2), 2 * ARRAY_LEN(many));
    assert_int_equal(move(&ann, 2), 2 * ARRAY_LEN(many));
    for (unsigned i = 0; i < ARRAY_LEN(many); i++) {
        const struct fuse_read_in read = {.fh = many[i].handles[0], .size = 4};
        T_OK(ASK(&ann, FUSE_READ, many[i].ino, &read, NULL));
        assert_true(bytes_eq(answer_of(&ann), bytes_str("text")));
        for (unsigned k = 0; k < 2; k++) {
            assert_false(is_free(many[i].ino, k));
            T_OK(k_release(&ann, many[i].ino, many[i].handles[k]));
        }
    }
    assert_all_named_are_free();
}

static int lose_confirmation(uint32_t opcode, bool is_reply)
{
    return opcode == GUEST_CONFIRM && is_reply ? -EHOSTUNREACH : 0;
}

TEST_WITH(locks_that_the_old_node_has_forgotten_end_if_its_reply_is_lost, set_up, tear_down)
{
    open_many();
    on_network = lose_confirmation;
    assert_int_equal(move(&ann, 2), 0);
    assert_all_named_are_free();
}

TEST_WITH(the_old_node_still_unlocks_a_file_that_was_not_claimed, set_up, tear_down)
{
    open_many();
    const struct luggage l = park(&ann);
    T_OK(volume_rename(rival.m.v, rival.ann_ino, "1", rival.bob_ino, "1", 0, &root));
    assert_int_equal(resume(&ann, l, 2), 2 * (ARRAY_LEN(many) - 1));
    tick_after(1, 0);
    for (unsigned i = 0; i < ARRAY_LEN(many); i++)
        assert_int_equal(is_free(many[i].ino, 0), i == 1);
}

T_MAIN()
