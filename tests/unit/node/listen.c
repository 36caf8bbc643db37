/* SPDX-License-Identifier: Apache-2.0 */
/* Mounts that listen to a group's leader (cluster/node/listen.h), over real nodes. */
#include "cluster/kv/kv.h"
#include "cluster/node/callback/callbacks.h"
#include "cluster/node/replica/group.h"
#include "tests/unit/node/multi.h"

#define LEASE (CALLBACK_LEASE_MS / TICK_MS)

static struct cluster *start(unsigned n, struct test_client **ret)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = n});
    *ret = client_at_leader(c, ROLE_CLIENT);
    return c;
}

static uint64_t ask(struct test_client *k, uint64_t client, uint64_t term, uint64_t done,
                    enum listen_want want)
{
    const struct msg_listen m = {
        .client = client, .term = term, .done = done, .want = (uint8_t)want};
    return CLIENT_ASK(k, listen, &m);
}

static struct msg_recalls recalls(struct test_client *k, uint64_t id)
{
    struct msg_recalls m;
    struct frame f = client_wait(k, id);
    assert_int_equal(f.type, MSG_recalls);
    T_OK(dec_recalls(f.body, &client_cluster(k)->arena, &m));
    assert_int_equal(m.status, 0);
    assert_int_equal(m.gid, 0);
    return m;
}

static unsigned refusal(struct test_client *k, uint64_t id)
{
    return frame_status(client_cluster(k), client_wait(k, id), NULL);
}

/* A mount's first two requests: it hears the term, and then has a lease. */
static uint64_t join(struct test_client *k, uint64_t client)
{
    uint64_t term = recalls(k, ask(k, client, 0, 0, LISTEN_LEASE)).term;
    assert_false(recalls(k, ask(k, client, term, 0, LISTEN_LEASE)).all);
    return term;
}

static bool is_listed(struct cluster *c, uint64_t client)
{
    unsigned leader = cluster_leader(c);
    return leader && kv_listens(node_group(c->nodes[leader - 1].node, 0)->kv, client);
}

TEST(the_first_answer_tells_a_mount_to_forget_all_and_the_term)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k);
    struct msg_recalls m = recalls(k, ask(k, me, 0, 0, LISTEN_LEASE));
    assert_true(m.all);
    assert_true(m.term > 0);
    assert_int_equal(m.n_keys, 0);
    cluster_destroy(c);
}

TEST(a_mount_that_has_a_lease_is_answered_before_it_ends)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    uint64_t me = client_open_session(k), term = join(k, me);
    uint64_t id = ask(k, me, term, 0, LISTEN_LEASE);
    cluster_run(c, CALLBACK_PARK_MS / TICK_MS / 2);
    assert_false(client_has(k, id));
    cluster_run(c, LEASE / 2);
    assert_true(client_has(k, id));
    assert_false(recalls(k, id).all);
    cluster_destroy(c);
}

TEST(an_idle_mount_is_not_answered_as_long_as_nothing_changes)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k), term = join(k, me);
    uint64_t id = ask(k, me, term, 0, LISTEN_IDLE);
    cluster_run(c, 5 * LEASE);
    assert_false(client_has(k, id));
    cluster_destroy(c);
}

TEST(before_a_mount_is_parked_all_replicas_know_that_it_listens)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    uint64_t me = client_open_session(k);
    assert_false(is_listed(c, me));
    recalls(k, ask(k, me, 0, 0, LISTEN_LEASE));
    assert_true(is_listed(c, me));
    cluster_kill(c, cluster_leader(c));
    EVENTUALLY(c, cluster_leader(c) != 0);
    assert_true(is_listed(c, me));
    cluster_destroy(c);
}

TEST(a_mount_that_listens_on_costs_no_further_entries)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k), term = join(k, me);
    cluster_run(c, 100); /* what a new cluster logs by itself */
    uint64_t before = cluster_status(c, 1).last;
    for (unsigned i = 0; i < 10; i++)
        recalls(k, ask(k, me, term, 0, LISTEN_LEASE));
    assert_int_equal(cluster_status(c, 1).last, before);
    cluster_destroy(c);
}

