/* SPDX-License-Identifier: Apache-2.0 */
/* What `health` finds in the answers of three nodes that lead and follow group 0. */
#include "cluster/survey/health/health.h"

#include "cluster/base/level.h"
#include "cluster/survey/older_mounts.h"
#include "cluster/survey/refused_programs.h"
#include "tests/lib/t.h"

#define HEARD_MS_MAX 3000
#define NOW_S        UINT64_C(1800000000)

struct play {
    struct member_status members[2]; /* as the leader n1 sees them */
    struct member_readiness seen[3];
    struct group_status replicas[3];
    struct group_readiness own[3];
    struct msg_readiness_reply readiness[3];
    struct counter counters[3][4];
    struct msg_node_status_reply replies[3];
    struct status_node nodes[3];
    const char *errors[3];
    struct status_level level;
    struct member known[3];
    struct msg_members_reply reply;
    struct refused_programs refused;
};

static void begin(struct play *p)
{
    *p = (struct play){
        .members = {{.node = 2, .match = 50, .voter = 1}, {.node = 3, .match = 50, .voter = 1}},
        .level = {.level = LEVEL_NEWEST, .next = LEVEL_NEWEST}};
    for (unsigned i = 0; i < 3; i++) {
        p->counters[i][0] = (struct counter){bytes_str("disk_total"), 1000};
        p->counters[i][1] = (struct counter){bytes_str("disk_room"), 500};
        p->counters[i][2] =
            (struct counter){bytes_str("own_certificate_ends"), NOW_S + 86400 * 400};
        p->counters[i][3] = (struct counter){bytes_str("log_sync_us"), 400};
        p->replicas[i] =
            (struct group_status){.leader = 1, .term = 4, .last = 50, .applied = 50, .n_voters = 3};
        p->replies[i] = (struct msg_node_status_reply){
            .n_groups = 1, .groups = &p->replicas[i], .n_counters = 4, .counters = p->counters[i]};
        p->seen[i] = (struct member_readiness){.node = i + 1, .roles = MEMBER_VOTER};
        p->own[i] = (struct group_readiness){.n_members = i == 0 ? 3 : 0, .members = p->seen};
        p->readiness[i] = (struct msg_readiness_reply){.n_groups = 1, .groups = &p->own[i]};
        p->nodes[i] = (struct status_node){i + 1, &p->replies[i], &p->readiness[i]};
    }
    p->replicas[0].role = ROLE_LEADER;
    p->replicas[0].n_members = 2;
    p->replicas[0].members = p->members;
}

static void falls_silent(struct play *p, unsigned node)
{
    p->nodes[node - 1] = (struct status_node){.node = node};
    p->seen[node - 1].state = REPLICA_DOWN;
    p->errors[node - 1] = "connection refused";
    if (node > 1)
        p->members[node - 2].heard_ms = 9000;
}

static GArray *judge(struct play *p)
{
    struct status_groups groups;
    GArray *findings = findings_new();
    status_groups_make(&groups, p->nodes, 3, HEARD_MS_MAX);
    health_judge(&(struct health_view){p->nodes, p->errors, 3, &groups, &p->level, NOW_S, &p->reply,
                                       .refused_programs = &p->refused},
                 findings);
    status_groups_finish(&groups);
    return findings;
}

static void finds(struct play *p, const char *said)
{
    g_autoptr(GArray) findings = judge(p);
    g_autoptr(GString) out = g_string_new(NULL);
    findings_text(findings, out);
    assert_string_equal(out->str, said);
}

/* kinds: each followed by its node, as in "node-down:3". */
static void finds_kinds(struct play *p, const char *kinds)
{
    g_autoptr(GArray) findings = judge(p);
    g_autoptr(GString) out = g_string_new(NULL);
    for (guint i = 0; i < findings->len; i++) {
        const struct finding *f = &g_array_index(findings, struct finding, i);
        g_string_append_printf(out, "%s%s:%u", i ? " " : "", f->kind, f->node);
    }
    assert_string_equal(out->str, kinds);
}

TEST(a_cluster_without_findings_is_well)
{
    struct play p;
    begin(&p);
    finds(&p, "well\n");
}

TEST(with_one_node_down_no_other_may_fail)
{
    struct play p;
    begin(&p);
    falls_silent(&p, 3);
    finds(&p, "degraded\n"
              "n3 does not answer (connection refused); start raftfsd there, or if it is lost: "
              "raftfsctl node replace\n"
              "group 0 stops if one more of its nodes fails\n");
}

