/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/t.h"

#include <string.h>
#include "cluster/http/exposition.h"

static GString *text;

static int set_up(void **state)
{
    text = g_string_new(NULL);
    return 0;
}

static int tear_down(void **state)
{
    g_string_free(text, TRUE);
    return 0;
}

TEST_WITH(a_metric_has_its_help_type_and_values, set_up, tear_down)
{
    struct exposition e = {.out = text};
    expose(&e, "raftfs_log_bytes", GAUGE, "Size of the log.");
    expose_value(&e, 1048576, NULL);
    expose(&e, "raftfs_sent_total", COUNTER, "Messages sent.");
    expose_value(&e, 7, "kind", "append", "node", "n2", NULL);
    assert_string_equal(text->str, "# HELP raftfs_log_bytes Size of the log.\n"
                                   "# TYPE raftfs_log_bytes gauge\n"
                                   "raftfs_log_bytes 1048576\n"
                                   "# HELP raftfs_sent_total Messages sent.\n"
                                   "# TYPE raftfs_sent_total counter\n"
                                   "raftfs_sent_total{kind=\"append\",node=\"n2\"} 7\n");
}

TEST_WITH(no_text_leaves_its_label, set_up, tear_down)
{
    struct exposition e = {.out = text, .name = "m"};
    expose_value(&e, 1, "name", "a\"} 9\nm{b=\"\\\xff", NULL);
    assert_string_equal(text->str, "m{name=\"a\\\"} 9\\nm{b=\\\"\\\\\xef\xbf\xbd\"} 1\n");
}

TEST_WITH(a_histogram_counts_each_time_in_all_longer_bounds, set_up, tear_down)
{
    struct exposition e = {.out = text, .name = "t"};
    struct histogram h = {0};
    const uint64_t ns[] = {0, 50000, 50001, 100000, 100001, UINT64_C(20000000000)};
    for (size_t i = 0; i < ARRAY_LEN(ns); i++)
        histogram_add(&h, ns[i]);
    expose_histogram(&e, &h, "op", "read", NULL);
    T_CONTAINS(text->str, "t_bucket{op=\"read\",le=\"5e-05\"} 2\n"
                          "t_bucket{op=\"read\",le=\"0.0001\"} 4\n"
                          "t_bucket{op=\"read\",le=\"0.0002\"} 5\n");
    T_CONTAINS(text->str, "t_bucket{op=\"read\",le=\"13.1072\"} 5\n"
                          "t_bucket{op=\"read\",le=\"+Inf\"} 6\n"
                          "t_sum{op=\"read\"} 20.000300002\n"
                          "t_count{op=\"read\"} 6\n");
}

T_MAIN()
