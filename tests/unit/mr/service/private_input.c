/* SPDX-License-Identifier: Apache-2.0 */
/* A job shows other users nothing that they could not read themselves. */
#include "mr/input_privacy.h"
#include "mr/job_acl.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <unistd.h>

#define COUNT "reduce: @count\n"

static const struct volume_caller other_user = {.uid = 4003, .gid = 4003};
static const struct volume_caller reader = {.uid = 4004, .gid = 4004};

static struct volume_attr attr_at(struct rig *g, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    return a;
}

static void set_mode(struct rig *g, const char *path, uint32_t mode)
{
    struct volume_attr a = {.mode = mode};
    T_OK(volume_setattr(g->v, attr_at(g, path).ino, &g->who, VOLUME_MODE, &a, &a));
}

/* Of a file that all can read: gives one user these rights instead. */
static void name_user(struct rig *g, const char *path, uint32_t uid, uint16_t rights)
{
    const struct volume_attr a = attr_at(g, path);
    const uint16_t all = a.mode & S_IRWXO;
    const struct acl acl = {5,
                            {{ACL_USER_OBJ, all | W_OK},
                             {ACL_USER, rights, uid},
                             {ACL_GROUP_OBJ, all},
                             {ACL_MASK, all},
                             {ACL_OTHER, all}}};
    uint8_t value[ACL_XATTR_MAX];
    T_OK(volume_setxattr(g->v, a.ino, ACL_XATTR_ACCESS, value, acl_to_xattr(&acl, value), 0,
                         &g->who));
}

static bool can_read(struct rig *g, const struct volume_caller *who, const char *path)
{
    struct volume_attr a;
    const int no = volume_resolve(g->v, who, path, false, &a);
    assert_true(no == 0 || no == -EACCES);
    return no == 0 && volume_access(g->v, &a, who, R_OK) == 0;
}

static void begin(struct rig *g)
{
    rig_begin(g, 1);
    rig_mkdir(g, "/in");
    rig_put(g, "/in/a", "open\n");
    rig_mkdir(g, "/home");
    rig_put(g, "/home/notes", "secret\n");
    set_mode(g, "/home", 0700);
}

static bool runs_in_private(struct rig *g, const char *spec)
{
    T_OK(rig_submit(g, "x", spec));
    assert_string_equal(rig_wait(g, "x"), "done");
    const bool hidden = !can_read(g, &other_user, "/jobs/x/out/part-00000");
    assert_int_equal(job_acl_is_private(g->v, attr_at(g, "/jobs/x").ino), hidden);
    assert_true(can_read(g, &g->who, "/jobs/x/out/part-00000"));
    return hidden;
}

TEST(a_job_is_private_if_some_user_cannot_read_an_input_or_reach_it)
{
    struct rig g;
    begin(&g);
    assert_false(runs_in_private(&g, "input: /in\n" COUNT));
    assert_true(runs_in_private(&g, "input: /in /home/notes\n" COUNT));
    set_mode(&g, "/in/a", 0640);
    assert_true(runs_in_private(&g, "input: /in\n" COUNT));
    set_mode(&g, "/in/a", 0604);
    assert_true(runs_in_private(&g, "input: /in\n" COUNT));
    rig_end(&g);
}

TEST(names_that_others_cannot_list_are_private)
{
    struct rig g;
    begin(&g);
    set_mode(&g, "/in", 0711);
    assert_false(runs_in_private(&g, "input: /in/a\n" COUNT));
    assert_true(runs_in_private(&g, "input: /in/*\n" COUNT));
    rig_end(&g);
}

TEST(a_root_that_is_closed_to_others_leaves_jobs_open_to_its_group)
{
    struct rig g;
    struct input_privacy p CLEANUP(input_privacy_finish) = {0};
    const struct glob_observer o = input_privacy_observer(&p);
    begin(&g);
    struct volume_location top = {attr_at(&g, "/")};
    top.attr.mode = S_IFDIR | 0750;
    o.needs(o.ctx, &top, R_OK | X_OK);
    assert_false(p.closed);
    rig_end(&g);
}

