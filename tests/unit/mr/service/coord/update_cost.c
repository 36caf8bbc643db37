/* SPDX-License-Identifier: Apache-2.0 */
/* An update of an incremental job reads what has changed, and gives the result of a fresh run. */
#include "mr/service/service_impl.h"
#include "tests/unit/mr/rig.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
#include "cluster/base/clock.h"

static struct volume_attr attr_at(struct rig *g, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    return a;
}

static void rename_input(struct rig *g, const char *from, const char *to)
{
    fs_ino in = attr_at(g, "/in").ino;
    T_OK(volume_rename(g->v, in, from, in, to, 0, &g->who));
}

static void write_at(struct rig *g, const char *path, const char *text, uint64_t off)
{
    struct volume_file *f;
    T_OK(volume_file_open(g->v, attr_at(g, path).ino, O_WRONLY, &g->who, &f));
    assert_int_equal(volume_write(f, text, strlen(text), off, &g->who), strlen(text));
    T_OK(volume_flush(f));
    volume_file_close(f);
}

/* The job `live` and its map tasks, as the cluster has them. */
struct records {
    struct arena arena;
    struct job_record job;
    struct state_task *maps;
    size_t n_maps;
    uint64_t verified_ns;
};

static void load(struct rig *g, struct records *r)
{
    struct state st;
    uint64_t version;
    struct bytes name = bytes_str("live");
    arena_reset(&r->arena);
    T_OK(state_init(&st, g->client, NULL));
    T_OK(state_job(&st, &r->arena, name, &r->job, &version));
    T_OK(state_verified(&st, &r->arena, name, &r->job, &r->verified_ns));
    T_OK(state_some_tasks(&st, &r->arena, name, r->job.epoch, TASK_MAP, 0, UINT32_MAX, &r->maps,
                          &r->n_maps));
}

static bool is_current(struct rig *g, struct records *r, uint64_t since_ns)
{
    load(g, r);
    return r->job.state == JOB_QUEUED && r->job.ended_ns && r->verified_ns > since_ns;
}

/* Waits until the result reflects all writes so far. Returns the input of the map tasks that have
 * run since `since_ns`, in bytes. */
static uint64_t settle(struct rig *g, uint64_t since_ns)
{
    struct records r = {0};
    uint64_t now = clock_wall_ns(), bytes = 0;
    T_EVENTUALLY(is_current(g, &r, now));
    load(g, &r);
    for (size_t i = 0; i < r.n_maps; i++) {
        const struct task_record *t = &r.maps[i].rec;
        bytes += t->attempts[t->n_attempts - 1].started_ns > since_ns ? t->input_bytes : 0;
    }
    arena_finish(&r.arena);
    return bytes;
}

static uint64_t append_cost(struct rig *g, const char *path, const char *text)
{
    uint64_t before = clock_wall_ns();
    rig_append(g, path, text);
    return settle(g, before);
}

static uint64_t rename_cost(struct rig *g, const char *from, const char *to)
{
    uint64_t before = clock_wall_ns();
    rename_input(g, from, to);
    return settle(g, before);
}

/* /in/log has `lines` lines "old" and then `rest`; /in/other has one. */
static void begin(struct rig *g, unsigned lines, const char *rest, const char *work)
{
    g_autofree char *spec = g_strconcat("input: /in\nevery: 100ms\n", work, NULL);
    g_autoptr(GString) log = g_string_new(NULL);
    while (lines--)
        g_string_append(log, "old\n");
    rig_begin(g, 1);
    rig_mkdir(g, "/in");
    rig_put(g, "/in/log", g_string_append(log, rest)->str);
    rig_put(g, "/in/other", "other\n");
    T_OK(rig_submit(g, "live", spec));
    (void)settle(g, 0);
}

static void expect_result(struct rig *g, const char *want)
{
    assert_string_equal(rig_sorted(rig_output(g, "live")), want);
}

/* --- logs that grow --------------------------------------------------------------------------- */

TEST(only_the_new_part_of_a_log_is_read)
{
    struct rig g;
    begin(&g, 10, "", "reduce: @count\n");
    assert_int_equal(append_cost(&g, "/in/log", "new\n"), 4);
    assert_int_equal(append_cost(&g, "/in/log", "new\nold\n"), 8);
    expect_result(&g, "new\t2\nold\t11\nother\t1\n");
    rig_end(&g);
}

TEST(an_unfinished_last_record_is_read_again)
{
    struct rig g;
    begin(&g, 100000, "ne", "reduce: @count\nsplit: 256K\n");
    expect_result(&g, "ne\t1\nold\t100000\nother\t1\n");
    assert_int_equal(append_cost(&g, "/in/log", "w\n"), 4);
    expect_result(&g, "new\t1\nold\t100000\nother\t1\n");
    rig_end(&g);
}

