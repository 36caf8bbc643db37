/* SPDX-License-Identifier: Apache-2.0 */
/* What `status` says of the feature level, and of an upgrade that is half done. */
#include "cluster/survey/status_level.h"

#include "cluster/base/text/json.h"
#include "tests/lib/t.h"

struct play {
    struct counter counters[3][4];
    struct msg_node_status_reply replies[3];
    struct status_node nodes[3];
    GString *out;
};

static void runs(struct play *p, unsigned node, unsigned level, unsigned newest)
{
    struct counter *c = p->counters[node - 1];
    c[0] = (struct counter){bytes_str("level"), level};
    c[1] = (struct counter){bytes_str("level_newest"), newest};
    p->replies[node - 1] =
        (struct msg_node_status_reply){.node = node, .n_counters = 4, .counters = c};
    p->nodes[node - 1] = (struct status_node){node, &p->replies[node - 1]};
}

static void all_run(struct play *p, unsigned level, unsigned newest)
{
    *p = (struct play){0};
    for (unsigned node = 1; node <= 3; node++)
        runs(p, node, level, newest);
}

static void tells(const struct play *p, const char *line)
{
    struct status_level l;
    g_autoptr(GString) out = g_string_new(NULL);
    status_level_make(&l, p->nodes, 3);
    status_level_text(&l, out);
    assert_string_equal(out->str, line);
}

TEST(a_cluster_at_its_newest_level_names_no_other)
{
    struct play p;
    all_run(&p, 11, 11);
    tells(&p, "feature level 11\n");
}

TEST(nodes_that_are_older_or_away_are_named)
{
    struct play p;
    all_run(&p, 10, 11);
    tells(&p, "feature level 10, 11 is to come\n");
    runs(&p, 1, 10, 10);
    runs(&p, 3, 10, 10);
    tells(&p, "feature level 10, 11 is to come; an older raftfsd runs on n1, n3\n");
    p.nodes[0].reply = NULL;
    tells(&p, "feature level 10, 11 is to come; an older raftfsd runs on n3; no answer from n1\n");
}

TEST(it_is_unknown_if_no_node_answers)
{
    struct play p;
    all_run(&p, 11, 11);
    for (unsigned i = 0; i < 3; i++)
        p.nodes[i].reply = NULL;
    tells(&p, "feature level unknown, because no node answers\n");
}

TEST(older_mounts_are_counted)
{
    struct play p;
    all_run(&p, 10, 11);
    p.counters[1][2] = (struct counter){bytes_str("older_clients"), 7};
    tells(&p, "feature level 10, 11 is to come; an older mount is connected\n");
    p.counters[0][3] = (struct counter){bytes_str("older_mounts"), 1};
    tells(&p, "feature level 10, 11 is to come; 1 mount is older or of unknown version\n");
    p.counters[0][3].value = 4;
    tells(&p, "feature level 10, 11 is to come; 4 mounts are older or of unknown version\n");
}

TEST(programs_get_the_same_as_numbers)
{
    struct play p;
    struct status_level l;
    struct json j;
    all_run(&p, 10, 11);
    runs(&p, 2, 10, 10);
    p.nodes[2].reply = NULL;
    status_level_make(&l, p.nodes, 3);
    json_init(&j);
    j.one_line = true;
    json_open(&j, NULL, '{');
    status_level_json(&l, &j);
    json_close(&j, '}');
    assert_string_equal(j.text->str, "{\"level\": 10,\"level_next\": 11,\"level_held\": false,"
                                     "\"level_older_nodes\": [2],"
                                     "\"level_away_nodes\": [3],\"level_older_mounts\": 0}");
    json_finish(&j);
}

TEST(the_sessions_of_nodes_are_not_counted_as_mounts)
{
    struct play p;
    all_run(&p, 10, 11);
    p.counters[0][2] = (struct counter){bytes_str("older_sessions"), 4};
    tells(&p, "feature level 10, 11 is to come; 4 sessions of older programs must end first\n");
    p.counters[0][3] = (struct counter){bytes_str("older_mounts"), 1};
    tells(&p, "feature level 10, 11 is to come; 1 mount is older or of unknown version\n");
}

T_MAIN()
