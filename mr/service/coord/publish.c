/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Outputs become visible. The winners' files are linked as part-NNNNN into the directory `.out-RUN`
 * of the job's directory, which is then renamed to `out`: one transaction makes all outputs
 * visible. Every step may be repeated, by this coordinator or the next.
 */
#include "mr/resume.h"
#include "mr/work_dir.h"
#include "mr/service/coord/incremental.h"
#include "mr/service/coord/spares.h"

#include <errno.h>
#include <stdio.h>
#include "cluster/base/clock.h"

#define FEW_FILES      200
#define FEW_LIST_BYTES KIB(4)

struct volume_caller coord_submitter(const struct job_record *j)
{
    return (struct volume_caller){
        .uid = j->uid,
        .gid = j->gid,
        .umask = job_umask(j),
        .groups = j->groups,
        .n_groups = j->n_groups,
        .capable = job_is_privileged(j),
    };
}

/* --- the amount of work ----------------------------------------------------------------------- */

/* 1, 0 or a negative errno. */
static int is_large(struct volume *v, const struct volume_attr *dir)
{
    struct volume_attr list;
    if (!S_ISDIR(dir->mode) || dir->entries > FEW_FILES)
        return S_ISDIR(dir->mode);
    int no = volume_lookup(v, dir->ino, EXTRA_LIST, &list);
    return no == 0 ? list.size > FEW_LIST_BYTES : no == -ENOENT ? 0 : no;
}

struct sizing {
    struct volume *v;
    unsigned entries;
    int large; /* as of is_large */
};

static bool size_entry(void *sizing, const char *name, fs_ino ino, uint32_t type,
                       uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    struct sizing *s = sizing;
    struct volume_attr dir;
    s->large = ++s->entries > FEW_FILES;
    if (s->large || !S_ISDIR(type) || strcmp(name, "tasks") == 0)
        return !s->large;
    int no = volume_getattr(s->v, ino, &dir);
    s->large = no == 0 ? is_large(s->v, &dir) : no == -ESTALE ? 0 : no;
    return s->large == 0;
}

/* The work directory has the new files. Earlier results count too, because they are checked and removed. */
int coord_has_many_files(struct coord *c, const struct coord_job *j)
{
    const struct volume_caller who = coord_submitter(&j->rec);
    struct sizing s = {c->door->volume};
    struct destination to;
    int no = volume_readdir(s.v, j->rec.dir, 0, false, size_entry, &s);
    if (no == 0)
        no = s.large;
    if (no == 0 && j->spec && j->spec->output &&
        destination_find(s.v, &who, j->spec->output, &c->arena, &to, NULL) == 0)
        no = is_large(s.v, &to.existing);
    return no < 0 ? err_from_errno(-no) : no;
}

/* --- publishing ------------------------------------------------------------------------------- */

/* 0: `out` is there. -ENOENT: it is not. -EAGAIN: a user had made something of this name. It has
 * another one now, and the next turn of the coordinator finds the way free. */
static int find_out(struct coord *c, struct coord_job *j, const struct volume_caller *who)
{
    struct volume *v = c->door->volume;
    struct volume_attr attr;
    int no = volume_lookup(v, j->rec.dir, "out", &attr);
    if (no == 0)
        no = result_is_in(c, j, &attr);
    if (no != 0)
        return MIN(no, 0);
    const char *other = arena_printf(&c->arena, "out.%08x", g_random_int());
    no = volume_rename(v, j->rec.dir, "out", j->rec.dir, other, RENAME_NOREPLACE, who);
    return no == 0 ? -EAGAIN : no;
}

/* 0: `out` is there. -ENOENT: somebody removed the job's directory or the attempts' files. -EAGAIN: see
 * find_out. */
