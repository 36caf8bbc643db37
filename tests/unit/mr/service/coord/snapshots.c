/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs read snapshots: those that their paths name, and their own with `snapshot: yes`. */
#include "cluster/client/snapshots.h"
#include "mr/state.h"
#include "tests/unit/fs/fake_impl.h"
#include "tests/unit/fs/fake_snapshot.h"
#include "tests/unit/fs/writeback/writeback_t.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <string.h>
#include "cluster/base/clock.h"

static fs_ino ino_of(struct rig *g, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    return a.ino;
}

static void set_owner(struct rig *g, const char *path, uint32_t uid, uint32_t mode)
{
    struct volume_attr a = {.uid = uid, .mode = mode};
    T_OK(volume_setattr(g->v, ino_of(g, path), &(struct volume_caller){.capable = true},
                        VOLUME_UID | VOLUME_MODE, &a, &a));
}

static void make_link(struct rig *g, const char *dir, const char *name, const char *target)
{
    struct volume_attr a;
    T_OK(volume_mknod(g->v, ino_of(g, dir), name, &g->who, S_IFLNK | 0777, 0, target, &a));
}

static uint64_t take(struct rig *g, const char *name, enum snapshot_kind kind)
{
    struct snapshot_info s;
    T_OK(volume_take_snapshot(g->v, name, kind, &s));
    return s.number;
}

static struct snapshot_catalog *catalog(struct rig *g)
{
    static struct snapshot_catalog c;
    T_OK(snapshots_list(g->client, 0, NULL, &c, NULL));
    return &c;
}

static bool status_has(struct rig *g, const char *text)
{
    return strstr(rig_cat(g, "x", "status"), text);
}

/* /in/a and /in/b have one word each. */
static void begin(struct rig *g, unsigned nodes)
{
    rig_begin(g, nodes);
    rig_mkdir(g, "/in");
    rig_put(g, "/in/a", "old\n");
    rig_put(g, "/in/b", "both\n");
}

/* The job x is planned, but no task of it runs until resume. */
static void submit_paused(struct rig *g, const char *spec)
{
    for (unsigned i = 1; i <= g->nodes; i++) {
        rig_stop(g, i);
        g->drained[i] = true;
        rig_start(g, i);
    }
    rig_lead(g, 1);
    T_OK(rig_submit(g, "x", spec));
    T_EVENTUALLY(status_has(g, "state     running"));
}

static void resume(struct rig *g)
{
    for (unsigned i = 1; i <= g->nodes; i++)
        g->drained[i] = false;
}

static void gives(struct rig *g, const char *want)
{
    if (strcmp(rig_wait(g, "x"), "done") != 0)
        fail_msg("%s", rig_cat(g, "x", "error"));
    assert_string_equal(rig_sorted(rig_output(g, "x")), want);
}

static void fails(struct rig *g, const char *want)
{
    assert_string_equal(rig_wait(g, "x"), "failed");
    T_CONTAINS(rig_cat(g, "x", "error"), want);
}

static void is_refused(struct rig *g, const char *spec, const char *want)
{
    assert_true(rig_submit(g, "x", spec) < 0);
    T_CONTAINS(rig_cat(g, NULL, "last-error"), want);
}

/* --- paths through .snap ---------------------------------------------------------------------- */

TEST(inputs_and_side_inputs_may_be_in_a_snapshot)
{
    struct rig g;
    begin(&g, 1);
    take(&g, "monday", SNAPSHOT_MANUAL);
    rig_put(&g, "/in/a", "new\n");
    T_OK(volume_unlink(g.v, ino_of(&g, "/in"), "b", &g.who));
    T_OK(rig_submit(&g, "x", "input: /in/.snap/monday /in/a\nreduce: @count\n"));
    gives(&g, "both\t1\nnew\t1\nold\t1\n");
    T_OK(rig_submit(&g, "x", "input: /in/a\nfiles: /in/.snap/monday/a\nmap: cat a -\n"));
    gives(&g, "new\nold\n");
    rig_end(&g);
}

