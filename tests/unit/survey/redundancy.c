/* SPDX-License-Identifier: Apache-2.0 */
/* Which replicas count, and what `health` makes of it. n1 leads groups 0 to 3 on all nodes. */
#include "cluster/survey/health/health.h"
#include "cluster/survey/health/unready.h"

#include "tests/lib/t.h"

#define NODES   5
#define GROUPS  4
#define NOW_S   UINT64_C(1800000000)
#define DAYS(n) (NOW_S + (n) * UINT64_C(86400))

struct play {
    unsigned n;
    struct member_readiness seen[GROUPS][NODES]; /* by the leader */
    struct member_status progress[GROUPS][NODES];
    struct group_readiness own[NODES][GROUPS];
    struct group_status replicas[NODES][GROUPS];
    struct group_member unlinked[NODES];
    struct counter counters[NODES][4];
    struct msg_node_status_reply replies[NODES];
    struct msg_readiness_reply readiness[NODES];
    struct status_node nodes[NODES];
    const char *errors[NODES];
    struct member known[NODES];
    struct msg_members_reply members;
    struct msg_config_reply *config;
    struct status_level level;
    struct health_view view;
    struct status_groups groups;
};

static void begin_replica(struct play *p, unsigned i, unsigned gid)
{
    p->seen[gid][i] = (struct member_readiness){.node = i + 1, .roles = MEMBER_VOTER};
    p->progress[gid][i] =
        (struct member_status){.node = i + 1, .match = 9000, .state = 'r', .voter = 1};
    p->own[i][gid] = (struct group_readiness){
        .gid = gid, .n_members = i == 0 ? p->n : 0, .members = p->seen[gid]};
    p->replicas[i][gid] = (struct group_status){.gid = gid,
                                                .role = i == 0 ? ROLE_LEADER : 0,
                                                .leader = 1,
                                                .last = 9000,
                                                .commit = 9000,
                                                .applied = 9000,
                                                .n_voters = p->n,
                                                .n_members = i == 0 ? p->n - 1 : 0,
                                                .members = &p->progress[gid][1]};
}

static void begin(struct play *p, unsigned n)
{
    *p = (struct play){.n = n, .members = {.n_members = n, .members = p->known}};
    for (unsigned i = 0; i < n; i++) {
        for (unsigned gid = 0; gid < GROUPS; gid++)
            begin_replica(p, i, gid);
        p->counters[i][0] = (struct counter){bytes_str("certificate_ends"), DAYS(400)};
        p->counters[i][1] = (struct counter){bytes_str("own_certificate_ends"), DAYS(400)};
        p->counters[i][2] = (struct counter){bytes_str("authority_ends"), DAYS(400)};
        p->replies[i] = (struct msg_node_status_reply){.uptime_ms = 60000,
                                                       .n_groups = GROUPS,
                                                       .groups = p->replicas[i],
                                                       .n_counters = 3,
                                                       .counters = p->counters[i]};
        p->readiness[i] = (struct msg_readiness_reply){.n_groups = GROUPS, .groups = p->own[i]};
        p->nodes[i] = (struct status_node){i + 1, &p->replies[i], &p->readiness[i]};
        p->known[i] = (struct member){.node = i + 1, .roles = MEMBER_VOTER};
    }
    p->view =
        (struct health_view){p->nodes, p->errors, n, &p->groups, &p->level, NOW_S, &p->members};
}

static void is_in_all_groups(struct play *p, unsigned node, enum replica_state state)
{
    for (unsigned gid = 0; gid < GROUPS; gid++) {
        p->seen[gid][node - 1].state = (uint8_t)state;
        p->progress[gid][node - 1].heard_ms = state == REPLICA_DOWN ? 9000 : 0;
    }
}

static void gives_no_answer(struct play *p, unsigned node, int err)
{
    p->nodes[node - 1] = (struct status_node){.node = node, .error = err};
    p->errors[node - 1] = "an error";
}

static void is_down(struct play *p, unsigned node)
{
    gives_no_answer(p, node, -ERR_UNREACHABLE);
    is_in_all_groups(p, node, REPLICA_DOWN);
}