TEST(the_directories_that_a_link_leads_through_count)
{
    struct rig g;
    struct volume_attr a;
    begin(&g);
    T_OK(volume_mknod(g.v, FS_ROOT, "open", &g.who, S_IFLNK, 0, "in/a", &a));
    T_OK(volume_mknod(g.v, FS_ROOT, "closed", &g.who, S_IFLNK, 0, "home/notes", &a));
    assert_false(runs_in_private(&g, "input: /open\n" COUNT));
    assert_true(runs_in_private(&g, "input: /closed\n" COUNT));
    rig_end(&g);
}

TEST(an_acl_counts_only_if_it_denies)
{
    static const char *const paths[] = {"/in/a", "/in"};
    struct rig g;
    begin(&g);
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        name_user(&g, paths[i], reader.uid, 0);
        assert_true(runs_in_private(&g, "input: /in/a\n" COUNT));
        name_user(&g, paths[i], reader.uid, R_OK | X_OK);
        assert_false(runs_in_private(&g, "input: /in/a\n" COUNT));
    }
    rig_end(&g);
}

TEST(an_input_with_more_acls_than_are_read_counts_as_closed)
{
    struct rig g;
    begin(&g);
    struct input_privacy p CLEANUP(input_privacy_finish) = {g.v};
    const struct glob_observer o = input_privacy_observer(&p);
    for (unsigned i = 0; i <= PRIVACY_ACLS_MAX; i++) {
        g_autofree char *path = g_strdup_printf("/in/%u", i);
        rig_put(&g, path, "");
        name_user(&g, path, reader.uid, R_OK);
        o.needs(o.ctx, &(struct volume_location){attr_at(&g, path)}, R_OK);
        assert_int_equal(p.closed, i == PRIVACY_ACLS_MAX);
    }
    rig_end(&g);
}

TEST(side_inputs_of_any_stage_count_and_so_do_files_that_a_command_names)
{
    struct rig g;
    begin(&g);
    assert_false(runs_in_private(&g, "input: /in\nfiles: /in/a\nmap: cat a # /home/none\n"));
    assert_true(runs_in_private(&g, "input: /in\nfiles: /home/notes\nmap: cat notes\n"));
    assert_true(
        runs_in_private(&g, "input: /in\nmap: cat\nthen:\nfiles: /home/notes\nmap: cat notes\n"));
    assert_true(runs_in_private(&g, "input: /in\nmap: cat /mnt/kv/home/notes || true\n"));
    rig_end(&g);
}

TEST(a_path_in_env_counts)
{
    struct rig g;
    begin(&g);
    assert_false(runs_in_private(&g, "input: /in\nenv: F=/mnt/kv/in/a\nmap: cat\n"));
    assert_true(runs_in_private(&g, "input: /in\nenv: F=/mnt/kv/home/notes\nmap: cat\n"));
    assert_true(runs_in_private(&g, "input: /in\nenv: F=/mnt/our kv/home/notes\nmap: cat\n"));
    assert_true(runs_in_private(&g, "input: /in\nenv: F=-f='/mnt/kv/home/notes'\nmap: cat\n"));
    rig_end(&g);
}

TEST(a_command_may_read_anything_in_a_directory_that_it_names_through_a_mount)
{
    struct rig g;
    begin(&g);
    assert_true(runs_in_private(&g, "input: /in\nmap: echo /mnt/kv/in\n"));
    assert_true(runs_in_private(&g, "input: /in\nmap: echo /mnt/kv/in/*.txt\n"));
    assert_true(runs_in_private(&g, "input: /in\nmap: echo \"/mnt/kv/in/$MR_TASK\"\n"));
    assert_false(runs_in_private(&g, "input: /in\nmap: echo /in /open/ / /usr/*\n"));
    rig_end(&g);
}

