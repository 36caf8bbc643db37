/* SPDX-License-Identifier: Apache-2.0 */
/* A guest's mount leaves its node for a planned stop. */
#include "cluster/base/clock.h"
#include "tests/unit/fs/guest/failover_t.h"

static uint32_t leaving;    /* the node that the search must pass over */
static unsigned busy_turns; /* of the requests of a move; nodes refuse two in three */
static uint32_t failing;    /* the opcode at which `fail` runs, once */
static void (*fail)(void);

static int as_raftfsd(uint32_t node, uint32_t opcode)
{
    if (node == leaving && opcode == FUSE_GETATTR)
        return -ERR_STOPPED;
    if (opcode == failing && fail)
        TAKE(fail)();
    const bool moves = opcode == GUEST_PARK || opcode == GUEST_LEAVE || opcode == GUEST_RESUME ||
                       opcode == GUEST_REOPEN;
    return moves && busy_turns && busy_turns-- % 3 ? -ERR_BUSY : 0;
}

static int ask_peer(void *ctx UNUSED, uint32_t node, struct bytes request, unsigned ms UNUSED,
                    struct enc *answer)
{
    if (servers[node].state == STOPPED)
        return -EHOSTUNREACH;
    guests_serve_forwarded(servers[node].guests, request, answer);
    return 0;
}

static int set_up_old_cluster(void **state)
{
    (void)set_up(state);
    intercept = as_raftfsd;
    return 0;
}

static int set_up_parking(void **state)
{
    (void)set_up_old_cluster(state);
    for (uint32_t i = 1; i <= NODES; i++)
        guests_set_peers(servers[i].guests, &(struct guest_peers){.id = i, .ask = ask_peer});
    T_OK(k_write(&program, f, fh, "text"));
    return 0;
}

static void move(void)
{
    leaving = relay_nodes_current(nodes);
    assert_true(relay_try_to_leave(nodes, leaving, LEAVE_STOPPING));
    guests_tick(servers[leaving].guests, 0);
    leaving = 0;
}

static void fail_over_to(unsigned node)
{
    for (unsigned i = 1; i <= NODES; i++)
        servers[i].state = i == node ? UP : HIDDEN;
}

static int lock(uint64_t handle, int type)
{
    return k_lock(&program, FUSE_SETLK, f, handle, 1, type);
}

static int read_through(uint64_t handle)
{
    const struct fuse_read_in in = {.fh = handle, .size = 4};

    return ASK(&program, FUSE_READ, f, &in, NULL);
}

static bool is_locked(void)
{
    struct kernel rival = kernel_of(&observer, "/home", 99);
    uint64_t handle;

    T_OK(k_open(&rival, (uint64_t)T_COUNT(k_lookup(&rival, TOP, "f")), O_RDWR, &handle));
    const int r = k_lock(&rival, FUSE_SETLK, f, handle, 1, F_WRLCK);
    T_OK(ASK_OF(&rival, FUSE_DESTROY, TOP, NULL));
    kernel_end(&rival);
    return r == -EAGAIN;
}

/* Only a lost lock keeps the mount from opening the file again. */
static void expect_lost_lock(uint64_t handle)
{
    uint64_t another;

    T_ERRNO(EIO, read_through(handle));
    T_ERRNO(EIO, k_open(&program, f, O_RDONLY, &another));
}

TEST_WITH(open_files_move_although_the_nodes_are_busy, set_up_old_cluster, tear_down)
{
    T_OK(k_write(&program, f, fh, "text"));
    busy_turns = 8;
    move();
    assert_int_equal(relay_nodes_current(nodes), 2);
    assert_string_equal(k_read(&program, f, fh), "text");
}

TEST_WITH(without_parking_a_drain_waits_for_a_lock_and_a_stop_loses_it, set_up_old_cluster,
          tear_down)
{
    T_OK(lock(fh, F_WRLCK));
    assert_false(relay_try_to_leave(nodes, 1, LEAVE_GENTLY));
    T_OK(read_through(fh));
    move();
    expect_lost_lock(fh);
}

TEST_WITH(a_lock_moves_there_and_back_across_restarts, set_up_parking, tear_down)
{
    T_OK(lock(fh, F_WRLCK));
    for (unsigned i = 0; i < 3; i++) {
        busy_turns = 5;
        move();
        assert_int_equal(nodes->left_behind, 0);
        restart_process();
        assert_true(is_locked());
        T_OK(k_write(&program, f, fh, "more"));
    }
    T_OK(lock(fh, F_UNLCK));
    assert_false(is_locked());
}

