/* SPDX-License-Identifier: Apache-2.0 */
/* A resume recognizes a finished input under another name by its contents. */
#include "tests/unit/mr/batch.h"

#include "mr/base/content_digest.h"
#include "mr/service/coord/coord_impl.h"
#include "mr/service/worker/compress.h"

/* An item prints its name and its first line. It fails while there is a flag bad-NAME. While there is hold-NAME it
 * waits, and says so in `runs`. */
#define SPEC                                                                                       \
    "input: /in/**\neach: file\ntries: 1\nskip-bad: 9\noutput: /www/res\n%s"                       \
    "map: D=%s n=${MR_INPUT#/in/}\n"                                                               \
    "  while [ -e $D/hold-$n ]; do echo $n >>$D/runs; sleep 0.05; done\n"                          \
    "  [ ! -e $D/bad-$n ] && echo $n $(gzip -dcf <$1 | sed -n 1p | cut -c 1-9) | tee $2\n"

static struct batch b;

static void begin(void)
{
    batch_begin(&b, 1);
    batch_save(&b, "z", "always fails\n");
    batch_flag(&b, "bad-z", true);
}

static void run_with(const char *keys, const char *end)
{
    g_autofree char *spec = g_strdup_printf(SPEC, keys, b.dir);
    T_OK(rig_submit(&b.g, "x", spec));
    assert_string_equal(rig_wait(&b.g, "x"), end);
}

static void run(void)
{
    run_with("", "done");
}

static void begin_with_a(void)
{
    begin();
    batch_save(&b, "a", "one\n");
    run();
}

static void resume(const char *want)
{
    batch_resume(&b, "done");
    batch_expect_output(&b, want);
}

static void append(void *enc, const uint8_t *p, size_t n)
{
    enc_raw(enc, p, n);
}

/* Writes the text so many times, in as many members. */
static void save_members(const char *path, struct bytes text, unsigned members)
{
    struct enc one CLEANUP(enc_finish) = {0}, all CLEANUP(enc_finish) = {0};
    struct compressor *k = compressor_create(compression_of(bytes_str(path)), append, &one);
    if (text.n)
        compressor_write(k, text.p, text.n);
    compressor_close(k);
    while (members--)
        enc_raw(&all, one.p, one.n);
    rig_write(&b.g, path, (const char *)all.p, all.n);
}

static void save_compressed(const char *path, const char *text)
{
    save_members(path, bytes_str(text), 1);
}

static void copy_and_remove(const char *from, const char *to, const char *text)
{
    batch_save(&b, to, text);
    batch_save(&b, from, NULL);
}

static void move(const char *from, const char *to)
{
    const fs_ino in = batch_ino(&b, "/in");
    T_OK(volume_rename(b.g.v, in, from, in, to, 0, &b.g.who));
}

/* Its first line is short. g_free. */
static char *large_text(char last)
{
    char *text = g_strnfill(MIB(2), 'x');
    text[1] = '\n';
    text[MIB(2) - 1] = last;
    return text;
}

TEST(the_digest_is_fixed_and_does_not_depend_on_the_pieces)
{
    g_autofree char *text = large_text('1');
    struct content_digest check = {0}, whole = {0}, pieces = {0};
    content_digest_add(&check, bytes_str("123456789"));
    assert_true(check.head == check.ecma && check.ecma == UINT64_C(0x995dc9bbdf1939fa));
    assert_int_equal(check.jones, UINT64_C(0x3558e8e979f60d7e));
    content_digest_add(&whole, bytes_str(text));
    for (size_t at = 0; at < MIB(2); at += 9973)
        content_digest_add(&pieces, bytes_of(text + at, MIN(9973, MIB(2) - at)));
    assert_true(content_digest_equal(&whole, &pieces));
}

TEST(a_copy_replaces_its_deleted_original)
{
    begin_with_a();
    copy_and_remove("a", "b", "one\n");
    resume("b one\n");
    assert_true(rig_exists(&b.g, "/www/res/b") && !rig_exists(&b.g, "/www/res/a"));
    assert_false(batch_says(&b, "status", "deleted"));
    resume("b one\n");
    rig_end(&b.g);
}

