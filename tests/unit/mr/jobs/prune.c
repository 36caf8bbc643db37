/* SPDX-License-Identifier: Apache-2.0 */
/* How many earlier runs of a job stay. */
#include "cluster/base/clock.h"
#include "mr/service/coord/coord_impl.h"
#include "tests/unit/mr/rig.h"

#include <string.h>

static void run(struct rig *g, const char *spec, const char *want)
{
    T_OK(rig_submit(g, "x", spec));
    assert_string_equal(rig_wait(g, "x"), want);
}

static void runs(struct rig *g, unsigned n, const char *spec, const char *want)
{
    while (n--)
        run(g, spec, want);
}

static bool add_run(void *arg, const char *name, fs_ino ino UNUSED, uint32_t type UNUSED,
                    uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    g_string_append_printf(arg, "%s\n", name);
    return true;
}

/* ls -A /jobs/.history */
static const char *history(struct rig *g)
{
    struct volume_attr a;
    GString *names = g_string_new(NULL);
    T_OK(volume_resolve(g->v, NULL, "/jobs/.history", false, &a));
    T_OK(volume_readdir(g->v, a.ino, 0, false, add_run, names));
    const char *sorted = rig_sorted(names->str);
    g_string_free(names, TRUE);
    return sorted;
}

static void begin(struct rig *g)
{
    rig_begin(g, 1);
    rig_put(g, "/in", "one\n");
}

TEST(so_many_earlier_runs_stay_as_the_job_says)
{
    struct rig g;
    begin(&g);
    runs(&g, 5, "input: /in\nmap: echo note >&2; cat\nkeep: 2\n", "done");
    assert_string_equal(history(&g), "x.3\nx.4\n");
    assert_string_equal(rig_output(&g, ".history/x.3"), "one\n");
    run(&g, "input: /in\nmap: cat\nkeep: 0\n", "done");
    assert_string_equal(history(&g), "");
    rig_end(&g);
}

TEST(without_a_word_the_last_ten_stay)
{
    struct rig g;
    begin(&g);
    runs(&g, 12, "input: /in\nmap: cat\nkeep: all\n", "done");
    T_CONTAINS(history(&g), "x.1\n");
    run(&g, "input: /in\nmap: cat\n", "done");
    assert_string_equal(history(&g), "x.10\nx.11\nx.12\nx.3\nx.4\nx.5\nx.6\nx.7\nx.8\nx.9\n");
    rig_end(&g);
}

TEST(failures_cost_no_result)
{
    struct rig g;
    begin(&g);
    run(&g, "input: /in\nmap: cat\nkeep: 1\n", "done");
    runs(&g, 4, "input: /in\nmap: exit 1\ntries: 1\nkeep: 1\n", "failed");
    assert_string_equal(history(&g), "x.1\nx.4\n");
    rig_end(&g);
}

TEST(a_check_costs_no_result)
{
    struct rig g;
    begin(&g);
    runs(&g, 2, "input: /in\nmap: cat\n", "done");
    run(&g, "input: /in\nmap: cat\nkeep: 0\nmode: check\n", "done");
    assert_string_equal(history(&g), "x.1\nx.2\n");
    assert_string_equal(rig_output(&g, ".history/x.2"), "one\n");
    rig_end(&g);
}

TEST(runs_older_than_the_job_says_go)
{
    struct rig g;
    struct volume_attr a;
    const char *spec = "input: /in\nmap: cat\nkeep: 2d\n";
    begin(&g);
    runs(&g, 3, spec, "done");
    T_OK(volume_resolve(g.v, NULL, "/jobs/.history/x.1", false, &a));
    a.ctime_ns = clock_wall_ns() - UINT64_C(49) * 3600 * 1000000000;
    T_OK(volume_setattr(g.v, a.ino, &g.who, VOLUME_CTIME, &a, &a));
    run(&g, spec, "done");
    assert_string_equal(history(&g), "x.2\nx.3\n");
    rig_end(&g);
}

TEST(what_is_no_run_of_this_user_and_job_stays)
{
    struct rig g;
    const struct volume_caller other = {.uid = 77, .gid = 77};
    struct volume_attr a, dir;
    const char *spec = "input: /in\nmap: cat\nkeep: 0\n";
    begin(&g);
    runs(&g, 2, "input: /in\nmap: cat\n", "done");
    rig_mkdir(&g, "/jobs/.history/x.9");
    rig_mkdir(&g, "/jobs/.history/x.y.1");
    rig_put(&g, "/jobs/.history/x.y.1/status", "");
    T_OK(volume_resolve(g.v, NULL, "/jobs/.history/x.1", false, &dir));
    T_OK(volume_mkdir(g.v, dir.ino, "others", &other, 0755, &a));
    T_OK(volume_mkdir(g.v, a.ino, "dir", &other, 0755, &a));
    run(&g, spec, "done");
    assert_string_equal(history(&g), ".x.1\nx.9\nx.y.1\n");
    assert_true(rig_exists(&g, "/jobs/.history/.x.1/others/dir"));
    assert_false(rig_exists(&g, "/jobs/.history/.x.1/out"));
    rig_end(&g);
}

T_MAIN()
