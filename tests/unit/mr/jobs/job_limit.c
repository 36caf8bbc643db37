/* SPDX-License-Identifier: Apache-2.0 */
/* How many jobs one user may have, and what those that wait cost. */
#include "mr/state.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_in_state(struct rig *g, const char *job, const char *state)
{
    char *line = g_strdup_printf("\nstate     %s\n", state);
    bool is = strstr(rig_cat(g, job, "status"), line) != NULL;
    g_free(line);
    return is;
}

TEST(a_user_with_a_thousand_jobs_hears_what_to_do_before_the_next_one)
{
    struct rig g;
    struct state st;
    struct arena a = {0};
    uint8_t uid[4];
    rig_begin(&g, 1);
    rig_lead(&g, 0);
    rig_put(&g, "/in", "one\n");
    T_OK(state_init(&st, g.client, NULL));
    put_le32(uid, g.who.uid);
    for (unsigned i = 0; i < JOBS_OF_USER_MAX; i++)
        T_OK(state_put(&st, key_active(&a, bytes_str(arena_printf(&a, "%u", i))),
                       bytes_of(uid, sizeof uid)));
    assert_int_equal(rig_submit(&g, "x", "input: /in\nmap: cat\n"), -EAGAIN);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "x.job: you have 1000 jobs that have not ended");
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "echo kill");
    assert_false(rig_exists(&g, "/jobs/x"));
    g.who.uid++;
    T_OK(rig_submit(&g, "y", "input: /in\nmap: cat\n"));
    arena_finish(&a);
    rig_end(&g);
}

/* They are not even looked at: that is what lets a user have so many. */
TEST(jobs_of_a_user_begin_in_the_order_of_their_submission_some_at_a_time)
{
    struct rig g;
    char name[16];
    const char *dir = t_tmpdir();
    T_OK(chmod(dir, 0755));
    rig_begin(&g, 1);
    rig_allow(&g, dir);
    rig_put(&g, "/in", "one\n");
    char *spec =
        g_strdup_printf("input: /in\nmap: while [ ! -e %s/go ]; do sleep 0.1; done; cat\n", dir);
    for (unsigned i = JOBS_AT_ONCE + 2; i-- > 0;) { /* not the order of their names */
        g_snprintf(name, sizeof name, "x%03u", i);
        T_OK(rig_submit(&g, name, spec));
    }
    T_EVENTUALLY(is_in_state(&g, "x002", "running"));
    if (geteuid() == 0) { /* else the node runs no jobs of other users */
        g.who.uid++;
        T_OK(rig_submit(&g, "other", spec));
        T_EVENTUALLY(is_in_state(&g, "other", "running"));
    }
    assert_true(is_in_state(&g, "x001", "queued"));
    assert_true(is_in_state(&g, "x000", "queued"));
    t_write_file(t_path(dir, "go"), "", 0);
    for (unsigned i = 0; i < JOBS_AT_ONCE + 2; i++) {
        g_snprintf(name, sizeof name, "x%03u", i);
        assert_string_equal(rig_wait(&g, name), "done");
        assert_string_equal(rig_output(&g, name), "one\n");
    }
    g_free(spec);
    rig_end(&g);
}

TEST(stored_jobs_that_are_listed_without_a_user_run)
{
    struct rig g;
    char name[16];
    rig_begin(&g, 1);
    rig_lead(&g, 0);
    rig_put(&g, "/in", "one\n");
    struct state st;
    struct arena a = {0};
    T_OK(state_init(&st, g.client, NULL));
    for (unsigned i = 0; i < JOBS_AT_ONCE + 2; i++) {
        g_snprintf(name, sizeof name, "x%03u", i);
        T_OK(rig_submit(&g, name, "input: /in\nmap: cat\n"));
        T_OK(state_put(&st, key_active(&a, bytes_str(name)), BYTES_NONE));
    }
    rig_lead(&g, 1);
    assert_string_equal(rig_wait(&g, name), "done");
    arena_finish(&a);
    rig_end(&g);
}

T_MAIN()