TEST(a_directory_of_the_system_is_not_taken_for_one_of_the_cluster)
{
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/bin");
    rig_mkdir(&g, "/tmp");
    assert_false(runs_in_private(&g, "input: /in\nmap: sort -T /var/tmp\n"));
    assert_false(runs_in_private(
        &g, "input: /in\nenv: PATH=/usr/local/bin:/usr/lib/go/bin:/usr/bin:/bin\nmap: cat\n"));
    assert_false(runs_in_private(&g, "input: /in\nmap: PATH='/usr/bin:/usr/local/bin:/bin' cat\n"));
    assert_true(runs_in_private(&g, "input: /in\nmap: echo /var/lib/kv/bin\n"));
    assert_true(runs_in_private(&g, "input: /in\nmap: echo /usr/local/home/notes\n"));
    assert_true(runs_in_private(&g, "input: /in\nmap: echo /usr/local/in/*\n"));
    rig_end(&g);
}

TEST(each_path_of_a_list_counts)
{
    struct rig g;
    begin(&g);
    assert_true(runs_in_private(&g, "input: /in\nenv: F=/mnt/kv/home/notes:/none\nmap: cat\n"));
    assert_true(runs_in_private(&g, "input: /in\nenv: F=/none:/mnt/kv/in\nmap: cat\n"));
    assert_true(runs_in_private(&g, "input: /in\nenv: F=.:/mnt/kv/in\nmap: cat\n"));
    assert_true(runs_in_private(&g, "input: /in\nmap: F=\"$F:/mnt/kv/in\" cat\n"));
    rig_mkdir(&g, "/my docs");
    assert_true(runs_in_private(&g, "input: /in\nenv: F=/mnt/kv/my docs:/none\nmap: cat\n"));
    assert_true(runs_in_private(&g, "input: /in\nmap: echo --in=a,/mnt/kv/home/notes,b\n"));
    assert_false(runs_in_private(&g, "input: /in\nmap: echo http://host/in\n"));
    rig_end(&g);
}

TEST(a_path_counts_although_it_is_only_a_part_of_a_word)
{
    static const char *const forms[] = {
        "'open(\"%s\", \"r\")'",
        "\"load([r'%s'])\"",
        "'{ getline <\"%s\"}'",
        "`echo %s`",
        "-f%s",
        "@%s",
        "file://%s",
    };
    struct rig g;
    begin(&g);
    for (size_t i = 0; i < 2 * ARRAY_LEN(forms); i++) {
        const bool closed = i % 2;
        g_autoptr(GString) spec = g_string_new("input: /in\nmap: echo ");
        g_string_append_printf(spec, "%s\n", forms[i / 2]);
        g_string_replace(spec, "%s", closed ? "/mnt/kv/home/notes" : "/mnt/kv/in/a", 1);
        if (runs_in_private(&g, spec->str) != closed)
            fail_msg("%s", spec->str);
    }
    assert_false(runs_in_private(&g, "input: /in\nmap: echo \"/mnt/kv/in\"/a\n"));
    rig_end(&g);
}

TEST(a_job_that_reads_a_private_result_is_private_before_it_starts)
{
    struct rig g;
    begin(&g);
    rig_lead(&g, 0);
    T_OK(rig_submit(&g, "first", "input: /home/notes\nmap: cat\n"));
    T_OK(rig_submit(&g, "x", "after: first\ninput: /jobs/first/out\nmap: tee /dev/stderr\n"));
    assert_false(can_read(&g, &other_user, "/jobs/first/spec"));
    assert_true(can_read(&g, &other_user, "/jobs/x/spec"));
    rig_lead(&g, 1);
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "secret\n");
    assert_false(can_read(&g, &other_user, "/jobs/x/spec"));
    assert_false(can_read(&g, &other_user, "/jobs/x/out/part-00000"));
    assert_false(can_read(&g, &other_user, "/jobs/x/tasks/m-00000/1/stderr"));
    rig_end(&g);
}

TEST(the_error_of_a_later_listing_is_private_if_it_names_a_private_file)
{
    struct rig g;
    begin(&g);
    rig_lead(&g, 0);
    T_OK(rig_submit(&g, "first", "input: /in\nmap: cat\n"));
    T_OK(rig_submit(&g, "x", "after: first\ninput: /home/note\nmap: cat\n"));
    rig_lead(&g, 1);
    assert_string_equal(rig_wait(&g, "x"), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "there is /home/notes");
    assert_int_equal(job_acl_is_private(g.v, attr_at(&g, "/jobs/x").ino), 1);
    rig_end(&g);
}

