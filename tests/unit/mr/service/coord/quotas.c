/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs whose results, or whose own directories, lie under a quota. */
#include "tests/unit/mr/rig.h"

#include <string.h>
#include "fs/quota/quota_impl.h"

#define LARGE (MIB(3) + 100) /* enough to be cloned */

static struct volume_attr attr_at(struct rig *g, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    return a;
}

static struct inode row_at(struct rig *g, const char *path)
{
    struct inode n;
    T_OK(inode_read(g->v, attr_at(g, path).ino, NULL, &n));
    return n;
}

/* Returns when the tree is counted. */
static void limit(struct rig *g, const char *dir, const char *xattr, uint64_t value)
{
    const struct volume_caller root = {.capable = true};
    g_autofree char *text = g_strdup_printf("%llu", (unsigned long long)value);
    T_OK(volume_setxattr(g->v, attr_at(g, dir).ino, xattr, text, strlen(text), 0, &root));
    T_EVENTUALLY(!(row_at(g, dir).flags & INODE_QUOTA_PENDING));
}

static struct quota_usage used_by(struct rig *g, const char *dir)
{
    struct quota_record r;
    struct quota_usage used;
    T_OK(account_read(g->v, row_at(g, dir).quota, &r, &used));
    return used;
}

static bool count_name(void *n, const char *name UNUSED, fs_ino ino UNUSED, uint32_t type UNUSED,
                       uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    ++*(unsigned *)n;
    return true;
}

static unsigned entries(struct rig *g, const char *dir)
{
    unsigned n = 0;
    T_OK(volume_readdir(g->v, attr_at(g, dir).ino, 0, false, count_name, &n));
    return n;
}

static bool has(struct rig *g, const char *path, const char *want)
{
    const char *got = rig_read(g, path);
    return got && strcmp(got, want) == 0;
}

static void expect_exceeded(struct rig *g, const char *name)
{
    assert_string_equal(rig_wait(g, name), "failed");
    T_CONTAINS(rig_cat(g, name, "error"), "Disk quota exceeded");
}

/* --- results ---------------------------------------------------------------------------------- */

/* Runs the job `large`, whose one part equals /large, with the output /ann/res. */
static void submit_large(struct rig *g, uint64_t bytes_limit)
{
    g_autoptr(GString) text = g_string_new(NULL);
    for (unsigned i = 0; text->len < LARGE; i++)
        g_string_append_printf(text, "%0999u\n", i);
    rig_begin(g, 1);
    rig_mkdir(g, "/ann");
    limit(g, "/ann", "raftfs.quota.bytes", bytes_limit);
    rig_put(g, "/large", text->str);
    T_OK(rig_submit(g, "large", "input: /large\nmap: cat\noutput: /ann/res\n"));
}

TEST(a_large_result_is_cloned_to_another_quota_and_counts_there)
{
    struct rig g;
    submit_large(&g, MIB(4));
    assert_string_equal(rig_wait(&g, "large"), "done");
    assert_true(has(&g, "/ann/res/part-00000", rig_read(&g, "/large")));
    const struct inode part = row_at(&g, "/jobs/large/out/part-00000");
    const struct inode copy = row_at(&g, "/ann/res/part-00000");
    assert_int_not_equal(copy.ino, part.ino);
    assert_int_equal(copy.place, inode_content(&part).place); /* as only a clone has */
    assert_int_equal(used_by(&g, "/ann").bytes, quota_bytes(part.size));
    rig_end(&g);
}

TEST(a_large_result_that_does_not_fit_stays_in_out_and_leaves_nothing_behind)
{
    struct rig g;
    submit_large(&g, MIB(2));
    expect_exceeded(&g, "large");
    assert_true(has(&g, "/jobs/large/out/part-00000", rig_read(&g, "/large")));
    assert_int_equal(entries(&g, "/ann"), 0);
    assert_int_equal(used_by(&g, "/ann").bytes, 0);
    rig_end(&g);
}

/* The count gives the parts in /jobs the new quota too, for they are hard links. */
TEST(updates_go_on_when_a_quota_is_set_on_their_output)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_mkdir(&g, "/ann");
    rig_put(&g, "/in/a", "ant\n");
    T_OK(rig_submit(&g, "kept",
                    "input: /in\nsplit: file\nmap: cat\nevery: 100ms\noutput: /ann/res\n"));
    assert_string_equal(rig_wait(&g, "kept"), "kept");
    limit(&g, "/ann", "raftfs.quota.bytes", MIB(1));
    rig_put(&g, "/in/b", "bee\n");
    T_EVENTUALLY(has(&g, "/ann/res/part-00001", "bee\n"));
    assert_true(has(&g, "/ann/res/part-00000", "ant\n"));
    assert_int_equal(row_at(&g, "/jobs/kept/out/part-00000").quota, 0);
    rig_end(&g);
}

/* --- /jobs ------------------------------------------------------------------------------------ */

TEST(a_job_ends_at_whichever_of_its_files_the_quota_of_jobs_is_full)
{
    const char *end = "failed";
    for (unsigned files = 3; strcmp(end, "done") != 0; files++) { /* 3: for the submission */
        struct rig g;
        assert_in_range(files, 3, 20);
        rig_begin(&g, 1);
        rig_put(&g, "/in", "ant\n");
        limit(&g, "/jobs", "raftfs.quota.files", 0);
        limit(&g, "/jobs", "raftfs.quota.files", used_by(&g, "/jobs").files + files);
        T_OK(rig_submit(&g, "small", "input: /in\nmap: cat\ntries: 1\n"));
        T_EVENTUALLY(rig_exists(&g, "/jobs/small/out") ||
                     strstr(rig_cat(&g, "small", "status"), "state     failed"));
        end = rig_exists(&g, "/jobs/small/out") ? "done" : "failed";
        if (strcmp(end, "failed") == 0)
            expect_exceeded(&g, "small");
        rig_end(&g);
    }
}

#define SAVED_FILES 100

/* Leaves the failed job x, whose saved work fills the quota of /jobs. */
static void fill_with_saved_work(struct rig *g)
{
    rig_begin(g, 1);
    rig_put(g, "/in", "good\nbad\n");
    T_OK(rig_submit(
        g, "x",
        "input: /in\neach: line\ntries: 1\nmode: local\n"
        "map: [ $1 = good ] && cd $MR_OUT && touch $(seq " G_STRINGIFY(SAVED_FILES) ")\n"));
    assert_string_equal(rig_wait(g, "x"), "failed");
    limit(g, "/jobs", "raftfs.quota.files", 0);
    limit(g, "/jobs", "raftfs.quota.files", used_by(g, "/jobs").files + 1);
}

TEST(a_batch_whose_saved_work_fills_the_quota_can_be_submitted_again)
{
    struct rig g;
    fill_with_saved_work(&g);
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

/* The nodes that run the new job cannot know that the submitter is still reclaiming. */
TEST(saved_work_has_left_half_of_the_quota_free_when_its_job_is_submitted_again)
{
    struct rig g;
    fill_with_saved_work(&g);
    rig_lead(&g, 0);
    const uint64_t before = used_by(&g, "/jobs").files;
    assert_true(before > SAVED_FILES);
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    const uint64_t own_files_max = 10; /* of the new run, and the texts of the old one */
    assert_in_range(used_by(&g, "/jobs").files, 0, before / 2 + own_files_max);
    rig_end(&g);
}

T_MAIN()