static void is_learner(struct play *p, unsigned node, unsigned gid)
{
    p->seen[gid][node - 1].roles = MEMBER_LEARNER;
    p->replicas[0][gid].n_voters--;
    if (gid == 0)
        p->known[node - 1].roles = MEMBER_LEARNER;
}

static void loses_link(struct play *p, unsigned node, unsigned to)
{
    p->unlinked[node - 1].node = to;
    p->readiness[node - 1].n_unlinked = 1;
    p->readiness[node - 1].unlinked = &p->unlinked[node - 1];
}

static GArray *judge(struct play *p)
{
    GArray *findings = findings_new();
    status_groups_make(&p->groups, p->nodes, p->n, 3000);
    p->groups.config = p->config;
    health_judge(&p->view, findings);
    status_groups_finish(&p->groups);
    return findings;
}

static void finds(struct play *p, const char *said)
{
    g_autoptr(GArray) findings = judge(p);
    g_autoptr(GString) out = g_string_new(NULL);
    findings_text(findings, out);
    assert_string_equal(out->str, said);
}

static bool waits(struct play *p)
{
    g_autoptr(GArray) findings = judge(p);
    return findings_awaited(findings);
}

static enum outlook without(struct play *p, const char *nodes)
{
    uint32_t ids[NODES];
    unsigned n = 0;
    for (; nodes[n]; n++)
        ids[n] = (uint32_t)(nodes[n] - '0');
    status_groups_make(&p->groups, p->nodes, p->n, 3000);
    enum outlook o = redundancy_without(&p->groups, status_group(&p->groups, 1), ids, n);
    status_groups_finish(&p->groups);
    return o;
}

/* --- well ------------------------------------------------------------------------------------- */

TEST(one_node_alone_is_well_and_so_are_three_and_more)
{
    static const unsigned sizes[] = {1, 3, 4, 5};
    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        struct play p;
        begin(&p, sizes[i]);
        finds(&p, "well\n");
        assert_false(waits(&p));
    }
}

TEST(two_nodes_are_not_well)
{
    struct play p;
    begin(&p, 2);
    finds(&p, "degraded\ngroups 0-3 stop if one node fails: the cluster has only two; add a third: "
              "raftfsctl node add\n");
}

TEST(two_voters_beside_a_learner_are_not_well)
{
    struct play p;
    begin(&p, 3);
    is_learner(&p, 3, 0);
    finds(&p, "degraded\n"
              "group 0 stops if one node fails: it has fewer than 3 voters; make a learner one: "
              "raftfsctl node promote\n"
              "learners, which do not vote in group 0: n3\n");
}

/* --- replicas that do not count --------------------------------------------------------------- */

TEST(a_snapshot_is_shown_with_its_progress_and_then_its_effect_in_one_line)
{
    struct play p;
    begin(&p, 3);
    for (unsigned gid = 1; gid <= 2; gid++)
        p.seen[gid][2] = (struct member_readiness){3,
                                                   MEMBER_VOTER,
                                                   REPLICA_SNAPSHOT,
                                                   .bytes_done = 1000000000,
                                                   .bytes_left = 3000000000,
                                                   .rate = 10000000 * gid};
    p.seen[3][2].state = REPLICA_QUEUED;
    p.seen[3][2].bytes_left = 4000000000;
    finds(&p, "degraded\n"
              "n3 receives a state transfer of groups 1, 2: 2.0 GB of 8.0 GB, about 5 min left\n"
              "n3 waits for its turn to get a state transfer of group 3: it lacks about 4.0 GB\n"
              "groups 1-3 stop if one more of their nodes fails\n");
    assert_true(waits(&p));
}

TEST(a_snapshot_that_does_not_fit_is_shown_with_the_room_that_it_needs)
{
    struct play p;
    begin(&p, 3);
    p.seen[1][2].state = REPLICA_QUEUED; /* the leader has not heard of it yet */
    p.own[2][1].state = REPLICA_NO_ROOM;
    p.counters[2][p.replies[2].n_counters++] =
        (struct counter){bytes_str("snapshot_room_needed"), 9000000000000};
    p.replies[2].disk_free = 2000000000000;
    finds(&p,
          "degraded\n"
          "n3 has no room for a state transfer of group 1: it needs 9.0 TB, and 2.0 TB are free; "
          "give it more space, or remove files from the cluster\n"
          "group 1 stops if one more of its nodes fails\n");
}