TEST_WITH(a_drain_does_not_wait_for_a_lock_that_can_move, set_up_parking, tear_down)
{
    T_OK(lock(fh, F_WRLCK));
    leaving = 1;
    assert_true(relay_try_to_leave(nodes, 1, LEAVE_GENTLY));
    leaving = 0;
    T_OK(read_through(fh));
}

/* Nodes 1 and 2 have it open, and the mount is at the latter. */
static uint64_t reopen_and_lock(void)
{
    uint64_t reader;

    T_OK(k_flush(&program, f, fh, 1));
    T_OK(k_open(&program, f, O_RDONLY, &reader));
    fail_over_to(2);
    T_OK(lock(reader, F_RDLCK));
    servers[3].state = UP;
    return reader;
}

TEST_WITH(a_reopened_reader_keeps_its_lock, set_up_parking, tear_down)
{
    const uint64_t reader = reopen_and_lock();

    move();
    assert_string_equal(k_read(&program, f, reader), "text");
    assert_true(is_locked());
}

TEST_WITH(a_move_does_not_hide_the_loss_of_an_earlier_failover, set_up_parking, tear_down)
{
    const uint64_t reader = reopen_and_lock();

    restart_process(); /* so that it returns under the same number */
    fail_over_to(1);
    T_ERRNO(ENOENT, (int)k_lookup(&program, TOP, "absent")); /* it notices nothing */
    T_OK(ASK_OF(&observer.lab, FUSE_UNLINK, TOP, "f"));      /* so that node 1 parks it */
    servers[3].state = UP;
    move();
    T_ERRNO(EIO, read_through(reader));
}

TEST_WITH(a_reader_keeps_a_lock_that_it_takes_just_after_a_return, set_up_parking, tear_down)
{
    const uint64_t reader = reopen_and_lock();
    int error;

    T_OK(lock(reader, F_UNLCK));
    fail_over_to(1);
    T_OK(lock(reader, F_RDLCK));
    T_OK(relay_check(nodes, 1, CHECK_MS, NULL, &error, NULL));
    T_OK(read_through(reader));
}

TEST_WITH(a_reader_keeps_such_a_lock_if_the_probe_has_chosen_the_node, set_up_parking, tear_down)
{
    const uint64_t reader = reopen_and_lock();
    int error;

    T_OK(lock(reader, F_UNLCK));
    fail_over_to(1);
    pthread_mutex_lock(&nodes->lock);
    relay_found(nodes, 1, false);
    pthread_mutex_unlock(&nodes->lock);
    T_OK(lock(reader, F_RDLCK));
    T_OK(relay_check(nodes, 1, CHECK_MS, NULL, &error, NULL));
    T_OK(read_through(reader));
}

TEST_WITH(a_return_frees_the_locks_of_the_earlier_stay, set_up_parking, tear_down)
{
    T_OK(lock(fh, F_WRLCK));
    fail_over_to(2);
    T_COUNT(k_lookup(&program, TOP, "f"));
    fail_over_to(1);
    expect_lost_lock(fh);
    assert_false(is_locked());
}

TEST_WITH(a_lock_moves_into_the_place_of_an_earlier_stay, set_up_parking, tear_down)
{
    const uint64_t reader = reopen_and_lock();

    for (uint64_t number = 100; number < 100 + GUESTS_MAX_OF_KEY - 1; number++) {
        struct kernel neighbour = kernel_of(&observer, "/home", number);
        neighbour.guests = servers[1].guests;
        T_OK(ASK_OF(&neighbour, FUSE_STATFS, TOP, NULL));
        kernel_end(&neighbour);
    }
    servers[1].state = UP;
    servers[3].state = HIDDEN;
    move();
    assert_int_equal(relay_nodes_current(nodes), 1);
    T_OK(read_through(reader));
}

static void lose_reply(void)
{
    holds_reply = true;
}

TEST_WITH(a_lost_reply_of_the_next_node_loses_and_frees_the_lock, set_up_parking, tear_down)
{
    uint64_t plain;
    const uint64_t g = (uint64_t)T_COUNT(k_create(&program, TOP, "g", 0644, &plain));

    T_OK(lock(fh, F_WRLCK));
    failing = GUEST_RESUME;
    fail = lose_reply;
    move();
    assert_int_equal(nodes->left_behind, 1);
    assert_false(is_locked());
    expect_lost_lock(fh);
    T_ERRNO(EIO, k_write(&program, g, plain, "text")); /* its holder is fenced */
    assert_string_equal(k_read(&program, g, plain), "");
}

