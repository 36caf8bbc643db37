/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs that begin when others are done. */
#include "mr/service/coord/coord_impl.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <string.h>

/* Without a coordinator all that is submitted waits. */
static void begin(struct rig *g)
{
    rig_begin(g, 1);
    rig_lead(g, 0);
    rig_put(g, "/in", "one\n");
}

static void expect_end(struct rig *g, const char *name, const char *want)
{
    const char *end = rig_wait(g, name);
    if (strcmp(end, want) != 0)
        fail_msg("%s: %s, not %s: %s", name, end, want, rig_cat(g, name, "error"));
}

static void expect_refused(struct rig *g, const char *name, const char *spec, const char *why)
{
    assert_int_equal(rig_submit(g, name, spec), -EINVAL);
    T_CONTAINS(rig_cat(g, NULL, "last-error"), why);
}

TEST(a_job_reads_what_the_one_before_it_has_made)
{
    struct rig g;
    begin(&g);
    T_OK(rig_submit(&g, "first", "input: /in\nmap: sed s/$/!/\n"));
    T_OK(rig_submit(&g, "second", "after: first\ninput: /jobs/first/out\nmap: sed s/$/?/\n"));
    T_OK(rig_submit(&g, "third", "after: first second\ninput: /jobs/*/out/*\nmap: cat\n"));
    T_CONTAINS(rig_cat(&g, "second", "status"), "\nafter     first queued\n");
    rig_lead(&g, 1);
    expect_end(&g, "third", "done");
    assert_string_equal(rig_sorted(rig_output(&g, "third")), "one!\none!?\n");
    assert_null(strstr(rig_cat(&g, "second", "status"), "after"));
    rig_end(&g);
}

TEST(a_job_fails_with_the_one_that_it_waits_for)
{
    struct rig g;
    begin(&g);
    T_OK(rig_submit(&g, "first", "input: /in\ntries: 1\nmap: exit 3\n"));
    T_OK(rig_submit(&g, "second", "after: first\ninput: /in\nmap: cat\n"));
    T_OK(rig_submit(&g, "third", "after: second\ninput: /in\nmap: cat\n"));
    T_OK(rig_submit(&g, "other", "input: /in\nmap: cat\n"));
    T_OK(rig_submit(&g, "fourth", "after: other\ninput: /in\nmap: cat\n"));
    T_OK(rig_ctl(&g, "other", "kill"));
    rig_lead(&g, 1);
    expect_end(&g, "third", "failed");
    T_CONTAINS(rig_cat(&g, "second", "error"), "after: first failed (see /jobs/first/error)");
    T_CONTAINS(rig_cat(&g, "third", "error"), "after: second failed (see /jobs/second/error)");
    expect_end(&g, "fourth", "failed");
    T_CONTAINS(rig_cat(&g, "fourth", "error"), "after: other was killed");
    expect_refused(&g, "late", "after: first\ninput: /in\nmap: cat\n",
                   "late.job:1: after: first has failed (submit it again first)");
    rig_end(&g);
}

TEST(a_job_waits_for_the_newest_run)
{
    struct rig g;
    begin(&g);
    T_OK(rig_submit(&g, "first", "input: /in\nmap: cat\n"));
    T_OK(rig_submit(&g, "second", "after: first\ninput: /jobs/first/out\nmap: cat\n"));
    T_OK(rig_ctl(&g, "first", "kill"));
    T_OK(rig_submit(&g, "first", "input: /in\nmap: rev\n"));
    rig_lead(&g, 1);
    expect_end(&g, "second", "done");
    assert_string_equal(rig_output(&g, "second"), "eno\n");
    rig_end(&g);
}

/* The coordinator looks at the first JOBS_AT_ONCE jobs of a user. */
TEST(jobs_that_wait_leave_a_place_to_the_one_that_they_wait_for)
{
    struct rig g;
    begin(&g);
    T_OK(rig_submit(&g, "first", "input: /in\nmap: cat\n"));
    for (int i = 0; i < JOBS_AT_ONCE; i++) {
        char *name = g_strdup_printf("w%d", i);
        T_OK(rig_submit(&g, name, "after: first\ninput: /in\nmap: @identity\n"));
        g_free(name);
    }
    T_OK(rig_ctl(&g, "first", "kill"));
    T_OK(rig_submit(&g, "first", "input: /in\nmap: cat\n"));
    rig_lead(&g, 1);
    expect_end(&g, "first", "done");
    expect_end(&g, "w0", "done");
    rig_end(&g);
}

/* --- circles ---------------------------------------------------------------------------------- */

TEST(a_job_never_waits_for_itself)
{
    struct rig g;
    begin(&g);
    expect_refused(&g, "a", "after: a\ninput: /in\nmap: cat\n",
                   "a.job:1: after: a would wait for itself");
    T_OK(rig_submit(&g, "a", "input: /in\nmap: cat\n"));
    T_OK(rig_submit(&g, "b", "after: a\ninput: /in\nmap: cat\n"));
    T_OK(rig_submit(&g, "c", "after: b\ninput: /in\nmap: cat\n"));
    T_OK(rig_ctl(&g, "a", "kill"));
    expect_refused(&g, "a", "after: c\ninput: /in\nmap: cat\n",
                   "a.job:1: after: a would wait for itself");
    expect_refused(&g, "a", "after: none\ninput: /in\nmap: cat\n", "you have no job none");
    T_OK(rig_submit(&g, "a", "input: /in\nmap: cat\n"));
    rig_lead(&g, 1);
    expect_end(&g, "c", "done");
    expect_refused(&g, "a", "after: a\ninput: /in\nmap: cat\n", "a would wait for itself");
    rig_end(&g);
}

struct meanwhile {
    struct rig *g;
    int before;
    _Atomic bool done;
};

static void submit_other(void *arg)
{
    struct meanwhile *m = arg;
    if (rig_submit(m->g, "b", "after: a\ninput: /in\nmap: cat\n") == 0)
        m->done = true;
}

/* Each was checked before the other was there. */
TEST(two_jobs_that_are_submitted_at_once_do_not_wait_for_each_other)
{
    struct rig g;
    for (int before = 1; before < 12; before++) {
        rig_begin(&g, 1);
        rig_put(&g, "/in", "one\n");
        T_OK(rig_submit(&g, "a", "input: /in\nmap: cat\n"));
        expect_end(&g, "a", "done");
        T_OK(rig_submit(&g, "b", "input: /in\nmap: cat\n"));
        expect_end(&g, "b", "done");
        rig_lead(&g, 0);
        struct meanwhile m = {&g, before, false};
        fake_before_write(g.client, (unsigned)before, submit_other, &m);
        int rc = rig_submit(&g, "a", "after: b\ninput: /in\nmap: cat\n");
        rig_lead(&g, 1);
        if (rc == 0)
            expect_end(&g, "a", "done");
        if (m.done)
            T_EVENTUALLY(strstr(rig_cat(&g, "b", "status"), "ended"));
        rig_end(&g);
    }
}

T_MAIN()