TEST(wildcards_and_links_lead_into_snapshots)
{
    struct rig g;
    begin(&g, 1);
    take(&g, "monday", SNAPSHOT_MANUAL);
    rig_put(&g, "/in/a", "new\n");
    take(&g, "tuesday", SNAPSHOT_MANUAL);
    take(&g, "hidden", SNAPSHOT_JOB);
    make_link(&g, "/", "latest", "in/.snap/tuesday");
    rig_put(&g, "/in/a", "live\n");
    T_OK(rig_submit(&g, "x", "input: /in/.snap/*/a /latest/[a]\nreduce: @count\n"));
    gives(&g, "new\t1\nold\t1\n");
    T_OK(rig_submit(&g, "x", "input: /latest/[a] /in/a\nreduce: @count\n"));
    gives(&g, "live\t1\nnew\t1\n");
    is_refused(&g, "input: /in/.snap/mondy/a\nmap: cat\n", "there is /in/.snap/monday");
    is_refused(&g, "input: /in/.snap/hidden/a\nmap: cat\n", "matches no file");
    rig_end(&g);
}

TEST(two_states_of_one_file_can_be_joined)
{
    struct rig g;
    begin(&g, 1);
    rig_put(&g, "/in/t", "id,was\n1,x\n");
    take(&g, "monday", SNAPSHOT_MANUAL);
    rig_put(&g, "/in/t", "id,is\n1,y\n");
    T_OK(rig_submit(&g, "x",
                    "input: /in/.snap/monday/t /in/t\nformat: csv\nheader: yes\nreduce: @join id\n"
                    "out-header: yes\n"));
    gives(&g, "1,x,y\nid,was,is\n");
    rig_end(&g);
}

TEST(a_job_may_not_enter_a_snapdir_that_its_user_may_not)
{
    struct rig g;
    begin(&g, 1);
    rig_mkdir(&g, "/in/mine");
    make_link(&g, "/in/mine", "up", "../a");
    take(&g, "monday", SNAPSHOT_MANUAL);
    set_owner(&g, "/in", g.who.uid + 1, 0755);
    is_refused(&g, "input: /in/.snap/monday/a\nmap: cat\n", "/in/.snap: uid");
    is_refused(&g, "input: /in/a\nfiles: /in/.snap/monday/a\nmap: cat\n", "may not read it");
    is_refused(&g, "input: /in/mine/.snap/monday/../a\nmap: cat\n", "matches no file");
    is_refused(&g, "input: /in/mine/.snap/monday/up\nmap: cat\n", "which is not there");
    rig_end(&g);
}

TEST(a_job_does_not_read_what_was_in_a_closed_directory_then)
{
    struct rig g;
    begin(&g, 1);
    rig_mkdir(&g, "/in/mine");
    rig_put(&g, "/in/mine/a", "secret\n");
    set_owner(&g, "/in", g.who.uid + 1, 0700);
    take(&g, "monday", SNAPSHOT_MANUAL);
    set_owner(&g, "/in", g.who.uid, 0755);
    rig_put(&g, "/in/mine/a", "public\n");
    take(&g, "tuesday", SNAPSHOT_MANUAL);
    is_refused(&g, "input: /in/mine/.snap/monday/a\nmap: cat\n", "/in/mine/.snap/monday: uid");
    is_refused(&g, "input: /in/a\nfiles: /in/mine/.snap/monday/a\nmap: cat\n", "may not read it");
    T_OK(rig_submit(&g, "x", "input: /in/mine/.snap/*/a\nreduce: @count\n"));
    gives(&g, "public\t1\n");
    rig_end(&g);
}

TEST(a_link_does_not_lead_a_job_of_root_into_a_snapdir)
{
    const struct volume_caller nobody = {.uid = 65534, .gid = 65534, .for_root = true};
    struct volume_location at;
    struct rig g;
    begin(&g, 1);
    set_owner(&g, "/in", 1, 0755);
    uint64_t monday = take(&g, "monday", SNAPSHOT_MANUAL);
    make_link(&g, "/", "trap", "in/.snap/monday/a");
    T_OK(volume_locate(g.v, &nobody, "/in/.snap/monday/a", false, &at));
    assert_int_equal(at.snapshot, monday);
    assert_int_equal(volume_locate(g.v, &nobody, "/trap", false, &at), -EACCES);
    rig_end(&g);
}

