/* SPDX-License-Identifier: Apache-2.0 */
/* What `health` says about the last scrub and the last backup. */
#include "cluster/survey/health/health_scrub.h"

#include "cluster/base/proto/backup_outcome.h"
#include "cluster/survey/health/health_backup.h"
#include "tests/lib/t.h"

#define NOW_S UINT64_C(1800000000)
#define DAY_S UINT64_C(86400)

struct play {
    struct arena arena;
    struct kv_record records[4];
    struct msg_record_list_reply list;
    struct counter limit; /* of the second of two nodes */
    const char *text, *json;
};

static void play_finish_p(struct play *p)
{
    arena_finish(&p->arena);
}

static void set(struct play *p, const char *name, struct bytes value)
{
    p->list.records = p->records;
    p->records[p->list.n_records++] =
        (struct kv_record){bytes_str(name), 1, arena_copy(&p->arena, value)};
}

static void set_state(struct play *p, const struct msg_scrub_state *s)
{
    struct enc CLEANUP(enc_finish) e = {0};
    enc_scrub_state(&e, s);
    set(p, SCRUB_STATE_RECORD, enc_view(&e));
}

static void set_backup(struct play *p, const char *name, uint64_t age_s, const char *failure)
{
    struct enc CLEANUP(enc_finish) e = {0};
    enc_u64(&e, NOW_S - age_s);
    enc_u8(&e, failure != NULL);
    if (failure)
        enc_raw(&e, failure, strlen(failure));
    set(p, name, enc_view(&e));
}

/* The worst finding; p->text has a line for each. */
static enum health judge(struct play *p)
{
    const struct msg_node_status_reply replies[2] = {{0}, {.n_counters = 1, .counters = &p->limit}};
    const struct status_node nodes[2] = {{1, &replies[0]}, {2, &replies[1]}};
    const struct msg_members_reply members = {.shards = 16};
    g_autoptr(GArray) findings = findings_new();
    struct status_groups groups;
    enum health worst = HEALTH_WELL;
    struct json j;
    status_groups_make(&groups, nodes, 2, 3000);
    const struct health_view v = {.nodes = nodes,
                                  .n = 2,
                                  .groups = &groups,
                                  .now_s = NOW_S,
                                  .members = &members,
                                  .records = &p->list};
    health_scrub(&v, findings);
    health_backup(&v, findings);
    p->text = "";
    for (guint i = 0; i < findings->len; i++) {
        const struct finding *f = &g_array_index(findings, struct finding, i);
        p->text = arena_printf(&p->arena, "%s%s\n", p->text, f->text);
        worst = MAX(worst, f->how);
    }
    json_init(&j);
    findings_json(findings, &j);
    p->json = arena_strdup(&p->arena, j.text->str);
    json_finish(&j);
    status_groups_finish(&groups);
    return worst;
}

TEST(nothing_is_said_before_the_first_scrub_and_backup)
{
    struct play CLEANUP(play_finish) p = {0};
    set_state(&p, &(struct msg_scrub_state){.since = NOW_S - 400 * DAY_S});
    assert_int_equal(judge(&p), HEALTH_WELL);
    assert_string_equal(p.text, "");
}

TEST(an_old_scrub_degrades_the_cluster_only_if_a_node_has_a_limit)
{
    struct play CLEANUP(play_finish) p = {0};
    const uint64_t ended = NOW_S - 50 * DAY_S;
    set_state(&p, &(struct msg_scrub_state){
                      .since = 1, .last_ended = ended, .good_ended = ended, .last_bytes = MIB(7)});
    assert_int_equal(judge(&p), HEALTH_WELL);
    assert_string_equal(p.text,
                        "the last scrub ended 50 days ago, after 7 MiB: all replicas are intact\n");
    T_CONTAINS(p.json, "\"age_seconds\": 4320000");
    T_CONTAINS(p.json, "\"result\": \"ok\"");
    p.limit = (struct counter){bytes_str("scrub_max_age"), 50 * DAY_S};
    assert_int_equal(judge(&p), HEALTH_WELL);
    p.limit.value -= DAY_S;
    assert_int_equal(judge(&p), HEALTH_DEGRADED);
    T_CONTAINS(p.text, "within scrub-max-age (49d); run: raftfsctl scrub");
}