TEST(a_log_that_was_also_modified_is_read_again)
{
    struct rig g;
    begin(&g, 10, "", "reduce: @count\n");
    rig_lead(&g, 0);
    write_at(&g, "/in/log", "odd", 4);
    rig_append(&g, "/in/log", "new\n");
    rig_lead(&g, 1);
    (void)settle(&g, 0);
    expect_result(&g, "new\t1\nodd\t1\nold\t9\nother\t1\n");
    rig_end(&g);
}

/* It would lose one line more with each update. */
TEST(a_command_gets_the_splits_of_a_fresh_run)
{
    struct rig g;
    begin(&g, 3072, "", "map: awk 'NR > 1'\nreduce: @count\nsplit: 4K\n");
    assert_int_equal(append_cost(&g, "/in/log", "new\n"), 4100);
    expect_result(&g, "new\t1\nold\t3069\n");
    rig_end(&g);
}

TEST(a_growing_log_neither_piles_up_tasks_nor_loses_its_order)
{
    struct rig g;
    struct records r = {0};
    g_autoptr(GString) want = g_string_new("old\n");
    begin(&g, 1, "", "map: @grep -v other\n");
    for (unsigned i = 0; i < 50; i++) {
        g_autofree char *line = g_strdup_printf("%u\n", i);
        (void)append_cost(&g, "/in/log", line);
        assert_string_equal(rig_output(&g, "live"), g_string_append(want, line)->str);
    }
    load(&g, &r);
    assert_in_range(r.n_maps, 1, 45);
    arena_finish(&r.arena);
    rig_end(&g);
}

static void append_filler(struct rig *g)
{
    g_autofree char *filler = g_strnfill(KIB(512), 'x');
    filler[KIB(512) - 1] = '\n';
    rig_lead(g, 0);
    for (int i = 0; i < 16; i++)
        rig_append(g, "/in/log", filler);
    rig_lead(g, 1);
    (void)settle(g, 0);
}

TEST(a_job_that_grows_large_gets_partitions_of_which_a_line_rewrites_one)
{
    struct rig g;
    begin(&g, 1, "", "map: @grep -v x\nreduce: @count\n");
    append_filler(&g);
    assert_true(rig_exists(&g, "/jobs/live/out/part-00031"));
    assert_int_equal(append_cost(&g, "/in/log", "new\n"), 4);
    assert_int_equal(rig_counter(&g, "live", "update-reduces"), 1);
    expect_result(&g, "new\t1\nold\t1\nother\t1\n");
    rig_end(&g);
}

TEST(a_large_top_ranks_only_the_best_keys_of_each_partition_again)
{
    struct rig g;
    g_autoptr(GString) keys = g_string_new("d\nd\nd\nc\nb\nc\nb\n");
    for (int i = 0; i < 500; i++)
        g_string_append_printf(keys, "k%d\n", i);
    begin(&g, 1, keys->str, "map: @grep -v x\nreduce: @top 4\nout-columns: key,n\n");
    append_filler(&g);
    assert_string_equal(rig_output(&g, "live"), "key\tn\nd\t3\nb\t2\nc\t2\nk0\t1\n");
    (void)append_cost(&g, "/in/log", "k77\nk77\nk77\n");
    assert_string_equal(rig_output(&g, "live"), "key\tn\nk77\t4\nd\t3\nb\t2\nc\t2\n");
    assert_int_equal(rig_counter(&g, "live", "update-reduces"), 2);
    assert_int_equal(rig_counter(&g, "live", "reduce-output-records"), 4);
    assert_false(rig_exists(&g, "/jobs/live/out/part-00001"));
    rig_end(&g);
}

/* --- renamed files ---------------------------------------------------------------------------- */

TEST(a_renamed_file_is_not_read_again)
{
    static const char *const work[] = {"reduce: @count\n",
                                       "map: awk '{ print $1 }' | cut -f 1\nreduce: @count\n"};
    for (size_t i = 0; i < ARRAY_LEN(work); i++) {
        struct rig g;
        begin(&g, 10, "", work[i]);
        assert_int_equal(rename_cost(&g, "log", "z.1"), 0);
        rig_stop(&g, 1); /* its output is lost, so the task runs again with the new name */
        rig_start(&g, 1);
        rig_lead(&g, 1);
        (void)append_cost(&g, "/in/z.1", "new\n");
        expect_result(&g, "new\t1\nold\t10\nother\t1\n");
        rig_end(&g);
    }
}