TEST(a_job_fails_if_the_snapshot_in_its_path_is_removed)
{
    struct rig g;
    begin(&g, 1);
    take(&g, "monday", SNAPSHOT_MANUAL);
    submit_paused(&g, "input: /in/.snap/monday/a\nmap: cat\n");
    T_OK(volume_remove_snapshot(g.v, "monday"));
    rig_stop(&g, 1); /* or it has the file in its cache */
    resume(&g);
    rig_start(&g, 1);
    rig_lead(&g, 1);
    fails(&g, "the snapshot that has /in/.snap/monday/a was removed");
    rig_end(&g);
}

/* --- snapshot: yes ---------------------------------------------------------------------------- */

TEST(all_stages_read_one_moment_whoever_coordinates)
{
    struct rig g;
    begin(&g, 2);
    rig_put(&g, "/stop", "both\n");
    rig_put(&g, "/note", "then\n");
    submit_paused(
        &g, "input: /in\nsnapshot: yes\nfiles: /stop\nmap: grep -vf stop || :\nreduce: @count\n"
            "then:\nfiles: /note\nmap: cat note -\n");
    assert_int_equal(catalog(&g)->n, 1);
    assert_true(status_has(&g, catalog(&g)->all[0].name));
    rig_put(&g, "/in/a", "new\n");
    rig_put(&g, "/stop", "old\n");
    T_OK(volume_unlink(g.v, FS_ROOT, "note", &g.who));
    T_OK(volume_rename(g.v, FS_ROOT, "in", FS_ROOT, "gone", 0, &g.who));
    rig_stop(&g, 1);
    rig_lead(&g, 2);
    resume(&g);
    gives(&g, "old\t1\nthen\n");
    T_EVENTUALLY(catalog(&g)->n == 0);
    rig_end(&g);
}

TEST(a_job_fails_if_all_snapshots_are_taken_and_none_by_a_job)
{
    struct rig g;
    begin(&g, 1);
    for (int i = 0; i < SNAPSHOTS_MAX; i++) {
        g_autofree char *name = g_strdup_printf("s%d", i);
        take(&g, name, SNAPSHOT_MANUAL);
    }
    T_OK(rig_submit(&g, "x", "input: /in\nsnapshot: yes\nmap: cat\n"));
    fails(&g, "snapshot: none can be taken");
    rig_end(&g);
}

TEST(the_renewal_notices_that_the_snapshot_is_gone)
{
    struct rig g;
    begin(&g, 1);
    submit_paused(&g, "input: /in\nsnapshot: yes\nmap: cat\n");
    rig_lead(&g, 0); /* a new coordinator renews at once */
    T_OK(snapshots_remove(g.client, catalog(&g)->all[0].number, NULL, NULL));
    rig_lead(&g, 1);
    fails(&g, "was removed, or has expired");
    rig_end(&g);
}

TEST(a_snapshot_is_renewed_for_as_long_as_its_job_runs)
{
    struct rig g;
    begin(&g, 1);
    submit_paused(&g, "input: /in/a\nsnapshot: yes\nmap: cat\n");
    unsigned before = fake_renewals();
    T_EVENTUALLY(fake_renewals() >= before + 2);
    resume(&g);
    gives(&g, "old\n");
    T_EVENTUALLY(catalog(&g)->n == 0);
    rig_end(&g);
}

/* --- after a restore -------------------------------------------------------------------------- */

/* A backup has the records of jobs, but no snapshots, and the new cluster numbers its own from 1. */
static void restart_numbers(struct rig *g)
{
    T_OK(snapshots_remove(g->client, 1, NULL, NULL));
    pthread_mutex_lock(&g->cluster->lock);
    g->cluster->catalog.next = 1;
    pthread_mutex_unlock(&g->cluster->lock);
}