TEST(that_also_holds_for_a_job_that_reads_a_snapshot)
{
    begin();
    batch_save(&b, "a", "one\n");
    run_with("snapshot: yes\n", "done");
    copy_and_remove("a", "b", "one\n");
    resume("b one\n");
    rig_end(&b.g);
}

TEST(a_copy_of_an_existing_file_is_an_item_of_its_own_and_stays_one)
{
    begin_with_a();
    batch_save(&b, "b", "one\n");
    resume("a one\nb one\n");
    batch_save(&b, "a", NULL);
    resume("a one\nb one\n");
    batch_save(&b, "b", "one\n"); /* as rsync writes it again */
    resume("a one\nb one\n");
    rig_end(&b.g);
}

TEST(a_copy_may_overwrite_another_input)
{
    begin();
    batch_save(&b, "a", "one\n");
    batch_save(&b, "b", "two\n");
    run();
    rig_put(&b.g, "/in/b", "one\n");
    batch_save(&b, "a", NULL);
    resume("b one\n");
    rig_end(&b.g);
}

TEST(only_equal_contents_count_and_empty_files_are_no_copies)
{
    g_autofree char *first = large_text('1'), *second = large_text('2');
    begin();
    batch_save(&b, "a", first);
    batch_save(&b, "c", "");
    run();
    copy_and_remove("a", "b", second);
    copy_and_remove("c", "d", "");
    resume("a x\nb x\nc\nd\n");
    batch_save(&b, "e", first);
    resume("b x\nc\nd\ne x\n");
    rig_end(&b.g);
}

TEST(a_copy_replaces_only_one_of_equal_files_and_prefers_its_name)
{
    begin();
    batch_save(&b, "a", "same\n");
    batch_save(&b, "b", "same\n");
    batch_save(&b, "c", "same\n");
    run();
    batch_save(&b, "a", NULL);
    batch_save(&b, "b", NULL);
    batch_save(&b, "c", NULL);
    rig_mkdir(&b.g, "/in/d");
    rig_put(&b.g, "/in/d/b", "same\n");
    for (unsigned i = 0; i < 2; i++)
        resume("a same\nc same\nd/b same\n");
    assert_true(batch_says(&b, "status", "deleted   2 "));
    rig_end(&b.g);
}

TEST(a_compressed_file_replaces_its_original_only_if_it_has_its_contents)
{
    static const char *const names[] = {"a", "b", "c", "d", "e"};
    begin();
    for (unsigned i = 0; i < ARRAY_LEN(names); i++)
        batch_save(&b, names[i], i == 4 ? "" : names[i]);
    run();
    for (unsigned i = 0; i < ARRAY_LEN(names); i++)
        batch_save(&b, names[i], NULL);
    rig_mkdir(&b.g, "/in/old");
    save_compressed("/in/a.gz", "a");
    save_compressed("/in/b.gz", "x");
    batch_save(&b, "c.gz", "no gzip\n");
    save_compressed("/in/old/d.gz", "d");
    save_compressed("/in/e.gz", "");
    resume("a.gz a\nb b\nb.gz x\nc c\nc.gz no gzip\ne.gz\nold/d.gz d\n");
    rig_end(&b.g);
}

TEST(a_compressed_copy_may_have_any_name)
{
    g_autofree char *first = large_text('1'), *second = large_text('2');
    begin();
    batch_save(&b, "a", "one\n");
    batch_save(&b, "b", first);
    batch_save(&b, "c", "");
    run();
    batch_save(&b, "a", NULL);
    batch_save(&b, "b", NULL);
    batch_save(&b, "c", NULL);
    save_compressed("/in/d.gz", "one\n");
    save_compressed("/in/e.gz", second);
    save_compressed("/in/f.gz", "");
    resume("b x\nc\nd.gz one\ne.gz x\nf.gz\n");
    save_compressed("/in/c.gz", first);
    resume("c\nc.gz x\nd.gz one\ne.gz x\nf.gz\n");
    rig_end(&b.g);
}

