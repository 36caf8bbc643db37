/* SPDX-License-Identifier: Apache-2.0 */
/* Earlier runs: /jobs/.history/NAME.RUN. */
#include "mr/work_dir.h"
#include "mr/jobs/submit_impl.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include "fs/quota_wait.h"
#include "mr/resume.h"
#include "mr/stage.h"

#define CLEAN_TRIES    5
#define CLEAN_PAUSE_MS 20
#define NAME_TRIES     5

/* Attempts that are being killed may still make a file. So this tries a few times; hidden leftovers
 * then go along into .history. */
static void clean_old(struct submit *s, const struct job_record *old)
{
    for (int i = 0; i < CLEAN_TRIES && job_clean(&s->st, s->o->v, s->name, old) < 0; i++)
        poll(NULL, 0, CLEAN_PAUSE_MS);
}

/* The texts that were made from records become real files, wherever the directory has been moved
 * to. */
static int keep_texts(struct submit *s, const struct job_record *old)
{
    static const struct {
        const char *name;
        enum jobs_file what;
    } files[] = {{"status", JOBS_STATUS},
                 {"counters", JOBS_COUNTERS},
                 {"error", JOBS_ERROR},
                 {"plan", JOBS_PLAN}};
    const struct volume_caller owner = {.uid = old->uid, .gid = old->gid};
    struct volume_attr attr;
    int no = volume_getattr(s->o->v, old->dir, &attr);
    for (unsigned i = 0; i < ARRAY_LEN(files) && no == 0; i++) {
        GString *t = g_string_new(NULL);
        if (jobs_text(&s->st, files[i].what, s->name, run_of(old->epoch), t) == 0)
            no = submit_write(s, old->dir, files[i].name, &owner, 0644, bytes_of(t->str, t->len));
        g_string_free(t, TRUE);
    }
    if (no == -EDQUOT && old->uid != s->who->uid) /* another user's limit must not block the name */
        return 0;
    return no == -ENOENT || no == -ESTALE ? 0 : no; /* it was removed */
}

/* Users may make any name in /jobs and in .history. A file that has a name of ours is renamed: else
 * it would block all resubmissions, and its owner would own the runs of others. */
static int set_aside(struct submit *s, fs_ino dir, const char *name)
{
    char *to = arena_printf(&s->arena, "%s.%08x", name, g_random_int());
    int no = volume_rename(s->o->v, dir, name, dir, to, RENAME_NOREPLACE, &submit_itself);
    return no == -ENOENT ? 0 : no;
}

static int find_history(struct submit *s, fs_ino *ret)
{
    const struct volume_caller open_to_all = {.umask = 0, .capable = true};
    struct volume_attr attr;
    int no;
    for (int i = 0; i < NAME_TRIES; i++) {
        no = volume_lookup(s->o->v, s->o->jobs_ino, ".history", &attr);
        if (no == -ENOENT)
            no = volume_mkdir(s->o->v, s->o->jobs_ino, ".history", &open_to_all, 01777, &attr);
        if (no == 0 && attr.uid == 0 && S_ISDIR(attr.mode)) {
            *ret = attr.ino;
            return 0;
        }
        if (no == 0)
            no = set_aside(s, s->o->jobs_ino, ".history");
        if (no < 0 && no != -EEXIST) /* EEXIST: somebody else has made it, or the other name */
            return no;
    }
    return -EBUSY;
}

static int move_to_history(struct submit *s, const struct job_record *old)
{
    const char *name = (const char *)s->name.p;
    char *to = arena_printf(&s->arena, "%s.%llu", name, (unsigned long long)run_of(old->epoch));
    struct volume_attr there;
    fs_ino history;
    int no = find_history(s, &history);
    if (no < 0)
        return no;
    clean_old(s, old);
    for (int i = 0; i < NAME_TRIES; i++) {
        no = volume_rename(s->o->v, s->o->jobs_ino, name, history, to, RENAME_NOREPLACE,
                           &submit_itself);
        if (no != -EEXIST)
            break;
        if (volume_lookup(s->o->v, history, to, &there) == 0 && there.ino == old->dir)
            return 0; /* a concurrent submission has moved it, and /jobs/NAME is its new run */
        no = set_aside(s, history, to);
        if (no < 0)
            break;
    }
    return no;
}

/* Sets *ret to the inode that has the job's name in /jobs, or to 0. -EEXIST: the submitter may not replace it. */
static int find_occupant(struct submit *s, fs_ino *ret)
{
    struct volume_attr attr;
    int no = volume_lookup(s->o->v, s->o->jobs_ino, (const char *)s->name.p, &attr);
    bool there = no == 0;
    if (there && attr.uid != s->who->uid && !capable_on_mount(s->who, CAP_FOWNER)) {
        errmsg_set(&s->msg, -ERR_CONFIG, "%s: /jobs/%s belongs to another user", s->file,
                   (const char *)s->name.p);
        return -EEXIST;
    }
    if (!there && no != -ENOENT)
        return no;
    *ret = there ? attr.ino : 0;
    return 0;
}

int earlier_runs_keep(struct submit *s, const struct job_record *old)
{
    fs_ino occupant = 0;
    int no = find_occupant(s, &occupant);
    /* Saved work goes first, because it may fill a quota or the disks. */
    if (no == 0 && resume_has_work(old)) {
        clean_old(s, old);
        volume_await_quota(s->o->v, s->o->jobs_ino, s->who->uid);
        const fs_ino before = occupant;
        no = find_occupant(s, &occupant);
        if (no == 0 && occupant && occupant != before)
            return -EAGAIN;
    }
    if (no == 0)
        no = keep_texts(s, old);
    if (no == 0 && occupant && occupant == old->dir)
        no = move_to_history(s, old);
    return no;
}

int earlier_runs_delete_rows(struct submit *s, const struct job_record *old)
{
    struct bytes lo, hi;
    int rc = 0;
    for (unsigned i = 0; i <= stage_of(old->epoch) && rc == 0; i++) {
        key_tasks_range(&s->arena, s->st.shards, 't', s->name, epoch_at(old->epoch, i), &lo, &hi);
        rc = state_delete_range(&s->st, lo, hi);
    }
    if (rc == 0)
        rc = state_delete(&s->st, key_dir(&s->arena, old->dir));
    return jobs_errno(rc);
}
