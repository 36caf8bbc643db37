/* SPDX-License-Identifier: Apache-2.0 */
/* Results of many files: an update writes only what differs, and no other job waits for them. */
#include "mr/service/coord/coord_impl.h"
#include "tests/unit/mr/rig.h"

#include <string.h>
#include "cluster/kv/txn.h"
#include "fs/link.h"
#include "mr/destination.h"
#include "mr/work_dir.h"

/* Each line of an input file names an output file, which gets the input's path. */
#define SPEC                                                                                       \
    "input: /in\nevery: 100ms\noutput: /www/res\n"                                                 \
    "map: cat $1 | while read -r f; do case $f in */*) mkdir -p $MR_OUT/${f%/*};; esac;"           \
    " echo $MR_INPUT >$MR_OUT/$f; done\n"
#define BULK 40

static_assert(LINK_BATCH_MAX < VERSIONS_MAX && 2 + 3 * LINK_BATCH_MAX <= TXN_COMPARES_MAX,
              "a batch of links fits one transaction, wherever its files are");

enum place { LINKED, COPIED, CLOSED, PLACES };
static const char *const results[] = {"/jobs/x/out", "/www/res"};

static struct volume_attr attr_at(struct rig *g, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    return a;
}

/* Sets a file of /in in one step; NULL removes it. */
static void save(struct rig *g, const char *name, const char *lines)
{
    const fs_ino in = attr_at(g, "/in").ino;
    if (lines)
        rig_put(g, "/saving", lines);
    T_OK(lines ? volume_rename(g->v, FS_ROOT, "saving", in, name, 0, &g->who)
               : volume_unlink(g->v, in, name, &g->who));
}

static bool is_kept(struct rig *g)
{
    return strstr(rig_cat(g, "x", "status"), "state     kept");
}

static void update(struct rig *g, const char *name, const char *lines)
{
    const uint64_t before = rig_counter(g, "x", "updates");
    save(g, name, lines);
    T_EVENTUALLY(is_kept(g) && rig_counter(g, "x", "updates") > before);
}

static void begin_with(struct rig *g, unsigned nodes, enum place place, const char *spec)
{
    struct volume_attr closed = {.mode = 0700};
    g_autoptr(GString) bulk = g_string_new(NULL);
    for (int i = 0; i < BULK; i++)
        g_string_append_printf(bulk, "bulk%d\n", i);
    rig_begin(g, nodes);
    rig_mkdir(g, "/in");
    rig_mkdir(g, "/www");
    if (place == CLOSED)
        T_OK(volume_setattr(g->v, attr_at(g, "/www").ino, &g->who, VOLUME_MODE, &closed, &closed));
    g->who.umask = place == LINKED ? 022 : 002;
    save(g, "bulk", bulk->str);
    T_OK(rig_submit(g, "x", spec));
    assert_string_equal(rig_wait(g, "x"), "kept");
    update(g, "a", "d/e/one\n");
}

/* Afterwards both results have a spare. */
static void begin(struct rig *g, unsigned nodes, enum place place)
{
    begin_with(g, nodes, place, place == LINKED ? SPEC "split: file\n" : SPEC "each: file\n");
}

static void describe(struct rig *g, const char *top, const char *below, GString *to)
{
    g_autofree char *dir = g_strconcat(top, "/", below, NULL);
    g_autoptr(GArray) all = dir_entries(g->v, attr_at(g, dir).ino);
    if (!all->len)
        g_string_append_printf(to, "%s is empty\n", below);
    for (guint i = 0; i < all->len; i++) {
        const struct dir_entry *e = &g_array_index(all, struct dir_entry, i);
        g_autofree char *sub = g_strconcat(below, e->name, "/", NULL);
        g_autofree char *file = g_strconcat(dir, e->name, NULL);
        if (S_ISDIR(e->type))
            describe(g, top, sub, to);
        else if (!g_regex_match_simple("^(bulk|part-0|\\.extra)", e->name, 0, 0))
            g_string_append_printf(to, "%s%s %s", below, e->name, rig_read(g, file));
    }
}