TEST(other_jobs_of_the_user_are_planned_while_a_resume_compares)
{
    begin_with_a();
    struct mr_service_options *o = &b.g.node[1]->o;
    const char *task = o->task_path;
    g_autofree char *slow = g_build_filename(b.dir, "slow-task", NULL);
    g_autofree char *script = g_strdup_printf(
        "#!/bin/sh\nD=%s\n"
        "while [ $1 = digest ] && [ -e $D/hold ]; do echo x >>$D/runs; sleep 0.05; done\n"
        "exec %s \"$@\"\n",
        b.dir, task);
    assert_true(g_file_set_contents_full(slow, script, -1, 0, 0755, NULL));
    o->task_path = g_strdup(slow);
    batch_flag(&b, "hold", true);
    batch_save(&b, "a", NULL);
    save_compressed("/in/a.gz", "one\n");
    T_OK(rig_ctl(&b.g, "x", "resume"));
    T_EVENTUALLY(*batch_peek_runs(&b));
    T_OK(rig_submit(&b.g, "y", "input: /in/z\nmap: @words\n"));
    assert_string_equal(rig_wait(&b.g, "y"), "done");
    batch_flag(&b, "hold", false);
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    rig_end(&b.g);
    g_free((char *)(uintptr_t)task);
}

TEST(a_file_that_expands_without_end_is_read_only_to_the_known_size)
{
    g_autofree char *text = g_strnfill(MIB(64), '\n');
    begin_with_a();
    batch_save(&b, "a", NULL);
    save_members("/in/a.zst", bytes_str(text), 8000); /* 500 GiB */
    batch_flag(&b, "bad-a.zst", true);
    resume("a one\n");
    rig_end(&b.g);
}

static void expect_refusal(void)
{
    batch_resume(&b, "failed");
    assert_true(batch_says(&b, "error", "cannot be compared with the deleted /in/a") &&
                batch_says(&b, "error", "otherwise rename it"));
    assert_false(batch_says(&b, "error", "submit"));
}

TEST(a_deleted_compressed_file_cannot_be_compared_and_the_advice_works)
{
    begin();
    save_compressed("/in/a.gz", "one\n");
    run();
    copy_and_remove("a.gz", "a", "two\n");
    expect_refusal();
    move("a", "a.zst");
    expect_refusal();
    assert_string_equal(rig_read(&b.g, "/www/res/a.gz"), "a.gz one\n");
    move("a.zst", "b");
    resume("a.gz one\nb two\n");
    rig_end(&b.g);
}

TEST(the_old_rules_judge_by_names_and_their_items_have_no_digest)
{
    begin();
    fake_level(b.g.cluster, LEVEL_OLDEST);
    batch_save(&b, "a", "one\n");
    batch_save(&b, "c", "three\n");
    run();
    copy_and_remove("c", "c.gz", "other\n");
    resume("a one\nc.gz other\n");
    fake_level(b.g.cluster, LEVEL_11);
    batch_save(&b, "b", "two\n");
    resume("a one\nb two\nc.gz other\n");
    save_compressed("/in/a.gz", "one\n");
    save_compressed("/in/b.gz", "two\n");
    batch_save(&b, "a", NULL);
    batch_save(&b, "b", NULL);
    expect_refusal();
    batch_save(&b, "a.gz", NULL);
    resume("a one\nb.gz two\nc.gz other\n");
    rig_end(&b.g);
}

TEST(the_old_results_stay_until_the_new_name_has_succeeded)
{
    begin_with_a();
    batch_flag(&b, "bad-b", true);
    batch_flag(&b, "bad-c", true);
    move("a", "b");
    resume("a one\n");
    copy_and_remove("b", "c", "one\n");
    resume("a one\n");
    resume("a one\n");
    move("c", "d");
    resume("d one\n");
    rig_end(&b.g);
}

TEST(a_failed_copy_replaces_nothing_once_it_has_changed)
{
    begin_with_a();
    batch_flag(&b, "bad-b", true);
    copy_and_remove("a", "b", "one\n");
    resume("a one\n");
    batch_flag(&b, "bad-b", false);
    rig_put(&b.g, "/in/b", "two\n");
    resume("a one\nb two\n");
    rig_end(&b.g);
}

TEST(an_original_that_comes_back_is_not_replaced)
{
    begin_with_a();
    const fs_ino in = batch_ino(&b, "/in");
    batch_flag(&b, "bad-b", true);
    batch_save(&b, "b", "one\n");
    batch_save(&b, "c", "kept\n");
    T_OK(volume_rename(b.g.v, in, "a", FS_ROOT, "a", 0, &b.g.who));
    resume("a one\nc kept\n");
    batch_save(&b, "c", NULL);
    T_OK(volume_rename(b.g.v, FS_ROOT, "a", in, "a", 0, &b.g.who));
    batch_flag(&b, "bad-b", false);
    resume("a one\nb one\nc kept\n");
    rig_end(&b.g);
}

