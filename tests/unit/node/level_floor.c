/* SPDX-License-Identifier: Apache-2.0 */
/* A cluster below LEVEL_OLDEST: whom it waits for, what it does meanwhile, and what older programs are told. */
#include "cluster/base/level.h"
#include "cluster/node/member/level.h"
#include "cluster/node/member/level_floor.h"
#include "tests/unit/node/operator.h"

#define LISTEN_TICKS (FLOOR_LISTEN_MS / TICK_MS)
#define CALL_TICKS   (1000 / TICK_MS)

struct program {
    struct net_peer peer;
    uint32_t node;
    const char *software;
};

static const struct program old_mount = {.peer = {.role = ROLE_CLIENT, .text = "the laptop"},
                                         .software = "raftfs 0.6.0 levels=1-9"};
static const struct program old_guest = {.peer = {.role = ROLE_GUEST, .text = "the desk"},
                                         .software = "raftfs 0.6.0 levels=1-9"};
static const struct program old_reader = {
    .peer = {.role = ROLE_CLIENT, .read_only = true, .text = "the monitor"},
    .software = "raftfs 0.6.0 levels=1-9"};

static struct test_client *call(struct cluster *c, unsigned id, const struct program *p)
{
    const struct msg_hello hello = {.protocol = HELLO_PROTOCOL,
                                    .cluster = CLUSTER_ID,
                                    .node = p->node,
                                    .software = bytes_str(p->software)};
    struct test_client *k = client_raw(c, id, &p->peer);
    struct enc e = {0};
    FRAME(&e, hello, 0, &hello);
    client_send(k, &e);
    return k;
}

/* For twice as long as a leader listens. */
static void keep_calling(struct cluster *c, unsigned id, const struct program *p)
{
    for (unsigned ticks = 0; ticks < 2 * LISTEN_TICKS; ticks += CALL_TICKS) {
        (void)call(c, id, p);
        cluster_run(c, CALL_TICKS);
    }
}

static unsigned n_above(const struct cluster *c)
{
    unsigned n = 0;
    for (unsigned i = 0; i < c->n; i++)
        n += c->nodes[i].node && level_floor_is_passed(c->nodes[i].node);
    return n;
}

static struct cluster *called_by(const struct program *p, unsigned n, unsigned id)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = n});
    keep_calling(c, id, p);
    assert_int_not_equal(cluster_elected(c), 0);
    return c;
}

static struct test_client *client_at_elected(struct cluster *c, enum role role)
{
    EVENTUALLY(c, cluster_elected(c) != 0);
    return client_connect(c, cluster_elected(c), role, false);
}

static struct msg_status refusal(struct cluster *c, const struct program *p)
{
    struct msg_status m;
    struct test_client *k = call(c, 1, p);
    EVENTUALLY(c, client_closed(k));
    T_OK(dec_status(client_told(k, MSG_status), &c->arena, &m));
    return m;
}

static const char *as_text(struct cluster *c, struct bytes b)
{
    return arena_printf(&c->arena, "%.*s", (int)b.n, (const char *)b.p);
}

static const char *note_of(struct cluster *c, unsigned id)
{
    struct test_client *k = client_connect(c, id, ROLE_ADMIN, false);
    struct msg_node_status_reply reply;
    const struct frame f = client_wait(k, CLIENT_ASK(k, node_status, &(struct msg_node_status){0}));
    T_OK(dec_node_status_reply(f.body, &c->arena, &reply));
    return as_text(c, reply.note);
}

static struct answer end_the_wait(struct cluster *c, enum role role)
{
    struct test_client *k = client_at_elected(c, role);
    return status_of(c, client_wait(k, CLIENT_ASK(k, level_floor, &(struct msg_level_floor){0})));
}

/* --- whom it waits for ------------------------------------------------------------------------ */

TEST(an_older_mount_that_calls_any_one_member_keeps_all_below_the_floor)
{
    for (unsigned id = 1; id <= 3; id++) {
        struct cluster *c = called_by(&old_mount, 3, id);
        assert_int_equal(n_above(c), 0);
        cluster_destroy(c);
    }
}

TEST(the_floor_is_passed_once_the_older_mount_is_silent)
{
    struct cluster *c = called_by(&old_mount, 3, 1);
    EVENTUALLY(c, n_above(c) == 3);
    cluster_destroy(c);
}

TEST(an_older_guest_is_not_waited_for)
{
    struct cluster *c = called_by(&old_guest, 3, 1);
    assert_int_equal(n_above(c), 3);
    cluster_destroy(c);
}

TEST(an_older_program_with_a_read_only_certificate_is_not_waited_for)
{
    struct cluster *c = called_by(&old_reader, 3, 1);
    assert_int_equal(n_above(c), 3);
    cluster_destroy(c);
}

TEST(an_administrator_ends_the_wait)
{
    struct cluster *c = called_by(&old_mount, 3, 1);
    DONE(end_the_wait(c, ROLE_ADMIN));
    keep_calling(c, 1, &old_mount);
    assert_int_equal(n_above(c), 3);
    cluster_destroy(c);
}

TEST(a_client_cannot_end_the_wait)
{
    struct cluster *c = called_by(&old_mount, 3, 1);
    assert_int_equal(end_the_wait(c, ROLE_CLIENT).status, ERR_DENIED);
    keep_calling(c, 1, &old_mount);
    assert_int_equal(n_above(c), 0);
    cluster_destroy(c);
}

/* --- meanwhile -------------------------------------------------------------------------------- */

