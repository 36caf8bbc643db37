/* SPDX-License-Identifier: Apache-2.0 */
/* Settings on the nodes: what they override, and what an invalid one does. */
#include "cluster/node/member/settings.h"
#include "cluster/base/level.h"
#include "cluster/node/replica/pace.h"
#include "cluster/node/scrub/piece.h"
#include "tests/unit/node/operator.h"

static struct cluster *begin(void)
{
    struct cluster *c =
        cluster_create(&(struct cluster_options){.n = 3, .snapshot_tick_bytes = KIB(2)});
    for (unsigned i = 0; i < 3; i++)
        EVENTUALLY(c, node_level(c->nodes[i].node) == LEVEL_NEWEST);
    return c;
}

/* Returns a follower that has applied it. */
static struct node *set(struct cluster *c, enum setting key, const char *value)
{
    struct test_client *k = client_at_leader(c, ROLE_ADMIN);
    const struct msg_record_set m = {bytes_str(setting_record(key)), RECORD_ANY, bytes_str(value)};
    DONE(status_of(c, client_wait(k, CLIENT_ASK(k, record_set, &m))));
    const unsigned id = a_follower(c);
    EVENTUALLY(c, has_all(c, id));
    return c->nodes[id - 1].node;
}

TEST(a_setting_overrides_the_file_until_it_is_removed)
{
    struct cluster *c = begin();
    assert_int_equal(scrub_rate(set(c, SETTING_SCRUB_RATE, "1G")), MIB(1024));
    assert_int_equal(pace_tick_bytes(set(c, SETTING_SNAPSHOT_RATE, "100M")),
                     MIB(100) * TICK_MS / 1000);
    assert_int_equal(pace_tick_bytes(set(c, SETTING_SNAPSHOT_RATE, "")), KIB(2));
    cluster_destroy(c);
}

TEST(a_node_is_due_for_healing_after_the_time_that_was_set)
{
    struct cluster *c = begin();
    cluster_kill(c, set(c, SETTING_HEAL_AFTER, "1s")->config.id);
    EVENTUALLY(c, cluster_logged(c, cluster_leader(c), "heal-d"));
    cluster_destroy(c);
}

TEST(an_invalid_value_is_logged_and_ignored)
{
    struct cluster *c = begin();
    const struct node *n = set(c, SETTING_SNAPSHOT_RATE, "fast");
    assert_int_equal(pace_tick_bytes(n), KIB(2));
    assert_true(cluster_logged(c, n->config.id, "setting-invalid key=snapshot-rate"));
    cluster_destroy(c);
}

TEST(an_invalid_list_turns_jobs_off)
{
    struct cluster *c = begin();
    struct job_policy p = {0};
    assert_true(node_job_policy(set(c, SETTING_JOBS, "1500-1600"), &p));
    assert_int_equal(p.access, JOBS_OFF);
    cluster_destroy(c);
}

static const char *job_access_of(const struct node *n)
{
    static struct job_policy p;
    assert_true(node_job_policy(n, &p));
    return p.job_access;
}

TEST(the_access_of_jobs_follows_a_valid_setting_only)
{
    struct cluster *c = begin();
    assert_string_equal(job_access_of(set(c, SETTING_JOB_ACCESS, "network /a")), "network /a");
    assert_string_equal(job_access_of(set(c, SETTING_JOBS, "1500")), "network /a");
    assert_string_equal(job_access_of(set(c, SETTING_JOB_ACCESS, "everything")), "");
    assert_string_equal(job_access_of(set(c, SETTING_JOB_ACCESS, "all")), "all");
    assert_string_equal(job_access_of(set(c, SETTING_JOB_ACCESS, "")), "");
    cluster_destroy(c);
}

TEST(a_node_that_starts_has_no_job_policy_until_it_has_heard_a_leader)
{
    struct cluster *c = begin();
    struct job_policy p = {0};
    const unsigned id = set(c, SETTING_JOBS, "off")->config.id;
    cluster_kill(c, id);
    cluster_start(c, id);
    EVENTUALLY(c, node_job_policy(c->nodes[id - 1].node, &p));
    assert_int_equal(p.access, JOBS_OFF);
    cluster_destroy(c);
}

T_MAIN()