TEST(a_renamed_file_is_read_again_if_the_result_may_show_its_name)
{
    static const char *const work[] = {"map: @grep -n old\n", "map: sed -n \"s,old,$MR_INPUT,p\"\n",
                                       "map: awk '/old/ { print ENVIRON[\"MR_INPUT\"] }'\n"};
    for (size_t i = 0; i < ARRAY_LEN(work); i++) {
        struct rig g;
        begin(&g, 1, "", work[i]);
        (void)rename_cost(&g, "log", "log.1");
        T_CONTAINS(rig_output(&g, "live"), "/in/log.1");
        rig_end(&g);
    }
}

/* --- restarts --------------------------------------------------------------------------------- */

enum harm { NO_HARM, NO_NOTE, REMOVED, EXCHANGED };

static uint64_t cost_after_restart(enum harm harm)
{
    struct rig g;
    begin(&g, 1000, "", "reduce: @count\nsplit: 4K\n");
    rig_stop(&g, 1);
    const char *jobs = t_path(g.data[1], "jobs"), *first = t_path(jobs, "live.1/m-00000.1");
    if (harm == NO_NOTE || harm == REMOVED)
        assert_int_equal(unlink(harm == NO_NOTE ? t_path(jobs, ".retained") : first), 0);
    if (harm == EXCHANGED)
        assert_int_equal(rename(t_path(jobs, "live.1/m-00001.1"), first), 0);
    rig_restart(&g, 1);
    rig_lead(&g, 1);
    uint64_t cost = append_cost(&g, "/in/log", "new\n");
    expect_result(&g, "new\t1\nold\t1000\nother\t1\n");
    rig_end(&g);
    return cost;
}

TEST(map_output_survives_an_orderly_restart)
{
    assert_int_equal(cost_after_restart(NO_HARM), 4);
}

TEST(map_output_is_not_trusted_after_a_crash_or_a_change)
{
    for (enum harm harm = NO_NOTE; harm <= EXCHANGED; harm++)
        assert_int_equal(cost_after_restart(harm), 4010);
}

/* --- the age of a result ---------------------------------------------------------------------- */

static bool reports(struct rig *g, unsigned results, bool failed)
{
    g_autoptr(GArray) all = mr_service_results(g->node[1]);
    return all->len == results &&
           (!results || g_array_index(all, struct mr_result, 0).failed == failed);
}

TEST(a_result_grows_old_only_while_its_updates_fail)
{
    struct rig g;
    struct records r = {0};
    begin(&g, 1, "", "map: awk '/bad/ { exit 1 }'\ntries: 1\n");
    (void)settle(&g, 0); /* without any change */
    T_EVENTUALLY(reports(&g, 1, false));
    rig_append(&g, "/in/log", "bad\n");
    uint64_t broken_ns = clock_wall_ns();
    T_EVENTUALLY(reports(&g, 1, true));
    rig_put(&g, "/in/.hidden", "");
    T_EVENTUALLY(strstr(rig_cat(&g, "live", "status"), "hidden 1"));
    assert_false(is_current(&g, &r, broken_ns));
    T_OK(rig_ctl(&g, "live", "kill"));
    T_EVENTUALLY(reports(&g, 0, false));
    arena_finish(&r.arena);
    rig_end(&g);
}

/* --- random changes --------------------------------------------------------------------------- */

#define FILES 5

/* /in/0 to /in/4: records of a key, a note and a number. */
struct model {
    struct rig rig;
    struct rng rng;
    bool csv, header;
    GString *file[FILES]; /* NULL: it is not there */
};

static unsigned below(struct model *m, uint64_t n)
{
    return (unsigned)rng_below(&m->rng, n);
}

static const char *path_of(unsigned i)
{
    return t_path("/in", (char[]){(char)('0' + i), 0});
}

/* The last record may lack its newline, and then the next call goes on with its number. */
static void add_records(struct model *m, GString *s, size_t bytes)
{
    static const char *const notes[] = {"plain", "\"a, b\"", "\"two\nlines\"", "\"\"\"\n\""};
    if (s->len && s->str[s->len - 1] != '\n')
        g_string_append(s, below(m, 2) ? "7\n" : "\n");
    for (size_t end = s->len + bytes; s->len < end;)
        g_string_append_printf(s, "k%u,%s,%u\n", below(m, 30),
                               notes[m->csv ? below(m, ARRAY_LEN(notes)) : 0], below(m, 1000));
    if (below(m, 3) == 0)
        g_string_truncate(s, s->len - 1);
}

static size_t random_size(struct model *m)
{
    return 1 + below(m, below(m, 2) ? 40 : KIB(100));
}