TEST(a_job_from_a_backup_does_not_remove_the_snapshot_that_has_its_number_now)
{
    struct rig g;
    begin(&g, 1);
    T_OK(rig_submit(&g, "x", "input: /in/a\nsnapshot: yes\nmap: cat\n"));
    gives(&g, "old\n");
    rig_lead(&g, 0);
    restart_numbers(&g);
    assert_int_equal(take(&g, "monday", SNAPSHOT_MANUAL), 1);
    rig_lead(&g, 1);
    T_OK(rig_submit(&g, "x", "input: /in/b\nmap: cat\n"));
    gives(&g, "both\n");
    assert_int_equal(catalog(&g)->n, 1);
    rig_end(&g);
}

TEST(a_running_job_from_a_backup_does_not_adopt_the_snapshot_of_another_job)
{
    struct rig g;
    begin(&g, 1);
    submit_paused(&g, "input: /in/a\nsnapshot: yes\nmap: cat\n");
    rig_stop(&g, 1);
    restart_numbers(&g);
    assert_int_equal(take(&g, "job-other", SNAPSHOT_JOB), 1);
    resume(&g);
    rig_start(&g, 1);
    rig_lead(&g, 1);
    fails(&g, "was removed, or has expired");
    rig_stop(&g, 1);
    assert_int_equal(catalog(&g)->n, 1);
    rig_end(&g);
}

/* --- write-back ------------------------------------------------------------------------------- */

/* A mount that sends its log only if it is recalled. */
static struct mount lazy_mount(struct rig *g)
{
    mounts_writeback = WRITEBACK_ALL;
    struct mount m = mount_on(g->cluster);
    mounts_writeback = WRITEBACK_NONE;
    stop_timers(&m);
    return m;
}

static void log_file(struct rig *g, struct mount *m, const char *dir)
{
    fs_ino ino = ino_of(g, dir);
    assert_int_equal(find(m->v, ino, "logged"), 0);
    unsigned inodes = fake_count_keys(g->cluster, 'I');
    save_in(m->v, ino, "logged", "logged\n");
    assert_int_equal(fake_count_keys(g->cluster, 'I'), inodes);
}

TEST(the_snapshot_has_what_a_mount_has_logged_in_the_input)
{
    struct rig g;
    begin(&g, 1);
    struct mount m = lazy_mount(&g);
    rig_lead(&g, 0);
    T_OK(rig_submit(&g, "x", "input: /in\nsnapshot: yes\nmap: cat\n"));
    log_file(&g, &m, "/in");
    rig_lead(&g, 1);
    gives(&g, "both\nlogged\nold\n");
    mount_end(&m);
    rig_end(&g);
}

TEST(a_mount_that_works_elsewhere_keeps_its_delegations)
{
    struct rig g;
    begin(&g, 1);
    rig_mkdir(&g, "/elsewhere");
    struct mount m = lazy_mount(&g);
    log_file(&g, &m, "/elsewhere");
    T_OK(rig_submit(&g, "x", "input: /in\nsnapshot: yes\nmap: cat\n"));
    gives(&g, "both\nold\n");
    assert_true(fake_delegations(g.cluster, true) > 0);
    mount_end(&m);
    rig_end(&g);
}

static void move_back(void *rig)
{
    struct rig *g = rig;
    T_OK(volume_rename(g->v, FS_ROOT, "away", FS_ROOT, "first", 0, &g->who));
}

TEST(the_snapshot_has_what_was_logged_where_the_live_listing_did_not_get)
{
    struct rig g;
    begin(&g, 1);
    rig_put(&g, "/first", "first\n");
    rig_mkdir(&g, "/in/sub");
    struct mount m = lazy_mount(&g);
    rig_lead(&g, 0);
    T_OK(rig_submit(&g, "x", "input: /first /in/**\nsnapshot: yes\nmap: cat\n"));
    log_file(&g, &m, "/in/sub");
    T_OK(volume_rename(g.v, FS_ROOT, "first", FS_ROOT, "away", 0, &g.who));
    fake_before_snapshot(move_back, &g);
    rig_lead(&g, 1);
    gives(&g, "both\nfirst\nlogged\nold\n");
    mount_end(&m);
    rig_end(&g);
}