TEST(a_leader_that_is_cut_off_gives_no_lease)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    uint64_t me = client_open_session(k), term = join(k, me);
    cluster_cut_off(c, cluster_leader(c), true);
    assert_int_equal(refusal(k, ask(k, me, term, 0, LISTEN_LEASE)), ERR_NOT_LEADER);
    cluster_destroy(c);
}

TEST(a_parked_mount_is_sent_to_the_next_leader)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    uint64_t me = client_open_session(k), term = join(k, me);
    uint64_t id = ask(k, me, term, 0, LISTEN_IDLE);
    cluster_run(c, 5);
    cluster_cut_off(c, cluster_leader(c), true);
    assert_int_equal(refusal(k, id), ERR_NOT_LEADER);
    EVENTUALLY(c, cluster_leader(c) != 0);
    struct test_client *next = client_at_leader(c, ROLE_CLIENT);
    struct msg_recalls m = recalls(next, ask(next, me, term, 0, LISTEN_LEASE));
    assert_true(m.all);
    assert_true(m.term > term);
    cluster_destroy(c);
}

TEST(a_leader_that_forgot_its_promises_is_another_one_though_its_term_is_the_same)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1, .rows_held = 1});
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    cluster_run(c, 100);
    uint64_t me = client_open_session(k), term = join(k, me);
    uint64_t same = cluster_status(c, 1).term;
    store_mem_disk_set_room(c->nodes[0].mem, STORE_MEM_FULL);
    client_ask_put(k, me, 1, "a", bytes_str("x"));
    EVENTUALLY(c, cluster_logged(c, 1, "store-full"));
    store_mem_disk_set_room(c->nodes[0].mem, STORE_MEM_ROOM);
    EVENTUALLY(c, cluster_logged(c, 1, "store-has-room-again") && cluster_leader(c) == 1);
    assert_int_equal(cluster_status(c, 1).term, same);
    struct msg_recalls m = recalls(k, ask(k, me, term, 0, LISTEN_LEASE));
    assert_true(m.all);
    assert_true(m.term > term);
    cluster_destroy(c);
}

/* A lone node's files are restored from a backup. Its terms come again, and the mount has lived on. */
TEST(a_leader_whose_files_went_back_to_an_old_copy_is_another_one)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    const char *dir = c->nodes[0].dir;
    uint64_t me = client_open_session(k), terms[2];
    join(k, me);
    cluster_kill(c, 1);
    t_shell("cp -r %s/wal %s/old", dir, dir);
    for (unsigned i = 0; i < 2; i++) {
        cluster_start(c, 1);
        k = client_at_leader(c, ROLE_CLIENT);
        terms[i] = join(k, me);
        cluster_run(c, LEASE);
        cluster_kill(c, 1);
        t_shell("rm -r %s/wal && cp -r %s/old %s/wal", dir, dir, dir);
    }
    assert_int_not_equal(terms[0], terms[1]);
    cluster_destroy(c);
}

TEST(a_follower_refuses_a_mount_and_names_the_leader)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    uint64_t me = client_open_session(k);
    unsigned leader = cluster_leader(c);
    struct test_client *other = client_connect(c, leader % 3 + 1, ROLE_CLIENT, false);
    struct msg_status m;
    struct frame f = client_wait(other, ask(other, me, 0, 0, LISTEN_LEASE));
    T_OK(dec_status(f.body, &c->arena, &m));
    assert_int_equal(m.status, ERR_NOT_LEADER);
    assert_int_equal(m.leader, leader);
    cluster_destroy(c);
}

TEST(the_row_of_a_session_that_ended_goes_a_lease_later)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k), term = join(k, me);
    const struct msg_session_close m = {me};
    uint64_t id = ask(k, me, term, 0, LISTEN_IDLE);
    client_wait(k, CLIENT_ASK(k, session_close, &m));
    assert_int_equal(refusal(k, ask(k, me, term, 0, LISTEN_LEASE)), ERR_NO_SESSION);
    cluster_run(c, LEASE - 1);
    assert_true(is_listed(c, me));
    EVENTUALLY(c, !is_listed(c, me));
    assert_int_equal(refusal(k, id), ERR_NO_SESSION);
    cluster_destroy(c);
}