TEST(below_the_floor_a_request_adds_nothing_to_the_log)
{
    struct cluster *c = called_by(&old_mount, 1, 1);
    const struct msg_record_set m = {bytes_str("a"), RECORD_ANY, bytes_str("b")};
    const raft_index last = cluster_status(c, 1).last;
    struct test_client *k = client_at_elected(c, ROLE_ADMIN);
    assert_int_equal(status_of(c, client_wait(k, CLIENT_ASK(k, record_set, &m))).status, ERR_BUSY);
    assert_int_equal(cluster_status(c, 1).last, last);
    cluster_destroy(c);
}

TEST(the_status_names_the_program_that_is_waited_for)
{
    struct cluster *c = called_by(&old_mount, 1, 1);
    T_CONTAINS(note_of(c, 1), FLOOR_NOTE "for the older client at the laptop");
    cluster_destroy(c);
}

TEST(below_the_floor_the_status_has_the_stored_level)
{
    struct cluster *c = called_by(&old_mount, 1, 1);
    assert_int_equal(cluster_counter(c, 1, "level"), LEVEL_FIRST);
    cluster_destroy(c);
}

/* --- what older programs are told ------------------------------------------------------------- */

TEST(below_the_floor_an_older_mount_gets_an_error_after_which_it_tries_again)
{
    struct cluster *c = called_by(&old_mount, 1, 1);
    assert_int_equal(refusal(c, &old_mount).status, ERR_UNREACHABLE);
    cluster_destroy(c);
}

TEST(above_the_floor_an_older_guest_is_told_to_upgrade)
{
    struct cluster *c = serving(1);
    EVENTUALLY(c, n_above(c) == 1);
    const struct msg_status m = refusal(c, &old_guest);
    assert_int_equal(m.status, ERR_FORMAT);
    T_CONTAINS(as_text(c, m.detail), "upgrade raftfs on this machine");
    cluster_destroy(c);
}

TEST(a_program_that_keeps_calling_is_logged_once)
{
    struct cluster *c = called_by(&old_guest, 1, 1);
    const char *line = strstr(c->nodes[0].log->str, "too-old peer=");
    assert_non_null(line);
    assert_null(strstr(line + 1, "too-old peer="));
    cluster_destroy(c);
}

TEST(the_job_service_of_an_older_node_is_not_listed_as_a_mount)
{
    struct program service = old_mount;
    service.peer.role = ROLE_NODE;
    service.peer.node = 2;
    struct cluster *c = called_by(&service, 3, 1);
    assert_int_equal(cluster_counter(c, 1, "refused_programs"), 0);
    cluster_destroy(c);
}

TEST(a_refused_guest_is_listed_with_its_version)
{
    struct cluster *c = called_by(&old_guest, 1, 1);
    struct test_client *k = client_at_elected(c, ROLE_ADMIN);
    struct msg_refused_list_reply reply;
    const struct frame f =
        client_wait(k, CLIENT_ASK(k, refused_list, &(struct msg_refused_list){0}));
    T_OK(dec_refused_list_reply(f.body, &c->arena, &reply));
    assert_int_equal(reply.n_all, 1);
    assert_string_equal(as_text(c, reply.all[0].version), "0.6.0");
    cluster_destroy(c);
}

TEST(a_refused_node_is_forgotten_when_it_returns_upgraded)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    EVENTUALLY(c, node_level(c->nodes[0].node) == LEVEL_NEWEST);
    c->options.level_max = LEVEL_OLDEST;
    const unsigned id = cluster_join(c);
    DONE(add(c, id));
    EVENTUALLY(c, cluster_counter(c, 1, "refused_programs") == 1);
    c->options.level_max = 0;
    cluster_kill(c, id);
    cluster_start(c, id);
    EVENTUALLY(c, cluster_counter(c, 1, "refused_programs") == 0);
    cluster_destroy(c);
}

TEST(a_node_that_was_once_refused_does_not_blame_its_version_for_a_later_outage)
{
    struct cluster *c = serving(3);
    level_was_refused(c->nodes[0].node);
    cluster_kill(c, 2);
    cluster_kill(c, 3);
    cluster_run(c, 2 * LISTEN_TICKS);
    T_CONTAINS(note_of(c, 1), "no quorum");
    cluster_destroy(c);
}

TEST(a_refused_guest_is_forgotten_when_it_returns_upgraded)
{
    struct cluster *c = called_by(&old_guest, 1, 1);
    struct program upgraded = old_guest;
    assert_int_equal(cluster_counter(c, 1, "refused_programs"), 1);
    upgraded.software = as_text(c, test_software());
    (void)call(c, 1, &upgraded);
    EVENTUALLY(c, cluster_counter(c, 1, "refused_programs") == 0);
    cluster_destroy(c);
}

/* A client that is told BUSY asks the same node again. */
TEST(a_follower_below_the_floor_sends_clients_to_the_leader)
{
    struct cluster *c = called_by(&old_mount, 3, 1);
    const unsigned leader = cluster_elected(c);
    struct test_client *k = client_connect(c, leader % 3 + 1, ROLE_CLIENT, false);
    const struct msg_session_open open = {.nonce = 1};
    struct msg_status m;
    T_OK(dec_status(client_wait(k, CLIENT_ASK(k, session_open, &open)).body, &c->arena, &m));
    assert_int_equal(m.status, ERR_NOT_LEADER);
    assert_int_equal(m.leader, leader);
    cluster_destroy(c);
}

T_MAIN()