static void rewrite(struct model *m, unsigned i, size_t bytes)
{
    if (!m->file[i])
        m->file[i] = g_string_new(NULL);
    g_string_assign(m->file[i], m->header ? "key,note,n\n" : "");
    add_records(m, m->file[i], bytes);
    rig_put(&m->rig, path_of(i), m->file[i]->str);
}

static void forget(struct model *m, unsigned i)
{
    if (m->file[i])
        g_string_free(TAKE(m->file[i]), TRUE);
}

/* A `k` in the contents of a file that begins a record other than the first; 0: none was found. */
static size_t random_record(struct model *m, const GString *s)
{
    size_t from = 12 + below(m, s->len);
    const char *at = strstr(s->str + MIN(s->len, from), "\nk");
    return at ? (size_t)(at + 1 - s->str) : 0;
}

static void change_file(struct model *m)
{
    struct rig *g = &m->rig;
    unsigned i = below(m, 2) ? 0 : below(m, FILES), to = below(m, FILES), how = below(m, 16);
    GString *s = m->file[i];
    size_t at = s ? random_record(m, s) : 0, old = s ? s->len : 0;
    struct volume_attr a = {.size = at};
    if (!s || how == 0) {
        rewrite(m, i, i ? random_size(m) : KIB(300));
    } else if (how == 1 && at) {
        s->str[at + 1] = s->str[at + 1] == '1' ? '2' : '1';
        write_at(g, path_of(i), (char[]){s->str[at + 1], 0}, at + 1);
    } else if (how == 2 && at) {
        g_string_truncate(s, at);
        T_OK(volume_setattr(g->v, attr_at(g, path_of(i)).ino, &g->who, VOLUME_SIZE, &a, &a));
    } else if (how < 6 && to != i) {
        rename_input(g, strrchr(path_of(i), '/') + 1, strrchr(path_of(to), '/') + 1);
        forget(m, to);
        m->file[to] = TAKE(m->file[i]);
    } else if (how == 6) {
        T_OK(volume_unlink(g->v, attr_at(g, "/in").ino, strrchr(path_of(i), '/') + 1, &g->who));
        forget(m, i);
    } else {
        add_records(m, s, random_size(m));
        if (how % 2)
            rig_append(g, path_of(i), s->str + old);
        else
            write_at(g, path_of(i), s->str + old, old);
    }
}

static void compare_with_fresh_runs(struct model *m, const char *work)
{
    struct rig *g = &m->rig;
    g_autofree char *fresh = g_strconcat("input: /in\nsplit: 64K\nkeep: 0\n", work, NULL),
                    *live = g_strconcat(fresh, "every: 100ms\n", NULL);
    const char *tier = getenv("RAFTFS_TIER");
    m->csv = strstr(work, "csv");
    m->header = strstr(work, "header: yes");
    rig_begin(g, 2);
    rig_mkdir(g, "/in");
    rig_put(g, "/in/stays", m->header ? "key,note,n\nk0,,1\n" : "k0,,1\n");
    rewrite(m, 0, KIB(300));
    T_OK(rig_submit(g, "live", live));
    (void)settle(g, 0);
    for (int round = 0; round < (g_strcmp0(tier, "long") == 0 ? 20 : 6); round++) {
        for (unsigned n = 1 + below(m, 3); n > 0; n--)
            change_file(m);
        T_OK(rig_submit(g, "fresh", fresh));
        if (strcmp(rig_wait(g, "fresh"), "done") != 0)
            fail_msg("%s", rig_cat(g, "fresh", "error"));
        (void)settle(g, 0);
        if (strcmp(rig_sorted(rig_output(g, "live")), rig_sorted(rig_output(g, "fresh"))) != 0)
            fail_msg("after round %d of:\n%s", round, work);
    }
    for (unsigned i = 0; i < FILES; i++)
        forget(m, i);
    rig_end(g);
}

TEST(each_update_after_random_changes_equals_a_fresh_run)
{
    static const char *const work[] = {
        "map: @grep 7$\n",
        "sep: ,\nreduce: @count\nreduces: 3\n",
        "map: awk -F , 'NR > 1 { print $1 \"\\t\" $3 }'\nreduce: @sum\n",
        "format: csv\nheader: yes\nmap: @select key n\nreduce: @sum\nreduces: 3\n",
        "format: csv\nheader: yes\nwhere: n > 500\nmap: @select note n\nreduce: @distinct\n",
        "sep: ,\nheader: yes\nmap: cut -d , -f 1,3\nreduce: @avg\n",
        "format: csv\nreduce: @count\n",
    };
    struct model m = {.rng = t_rng()};
    for (size_t i = 0; i < ARRAY_LEN(work); i++)
        compare_with_fresh_runs(&m, work[i]);
}

T_MAIN()