TEST(a_new_leader_removes_the_row_of_a_session_that_ended_before_it_led)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    uint64_t me = client_open_session(k);
    join(k, me);
    const struct msg_session_close m = {me};
    client_wait(k, CLIENT_ASK(k, session_close, &m));
    cluster_kill(c, cluster_leader(c));
    EVENTUALLY(c, cluster_leader(c) != 0);
    assert_true(is_listed(c, me));
    EVENTUALLY(c, cluster_leader(c) != 0 && !is_listed(c, me));
    cluster_destroy(c);
}

TEST(a_mount_that_says_goodbye_is_forgotten_at_once)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k), term = join(k, me);
    assert_int_equal(refusal(k, ask(k, me, term, 0, LISTEN_LEAVE)), 0);
    cluster_run(c, 2);
    assert_false(is_listed(c, me));
    assert_int_equal(refusal(k, ask(k, me, 0, 0, LISTEN_LEAVE)), 0);
    cluster_destroy(c);
}

/* The entry that removes its row may take longer than another mount's read point. */
TEST(a_mount_that_says_goodbye_takes_no_other_mount_along)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    uint64_t me = client_open_session(k), other = client_open_session(k);
    uint64_t term = join(k, me);
    join(k, other);
    for (unsigned id = 1; id <= 3; id++)
        cluster_hold_syncs(c, id, true);
    uint64_t parked = ask(k, other, term, 0, LISTEN_LEASE);
    ask(k, me, term, 0, LISTEN_LEAVE);
    cluster_run(c, 5);
    for (unsigned id = 1; id <= 3; id++)
        cluster_hold_syncs(c, id, false);
    assert_false(recalls(k, parked).all);
    assert_false(is_listed(c, me));
    cluster_destroy(c);
}

TEST(only_a_living_session_may_listen)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    assert_int_equal(refusal(k, ask(k, 0, 0, 0, LISTEN_LEASE)), ERR_NO_SESSION);
    assert_int_equal(refusal(k, ask(k, 12345, 0, 0, LISTEN_LEASE)), ERR_NO_SESSION);
    assert_int_equal(refusal(k, ask(k, 12345, 0, 0, LISTEN_LEAVE)), ERR_NO_SESSION);
    cluster_destroy(c);
}

TEST(a_client_that_may_only_read_cannot_speak_for_a_mount)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k);
    struct test_client *reader = client_connect(c, 1, ROLE_CLIENT, true);
    assert_int_equal(refusal(reader, ask(reader, me, 0, 0, LISTEN_LEASE)), ERR_DENIED);
    cluster_destroy(c);
}

TEST(a_new_session_listens_to_a_group_that_has_not_heard_of_it)
{
    struct cluster *c = multi_serving(3, 1);
    uint64_t me = multi_session(c);
    struct test_client *k = client_connect(c, multi_leader(c, 1), ROLE_CLIENT, false);
    const struct msg_listen m = {.client = me, .gid = 1, .want = LISTEN_LEASE};
    struct frame f = client_wait(k, CLIENT_ASK(k, listen, &m));
    assert_int_equal(f.type, MSG_recalls);
    assert_true(kv_listens(multi_kv(c, 1), me));
    assert_false(kv_listens(multi_kv(c, 0), me));
    cluster_destroy(c);
}

TEST(nonsense_is_refused)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k);
    assert_int_equal(refusal(k, ask(k, me, 0, 0, (enum listen_want)3)), ERR_INVALID);
    const struct msg_listen m = {.client = me, .gid = 77, .want = LISTEN_LEASE};
    assert_int_equal(refusal(k, CLIENT_ASK(k, listen, &m)), ERR_NOT_LEADER);
    cluster_destroy(c);
}

TEST(a_mount_that_hangs_up_leaves_nothing_behind_that_waits)
{
    struct test_client *k, *other;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k), term = join(k, me);
    other = client_connect(c, 1, ROLE_CLIENT, false);
    ask(other, me, term, 0, LISTEN_IDLE);
    cluster_run(c, 5);
    client_hang_up(other);
    cluster_run(c, 5);
    assert_int_equal(c->nodes[0].node->request_bytes, 0);
    cluster_destroy(c);
}

T_MAIN()
