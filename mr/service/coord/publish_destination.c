/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Publishes a result at the path in `output`, and replaces `out` for an incremental job.
 *
 * A directory with hard links to the parts is staged in the job's directory. One atomic rename
 * moves it to the destination. An earlier result there is exchanged with it and becomes
 * `replaced`, so programs that are reading it can finish.
 *
 * An exchange requested by a dead or deposed coordinator can still arrive late, and after ours
 * it would bring the earlier result back. So each try uses a unique staging name, and first
 * renames the directory that an earlier try has left, which makes any pending exchange fail.
 * Before it requests the exchange, a coordinator checks that it still owns the job; if so, its
 * successor will find the directory.
 *
 * Links share their group, mode, ACL and quota with the files in `out`. A destination that gives its files
 * other ones gets copies instead (publish_copy.h). Those, and the links of a private job, are staged beside it.
 */
#include "cluster/activity/activity.h"
#include "mr/work_dir.h"
#include "mr/resume.h"
#include "mr/service/coord/incremental.h"
#include "mr/service/coord/publish_copy.h"
#include "mr/service/coord/spares.h"
#include "mr/stage.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TRIES_MAX  5
#define STAGED_MAX (HIDDEN_NAME_MAX + 50)

struct delivery {
    struct coord *c;
    struct coord_job *j;
    struct volume *v;
    bool own;                  /* the destination is `out` in the job's directory */
    const char *path;          /* of the destination, for messages */
    struct volume_caller who;  /* the submitter */
    char begin[STAGED_MAX];    /* the prefix of staging names */
    char name[STAGED_MAX];     /* the staging name of this try */
    struct volume_attr staged; /* ino 0: there is none yet */
    fs_ino made;               /* the inode encoded in the staging name, if names_inode */
    struct result_tree *tree;  /* the directory that this try alone has filled; or NULL */
};

static enum result_target target_of(const struct delivery *d)
{
    return d->own ? TARGET_OUT : TARGET_OUTPUT;
}

/* Two results of an incremental job may share nearly all files, and one of items may have no part to know it by.
 * So their staging names encode the directory's inode: if another inode is found there, the exchange has happened. */
static bool names_inode(const struct delivery *d)
{
    return incremental_has_result(d->j) || d->j->spec->each;
}

static bool find_staged(void *arg, const char *name, fs_ino ino UNUSED, uint32_t type UNUSED,
                        uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    struct delivery *d = arg;
    if (!g_str_has_prefix(name, d->begin) || strlen(name) >= STAGED_MAX)
        return true;
    g_strlcpy(d->name, name, sizeof d->name);
    return false;
}

static void name_staged(struct delivery *d)
{
    unsigned try = g_random_int();
    if (names_inode(d))
        g_snprintf(d->name, sizeof d->name, "%s%llx-%08x", d->begin, (unsigned long long)d->made,
                   try);
    else
        g_snprintf(d->name, sizeof d->name, "%s%08x", d->begin, try);
}

/* Takes over a directory that an earlier try has staged, by renaming it. */
static int take_staged(struct delivery *d)
{
    fs_ino dir = d->j->rec.dir;
    char found[STAGED_MAX];
    d->name[0] = '\0';
    d->staged = (struct volume_attr){0};
    int no = volume_readdir(d->v, dir, 0, false, find_staged, d);
    memcpy(found, d->name, sizeof found);
    d->made = found[0] ? g_ascii_strtoull(found + strlen(d->begin), NULL, 16) : 0;
    name_staged(d);
    if (no < 0 || !found[0])
        return no;
    no = volume_rename(d->v, dir, found, dir, d->name, RENAME_NOREPLACE, &d->who);
    if (no == 0)
        no = volume_lookup(d->v, dir, d->name, &d->staged);
    return no == -ENOENT ? 0 : no; /* the exchange has just taken it */
}

static bool find_any(void *arg, const char *name UNUSED, fs_ino ino UNUSED, uint32_t type UNUSED,
                     uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    *(bool *)arg = true;
    return false;
}

/* 1 if the staging name holds an earlier result, which means that ours was published, whatever
 * has happened to it since. Otherwise 0 or a negative errno. */
static int was_exchanged(struct delivery *d)
{
    bool any = false;
    if (names_inode(d))
        return d->staged.ino && d->made && d->staged.ino != d->made;
    int no = result_is_in(d->c, d->j, &d->staged);
    if (no == 0 && d->staged.ino)
        no = volume_readdir(d->v, d->staged.ino, 0, false, find_any, &any);
    return no < 0 ? no : any;
}