/* want: the files besides the bulk, with their contents. */
static void expect_results(struct rig *g, const char *want)
{
    for (size_t i = 0; i < ARRAY_LEN(results); i++) {
        const struct destination d = {results[i], .existing = attr_at(g, results[i])};
        g_autoptr(GString) got = g_string_new(NULL);
        describe(g, results[i], "", got);
        assert_string_equal(rig_sorted(got->str), want);
        assert_true(d.existing.entries > BULK);
        T_OK(destination_check(g->v, &g->who, &d, true, NULL));
    }
}

TEST(an_update_touches_only_the_files_that_come_change_and_go)
{
    for (enum place place = 0; place < PLACES; place++) {
        struct rig g;
        begin(&g, 1, place);
        const uint64_t out = attr_at(&g, "/jobs/x/out/bulk0").ctime_ns,
                       output = attr_at(&g, "/www/res/bulk0").ctime_ns;
        update(&g, "b", "d/two\n");
        expect_results(&g, "d/e/one /in/a\nd/two /in/b\n");
        update(&g, "a", "d/e\n");
        expect_results(&g, "d/e /in/a\nd/two /in/b\n");
        update(&g, "a", NULL);
        expect_results(&g, "d/two /in/b\n");
        update(&g, "b", "three\n");
        expect_results(&g, "three /in/b\n");
        assert_true(rig_exists(&g, "/jobs/x/replaced/d/two"));
        assert_int_equal(attr_at(&g, "/jobs/x/out/bulk0").ctime_ns, out);
        assert_int_equal(attr_at(&g, "/www/res/bulk0").ctime_ns, output);
        assert_int_equal(attr_at(&g, "/www").entries, 1);
        rig_end(&g);
    }
}

TEST(a_file_that_a_user_has_removed_or_renamed_comes_back)
{
    struct rig g;
    begin(&g, 1, LINKED);
    const fs_ino dir = attr_at(&g, "/jobs/x/out/d/e").ino;
    T_OK(volume_rename(g.v, dir, "one", dir, "mine", 0, &g.who));
    T_OK(volume_unlink(g.v, attr_at(&g, "/www/res/d/e").ino, "one", &g.who));
    update(&g, "b", "two\n");
    update(&g, "b", "three\n");
    expect_results(&g, "d/e/one /in/a\nthree /in/b\n");
    assert_true(rig_exists(&g, "/jobs/x/replaced/d/e/mine"));
    rig_end(&g);
}

TEST(a_users_file_at_the_destination_stops_its_updates)
{
    struct rig g;
    begin(&g, 1, LINKED);
    rig_put(&g, "/www/res/d/e/mine", "");
    update(&g, "a", "two\n");
    T_CONTAINS(rig_cat(&g, "x", "error"), "it contains d/e/mine");
    update(&g, "a", "three\n");
    T_OK(volume_unlink(g.v, attr_at(&g, "/www/res/d/e").ino, "mine", &g.who));
    update(&g, "a", "four\n");
    expect_results(&g, "four /in/a\n");
    rig_end(&g);
}

TEST(a_spare_brings_no_earlier_permissions_back)
{
    struct rig g;
    struct volume_attr a = {.mode = 0700};
    begin(&g, 1, LINKED);
    T_OK(volume_setattr(g.v, attr_at(&g, "/www/res").ino, &g.who, VOLUME_MODE, &a, &a));
    update(&g, "b", "two\n");
    assert_int_equal(attr_at(&g, "/www/res").mode, S_IFDIR | 0700);
    rig_end(&g);
}

TEST(new_files_get_the_group_that_the_destination_has_been_given)
{
    struct rig g;
    const struct volume_caller root = {.capable = true};
    struct volume_attr a = {.mode = 02775, .gid = 4242};
    begin(&g, 1, COPIED);
    T_OK(volume_setattr(g.v, attr_at(&g, "/www/res").ino, &root, VOLUME_MODE | VOLUME_GID, &a, &a));
    update(&g, "b", "d/two\n");
    assert_int_equal(attr_at(&g, "/www/res/d/two").gid, 4242);
    update(&g, "b", "d/three\n");
    assert_int_equal(attr_at(&g, "/www/res/d/three").gid, 4242);
    rig_end(&g);
}

