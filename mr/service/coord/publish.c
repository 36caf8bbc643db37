/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Outputs become visible. The winners' files are linked as part-NNNNN into the directory `.out-RUN`
 * of the job's directory, which is then renamed to `out`: one transaction makes all outputs
 * visible. Every step may be repeated, by this coordinator or the next.
 */
#include "mr/parallel.h"
#include "mr/work_dir.h"
#include "mr/service/coord/incremental.h"

#include <errno.h>
#include <stdio.h>
#include "cluster/base/clock.h"
#include "fs/link.h"

void coord_part_name(const struct coord_job *j, uint32_t i, char name[PART_NAME_MAX])
{
    g_snprintf(name, PART_NAME_MAX, "part-%05u%s", i, compression_suffix(j->spec->out_compression));
}

/* The tasks whose outputs are the parts. */
static const struct state_task *parts_of(const struct coord_job *j, uint32_t *ret_n)
{
    uint32_t first = job_has_ranking(j->spec, &j->rec) ? job_partitions(j->spec, &j->rec) : 0;
    *ret_n = j->rec.reduces ? j->rec.reduces - first : j->rec.maps;
    return j->rec.reduces ? j->reduces + first : j->maps;
}

struct linking {
    struct volume *volume;
    const struct coord_job *job;
    const struct state_task *parts;
    fs_ino dir;
    const struct volume_caller *who;
};

static int link_part(void *linking, size_t i)
{
    const struct linking *l = linking;
    struct volume_attr attr;
    char name[PART_NAME_MAX];
    coord_part_name(l->job, (uint32_t)i, name);
    fs_ino part = l->parts[i].rec.out_ino;
    int no = volume_link_within_quota(l->volume, part, l->dir, name, l->who, &attr);
    return no == -EEXIST ? 0 : no;
}

int coord_link_parts(struct coord *c, const struct coord_job *j, fs_ino dir,
                     const struct volume_caller *who)
{
    uint32_t n;
    struct linking l = {c->door->volume, j, parts_of(j, &n), dir, who};
    int no = parallel_each(n, link_part, &l);
    return no < 0 ? no : coord_link_extra(c, j, dir, who);
}

int coord_has_parts(struct coord *c, const struct coord_job *j, const struct volume_attr *dir)
{
    uint32_t n;
    const struct state_task *first = parts_of(j, &n);
    bool empty = !n;
    struct volume_attr part;
    char name[PART_NAME_MAX];
    if (!dir->ino || !S_ISDIR(dir->mode))
        return 0;
    coord_part_name(j, 0, name);
    int no = volume_lookup(c->door->volume, dir->ino, name, &part);
    if (no == -ENOENT)
        return empty;
    return no < 0 ? no : !empty && part.ino == first->rec.out_ino;
}

/* 0: `out` is there. -ENOENT: it is not. -EAGAIN: a user had made something of this name. It has
 * another one now, and the next turn of the coordinator finds the way free. */
static int find_out(struct coord *c, struct coord_job *j, const struct volume_caller *who)
{
    struct volume *v = c->door->volume;
    struct volume_attr attr;
    int no = volume_lookup(v, j->rec.dir, "out", &attr);
    if (no == 0)
        no = coord_has_parts(c, j, &attr);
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
    fs_ino dir;
    int no = find_out(c, j, &who);
    if (no != -ENOENT)
        return no;
    hidden_dir_name(hidden, "out", j->rec.epoch);
    no = ensure_dir(v, j->rec.dir, hidden, &who, &dir);
    if (no == 0)
        no = coord_link_parts(c, j, dir, &who);
    if (no == 0)
        no = volume_rename(v, j->rec.dir, hidden, j->rec.dir, "out", RENAME_NOREPLACE, &who);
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

int coord_publish(struct coord *c, struct coord_job *j)
{
    struct errmsg msg = {0};
    bool update = incremental_has_result(j);
    int rc = coord_find_extra(c, j, &msg);
    if (rc == -ERR_CONFIG)
        return incremental_fail(c, j, msg.text);
    if (rc < 0)
        return rc;
    int no = coord_publish_skipped(c, j);
    if (no == 0 && !update)
        no = make_visible(c, j);
    if (no == -ENOENT || no == -ESTALE || no == -ENOTDIR)
        return coord_fail(c, j,
                          "publishing the outputs: the job's directory or its files were "
                          "removed while it ran");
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
    j->rec.state = JOB_DONE;
    j->rec.ended_ns = clock_wall_ns();
    rc = coord_store(c, j);
    if (rc == 0)
        service_log(c->s, LOG_INFO, "job done name=%.*s", (int)j->name.n, (const char *)j->name.p);
    return rc;
}