/* From here on the directory can be exchanged. */
static int note_made(struct delivery *d)
{
    char before[STAGED_MAX];
    fs_ino dir = d->j->rec.dir;
    if (!names_inode(d) || d->made == d->staged.ino)
        return 0;
    memcpy(before, d->name, sizeof before);
    d->made = d->staged.ino;
    name_staged(d);
    return volume_rename(d->v, dir, before, dir, d->name, RENAME_NOREPLACE, &d->who);
}

static struct result_place place_of(const struct delivery *d, const struct destination *p)
{
    return (struct result_place){d->v, &d->who, p, d->j->rec.dir, incremental_replaces(d->j)};
}

/* Brings the spare up to date, if there is one. It gets the staging name only when it is complete, because a later
 * try adds to a staged directory but removes nothing from it. */
static bool stage_spare(struct delivery *d, const struct result_place *place,
                        const struct volume_caller *maker)
{
    const fs_ino dir = place->job_dir;
    g_autofree char *scratch = result_dir_scratch_name();
    d->tree = spares_take(d->c, d->j, target_of(d), place, false, dir, scratch);
    if (d->tree && result_tree_fill(d->tree, d->c, d->j, maker, 0) == 0) {
        d->made = d->tree->top;
        name_staged(d);
        if (volume_rename(d->v, dir, scratch, dir, d->name, RENAME_NOREPLACE, &d->who) == 0) {
            d->staged.ino = d->made;
            return true;
        }
        d->made = 0;
        name_staged(d);
    }
    result_tree_destroy(TAKE(d->tree));
    result_dir_sweep(place, false);
    return false;
}

static int stage(struct delivery *d, const struct destination *p)
{
    const struct result_place place = place_of(d, p);
    const bool first_try = !d->staged.ino;
    struct volume_caller maker = d->who;
    maker.umask = JOB_USUAL_UMASK;
    if (first_try && place.update && stage_spare(d, &place, &maker))
        return 0;
    int no = 0;
    if (first_try)
        no = result_dir_make(&place, place.job_dir, d->name, &d->staged);
    else if (d->staged.uid == d->who.uid) /* the user can move another's directory to this name */
        no = result_dir_set_up(&place, d->staged.ino);
    if (no == 0)
        no = note_made(d);
    if (no < 0)
        return no;
    d->tree = result_tree_create(d->staged.ino, false);
    no = result_tree_fill(d->tree, d->c, d->j, &maker, 0);
    if (!first_try)
        result_tree_destroy(TAKE(d->tree));
    return no;
}

/* made: the directory that is about to be published. */
static int check_owner(struct delivery *d, const struct destination *p, fs_ino made)
{
    if (!d->own && spec_is_resumable(d->j->spec))
        return resume_note_output(&d->c->state, d->j->name, &d->j->rec, d->j->version,
                                  p->existing.ino, made);
    struct job_record now;
    uint64_t version;
    int rc = state_job(&d->c->state, &d->c->arena, d->j->name, &now, &version);
    return rc == 0 && version != d->j->version ? -ERR_FAILED : rc;
}

/* Renames the result that was exchanged for ours to `replaced`. */
static int put_aside(struct delivery *d)
{
    fs_ino dir = d->j->rec.dir;
    struct result_place place = place_of(d, NULL);
    if (!d->staged.ino)
        return 0;
    place.spare = spares_other(d->c, d->j, target_of(d));
    int no = result_dir_put_aside(&place, dir, d->name);
    no = no == -EXDEV ? -EEXIST : no;
    if (no == -EEXIST && incremental_replaces(d->j))
        incremental_remove_result(d->v, dir, d->name, &d->who);
    return no == -EEXIST || no == -ENOENT ? 0 : no; /* the user has taken this name */
}

static int fail(struct delivery *d, int no, struct errmsg *msg)
{
    if (no == -EBADMSG)
        return errmsg_set(msg, -ERR_CONFIG, "%s", d->j->defect);
    if (no == -ENOENT || no == -ESTALE || no == -ENOTDIR)
        return errmsg_set(msg, -ERR_CONFIG,
                          "output: the job's directory or its files were changed while it ran");
    bool lasts = no == -EPERM || no == -EACCES || no == -EINVAL || no == -EDQUOT;
    return errmsg_set(msg, lasts ? -ERR_CONFIG : err_from_errno(-no), "output: %s: %s", d->path,
                      strerror(-no));
}

/* Called once the result has been published. */
static int finish(struct delivery *d, struct errmsg *msg)
{
    spares_published(d->j, target_of(d), &d->tree);
    int no = put_aside(d);
    return no < 0 ? fail(d, no, msg) : 0;
}

static struct result_copy copy_to(const struct delivery *d, const struct destination *p)
{
    return (struct result_copy){place_of(d, p), d->begin};
}

