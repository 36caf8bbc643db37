/* SPDX-License-Identifier: Apache-2.0 */
/* A result gets what its submitter's own files get at the destination, and changes no setting there. */
#include "mr/job_acl.h"
#include "mr/service/coord/result_dir.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <string.h>

#define TEAM 2000 /* the submitter is no member */
#define SPEC                                                                                       \
    "input: /in\nsplit: file\noutput: /data/res\noverwrite: yes\n"                                 \
    "map: cat; cd $MR_OUT; mkdir sub; echo x >sub/$MR_TASK; chmod +x sub/$MR_TASK\n"

static const struct volume_caller root = {.capable = true};

static struct volume_attr attr_at(struct rig *g, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    return a;
}

static void set_head(struct rig *g, const char *path, uint32_t uid, uint32_t gid, uint32_t mode)
{
    struct volume_attr a = {.uid = uid, .gid = gid, .mode = mode};
    T_OK(volume_setattr(g->v, attr_at(g, path).ino, &root, VOLUME_UID | VOLUME_GID | VOLUME_MODE,
                        &a, &a));
}

static void set_text(struct rig *g, const char *path, const char *xattr, const char *text)
{
    T_OK(volume_setxattr(g->v, attr_at(g, path).ino, xattr, text, strlen(text), 0, &root));
}

static void let_team_write(struct rig *g, const char *path, const char *xattr)
{
    const struct acl acl = {5,
                            {{ACL_USER_OBJ, 7, UINT32_MAX},
                             {ACL_GROUP_OBJ, 7, UINT32_MAX},
                             {ACL_GROUP, 7, TEAM},
                             {ACL_MASK, 7, UINT32_MAX},
                             {ACL_OTHER, 0, UINT32_MAX}}};
    uint8_t value[ACL_XATTR_MAX];
    T_OK(volume_setxattr(g->v, attr_at(g, path).ino, xattr, value, acl_to_xattr(&acl, value), 0,
                         &root));
}

/* The owner, the mode and the attributes that are settings. */
static char *describe(struct rig *g, const char *path)
{
    static const char *const xattrs[] = {ACL_XATTR_ACCESS, ACL_XATTR_DEFAULT, "user.note",
                                         "raftfs.quota.bytes"};
    const struct volume_attr a = attr_at(g, path);
    GString *s = g_string_new(NULL);
    g_string_printf(s, "%u:%u %o", a.uid, a.gid, a.mode);
    for (size_t i = 0; i < ARRAY_LEN(xattrs); i++) {
        uint8_t value[ACL_XATTR_MAX];
        int64_t n = volume_getxattr(g->v, a.ino, xattrs[i], value, sizeof value);
        g_string_append_printf(s, " %s=", xattrs[i]);
        for (int64_t k = 0; k < n; k++)
            g_string_append_printf(s, "%02x", value[k]);
    }
    return g_string_free(s, FALSE);
}

static void expect_described(struct rig *g, const char *path, const char *want)
{
    g_autofree char *got = describe(g, path);
    if (strcmp(got, want) != 0)
        fail_msg("%s is %s, not %s", path, got, want);
}

/* Compares it with what the submitter creates beside it. */
static void expect_as_created(struct rig *g, const char *path, uint32_t mode)
{
    g_autofree char *dir = g_path_get_dirname(path), *own = g_strconcat(dir, "/own", NULL);
    const fs_ino parent = attr_at(g, dir).ino;
    struct volume_attr a;
    T_OK(volume_mknod(g->v, parent, "own", &g->who, mode, 0, NULL, &a));
    g_autofree char *want = describe(g, own);
    T_OK((S_ISDIR(mode) ? volume_rmdir : volume_unlink)(g->v, parent, "own", &g->who));
    expect_described(g, path, want);
}

static void expect_contents_as_created(struct rig *g)
{
    T_EVENTUALLY(volume_getxattr(g->v, attr_at(g, "/data/res").ino, RESULT_TAG_XATTR, NULL, 0) ==
                 -ENODATA);
    expect_as_created(g, "/data/res/part-00000", S_IFREG | 0666);
    expect_as_created(g, "/data/res/sub", S_IFDIR | 0777);
    expect_as_created(g, "/data/res/sub/m-00000", S_IFREG | 0777);
    const struct volume_attr out = attr_at(g, "/jobs/x/out/part-00000");
    assert_true(out.mode == (S_IFREG | 0644) && out.gid == g->who.gid && !out.has_acl);
}

static void begin(struct rig *g)
{
    rig_begin(g, 1);
    rig_mkdir(g, "/data");
    rig_mkdir(g, "/in");
    rig_put(g, "/in/a", "ant\n");
}

static void run(struct rig *g, const char *spec, const char *end)
{
    T_OK(rig_submit(g, "x", spec));
    if (strcmp(rig_wait(g, "x"), end) != 0)
        fail_msg("%s", rig_cat(g, "x", "error"));
}