/* --- when one is taken ------------------------------------------------------------------------ */

TEST(a_job_that_is_killed_or_cannot_start_leaves_no_snapshot)
{
    struct rig g;
    begin(&g, 1);
    submit_paused(&g, "input: /in\nsnapshot: yes\nmap: cat\n");
    T_OK(rig_ctl(&g, "x", "kill"));
    T_EVENTUALLY(catalog(&g)->n == 0);
    rig_put(&g, "/in/empty.gz", "");
    T_OK(rig_submit(&g, "x", "input: /in\nsnapshot: yes\nmap: cat\n"));
    fails(&g, "is empty");
    T_EVENTUALLY(catalog(&g)->n == 0);
    rig_end(&g);
}

TEST(a_check_takes_no_snapshot)
{
    struct rig g;
    begin(&g, 1);
    uint64_t next = catalog(&g)->next;
    T_OK(rig_submit(&g, "x", "input: /in\nsnapshot: yes\nmode: check\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_int_equal(catalog(&g)->next, next);
    rig_end(&g);
}

static bool is_verified(struct rig *g, uint64_t since_ns)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state st;
    struct job_record j;
    uint64_t version, verified_ns;
    T_OK(state_init(&st, g->client, NULL));
    T_OK(state_job(&st, &a, bytes_str("x"), &j, &version));
    T_OK(state_verified(&st, &a, bytes_str("x"), &j, &verified_ns));
    return j.state == JOB_QUEUED && j.ended_ns && !j.snapshot && verified_ns > since_ns;
}

static void await_listing(struct rig *g)
{
    uint64_t now = clock_wall_ns();
    T_EVENTUALLY(is_verified(g, now));
}

TEST(an_incremental_job_has_a_snapshot_only_during_an_update)
{
    struct rig g;
    begin(&g, 1);
    uint64_t first = catalog(&g)->next;
    T_OK(rig_submit(&g, "x", "input: /in\nsnapshot: yes\nevery: 100ms\nreduce: @count\n"));
    await_listing(&g);
    await_listing(&g);
    assert_int_equal(catalog(&g)->next, first + 1);
    rig_append(&g, "/in/a", "more\n");
    await_listing(&g);
    assert_string_equal(rig_sorted(rig_output(&g, "x")), "both\t1\nmore\t1\nold\t1\n");
    T_CONTAINS(rig_cat(&g, "x", "plan"), "/in/a bytes 4-8");
    assert_int_equal(catalog(&g)->next, first + 2);
    assert_int_equal(catalog(&g)->n, 0);

    rig_stop(&g, 1); /* retained tasks run again, in the next snapshot */
    rig_start(&g, 1);
    rig_lead(&g, 1);
    rig_append(&g, "/in/b", "more\n");
    await_listing(&g);
    assert_string_equal(rig_sorted(rig_output(&g, "x")), "both\t1\nmore\t2\nold\t1\n");
    rig_end(&g);
}

TEST(an_incremental_job_follows_the_snapshots_that_its_pattern_matches)
{
    struct rig g;
    begin(&g, 1);
    take(&g, "monday", SNAPSHOT_MANUAL);
    T_OK(rig_submit(&g, "x", "input: /in/.snap/*/a\nevery: 100ms\nreduce: @count\n"));
    await_listing(&g);
    rig_append(&g, "/in/a", "more\n");
    take(&g, "tuesday", SNAPSHOT_MANUAL);
    T_OK(volume_remove_snapshot(g.v, "monday"));
    await_listing(&g);
    assert_string_equal(rig_sorted(rig_output(&g, "x")), "more\t1\nold\t1\n");
    rig_end(&g);
}

T_MAIN()