TEST(a_drained_node_is_to_be_resumed_and_started_if_it_is_down)
{
    struct play p;
    begin(&p);
    p.known[0] = (struct member){.node = 3, .roles = MEMBER_VOTER | (unsigned)MEMBER_DRAINED};
    p.reply = (struct msg_members_reply){.n_members = 1, .members = p.known};
    finds(&p,
          "degraded\n"
          "n3 is drained: it leads nothing; when its maintenance is over: raftfsctl node resume "
          "n3\n");
    falls_silent(&p, 3);
    finds(&p,
          "degraded\n"
          "n3 is drained: it does not answer; when its maintenance is over, start raftfsd there, "
          "then: raftfsctl node resume n3\n"
          "group 0 stops if one more of its nodes fails\n");
}

TEST(without_a_majority_the_nodes_to_start_come_first)
{
    struct play p;
    begin(&p);
    falls_silent(&p, 2);
    falls_silent(&p, 3);
    finds(&p, "not serving\n"
              "n2 does not answer (connection refused); start raftfsd there\n"
              "n3 does not answer (connection refused); start raftfsd there\n"
              "group 0 does not serve: too few of its nodes are up; start n2, n3 (if that fails, "
              "see raftfs-troubleshooting(7))\n");
}

TEST(a_disk_is_named_before_it_is_full)
{
    struct play p;
    begin(&p);
    p.counters[1][0].value = MIB(1000);
    p.counters[1][1].value = MIB(70);
    finds(
        &p,
        "degraded\n"
        "n2: its disk has only 70 MiB left (7%); remove files, enlarge the disk, or add a node\n");
}

TEST(a_node_that_cannot_confine_commands_gets_a_notice)
{
    struct play p;
    begin(&p);
    p.counters[0][3] = (struct counter){bytes_str("commands_unconfined"), 1};
    p.counters[2][3] = (struct counter){bytes_str("commands_refused"), 1};
    finds_kinds(&p, "job-confinement:1 job-confinement:3");
    p.level.level = p.level.next = LEVEL_OLDEST;
    g_autoptr(GArray) findings = judge(&p);
    assert_int_equal(findings_worst(findings), HEALTH_WELL);
    T_CONTAINS(g_array_index(findings, struct finding, 1).text, "will fail after the upgrade");
}

#define IS_FULL                                                                                    \
    ": its disk is full, so it accepts no writes; remove files, enlarge the disk, or add a node\n"

TEST(a_full_disk_stops_writes_if_its_node_has_to_lead)
{
    struct play p;
    begin(&p);
    p.replicas[0].shards = 1;
    p.counters[0][1].value = 0;
    finds(&p, "degraded\nn1" IS_FULL);
    p.counters[1][1].value = p.counters[2][1].value = 0;
    finds(&p, "not serving\nn1" IS_FULL "n2" IS_FULL "n3" IS_FULL);
}

TEST(a_certificate_is_named_a_month_before_its_end)
{
    struct play p;
    begin(&p);
    p.counters[2][2].value = NOW_S + 86400 * 31;
    finds(&p, "well\n");
    p.counters[2][2].value = NOW_S + 86400 * 12 + 5;
    finds(&p, "degraded\nn3: its certificate expires in 12 days; renew it (raftfsctl cert)\n");
    p.counters[2][2].value = NOW_S;
    finds(&p,
          "degraded\n"
          "n3: its certificate has expired, so new connections fail; renew it (raftfsctl cert)\n");
}

TEST(a_slow_disk_is_named)
{
    struct play p;
    begin(&p);
    p.counters[2][3].value = 250000;
    finds(
        &p,
        "well\nn3: its disk takes 250 ms for a log write, against 0.4 ms on other nodes; check the "
        "disk of its data directory, and what else uses that disk\n");
}

TEST(a_disk_that_is_busy_with_large_writes_is_not_slow)
{
    struct play p;
    begin(&p);
    p.counters[2][2] = (struct counter){bytes_str("log_sync_bytes"), MIB(2)};
    p.counters[2][3].value = 250000;
    finds(&p, "well\n");
}

TEST(what_a_node_notes_is_a_finding)
{
    struct play p;
    begin(&p);
    p.replies[1].note = bytes_str("its clock is 12 s ahead of most others': set it");
    finds(&p, "degraded\nn2: its clock is 12 s ahead of most others': set it\n");
}

TEST(the_note_of_a_state_transfer_is_no_finding_in_the_words_of_either_level)
{
    struct play p;
    begin(&p);
    p.replies[1].note = bytes_str("receiving a state transfer: 3 MiB so far");
    p.replies[2].note = bytes_str("receiving a snapshot: 3 MiB so far");
    finds(&p, "well\n");
}

TEST(a_half_done_upgrade_is_a_finding)
{
    struct play p;
    begin(&p);
    p.level = (struct status_level){.level = 10, .next = 11, .older = {3}, .n_older = 1};
    finds(&p,
          "degraded\nan upgrade is half done: feature level 10, 11 is to come; an older raftfsd "
          "runs on n3\n");
}