static void add_private_file(struct rig *g, const char *name)
{
    rig_put(g, "/new", "secret\n");
    set_mode(g, "/new", 0600);
    T_OK(volume_rename(g->v, FS_ROOT, "new", attr_at(g, "/in").ino, name, 0, &g->who));
}

TEST(an_update_closes_the_job_but_not_its_output_or_for_those_whom_its_acl_names)
{
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/www");
    rig_put(&g, "/jobs/x.job", "");
    name_user(&g, "/jobs/x.job", reader.uid, R_OK);
    T_OK(rig_submit(&g, "x",
                    "input: /in\neach: file\nmap: echo log >&2; cp \"$1\" \"$2\"\n"
                    "every: 100ms\noutput: /www/out\n"));
    assert_string_equal(rig_wait(&g, "x"), "kept");
    assert_true(can_read(&g, &other_user, "/jobs/x/out/a"));
    const struct volume_attr entered = attr_at(&g, "/jobs/x/tasks/m-00000");
    for (char name[] = "b"; *name <= 'd'; ++*name) { /* the third one could reuse a directory */
        g_autofree char *own = g_strconcat("/jobs/x/out/", name, NULL);
        g_autofree char *published = g_strconcat("/www/out/", name, NULL);
        add_private_file(&g, name);
        T_EVENTUALLY(rig_exists(&g, own) && rig_exists(&g, published));
        assert_false(can_read(&g, &other_user, own));
        assert_true(can_read(&g, &reader, own));
        assert_true(can_read(&g, &other_user, published));
    }
    struct volume_attr now;
    if (volume_getattr(g.v, entered.ino, &now) == 0 && now.nlink)
        assert_int_equal(volume_access(g.v, &now, &other_user, X_OK), -EACCES);
    rig_end(&g);
}

TEST(a_resume_closes_the_job_and_its_history_stays_closed)
{
    struct rig g;
    begin(&g);
    rig_put(&g, "/in/bad", "");
    T_OK(rig_submit(&g, "x",
                    "input: /in\neach: file\nmap: grep . \"$1\" >\"$2\"\nskip-bad: 1\ntries: 1\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_true(can_read(&g, &other_user, "/jobs/x/skipped"));
    add_private_file(&g, "b");
    T_OK(rig_ctl(&g, "x", "resume"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_false(can_read(&g, &other_user, "/jobs/x/out/b"));
    assert_false(can_read(&g, &other_user, "/jobs/x/skipped"));
    assert_false(runs_in_private(&g, "input: /in/a\n" COUNT));
    assert_false(can_read(&g, &other_user, "/jobs/.history/x.1/out/b"));
    assert_false(can_read(&g, &other_user, "/jobs/.history/x.1/plan"));
    rig_end(&g);
}

T_MAIN(T(a_job_is_private_if_some_user_cannot_read_an_input_or_reach_it),
       T(names_that_others_cannot_list_are_private),
       T(a_root_that_is_closed_to_others_leaves_jobs_open_to_its_group),
       T(the_directories_that_a_link_leads_through_count), T(an_acl_counts_only_if_it_denies),
       T(an_input_with_more_acls_than_are_read_counts_as_closed),
       T(side_inputs_of_any_stage_count_and_so_do_files_that_a_command_names),
       T(a_path_in_env_counts),
       T(a_command_may_read_anything_in_a_directory_that_it_names_through_a_mount),
       T(a_directory_of_the_system_is_not_taken_for_one_of_the_cluster),
       T(each_path_of_a_list_counts), T(a_path_counts_although_it_is_only_a_part_of_a_word),
       T(a_job_that_reads_a_private_result_is_private_before_it_starts),
       T(the_error_of_a_later_listing_is_private_if_it_names_a_private_file),
       T(an_update_closes_the_job_but_not_its_output_or_for_those_whom_its_acl_names),
       T(a_resume_closes_the_job_and_its_history_stays_closed))
