/* SPDX-License-Identifier: Apache-2.0 */
/* A mount's node misses a check. Only a mount that has nothing to lose leaves at once. */
#include "tests/unit/fs/guest/failover_t.h"

static unsigned misses[NODES + 1]; /* so many checks of that node time out */
static void (*during_search)(void);
static struct client_cancel cancel;
static uint8_t body[RELAY_HEAD + sizeof(struct fuse_in_header)];
static struct relay_ask waiting; /* since the machine has started */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
__typeof__(client_ask_once) __real_client_ask_once, __wrap_client_ask_once;

int __wrap_client_ask_once(struct client *c, struct client_once *o, unsigned *ret_type,
                           struct buf **ret, struct errmsg *msg)
{
    struct fuse_in_header h;

    memcpy(&h, o->body.p + RELAY_HEAD, sizeof(h));
    if (o->node != 1 && during_search)
        TAKE(during_search)();
    if (!guest_checks_root(&h) || misses[o->node] == 0)
        return __real_client_ask_once(c, o, ret_type, ret, msg);
    misses[o->node]--;
    return -ERR_TIMEOUT;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* The mount's node after one probe, while a request with this opcode waits for it. */
static uint32_t probe_during(uint32_t opcode)
{
    put_le32(body + RELAY_HEAD + offsetof(struct fuse_in_header, opcode), opcode);
    T_OK(client_cancel_init(&cancel));
    waiting = (struct relay_ask){
        .body = body, .cancel = &cancel, .node = nodes->node, .link.data = &waiting};
    g_queue_push_tail_link(&nodes->under_way, &waiting.link);
    (void)!relay_nodes_probe(nodes, 1000, NULL);
    g_queue_unlink(&nodes->under_way, &waiting.link);
    client_cancel_finish(&cancel);
    return relay_nodes_current(nodes);
}

static void expect_to_stay(void)
{
    assert_int_equal(probe_during(FUSE_LOOKUP), 1);
    assert_false(waiting.lost);
}

static void expect_to_leave(void)
{
    assert_int_not_equal(probe_during(FUSE_LOOKUP), 1);
    assert_true(waiting.lost);
}

static int set_up_silence(void **state)
{
    memset(misses, 0, sizeof(misses));
    T_OK(set_up(state));
    T_OK(k_release(&program, f, fh));
    misses[1] = UINT_MAX;
    return 0;
}

#define SILENCE_TEST(name) TEST_WITH(name, set_up_silence, tear_down)

SILENCE_TEST(a_mount_with_nothing_to_lose_leaves_at_the_first_probe)
{
    expect_to_leave();
}

SILENCE_TEST(an_idle_mount_is_in_no_hurry)
{
    nodes->checked_ns = 0;
    T_ERR(ERR_TIMEOUT, relay_nodes_probe(nodes, 1000, NULL));
    assert_int_equal(relay_nodes_current(nodes), 1);
}

/* --- what it may lose --- */

SILENCE_TEST(a_reader_stays_until_the_second_probe)
{
    T_OK(k_open(&program, f, O_RDONLY, &fh));
    expect_to_stay();
    expect_to_leave();
}

SILENCE_TEST(a_change_with_an_unknown_outcome_keeps_the_mount)
{
    holds_reply = true;
    T_ERRNO(EINTR, k_chmod(&program, f, 0600));
    expect_to_stay();
}

SILENCE_TEST(a_release_in_flight_keeps_the_mount)
{
    assert_int_equal(probe_during(FUSE_RELEASE), 1);
}

static uint64_t open_top(void)
{
    const struct fuse_open_in in = {0};

    T_OK(ASK(&program, FUSE_OPENDIR, TOP, &in, NULL));
    return get_le64(answer_of(&program).p);
}

SILENCE_TEST(a_listing_of_the_top_directory_keeps_the_mount)
{
    (void)open_top();
    expect_to_stay();
}

SILENCE_TEST(a_listing_that_continues_after_a_restart_keeps_the_mount)
{
    const struct fuse_read_in in = {.fh = open_top(), .size = 4096};

    misses[1] = 0;
    restart_process();
    T_OK(ASK(&program, FUSE_READDIR, TOP, &in, NULL));
    misses[1] = UINT_MAX;
    expect_to_stay();
}

SILENCE_TEST(a_closed_listing_does_not)
{
    const struct fuse_release_in in = {.fh = open_top()};

    T_OK(ASK(&program, FUSE_RELEASEDIR, TOP, &in, NULL));
    expect_to_leave();
}

static void lose_request(void)
{
    struct relay_ask *a = nodes->under_way.head->data;

    a->lost = true;
    nodes->node = nodes->last = 2;
}

SILENCE_TEST(an_open_whose_reply_crosses_the_switch_is_repeated)
{
    before_reply = lose_request;
    const int r = k_open(&program, f, O_RDWR, &fh);
    if (r == -ESTALE) { /* as the kernel does */
        T_COUNT(k_lookup(&program, TOP, "f"));
        T_OK(k_open(&program, f, O_RDWR, &fh));
    }
    T_OK(k_write(&program, f, fh, "text"));
}

/* --- the node is not worse than the others --- */

static void look_up(void)
{
    T_COUNT(k_lookup(&program, TOP, "f"));
}

SILENCE_TEST(a_node_that_answers_other_requests_is_kept)
{
    during_search = look_up;
    expect_to_stay();
}

SILENCE_TEST(a_node_that_has_waited_for_a_quorum_is_kept)
{
    misses[1] = 1;
    expect_to_stay();
}

static unsigned refusals; /* so many checks of node 1 find its queue full */

static int refuse_checks(uint32_t node, uint32_t opcode)
{
    return node == 1 && opcode == FUSE_GETATTR && refusals && refusals-- ? -ERR_BUSY : 0;
}

static void open_at_busy_node(unsigned checks)
{
    misses[1] = 0;
    T_OK(k_open(&program, f, O_RDWR, &fh));
    refusals = checks;
    intercept = refuse_checks;
}

SILENCE_TEST(a_node_that_is_busy_with_other_guests_is_kept)
{
    open_at_busy_node(3);
    expect_to_stay();
    T_OK(k_write(&program, f, fh, "text"));
}

SILENCE_TEST(a_node_that_stays_busy_is_left_like_a_silent_one)
{
    open_at_busy_node(UINT_MAX);
    expect_to_stay();
    expect_to_leave();
}

SILENCE_TEST(a_node_is_kept_while_no_other_works)
{
    misses[2] = misses[3] = UINT_MAX;
    expect_to_stay();
}

SILENCE_TEST(a_mount_does_not_leave_early_twice_in_a_row)
{
    const uint32_t next = probe_during(FUSE_LOOKUP);

    misses[1] = 0;
    misses[next] = UINT_MAX;
    assert_int_equal(probe_during(FUSE_LOOKUP), next);
}

T_MAIN()