TEST(a_scrub_that_missed_a_replica_names_it_and_does_not_meet_the_limit)
{
    struct play CLEANUP(play_finish) p = {0};
    struct scrub_issue issue = {.node = 2, .absent = 1};
    set_state(&p, &(struct msg_scrub_state){
                      .since = 1, .last_ended = NOW_S, .n_issues = 1, .issues = &issue});
    assert_int_equal(judge(&p), HEALTH_WELL);
    T_CONTAINS(p.text, "n2: its replica of group 0 was away");
    T_CONTAINS(p.json, "\"result\": \"incomplete\"");
    p.limit = (struct counter){bytes_str("scrub_max_age"), DAY_S};
    assert_int_equal(judge(&p), HEALTH_DEGRADED);
}

static enum health with_damage(uint32_t node, enum scrub_outcome outcome)
{
    struct play CLEANUP(play_finish) p = {0};
    struct scrub_issue issue = {
        .node = node, .damage = SCRUB_DIFFERENT, .outcome = (uint8_t)outcome};
    set_state(&p, &(struct msg_scrub_state){.last_ended = NOW_S, .n_issues = 1, .issues = &issue});
    return judge(&p);
}

TEST(damage_degrades_the_cluster_until_it_is_repaired_or_its_node_is_gone)
{
    assert_int_equal(with_damage(2, SCRUB_SEVERAL), HEALTH_DEGRADED);
    assert_int_equal(with_damage(2, SCRUB_REPAIRED), HEALTH_WELL);
    assert_int_equal(with_damage(3, SCRUB_SEVERAL), HEALTH_WELL);
}

TEST(damage_is_reported_while_the_scrub_still_runs)
{
    struct play CLEANUP(play_finish) p = {0};
    struct enc CLEANUP(enc_finish) e = {0};
    const uint8_t done[SCRUB_DONE_BYTES] = {0x07};
    struct scrub_issue issue = {.node = 1, .damage = SCRUB_UNREADABLE, .unit = 2};
    enc_scrub_progress(
        &e, &(struct msg_scrub_progress){
                .pass = 9, .done = bytes_of(done, sizeof(done)), .n_issues = 1, .issues = &issue});
    set(&p, SCRUB_GROUP_PREFIX "0", enc_view(&e));
    set_state(&p, &(struct msg_scrub_state){.pass = 9, .running = 1, .started = NOW_S - 600});
    assert_int_equal(judge(&p), HEALTH_DEGRADED);
    T_CONTAINS(p.text, "running for 10 minutes: 3 of 16 shards");
    T_CONTAINS(p.text, "n1: the scrub found its replica of group 0 unreadable in shard 2");
}

TEST(a_failed_backup_is_a_notice_with_its_reason_and_the_last_good_one)
{
    struct play CLEANUP(play_finish) p = {0};
    set_backup(&p, BACKUP_LAST_RECORD, 7200, "disk\nfull");
    set_backup(&p, BACKUP_GOOD_RECORD, 3 * DAY_S, NULL);
    assert_int_equal(judge(&p), HEALTH_WELL);
    assert_string_equal(
        p.text,
        "the last backup failed 2 hours ago (disk full); the last good one was 3 days ago\n");
    T_CONTAINS(p.json, "\"result\": \"failed\"");
}

TEST(the_limit_for_backups_goes_by_the_last_good_one)
{
    struct play CLEANUP(play_finish) p = {.limit = {bytes_str("backup_max_age"), 2 * DAY_S}};
    assert_int_equal(judge(&p), HEALTH_DEGRADED); /* there is none */
    set_backup(&p, BACKUP_LAST_RECORD, 10, "interrupted");
    set_backup(&p, BACKUP_GOOD_RECORD, 3 * DAY_S, NULL);
    assert_int_equal(judge(&p), HEALTH_DEGRADED);
    p.limit.value = 4 * DAY_S;
    assert_int_equal(judge(&p), HEALTH_WELL);
}

TEST(records_that_do_not_decode_count_as_absent)
{
    struct play CLEANUP(play_finish) p = {0};
    set(&p, SCRUB_STATE_RECORD, bytes_str("garbage"));
    set(&p, BACKUP_LAST_RECORD, bytes_str("short"));
    assert_int_equal(judge(&p), HEALTH_WELL);
    assert_string_equal(p.text, "");
}

T_MAIN()