static void begin_below_floor(struct play *p, unsigned waiting_node)
{
    begin(p);
    p->level.level = LEVEL_OLDEST - 1;
    p->replies[waiting_node - 1].note = bytes_str(FLOOR_NOTE "for somebody");
}

static void has_other_version(struct play *p, unsigned node)
{
    falls_silent(p, node);
    p->nodes[node - 1].error = -ERR_FORMAT;
    p->errors[node - 1] = "its raftfs is too old";
}

TEST(an_upgrade_that_waits_is_the_only_finding_and_means_no_service)
{
    struct play p;
    begin_below_floor(&p, 1);
    p.counters[1][1].value = 0;
    finds(&p, "not serving\nn1: the upgrade waits for somebody\n");
    finds_kinds(&p, "upgrade-waits:1");
}

TEST(waiting_for_health_outlasts_an_upgrade_that_waits)
{
    struct play p;
    begin_below_floor(&p, 1);
    g_autoptr(GArray) findings = judge(&p);
    assert_true(findings_awaited(findings));
    assert_false(findings_hopeless(findings));
}

TEST(an_upgrade_that_waits_names_silent_nodes_and_refused_programs)
{
    struct play p;
    begin_below_floor(&p, 1);
    falls_silent(&p, 3);
    p.refused = (struct refused_programs){.all = &(struct refused_program){.level = 1}, .n = 1};
    finds_kinds(&p, "upgrade-waits:1 node-down:3 too-old:0");
}

TEST(a_node_that_still_waits_does_not_make_an_upgraded_cluster_look_down)
{
    struct play p;
    begin_below_floor(&p, 3);
    p.level.level = LEVEL_NEWEST;
    finds(&p, "degraded\nn3: the upgrade waits for somebody\n");
}

TEST(one_new_node_in_an_old_cluster_does_not_blame_the_others)
{
    struct play p;
    begin_below_floor(&p, 3);
    has_other_version(&p, 1);
    has_other_version(&p, 2);
    finds_kinds(&p, "upgrade-waits:3 other-version:1 other-version:2");
}

TEST(nodes_of_another_version_are_not_said_to_be_down)
{
    struct play p;
    begin(&p);
    p.level = (struct status_level){0};
    for (unsigned node = 1; node <= 3; node++)
        has_other_version(&p, node);
    finds_kinds(&p, "other-version:1 other-version:2 other-version:3");
}

TEST(an_older_node_of_an_upgraded_cluster_is_to_be_upgraded)
{
    struct play p;
    begin(&p);
    has_other_version(&p, 3);
    finds(&p, "degraded\n"
              "n3 does not answer (its raftfs is too old); install the version of the other nodes "
              "there, and restart it\n"
              "group 0 stops if one more of its nodes fails\n");
}

TEST(a_refused_program_leaves_the_cluster_well)
{
    struct play p;
    begin(&p);
    p.refused = (struct refused_programs){.all = &(struct refused_program){.level = 1}, .n = 1};
    finds_kinds(&p, "too-old:0");
    g_autoptr(GArray) findings = judge(&p);
    assert_int_equal(findings_worst(findings), HEALTH_WELL);
}

TEST(each_older_mount_is_named_once_with_the_way_to_upgrade_it)
{
    struct counter mounts[] = {{bytes_str("raftfs a:/mnt/kv"), 6},
                               {bytes_str("raftfs b:/my files"), 7},
                               {bytes_str("raftfs"), 7}};
    const struct older_mounts older = {
        .of = {{.n_all = 3, .all = mounts}, {.n_all = 1, .all = mounts}}, .n = 2};
    const struct status_level level = {.level = 6, .next = 8};
    g_autoptr(GArray) found = findings_new();
    g_autoptr(GString) text = g_string_new(NULL);
    health_older_mounts(&(struct health_view){.level = &level, .older_mounts = &older}, found);
    findings_text(found, text);
    assert_string_equal(
        text->str,
        "degraded\nthe mount a:/mnt/kv supports only feature level 6: install the new version "
        "there, then run `raftfs --restart /mnt/kv`\n"
        "the mount b:/my files supports only feature level 7: install the new version there, "
        "then run `raftfs --restart '/my files'`\n");
}

TEST(a_node_that_repairs_a_page_makes_the_cluster_degraded)
{
    struct play p;
    begin(&p);
    p.counters[1][3] = (struct counter){bytes_str("values_damaged"), 1};
    finds(&p, "degraded\nn2: it is repairing 1 damaged block of file data from other replicas; "
              "check its disk\n");
}

TEST(two_slow_disks_of_three_make_the_cluster_degraded)
{
    struct play p;
    begin(&p);
    p.counters[1][3].value = p.counters[2][3].value = 250000;
    finds(&p, "degraded\nn2: its disk takes 250 ms for a log write; check the disk\n"
              "n3: its disk takes 250 ms for a log write; check the disk\n");
}