TEST(an_edited_copy_is_repaired_unless_the_job_has_items)
{
    struct rig g;
    begin_with(&g, 1, COPIED, SPEC "split: file\n");
    rig_append(&g, "/www/res/bulk0", "mine\n");
    update(&g, "b", "two\n");
    assert_string_equal(rig_read(&g, "/www/res/bulk0"), "/in/bulk\n");
    rig_end(&g);
}

TEST(a_new_file_with_the_name_of_an_old_one_fails_the_update)
{
    struct rig g;
    begin(&g, 1, LINKED);
    save(&g, "b", "bulk7\n");
    T_EVENTUALLY(strstr(rig_cat(&g, "x", "error"), "MR_OUT/bulk7 was written by"));
    assert_string_equal(rig_read(&g, "/jobs/x/out/bulk7"), "/in/bulk\n");
    save(&g, "b", "two\n");
    T_EVENTUALLY(rig_exists(&g, "/www/res/two"));
    expect_results(&g, "d/e/one /in/a\ntwo /in/b\n");
    rig_end(&g);
}

TEST(the_hidden_spare_goes_with_the_job)
{
    struct rig g;
    begin(&g, 1, LINKED);
    assert_true(rig_exists(&g, "/jobs/x/.spare"));
    T_OK(rig_ctl(&g, "x", "kill"));
    T_EVENTUALLY(attr_at(&g, "/www/res/bulk0").nlink == 3); /* with `out` and `replaced` */
    rig_end(&g);
}

/* --- items ------------------------------------------------------------------------------------ */

static void begin_items(struct rig *g, const char *spec)
{
    rig_begin(g, 1);
    rig_mkdir(g, "/in");
    save(g, "b", "one\ntwo\n");
    save(g, "empty", "");
    T_OK(rig_submit(g, "x", spec));
    assert_string_equal(rig_wait(g, "x"), "kept");
}

TEST(the_result_of_items_follows_their_files_and_has_no_empty_parts)
{
    struct rig g;
    begin_items(&g, "input: /in\neach: file\nevery: 100ms\nmap: cp \"$1\" \"$2\"\n");
    const fs_ino in = attr_at(&g, "/in").ino, empty = attr_at(&g, "/jobs/x/out/empty").ino;
    update(&g, "a", "new\n");
    update(&g, "a", "changed\n");
    update(&g, "b", NULL);
    T_OK(volume_rename(g.v, in, "a", in, "part-00000", 0, &g.who));
    T_EVENTUALLY(rig_exists(&g, "/jobs/x/out/part-00000"));
    assert_string_equal(rig_read(&g, "/jobs/x/out/part-00000"), "changed\n");
    assert_int_equal(attr_at(&g, "/jobs/x/out/empty").ino, empty);
    assert_int_equal(attr_at(&g, "/jobs/x/out").entries, 3); /* with the list */
    rig_end(&g);
}

TEST(a_line_that_is_appended_runs_no_earlier_one_again)
{
    struct rig g;
    begin_items(&g, "input: /in\neach: line\nevery: 100ms\nmap: echo $1\n");
    const fs_ino two = attr_at(&g, "/jobs/x/out/part-00001").ino;
    rig_append(&g, "/in/b", "thr");
    T_EVENTUALLY(strstr(rig_output(&g, "x"), "thr"));
    rig_append(&g, "/in/b", "ee\n");
    T_EVENTUALLY(strstr(rig_output(&g, "x"), "three"));
    assert_string_equal(rig_output(&g, "x"), "one\ntwo\nthree\n");
    assert_int_equal(attr_at(&g, "/jobs/x/out/part-00001").ino, two);
    rig_end(&g);
}

/* --- two coordinators ------------------------------------------------------------------------- */