TEST(a_copy_that_has_succeeded_before_a_kill_may_be_deleted_too)
{
    begin();
    batch_save(&b, "a", "one\n");
    run_with("mode: local\n", "done");
    copy_and_remove("a", "b", "one\n");
    batch_flag(&b, "hold-z", true);
    T_OK(rig_ctl(&b.g, "x", "resume"));
    T_EVENTUALLY(*batch_peek_runs(&b));
    T_OK(rig_ctl(&b.g, "x", "kill"));
    batch_flag(&b, "hold-z", false);
    batch_save(&b, "b", NULL);
    resume("b one\n");
    rig_end(&b.g);
}

TEST(old_and_new_name_may_write_the_same_file)
{
    begin();
    batch_files(&b, BATCH_ITEMS);
    T_OK(rig_submit(&b.g, "x",
                    "input: /in\neach: file\ntries: 1\nskip-bad: 1\n"
                    "map: read -r t <$1 && [ $t -gt 0 ] && echo $MR_INPUT >$MR_OUT/$t\n"));
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    copy_and_remove("100", "100-same-task", "100\n");
    copy_and_remove("101", "other-task", "101\n");
    batch_resume(&b, "done");
    assert_string_equal(rig_read(&b.g, "/jobs/x/out/100"), "/in/100-same-task\n");
    assert_string_equal(rig_read(&b.g, "/jobs/x/out/101"), "/in/other-task\n");
    assert_string_equal(rig_read(&b.g, "/jobs/x/out/102"), "/in/102\n");
    rig_end(&b.g);
}

TEST(an_incremental_job_follows_its_input_and_so_counts_a_copy_once)
{
    begin();
    batch_save(&b, "a", "one\n");
    run_with("every: 100ms\n", "kept");
    copy_and_remove("a", "b", "one\n");
    T_EVENTUALLY(rig_exists(&b.g, "/www/res/b") && !rig_exists(&b.g, "/www/res/a"));
    batch_expect_output(&b, "b one\n");
    rig_end(&b.g);
}

struct ambush {
    unsigned writes; /* that the coordinator may still make */
    _Atomic bool done, missed;
};

static bool is_in_state(enum job_state state)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state st;
    struct job_record j;
    uint64_t version;
    return state_init(&st, b.g.client, NULL) == 0 &&
           state_job(&st, &a, bytes_str("x"), &j, &version) == 0 && j.state == state;
}

static void kill_later(void *ambush)
{
    struct ambush *x = ambush;
    const struct mr_service *s = b.g.node[1];
    x->missed = is_in_state(JOB_COMMITTING);
    if (!x->missed && ((!is_in_state(JOB_QUEUED) && !is_in_state(JOB_RUNNING)) || x->writes-- > 0))
        fake_before_write_by(s->door->client, s->coord->thread, kill_later, x);
    else
        x->done = x->missed || rig_ctl(&b.g, "x", "kill") == 0;
}

/* A kill leaves the records as the loss of the coordinator does. The deleted file `twin` has the contents of the one that
 * moves, and of one that keeps failing. */
TEST(a_resume_may_be_interrupted_at_any_write)
{
    begin();
    batch_save(&b, "0100", "same\n");
    batch_save(&b, "twin", "same\n");
    batch_save(&b, "y", "same\n");
    batch_flag(&b, "bad-y", true);
    run();
    batch_save(&b, "twin", NULL);
    struct ambush x = {0};
    for (unsigned writes = 0; !x.missed; writes++) {
        g_autofree char *from = g_strdup_printf("0%u", 100 + writes),
                        *to = g_strdup_printf("0%u", 101 + writes),
                        *want = g_strdup_printf("%s same\ntwin same\n", to);
        copy_and_remove(from, to, "same\n");
        x = (struct ambush){writes};
        kill_later(&x);
        T_OK(rig_ctl(&b.g, "x", "resume"));
        T_EVENTUALLY(x.done);
        (void)rig_wait(&b.g, "x");
        resume(want);
    }
    rig_end(&b.g);
}

T_MAIN()