#define HAS_A_BAD_CABLE                                                                            \
    ": its network link carries only 10 Mbit/s, against 80 Mbit/s or more between other nodes; "   \
    "check its cable, network card and switch port. Meanwhile it lets other nodes lead"            \
    "; to move its guests and tasks too: raftfsctl node drain\n"

TEST(a_slow_link_is_a_notice_with_both_figures)
{
    struct play p;
    begin(&p);
    p.counters[1][2] = (struct counter){bytes_str("slow_link"), 1250000};
    p.counters[1][3] = (struct counter){bytes_str("slow_link_others"), 10000000};
    finds(&p, "well\nn2" HAS_A_BAD_CABLE);
}

TEST(the_slow_link_of_a_node_that_does_not_answer_is_known_from_the_others)
{
    struct play p;
    begin(&p);
    falls_silent(&p, 2);
    p.counters[2][2] = (struct counter){bytes_str("n2_slow_link"), 1250000};
    p.counters[2][3] = (struct counter){bytes_str("n2_slow_link_others"), 10000000};
    finds(&p,
          "degraded\nn2" HAS_A_BAD_CABLE "n2 does not answer (connection refused); start raftfsd "
          "there, or if it is lost: raftfsctl node replace\n"
          "group 0 stops if one more of its nodes fails\n");
}

TEST(a_disk_whose_reads_hang_is_named)
{
    struct play p;
    begin(&p);
    p.counters[1][3] = (struct counter){bytes_str("read_hang_ms"), 12000};
    finds(&p, "degraded\nn2: its disk has not answered a read for 12 s; check the disk of its data "
              "directory, and if that is broken, kill raftfsd\n");
}

TEST(lost_data_is_one_finding_for_all_nodes)
{
    struct play p;
    begin(&p);
    p.counters[0][3] = p.counters[2][3] = (struct counter){bytes_str("values_lost"), 2};
    finds(&p,
          "degraded\nfile data is damaged on n1, n3, and there is no good copy, so reading it "
          "gives EIO; check the disks, since it comes back if their read errors end; if it does "
          "not, remove, replace or restore the files that raftfsctl health names\n");
}

TEST(full_disks_stop_no_writes_in_a_group_without_shards)
{
    struct play p;
    begin(&p);
    p.counters[0][1].value = p.counters[1][1].value = 0;
    finds(&p, "degraded\nn1" IS_FULL "n2" IS_FULL);
}

TEST(a_refused_node_is_to_be_replaced)
{
    struct play p;
    begin(&p);
    falls_silent(&p, 3);
    p.counters[1][3] = (struct counter){bytes_str("refuses_n3"), 1};
    finds(&p, "degraded\n"
              "n3 is refused by n2, because it came back with another data directory; mount the "
              "right disk there, or if that is lost: raftfsctl node replace n3 nID=HOST:PORT. Keep "
              "its directory until you have seen your files in the cluster\n"
              "group 0 stops if one more of its nodes fails\n");
}

#define KEEP_ALL                                                                                   \
    ". Either side may have your files, so keep every data directory. Check on each node that "    \
    "the "                                                                                         \
    "right disk is mounted. If disks are lost, raftfsctl rescue makes a copy of a stopped node, "  \
    "in "                                                                                          \
    "which you can look for the files; see raftfs-troubleshooting(7)\n"

TEST(a_node_that_refuses_a_majority_is_not_to_be_replaced_even_while_it_is_down)
{
    struct play p;
    begin(&p);
    falls_silent(&p, 3);
    p.counters[0][3] = p.counters[1][3] = (struct counter){bytes_str("refused_by_n3"), 1};
    finds(&p, "not serving\n"
              "nodes came back with another data directory: n3 refuses n1, n2" KEEP_ALL);
}

TEST(no_survivor_is_named_when_the_leader_and_another_node_refuse_each_other)
{
    struct play p;
    begin(&p);
    p.counters[0][3] = p.counters[1][3] = (struct counter){bytes_str("refuses_n3"), 1};
    p.counters[2][3] = (struct counter){bytes_str("refuses_n1"), 1};
    finds(&p, "not serving\n"
              "nodes came back with another data directory: n1 refuses n3; n2 refuses n3; "
              "n3 refuses n1" KEEP_ALL);
}

TEST(neither_of_two_followers_that_refuse_each_other_is_to_be_replaced)
{
    struct play p;
    begin(&p);
    p.counters[1][3] = (struct counter){bytes_str("refuses_n3"), 1};
    p.counters[2][3] = (struct counter){bytes_str("refuses_n2"), 1};
    finds(&p, "degraded\n"
              "n2 is refused by n3, because it came back with another data directory" KEEP_ALL
              "n3 is refused by n2, because it came back with another data directory" KEEP_ALL);
}

T_MAIN()