/* Called once a copy has been published. */
static int finish_copy(struct delivery *d, struct result_copy *copy, struct errmsg *msg)
{
    spares_published(d->j, TARGET_OUTPUT, &d->tree);
    copy->at.spare = spares_other(d->c, d->j, TARGET_OUTPUT);
    int no = result_copy_clean(copy);
    if (no < 0)
        return fail(d, no, msg);
    incremental_remove_result(d->v, d->j->rec.dir, d->name, &d->who);
    return 0;
}

/* -EEXIST: the spare was of no use, and the next try does without. */
static int make_copy(struct delivery *d, struct result_copy *copy, bool links)
{
    const struct result_place *at = &copy->at;
    struct volume_caller creator;
    int no = result_dir_creator(at, &creator);
    if (no < 0)
        return no;
    result_copy_name(copy);
    result_tree_destroy(d->tree);
    d->tree = spares_take(d->c, d->j, TARGET_OUTPUT, at, !links, at->to->dir, copy->name);
    const fs_ino last = at->update && !links ? at->to->existing.ino : 0;
    if (d->tree) { /* it is tagged last, because a tagged copy is removed with all that is in it */
        no = result_tree_fill(d->tree, d->c, d->j, &creator, last);
        return no < 0 ? -EEXIST : result_copy_begin(copy, d->tree->top);
    }
    no = result_copy_begin(copy, 0);
    if (no < 0)
        return no;
    d->tree = result_tree_create(copy->made, !links);
    return result_tree_fill(d->tree, d->c, d->j, &creator, last);
}

/* The same results as exchange. */
static int exchange_copy(struct delivery *d, const struct destination *p, bool links,
                         struct errmsg *msg)
{
    struct result_copy copy = copy_to(d, p);
    int no = result_copy_clean(&copy);
    if (no == 0)
        no = make_copy(d, &copy, links);
    int rc = check_owner(d, p, copy.made);
    if (rc < 0) { /* the job's other hidden directories may be a successor's */
        if (copy.name[0])
            incremental_remove_result(d->v, p->dir, copy.name, &d->who);
        return rc;
    }
    if (no == 0)
        no = result_copy_publish(&copy);
    if (no == 0) {
        rc = finish_copy(d, &copy, msg);
        if (p->existing.ino)
            result_dir_drop_quota(d->v, p->existing.ino);
        return rc;
    }
    (void)!result_copy_clean(&copy);
    if (copy.made && no != -ETIMEDOUT && no != -EINTR && no != -EIO) /* or it may be published */
        result_dir_drop_quota(d->v, copy.made);
    return no == -EEXIST || no == -ENOENT ? 1 : fail(d, no, msg);
}

/* 0: published. 1: unknown, check again. */
static int exchange(struct delivery *d, const struct destination *p, struct errmsg *msg)
{
    unsigned flags = p->existing.ino ? RENAME_EXCHANGE : RENAME_NOREPLACE;
    const struct result_place place = place_of(d, p);
    const int staging = d->own ? STAGE_LINKS_IN_JOB : result_dir_choose_staging(&place);
    const bool moves = staging == STAGE_LINKS_IN_JOB;
    int no = moves ? stage(d, p) : MIN(staging, 0);
    int rc = no < 0 ? fail(d, no, msg) : check_owner(d, p, d->staged.ino);
    if (rc < 0)
        return rc;
    no = moves ? volume_rename(d->v, d->j->rec.dir, d->name, p->dir, p->name, flags, &d->who)
               : -EXDEV;
    if (no == -EXDEV && !d->own)
        return exchange_copy(d, p, staging == STAGE_LINKS_BESIDE, msg);
    if (no == -EEXIST || no == -ENOENT)
        return 1;
    return no < 0 ? fail(d, no, msg) : finish(d, msg);
}

/* An incremental job always replaces its previous result. */
static int check_destination(const struct delivery *d, const struct destination *p,
                             struct errmsg *msg)
{
    const struct coord_job *j = d->j;
    int own = incremental_has_result(j);
    if (!own && j->rec.resumed)
        own = resume_owns_output(&d->c->state, d->v, j->name, &j->rec, p, msg);
    return own < 0 ? own : destination_check(d->v, &d->who, p, own || j->spec->overwrite, msg);
}

static int find_destination(struct delivery *d, struct destination *ret, struct errmsg *msg)
{
    if (!d->own)
        return destination_find(d->v, &d->who, d->path, &d->c->arena, ret, msg);
    *ret = (struct destination){.path = d->path, .dir = d->j->rec.dir, .name = "out"};
    int no = volume_lookup(d->v, ret->dir, ret->name, &ret->existing);
    if (no == -ENOENT)
        ret->existing = (struct volume_attr){0};
    return no < 0 && no != -ENOENT ? fail(d, no, msg) : 0;
}