struct stall {
    struct rig *g;
    struct client *client;
    pthread_t thread; /* of the first coordinator */
    int before;       /* its writes after the job has become `committing` */
    bool committing;
    _Atomic bool stalled, released;
};

static struct job_record record_of(struct rig *g)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state st;
    struct job_record r;
    uint64_t version;
    T_OK(state_init(&st, g->client, NULL));
    if (state_job(&st, &a, bytes_str("x"), &r, &version) < 0)
        return (struct job_record){0};
    return (struct job_record){.state = r.state, .coordinator = r.coordinator};
}

static void stall(void *arg)
{
    struct stall *s = arg;
    s->committing |= record_of(s->g).state == JOB_COMMITTING;
    if (!s->committing || s->before-- > 0) {
        fake_before_write_by(s->client, s->thread, stall, s);
        return;
    }
    s->stalled = true;
    while (!s->released) /* Each step that the test takes meanwhile has its own deadline. */
        t_pause(UINT64_MAX, "released", __FILE__, __LINE__);
}

/* The second coordinator gets far enough to reuse directories itself, and brings back the name that the first is
 * removing. */
TEST(late_writes_of_a_coordinator_reach_no_published_directory)
{
    for (int before = 0; before < 36; before += 7) {
        struct rig g;
        begin(&g, 2, before % 2 ? COPIED : LINKED);
        update(&g, "b", "two\n");
        struct stall s = {&g, g.node[1]->door->client, g.node[1]->coord->thread, before};
        fake_before_write_by(s.client, s.thread, stall, &s);
        save(&g, "a", "late\n");
        T_EVENTUALLY(s.stalled);
        mr_service_lead(g.node[2], true);
        T_EVENTUALLY(is_kept(&g));
        expect_results(&g, "late /in/a\ntwo /in/b\n");
        update(&g, "a", "d/e/one\n");
        update(&g, "b", "three\n");
        s.released = true;
        T_EVENTUALLY(record_of(&g).coordinator > 2); /* the first has taken over again */
        mr_service_lead(g.node[2], false);
        expect_results(&g, "d/e/one /in/a\nthree /in/b\n");
        update(&g, "b", NULL);
        expect_results(&g, "d/e/one /in/a\n");
        rig_end(&g);
    }
}

TEST(a_first_result_without_parts_is_delivered_by_the_next_coordinator)
{
    for (int before = 2; before < 16; before += 3) {
        struct rig g;
        rig_begin(&g, 2);
        rig_mkdir(&g, "/www");
        rig_put(&g, "/in", "one\n");
        T_EVENTUALLY(g.node[1]->coord->door);
        struct stall s = {&g, g.node[1]->door->client, g.node[1]->coord->thread, before};
        fake_before_write_by(s.client, s.thread, stall, &s);
        T_OK(rig_submit(&g, "x",
                        "input: /in\neach: line\noutput: /www/res\n"
                        "map: mkdir $MR_OUT/d; touch $MR_OUT/d/$1\n"));
        T_EVENTUALLY(s.stalled);
        mr_service_lead(g.node[2], true);
        assert_string_equal(rig_wait(&g, "x"), "done");
        s.released = true;
        rig_lead(&g, 0);
        assert_true(rig_exists(&g, "/www/res/d/one"));
        mr_service_lead(g.node[2], false);
        rig_end(&g);
    }
}

/* --- other jobs ------------------------------------------------------------------------------- */

TEST(a_large_result_is_published_without_the_thread_that_all_jobs_need)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "x\n");
    struct stall s = {&g, g.node[1]->door->client, g.node[1]->coord->thread};
    fake_before_write_by(s.client, s.thread, stall, &s);
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cd $MR_OUT; seq 300 | xargs touch\n"));
    T_EVENTUALLY(record_of(&g).state == JOB_DONE);
    s.released = true;
    assert_int_equal(attr_at(&g, "/jobs/x/out").entries, 300 + 2);
    T_EVENTUALLY(!rig_exists(&g, "/jobs/x/.work-1"));
    rig_end(&g);
}

T_MAIN()