TEST(no_state_but_ready_is_well_whether_the_leader_or_the_replica_reports_it)
{
    for (unsigned why = REPLICA_READY + 1; why < 20; why++) {
        struct play p;
        begin(&p, 3);
        p.seen[2][1].state = (uint8_t)why;
        assert_true(waits(&p));
        begin(&p, 3);
        p.own[1][2].state = (uint8_t)why;
        /* What is left of an abandoned transfer harms nobody. */
        assert_int_equal(waits(&p), why != REPLICA_SNAPSHOT);
    }
}

TEST(a_group_whose_majority_needs_a_replica_that_catches_up_does_not_serve)
{
    struct play p;
    begin(&p, 3);
    is_down(&p, 2);
    p.seen[1][2].state = REPLICA_SNAPSHOT;
    finds(&p,
          "not serving\n"
          "n2 does not answer (an error); start raftfsd there, or if it is lost: raftfsctl node "
          "replace\n"
          "n3 receives a state transfer of group 1\n"
          "group 1 does not serve: too few of its nodes are up; start n2 (if that fails, see "
          "raftfs-troubleshooting(7))\n"
          "groups 0, 2, 3 stop if one more of their nodes fails\n");
}

TEST(followers_that_could_not_elect_a_leader_are_not_well)
{
    struct play p;
    begin(&p, 3);
    loses_link(&p, 3, 2);
    finds(&p, "degraded\n"
              "n2 has no connection to n3; if that lasts, check the network between them\n"
              "groups 0-3 stop if one more of their nodes fails\n");
}

TEST(a_learner_that_catches_up_is_shown_and_raises_no_alarm)
{
    struct play p;
    begin(&p, 4);
    is_learner(&p, 4, 2);
    p.seen[2][3].state = REPLICA_BEHIND;
    p.seen[2][3].bytes_left = 5000000;
    finds(&p,
          "well\nn4 (learner) is behind in the log of group 2: it lacks about 5.0 MB, time left "
          "unknown\n");
    assert_false(waits(&p));
}

static void lags_beside_writers(struct play *p, uint64_t bytes)
{
    begin(p, 3);
    p->counters[0][3] = (struct counter){bytes_str("write_wait_ms"), 400};
    p->replies[0].n_counters = 4;
    p->seen[1][2].state = REPLICA_BEHIND;
    p->seen[1][2].bytes_left = bytes;
}

TEST(a_short_backlog_on_a_full_link_is_well_but_a_drain_waits_for_it)
{
    struct play p;
    lags_beside_writers(&p, 3000000);
    finds(&p, "well\n");
    assert_int_equal(without(&p, "2"), OUTLOOK_LATER);
}

TEST(a_long_backlog_on_a_full_link_is_degraded)
{
    struct play p;
    lags_beside_writers(&p, 300000000);
    finds(&p,
          "degraded\nn3 is behind in the log of group 1: it lacks about 300 MB, time left unknown\n"
          "group 1 stops if one more of its nodes fails\n");
}

TEST(a_joint_configuration_needs_a_spare_voter_in_both_halves)
{
    struct play p;
    begin(&p, 3);
    p.seen[1][0].roles |= MEMBER_LEAVING;
    p.seen[1][1].roles |= MEMBER_LEAVING;
    finds(&p, "degraded\ngroup 1 stops if one more of its nodes fails\n");
}

/* --- no wrong alarm, no wrong advice ---------------------------------------------------------- */

TEST(a_group_that_has_not_joined_puts_no_file_at_risk)
{
    struct group_id joined[] = {{1}, {2}};
    struct shard_from pending = {.gid = 3};
    struct msg_config_reply config = {.n_groups = 2, .groups = joined, .pending = &pending};
    struct play p;
    begin(&p, 3);
    p.config = &config;
    p.replicas[0][3].role = 0;
    finds(&p, "well\ngroup 3 does not serve; no files are stored there\n");
    config.n_pending = 1;
    finds(&p, "not serving\ngroup 3 has no leader; an election should end this in a few seconds\n");
}