/* Returns when the coordinator has finished it. */
static void update(struct rig *g)
{
    rig_put(g, "/in/b", "bee\n");
    T_EVENTUALLY(strstr(rig_cat(g, "x", "status"), "updates   1"));
    assert_string_equal(rig_read(g, "/data/res/part-00001"), "bee\n");
}

enum { SETGID = 1, DEFAULT_ACL = 2, QUOTA = 4, ALL_SETTINGS = 7 };

static void configure(struct rig *g, const char *dir, unsigned settings)
{
    set_head(g, dir, g->who.uid, TEAM, settings & SETGID ? 02775 : 0775);
    if (settings & DEFAULT_ACL)
        let_team_write(g, dir, ACL_XATTR_DEFAULT);
    if (settings & QUOTA)
        set_text(g, dir, "raftfs.quota.bytes", "1M");
}

TEST(a_result_gets_what_new_files_get_from_the_parent_and_the_umask)
{
    static const uint32_t umasks[] = {022, 002, 077};
    for (unsigned i = 0; i < (ALL_SETTINGS + 1) * ARRAY_LEN(umasks); i++) {
        struct rig g;
        begin(&g);
        configure(&g, "/data", i & ALL_SETTINGS);
        g.who.umask = umasks[i / (ALL_SETTINGS + 1)];
        run(&g, SPEC, "done");
        expect_as_created(&g, "/data/res", S_IFDIR | 0777);
        expect_contents_as_created(&g);
        assert_int_equal(attr_at(&g, "/data/res/part-00000").nlink > 1, i == 0);
        rig_end(&g);
    }
}

TEST(a_directory_that_is_filled_and_updated_keeps_its_settings_and_passes_them_on)
{
    for (unsigned settings = 0; settings <= ALL_SETTINGS; settings++) {
        struct rig g;
        begin(&g);
        rig_mkdir(&g, "/data/res");
        configure(&g, "/data/res", settings);
        let_team_write(&g, "/data/res", ACL_XATTR_ACCESS);
        set_text(&g, "/data/res", "user.note", "ours");
        g_autofree char *before = describe(&g, "/data/res");
        run(&g, SPEC "every: 100ms\n", "kept");
        const fs_ino unchanged = attr_at(&g, "/data/res/part-00000").ino;
        update(&g);
        expect_described(&g, "/data/res", before);
        expect_contents_as_created(&g);
        if (!(settings & QUOTA)) /* the two directories have different quota numbers */
            assert_int_equal(attr_at(&g, "/data/res/part-00000").ino, unchanged);
        assert_string_equal(rig_read(&g, "/jobs/x/replaced/part-00000"), "ant\n");
        assert_int_equal(attr_at(&g, "/data").entries, 1);
        rig_end(&g);
    }
}

TEST(a_directory_of_another_user_keeps_its_owner_and_inherits_nothing_anew)
{
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/data/res");
    set_head(&g, "/data/res", g.who.uid + 1, g.who.gid, 0770);
    configure(&g, "/data", SETGID | DEFAULT_ACL);
    g_autofree char *before = describe(&g, "/data/res");
    run(&g, SPEC, "done");
    expect_described(&g, "/data/res", before);
    expect_contents_as_created(&g);
    rig_end(&g);
}

TEST(an_update_keeps_the_mode_of_out)
{
    struct rig g;
    begin(&g);
    run(&g, SPEC "every: 100ms\n", "kept");
    set_head(&g, "/jobs/x/out", g.who.uid, g.who.gid, 0700);
    update(&g);
    assert_int_equal(attr_at(&g, "/jobs/x/out").mode, S_IFDIR | 0700);
    rig_end(&g);
}

TEST(a_result_must_fit_the_quota_of_the_directory_that_it_replaces)
{
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/data/res");
    set_text(&g, "/data/res", "raftfs.quota.files", "2");
    run(&g, SPEC, "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "output: /data/res: Disk quota exceeded");
    assert_int_equal(attr_at(&g, "/data").entries, 1);
    rig_end(&g);
}

TEST(a_result_that_is_replaced_in_a_closed_directory_stays_closed)
{
    const struct volume_caller stranger = {.uid = 3000, .gid = 3000};
    struct volume_attr a;
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/data/res");
    rig_put(&g, "/data/res/part-00000", "secret\n");
    set_head(&g, "/data", g.who.uid, g.who.gid, 0700);
    run(&g, SPEC, "done");
    assert_string_equal(rig_read(&g, "/jobs/x/replaced/part-00000"), "secret\n");
    assert_int_equal(volume_resolve(g.v, &stranger, "/jobs/x/replaced/part-00000", false, &a),
                     -EACCES);
    rig_end(&g);
}

T_MAIN()