/* For `raftfsctl removed`. Outside /jobs, a job removes nothing but an earlier result. */
static void record_replaced(const struct delivery *d, const struct destination *p)
{
    g_autofree char *path = g_canonicalize_filename(d->path + strspn(d->path, "/"), "/");
    struct path_builder b;
    path_builder_init(&b);
    const bool whole = path_builder_prepend(&b, path + 1);
    if (!whole)
        (void)path_builder_prepend(&b, p->name);
    const struct removed_name what = {.kind = REMOVED_DIRECTORY,
                                      .uid = d->who.uid,
                                      .command = d->j->name,
                                      .dir = p->dir,
                                      .path = path_builder_end(&b, whole)};
    activity_record(d->c->s->o.activity, what);
}

/* 0: published. 1: try again. */
static int deliver_once(struct delivery *d, struct errmsg *msg)
{
    struct destination p;
    int no = take_staged(d);
    if (no == 0)
        no = was_exchanged(d);
    if (no != 0)
        return no < 0 ? fail(d, no, msg) : finish(d, msg);
    int rc = find_destination(d, &p, msg);
    if (rc < 0)
        return rc;
    struct result_copy copy = copy_to(d, &p);
    no = d->own ? 0 : result_copy_is_published(&copy); /* first, for it may consist of links */
    if (no > 0)
        return finish_copy(d, &copy, msg);
    if (no == 0 && !incremental_replaces(d->j))
        no = result_is_in(d->c, d->j, &p.existing);
    if (no > 0)
        return finish(d, msg);
    if (no < 0)
        return fail(d, no, msg);
    p.is_result = !d->own && spares_is_published(d->c, d->j, TARGET_OUTPUT, p.existing.ino);
    rc = d->own ? 0 : check_destination(d, &p, msg);
    if (rc < 0)
        return rc;
    rc = exchange(d, &p, msg);
    if (rc == 0 && !d->own && p.existing.ino)
        record_replaced(d, &p);
    return rc;
}

/* The staged directory is removed with the run's other hidden directories (mr/work_dir.h). */
static void give_up(struct delivery *d)
{
    char hidden[HIDDEN_NAME_MAX];
    fs_ino dir = d->j->rec.dir;
    hidden_dir_name(hidden, "out", d->j->rec.epoch);
    if (names_inode(d))
        incremental_remove_result(d->v, dir, d->name, &d->who);
    else if (result_is_in(d->c, d->j, &d->staged) > 0)
        (void)!volume_rename(d->v, dir, d->name, dir, hidden, RENAME_NOREPLACE, &d->who);
}

/* Each result of an incremental job has a staging prefix of its own. */
static int deliver(struct delivery *d, struct errmsg *msg)
{
    const struct job_record *j = &d->j->rec;
    char hidden[HIDDEN_NAME_MAX];
    int rc = 1;
    d->v = d->c->door->volume;
    d->who = coord_submitter(j);
    hidden_dir_name(hidden, d->own ? "renewed" : "output", j->epoch);
    if (incremental_replaces(d->j))
        g_snprintf(d->begin, sizeof d->begin, "%s-%llx-", hidden,
                   (unsigned long long)j->started_ns);
    else
        g_snprintf(d->begin, sizeof d->begin, "%s-", hidden);
    for (int i = 0; i < TRIES_MAX && rc > 0; i++) {
        rc = deliver_once(d, msg);
        result_tree_destroy(TAKE(d->tree));
    }
    if (rc == -ERR_CONFIG)
        give_up(d);
    return rc > 0 ? -ERR_BUSY : rc;
}

int coord_publish_destination(struct coord *c, struct coord_job *j, struct errmsg *msg)
{
    struct delivery d = {.c = c, .j = j, .path = j->spec->output};
    return deliver(&d, msg);
}

void coord_untag_destination(struct coord *c, const struct coord_job *j)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    const struct volume_caller who = coord_submitter(&j->rec);
    struct volume *v = c->door->volume;
    struct destination p;
    if (spec_parse_stage("spec", (const char *)j->rec.spec.p, j->rec.spec.n, stage_of(j->rec.epoch),
                         &spec, NULL) == 0 &&
        spec->output && destination_find(v, &who, spec->output, &c->arena, &p, NULL) == 0)
        result_copy_untag(&(struct result_place){v, &who, &p, j->rec.dir});
}

int incremental_replace_out(struct coord *c, struct coord_job *j, struct errmsg *msg)
{
    struct delivery d = {.c = c, .j = j, .own = true};
    d.path = arena_printf(&c->arena, "/jobs/%.*s/out", (int)j->name.n, (const char *)j->name.p);
    return deliver(&d, msg);
}