TEST(no_election_is_promised_with_one_node_down_and_another_full)
{
    struct play p;
    begin(&p, 3);
    is_down(&p, 1);
    for (unsigned gid = 0; gid < GROUPS; gid++) {
        p.replicas[1][gid].leader = p.replicas[2][gid].leader = 0;
        p.own[1][gid].state = REPLICA_DISK_FULL;
        p.own[2][gid].state = REPLICA_CONNECTING;
    }
    g_autoptr(GArray) findings = judge(&p);
    g_autoptr(GString) out = g_string_new(NULL);
    findings_text(findings, out);
    T_CONTAINS(out->str, "groups 0-3 do not serve: too few of their nodes are up and can write; "
                         "start n1; free disk space on n2\n");
    assert_null(strstr(out->str, "election"));
}

TEST(a_node_that_only_this_machine_cannot_reach_is_not_to_be_replaced)
{
    struct play p;
    begin(&p, 5);
    gives_no_answer(&p, 3, -ERR_UNREACHABLE);
    finds(&p, "degraded\n"
              "n3 does not answer (an error); other nodes can reach it, so check the network from "
              "here, and its peer line\n");
}

TEST(a_leader_that_only_this_machine_cannot_reach_is_no_outage)
{
    struct play p;
    begin(&p, 3);
    gives_no_answer(&p, 1, -ERR_UNREACHABLE);
    finds(&p, "degraded\n"
              "n1 does not answer (an error); other nodes can reach it, so check the network from "
              "here, and its peer line\n"
              "groups 0-3 have leaders that do not answer here\n");
}

TEST(a_port_that_is_silent_or_prohibited_points_to_the_firewall)
{
    struct play p;
    begin(&p, 3);
    gives_no_answer(&p, 1, -ERR_TIMEOUT);
    gives_no_answer(&p, 2, -ERR_UNREACHABLE);
    gives_no_answer(&p, 3, -ERR_UNREACHABLE);
    p.errors[1] = "No route to host";
    p.errors[2] = "Connection refused";
    finds(&p, "not serving\n"
              "n1 does not answer (an error); check its machine, the network and any firewall; "
              "otherwise start raftfsd there\n"
              "n2 does not answer (No route to host); check its machine, the network and any "
              "firewall; otherwise start raftfsd there\n"
              "n3 does not answer (Connection refused); start raftfsd there\n"
              "no node answers\n");
}

TEST(a_node_that_refuses_the_certificate_is_not_to_be_started)
{
    struct play p;
    begin(&p, 1);
    gives_no_answer(&p, 1, -ERR_TLS);
    finds(&p, "not serving\n"
              "n1 does not answer (an error); check the certificates and the configuration file, "
              "here and there\n"
              "no node answers\n");
}

TEST(waiting_ends_without_a_node_that_votes_nowhere)
{
    struct play p;
    begin(&p, 4);
    is_down(&p, 4);
    assert_true(waits(&p));
    for (unsigned gid = 0; gid < GROUPS; gid++)
        is_learner(&p, 4, gid);
    assert_false(waits(&p));
}

TEST(waiting_ends_in_spite_of_an_upgrade_a_drained_node_and_a_certificate)
{
    struct play p;
    begin(&p, 3);
    p.level = (struct status_level){.level = 5, .next = 6, .older = {3}, .n_older = 1};
    p.known[1].roles |= MEMBER_DRAINED;
    p.counters[0][1].value = DAYS(3);
    assert_false(waits(&p));
}

TEST(a_cluster_that_is_being_restored_does_not_serve)
{
    struct play p;
    begin(&p, 3);
    p.view.restoring = true;
    finds(&p,
          "not serving\nthe cluster is being restored from a backup, and cannot be mounted yet; "
          "if raftfsctl restore was interrupted, repeat it\n");
}

/* --- certificates ----------------------------------------------------------------------------- */

TEST(the_authority_is_named_once_and_no_node_is_blamed_for_it)
{
    struct play p;
    begin(&p, 3);
    p.view.authority_ends = DAYS(10);
    for (unsigned i = 0; i < 3; i++)
        p.counters[i][0].value = p.counters[i][2].value = DAYS(10);
    finds(&p, "degraded\n"
              "the authority's certificate expires in 10 days; renew it (raftfsctl cert renew ca), "
              "and copy ca.crt to all machines\n");
}