static int make_visible(struct coord *c, struct coord_job *j)
{
    struct volume *v = c->door->volume;
    struct volume_caller who = {
        .uid = j->rec.uid,
        .gid = j->rec.gid,
        .groups = j->rec.groups,
        .n_groups = j->rec.n_groups,
        .umask = 022,
        .capable = true,
    };
    char hidden[HIDDEN_NAME_MAX];
    struct result_tree *tree CLEANUP(result_tree_destroy) = NULL;
    struct volume_attr attr;
    fs_ino dir;
    int no = find_out(c, j, &who);
    if (no != -ENOENT)
        return no;
    hidden_dir_name(hidden, "out", j->rec.epoch);
    const bool first_try = j->spares && volume_lookup(v, j->rec.dir, hidden, &attr) == -ENOENT;
    no = ensure_dir(v, j->rec.dir, hidden, &who, &dir);
    if (no == 0) {
        tree = result_tree_create(dir, false);
        no = result_tree_fill(tree, c, j, &who, 0);
    }
    if (no == 0)
        no = volume_rename(v, j->rec.dir, hidden, j->rec.dir, "out", RENAME_NOREPLACE, &who);
    if (no == 0 && first_try)
        spares_published(j, TARGET_OUT, &tree);
    /* The rename of a coordinator before us may come late, and take the directory from under us. */
    return no == -ENOENT || no == -EEXIST ? find_out(c, j, &who) : no;
}

/* Hours of work are not lost because its place was taken meanwhile. */
static int fail_delivery(struct coord *c, struct coord_job *j, const char *why)
{
    const char *text = arena_printf(&c->arena, "%s\nThe complete result is in /jobs/%.*s/out.", why,
                                    (int)j->name.n, (const char *)j->name.p);
    return incremental_has_result(j) ? incremental_published(c, j, text) : coord_fail(c, j, text);
}

static int check_count(const struct coord_job *j, struct errmsg *msg)
{
    g_autofree struct result_files *files = result_files_of(j);
    if (files->extra <= EXTRA_MAX)
        return 0;
    return errmsg_set(msg, -ERR_CONFIG,
                      "the tasks have written %llu files to MR_OUT, at most %d are allowed",
                      (unsigned long long)files->extra, EXTRA_MAX);
}

int coord_publish(struct coord *c, struct coord_job *j)
{
    struct errmsg msg = {0};
    bool update = incremental_replaces(j);
    int rc = check_count(j, &msg);
    if (rc < 0)
        return incremental_fail(c, j, msg.text);
    int no = coord_publish_skipped(c, j);
    if (no == 0 && !update)
        no = make_visible(c, j);
    if (no == -ENOENT || no == -ESTALE || no == -ENOTDIR)
        return coord_fail(c, j,
                          "publishing the outputs: the job's directory or its files were "
                          "removed while it ran");
    if (no == -EBADMSG)
        return incremental_fail(c, j, j->defect);
    if (no == -EDQUOT)
        return incremental_fail(c, j, "publishing the outputs: Disk quota exceeded");
    rc = no < 0 ? err_from_errno(-no) : update ? incremental_replace_out(c, j, &msg) : 0;
    if (rc == -ERR_CONFIG) /* the last result has stayed */
        return incremental_fail(c, j, msg.text);
    if (rc == 0 && j->spec->output)
        rc = coord_publish_destination(c, j, &msg);
    if (rc == -ERR_CONFIG)
        return fail_delivery(c, j, msg.text);
    if (rc < 0)
        return rc;
    if (j->spec->incremental) {
        rc = incremental_published(c, j, NULL);
        if (rc == 0)
            coord_untag_destination(c, j);
        return rc;
    }
    if (spec_is_resumable(j->spec) && coord_skipped(j)) /* Its work directory stays. */
        incremental_cleanup(c, j);
    j->rec.state = JOB_DONE;
    j->rec.ended_ns = clock_wall_ns();
    rc = coord_store(c, j);
    if (rc == 0)
        service_log(c->s, LOG_INFO, "job done name=%.*s", (int)j->name.n, (const char *)j->name.p);
    return rc;
}
