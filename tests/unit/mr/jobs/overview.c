/* SPDX-License-Identifier: Apache-2.0 */
/* What the status page learns of the jobs, and what that costs. */
#include "fs/schema/schema.h"
#include "mr/jobs/overview.h"
#include "mr/state.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <string.h>

#define STEP_MS  2000
#define LATER_MS 30000

struct viewer {
    struct rig rig;
    struct client *client;
    struct volume *v;
    struct jobs_overview *overview;
    uint64_t now_ms;
    struct json json;
};

static void begin(struct viewer *w)
{
    struct errmsg msg;
    *w = (struct viewer){0};
    rig_begin(&w->rig, 1);
    rig_put(&w->rig, "/in", "one\n");
    w->client = fake_client_create(w->rig.cluster);
    T_OK(
        volume_open(&(struct volume_options){.client = w->client, .read_only = true}, &w->v, &msg));
    w->overview = jobs_overview_create(w->client);
    json_init(&w->json);
}

static void end(struct viewer *w)
{
    json_finish(&w->json);
    jobs_overview_destroy(w->overview);
    volume_close(w->v);
    client_destroy(w->client);
    rig_end(&w->rig);
}

/* Valid until the next call. */
static const char *look_after(struct viewer *w, unsigned ms)
{
    w->now_ms += ms;
    T_OK(jobs_overview_update(w->overview, w->v, w->now_ms));
    json_finish(&w->json);
    json_init(&w->json);
    w->json.one_line = true;
    jobs_overview_json(w->overview, &w->json);
    return w->json.text->str;
}

static void run_failing(struct viewer *w)
{
    T_OK(rig_submit(&w->rig, "broken", "input: /in\nmap: exit 3\ntries: 1\n"));
    assert_string_equal(rig_wait(&w->rig, "broken"), "failed");
}

/* The quickest way to a job that has ended. */
static void refuse_some(struct viewer *w, unsigned first, unsigned n)
{
    for (unsigned i = first; i < first + n; i++) {
        g_autofree char *name = g_strdup_printf("typo%u", i);
        assert_int_equal(rig_submit(&w->rig, name, "inptu: /in\n"), -EINVAL);
    }
}

static fs_ino ino_of(struct viewer *w, const char *path)
{
    struct volume_attr attr;
    T_OK(volume_resolve(w->rig.v, NULL, path, false, &attr));
    return attr.ino;
}

static void set_mode(struct viewer *w, const char *path, uint32_t mode)
{
    struct volume_attr attr = {.mode = mode};
    T_OK(volume_setattr(w->rig.v, ino_of(w, path), &(struct volume_caller){.capable = true},
                        VOLUME_MODE, &attr, &attr));
}

TEST(an_error_is_told_only_if_everybody_may_read_it)
{
    static const char *const dirs[] = {"/jobs/broken", "/jobs", "/"};
    struct viewer w;
    begin(&w);
    run_failing(&w);
    for (size_t i = 0; i < ARRAY_LEN(dirs); i++) {
        T_CONTAINS(look_after(&w, LATER_MS), "exit status 3");
        set_mode(&w, dirs[i], 0750);
        assert_null(strstr(look_after(&w, LATER_MS), "exit status 3"));
        set_mode(&w, dirs[i], 0755);
    }
    end(&w);
}

TEST(names_are_told_only_if_everybody_may_list_them)
{
    struct viewer w;
    begin(&w);
    run_failing(&w);
    T_CONTAINS(look_after(&w, STEP_MS), "broken");
    set_mode(&w, "/jobs", 0751);
    assert_null(strstr(look_after(&w, STEP_MS), "broken"));
    end(&w);
}

TEST(the_reason_of_a_refusal_is_private)
{
    struct viewer w;
    begin(&w);
    refuse_some(&w, 0, 1);
    T_CONTAINS(look_after(&w, STEP_MS), "\"has_error\": true");
    assert_null(strstr(look_after(&w, STEP_MS), "inptu"));
    end(&w);
}

TEST(a_job_of_a_newer_release_hides_no_other)
{
    struct viewer w;
    struct state st;
    struct arena a CLEANUP(arena_finish) = {0};
    begin(&w);
    run_failing(&w);
    refuse_some(&w, 0, 1);
    T_OK(state_init(&st, w.rig.client, NULL));
    T_OK(state_put(&st, key_job(&a, st.shards, bytes_str("typo0")), bytes_str("\xff")));
    T_CONTAINS(look_after(&w, STEP_MS), "exit status 3");
    end(&w);
}

TEST(an_update_gives_up_if_a_directory_is_out_of_reach)
{
    struct viewer w;
    struct client_cancel never = {.fd = -1};
    begin(&w);
    run_failing(&w);
    struct key inode = key_inode(ino_of(&w, "/jobs/broken"));
    fake_mute(w.client, key_view(&inode));
    volume_thread_cancel(&never);
    const unsigned patience = volume_thread_patience(100);
    assert_int_equal(jobs_overview_update(w.overview, w.v, STEP_MS), -ERR_TIMEOUT);
    (void)volume_thread_patience(patience);
    volume_thread_cancel(NULL);
    fake_mute(w.client, BYTES_NONE);
    end(&w);
}

TEST(a_job_that_is_submitted_again_shows_its_new_run)
{
    struct viewer w;
    begin(&w);
    run_failing(&w);
    T_CONTAINS(look_after(&w, STEP_MS), "\"failed\": 1");
    T_OK(rig_submit(&w.rig, "broken", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&w.rig, "broken"), "done");
    const char *seen = look_after(&w, STEP_MS);
    T_CONTAINS(seen, "\"failed\": 0");
    T_CONTAINS(seen, "\"done\": 1");
    end(&w);
}

TEST(a_long_job_that_has_just_ended_is_shown_before_newer_ones)
{
    struct viewer w;
    begin(&w);
    T_OK(rig_submit(&w.rig, "long", "input: /in\nmap: tail -f /dev/null\n"));
    for (unsigned i = 0; i < 12; i++) {
        g_autofree char *name = g_strdup_printf("short%u", i);
        T_OK(rig_submit(&w.rig, name, "input: /in\nmap: cat\nafter: long\n"));
        T_OK(rig_ctl(&w.rig, name, "kill"));
        assert_string_equal(rig_wait(&w.rig, name), "killed");
    }
    T_OK(rig_ctl(&w.rig, "long", "kill"));
    assert_string_equal(rig_wait(&w.rig, "long"), "killed");
    T_EVENTUALLY(strstr(look_after(&w, STEP_MS), "\"killed\": 13"));
    T_CONTAINS(look_after(&w, STEP_MS), "\"long\"");
    end(&w);
}

/* Of an update that has nothing new to learn. */
static unsigned reads_at_rest(struct viewer *w, const char *all_read)
{
    T_EVENTUALLY(strstr(look_after(w, 1), all_read));
    (void)look_after(w, 1);
    const unsigned before = fake_reads(w->client);
    (void)look_after(w, 1);
    return fake_reads(w->client) - before;
}

TEST(an_update_costs_no_more_with_more_jobs_that_have_ended)
{
    struct viewer w;
    begin(&w);
    refuse_some(&w, 0, 1);
    const unsigned with_one = reads_at_rest(&w, "\"failed\": 1,");
    refuse_some(&w, 1, 79);
    assert_in_range(reads_at_rest(&w, "\"failed\": 80,"), 1, with_one + 1);
    end(&w);
}

T_MAIN()