TEST(a_node_that_lacks_the_renewed_authority_only_needs_a_copy)
{
    struct play p;
    begin(&p, 3);
    p.counters[1][2].value = DAYS(10);
    finds(&p,
          "degraded\n"
          "the authority's certificate on n2 expires in 10 days; copy the renewed ca.crt there\n");
}

TEST(the_certificate_of_the_client_that_asks_is_watched)
{
    struct play p;
    begin(&p, 3);
    p.view.cert_name = "ann";
    p.view.cert_ends = DAYS(10);
    finds(&p, "degraded\n"
              "ann.crt expires in 10 days; renew it (raftfsctl cert renew ann), and copy it to "
              "where it is used\n");
}

/* --- doing without nodes ---------------------------------------------------------------------- */

TEST(waiting_helps_while_a_replica_catches_up_and_not_while_it_is_down_or_full)
{
    struct play p;
    begin(&p, 3);
    assert_int_equal(without(&p, "1"), OUTLOOK_SAFE);
    is_in_all_groups(&p, 3, REPLICA_SNAPSHOT);
    assert_int_equal(without(&p, "1"), OUTLOOK_LATER);
    assert_int_equal(without(&p, "3"), OUTLOOK_SAFE);
    p.own[2][1].state = REPLICA_DISK_FULL;
    assert_int_equal(without(&p, "1"), OUTLOOK_BLOCKED);
    is_down(&p, 3);
    assert_int_equal(without(&p, "1"), OUTLOOK_BLOCKED);
}

TEST(two_of_five_may_go_only_if_the_other_three_count)
{
    struct play p;
    begin(&p, 5);
    assert_int_equal(without(&p, "12"), OUTLOOK_SAFE);
    is_in_all_groups(&p, 5, REPLICA_BEHIND);
    assert_int_equal(without(&p, "1"), OUTLOOK_SAFE);
    assert_int_equal(without(&p, "12"), OUTLOOK_LATER);
}

/* The leader has lost its connections, but has not stepped down yet. */
TEST(no_replacement_is_advised_in_the_moment_after_a_majority_has_died)
{
    struct play p;
    begin(&p, 3);
    for (unsigned node = 2; node <= 3; node++) {
        is_down(&p, node);
        p.progress[0][node - 1].heard_ms = 100;
    }
    finds(&p, "not serving\n"
              "n2 does not answer (an error); start raftfsd there\n"
              "n3 does not answer (an error); start raftfsd there\n"
              "groups 0-3 do not serve: too few of their nodes are up; start n2, n3 (if that "
              "fails, see raftfs-troubleshooting(7))\n");
}

TEST(slow_disks_are_a_fault_if_some_group_has_no_majority_without_them)
{
    struct play p;
    begin(&p, 5);
    for (unsigned i = 0; i < 5; i++)
        p.counters[i][p.replies[i].n_counters++] =
            (struct counter){bytes_str("log_sync_us"), i == 1 || i == 2 ? 250000 : 400};
    g_autoptr(GArray) among_five = judge(&p);
    assert_int_equal(findings_worst(among_five), HEALTH_WELL);
    is_learner(&p, 4, 1);
    is_learner(&p, 5, 1);
    finds(&p, "degraded\nn2: its disk takes 250 ms for a log write; check the disk\n"
              "n3: its disk takes 250 ms for a log write; check the disk\n");
}

static bool gains(GArray *trends, unsigned at_s, uint64_t mib_left)
{
    const struct unready u = {
        .node = 3, .state = REPLICA_BEHIND, .bytes_left = MIB(mib_left), .seconds_left = 9};
    return unready_gains(&u, trends, at_s);
}

TEST(a_backlog_that_shrinks_only_between_bursts_is_no_gain_for_long)
{
    g_autoptr(GArray) trends = unready_trends_new();
    for (unsigned s = 0; s < 600; s++)
        assert_true(!gains(trends, s, 100 * (s / 40 + 1) - s) || s < 80);
}

TEST(a_backlog_that_shrinks_after_a_copy_is_a_gain_although_it_was_smaller_before)
{
    g_autoptr(GArray) trends = unready_trends_new();
    for (unsigned s = 0; s < 30; s++)
        assert_false(gains(trends, s, 50 + 30 * s));
    for (unsigned s = 30; s < 120; s++)
        assert_true(gains(trends, s, 1000 - s) || s == 30);
}

T_MAIN()