TEST_WITH(a_lost_reply_of_the_old_node_loses_the_lock, set_up_parking, tear_down)
{
    T_OK(lock(fh, F_WRLCK));
    failing = GUEST_PARK;
    fail = lose_reply;
    move();
    expect_lost_lock(fh);
}

static void lose_request(void)
{
    delays = true;
}

TEST_WITH(a_lost_request_to_the_next_node_is_repeated, set_up_parking, tear_down)
{
    T_OK(lock(fh, F_WRLCK));
    failing = GUEST_RESUME;
    fail = lose_request;
    move();
    T_OK(k_write(&program, f, fh, "more"));
    assert_true(is_locked());
}

TEST_WITH(without_a_next_node_the_lock_is_freed_and_a_restart_reports_it, set_up_parking, tear_down)
{
    T_OK(lock(fh, F_WRLCK));
    fail_over_to(1);
    move();
    assert_false(is_locked());
    restart_process();
    expect_lost_lock(fh);
}

/* --- two writers after a move: the second comes while the first probes the lock --- */

static struct {
    pthread_t thread;
    struct client_cancel cancel;
    int result;
    bool has_ended;
} second;
static unsigned probes;
static int (*meanwhile)(void); /* the result is that of the first probe */

static int relay_second(struct bytes request, struct enc *ret)
{
    struct enc body CLEANUP(enc_finish) = {0};
    struct buf *reply CLEANUP(buf_unref) = NULL;
    struct bytes answer;

    (void)enc_room(&body, RELAY_HEAD);
    enc_raw(&body, request.p, request.n);
    struct relay_ask a = {.body = body.p, .len = request.n, .cancel = &second.cancel};
    const int r = relay_unsynced_ask(unsynced, &a, &reply, &answer);
    if (r < 0)
        return -err_errno(r);
    enc_raw(ret, answer.p, answer.n);
    return 0;
}

static void *write_second(void *arg UNUSED)
{
    struct kernel k = {.unique = 1000000, .relay = relay_second};

    second.result = k_write(&k, f, fh, "second");
    enc_finish(&k.out);
    return NULL;
}

static int join_second(void)
{
    if (!second.has_ended)
        T_OK(pthread_join(second.thread, NULL));
    second.has_ended = true;
    return second.result;
}

static int add_second_writer(uint32_t node UNUSED, uint32_t opcode)
{
    if (opcode == FUSE_WRITE && !pthread_equal(pthread_self(), second.thread))
        (void)join_second(); /* this network carries one message at a time */
    if (opcode != FUSE_FLUSH || probes++ > 0)
        return 0;
    const struct timespec soon = clock_timespec(clock_wall_ns() + 100000000);
    T_OK(pthread_create(&second.thread, NULL, write_second, NULL));
    second.has_ended = pthread_timedjoin_np(second.thread, NULL, &soon) == 0;
    return meanwhile ? meanwhile() : 0;
}

static int write_first(int (*during_probe)(void))
{
    T_OK(lock(fh, F_WRLCK));
    move();
    second = (typeof(second)){.cancel.fd = -1};
    probes = 0;
    meanwhile = during_probe;
    intercept = add_second_writer;
    return k_write(&program, f, fh, "first");
}

TEST_WITH(concurrent_writers_probe_a_moved_lock_once, set_up_parking, tear_down)
{
    T_OK(write_first(NULL));
    T_OK(join_second());
    assert_int_equal(probes, 1);
}

static int interrupt_second(void)
{
    __atomic_store_n(&second.cancel.fired, true, __ATOMIC_RELEASE);
    (void)join_second();
    return 0;
}

TEST_WITH(a_signal_ends_the_wait_for_another_writers_probe, set_up_parking, tear_down)
{
    T_OK(write_first(interrupt_second));
    T_ERRNO(EINTR, join_second());
}

static int interrupt_first(void)
{
    return EINTR;
}

TEST_WITH(a_waiting_writer_takes_over_an_interrupted_probe, set_up_parking, tear_down)
{
    T_ERRNO(EINTR, write_first(interrupt_first));
    T_OK(join_second());
    assert_int_equal(probes, 2);
}

T_MAIN()
