/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The verb `resume` (mr/resume.h). What can be refused at once is, with the reason in `last-error`. The coordinator
 * checks the side inputs and the output again, and decides whether the user may run jobs.
 */
#include "mr/jobs/submit_impl.h"

#include <errno.h>
#include "mr/resume.h"
#include "mr/side_inputs.h"
#include "mr/stage.h"
#include "mr/work_dir.h"

static int check_state(struct submit *s, const struct job_record *j, const struct spec *spec)
{
    if (!spec_is_resumable(spec))
        return errmsg_set(
            &s->msg, -ERR_CONFIG,
            "that needs the key each, one stage and no reduce (submit the job again)");
    /* Each resume makes the listing begin again, so a loop of them would stop all updates. */
    if (j->state == JOB_QUEUED && j->resumed)
        return errmsg_set(&s->msg, -ERR_BUSY,
                          "an earlier resume is pending (read wait, then resume again)");
    if (!job_ended(j->state) && (j->state != JOB_QUEUED || !j->ended_ns))
        return errmsg_set(&s->msg, -ERR_BUSY, "the job is running");
    if (!resume_has_work(j))
        return errmsg_set(&s->msg, -ERR_CONFIG, "all its items are finished (%s)",
                          spec->incremental
                              ? "submit it again to repeat them"
                              : "submit it again to run all input; with mode: keep, a job "
                                "goes on to run only new and changed items");
    return 0;
}

/* A job that no coordinator has seen may have been refused as a submission. */
static int check_saved_work(struct submit *s, const struct job_record *j)
{
    char name[HIDDEN_NAME_MAX];
    struct volume_attr work = {0};
    hidden_dir_name(name, "work", j->epoch);
    int no = j->work_dir ? volume_lookup(s->o->v, j->dir, name, &work) : 0;
    if (no < 0 && no != -ENOENT)
        return err_from_errno(-no);
    if (j->state == JOB_FAILED && !j->coordinator)
        return errmsg_set(&s->msg, -ERR_CONFIG, "the job was never accepted (submit it again)");
    if (work.ino == j->work_dir)
        return 0;
    return errmsg_set(
        &s->msg, -ERR_CONFIG,
        "its saved work was removed, or it has ended under an earlier release (submit it again)");
}

static int refuse_changed(struct submit *s, struct bytes path)
{
    return errmsg_set(&s->msg, -ERR_CONFIG,
                      "%.*s has changed (submit the job again, to run all items with it)",
                      (int)path.n, (const char *)path.p);
}

/* Paths of the command that the job could not read are left to the coordinator, which has the job's rights. */
static int check_side_inputs(struct submit *s, const struct job_record *j, const struct spec *spec)
{
    struct split_record *pinned, *now;
    struct bytes row;
    uint64_t version;
    uint32_t n;
    int rc = state_get(&s->st, &s->arena, key_side(&s->arena, s->st.shards, s->name, j->epoch),
                       &row, &version);
    if (rc < 0 || !version || !j->work_dir)
        return rc;
    rc = dec_splits(row, &s->arena, &pinned, &n);
    if (rc == 0)
        rc = side_inputs_find(s->o->v, s->who, spec->files, &s->arena, &now, &s->msg);
    for (uint32_t i = 0; rc == 0 && i < MIN(n, spec->files->len); i++)
        if (pinned[i].ino && (!split_same_file(&pinned[i], &now[i]) ||
                              pinned[i].data_version != now[i].data_version))
            return refuse_changed(s, now[i].path);
    return rc;
}

/* Without a work directory no item has run. */
static int check_mounted_files(struct submit *s, const struct job_record *j,
                               const struct spec *spec)
{
    const char *path = NULL;
    if (!j->work_dir)
        return 0;
    int rc =
        side_inputs_find_unpinned_change(s->o->v, s->who, spec, j->submitted_ns, &s->arena, &path);
    return rc > 0 ? refuse_changed(s, bytes_str(path)) : rc;
}

/* Whether `output` makes a job private was decided at its submission. */
static int check_privacy(struct submit *s, const struct job_record *j, const struct destination *to)
{
    struct volume_attr dir = {0};
    int exposed = volume_getattr(s->o->v, j->dir, &dir);
    if (exposed == 0 && dir.mode & (dir.has_acl ? S_IROTH : S_IROTH | S_IRGRP))
        exposed = destination_is_closed(s->o->v, to, 0);
    if (exposed <= 0)
        return exposed < 0 ? err_from_errno(-exposed) : 0;
    return errmsg_set(
        &s->msg, -ERR_CONFIG,
        "output: %s is closed to users who can read the job's directory (chmod go= jobs/%s)",
        to->path, s->file);
}

static int check_output(struct submit *s, const struct job_record *j, const struct spec *spec)
{
    struct destination to;
    int rc = destination_find(s->o->v, s->who, spec->output, &s->arena, &to, &s->msg);
    const int own = rc < 0 ? rc : resume_owns_output(&s->st, s->o->v, s->name, j, &to, &s->msg);
    if (own > 0 && resume_read_output(j))
        return errmsg_set(&s->msg, -ERR_CONFIG,
                          "its result has replaced some of its input (submit the job again)");
    rc = own < 0 ? own : destination_check(s->o->v, s->who, &to, own || spec->overwrite, &s->msg);
    return rc < 0 ? rc : check_privacy(s, j, &to);
}

static int check_job(struct submit *s, const struct job_record *j)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    if (job_is_placeholder(j))
        return errmsg_set(&s->msg, -ERR_CONFIG,
                          "its specification was refused (correct it, and submit it again)");
    int rc = spec_parse("spec", (const char *)j->spec.p, j->spec.n, &spec, &s->msg);
    if (rc == 0)
        rc = check_state(s, j, spec);
    if (rc == 0)
        rc = check_saved_work(s, j);
    if (rc == 0)
        rc = check_side_inputs(s, j, spec);
    if (rc == 0)
        rc = check_mounted_files(s, j, spec);
    return rc == 0 && spec->output && job_ended(j->state) ? check_output(s, j, spec) : rc;
}

static int set_limit(struct submit *s, GString *spec, const char *written, const char *value)
{
    static const char *const limits[] = {"timeout", "memory", "tries", "skip-bad", NULL};
    g_autofree char *key = g_strdelimit(g_ascii_strdown(written, -1), "_", '-');
    if (!g_strv_contains(limits, key))
        return errmsg_set(&s->msg, -ERR_CONFIG,
                          "%s: resume can only set " RESUME_LIMITS " (submit the job again)",
                          written);
    g_autofree char *why = spec_rewrite_key(spec, key, value);
    return why ? errmsg_set(&s->msg, -ERR_CONFIG, "%s: %s", key, why) : 0;
}

/* They go into the text in the job's record, so they last. */
static int set_limits(struct submit *s, struct job_record *j, const char *limits)
{
    if (!*limits)
        return 0;
    g_autoptr(GString) spec = g_string_new_len((const char *)j->spec.p, (gssize)j->spec.n);
    g_autofree char *line = g_strdelimit(g_strdup(limits), "\r\n", ' ');
    /* What precedes the first key, and then keys and values in turn. */
    g_auto(GStrv) words = g_regex_split_simple("[,\\s]+([\\w-]+)\\s*:\\s*", line, G_REGEX_RAW, 0);
    if (*words[0])
        return errmsg_set(&s->msg, -ERR_CONFIG,
                          "a limit needs a key and a colon (for example: resume timeout: 1h)");
    int rc = 0;
    for (char **key = words + 1; key[0] && key[1] && rc == 0; key += 2)
        rc = set_limit(s, spec, key[0], key[1]);
    struct spec *checked CLEANUP(spec_destroy) = NULL;
    j->spec = arena_copy(&s->arena, bytes_of(spec->str, spec->len));
    if (rc == 0)
        rc = spec_parse("spec", spec->str, spec->len, &checked, &s->msg);
    return rc < 0 ? rc : submit_check_level(s, "spec", checked);
}

/* The job gets no rights that its user has lost since the submission. */
static void renew_rights(struct submit *s, struct job_record *j)
{
    j->unprivileged |= j->uid == 0 && !capable_on_mount(s->who, CAP_DAC_OVERRIDE);
    if (s->who->uid == j->uid)
        submit_fill_groups(s, j);
}

/* One transaction lists and queues it, because the coordinator takes an ended job off the list. */
static int queue(struct submit *s, struct job_record *j, uint64_t version)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct enc record CLEANUP(enc_finish) = {0};
    const struct bytes key = key_job(&s->arena, s->st.shards, s->name);
    uint8_t uid[4];
    put_le32(uid, j->uid);
    if (job_ended(j->state)) {
        txn_put(&t, key_active(&s->arena, s->name), bytes_of(uid, sizeof uid));
        renew_rights(s, j);
        j->counters = resume_read_output(j); /* The others are counted anew. */
        j->n_counters = j->counters != NULL;
        j->ended_ns = 0;
        j->error = BYTES_NONE;
    }
    j->state = JOB_QUEUED;
    j->resumed = true;
    enc_job_record(&record, j);
    txn_version(&t, key, version);
    txn_put(&t, key, enc_view(&record));
    int rc = txn_run(s->st.client, &t, s->st.patience_ms, s->st.cancel);
    return rc < 0 ? rc : state_ring(&s->st);
}

/* 0, a negative errno, or 1 if the record has changed meanwhile. */
static int resume_once(struct submit *s, const char *limits)
{
    struct job_record j;
    uint64_t version;
    int rc = state_job(&s->st, &s->arena, s->name, &j, &version);
    if (rc < 0 || run_of(j.epoch) != s->run)
        return rc < 0 ? jobs_errno(rc) : -ESTALE;
    if (!jobs_may_control(s->who, &j))
        return jobs_errno(-ERR_DENIED);
    rc = check_job(s, &j);
    if (rc == 0)
        rc = set_limits(s, &j, limits);
    if (rc < 0) {
        const struct errmsg why = s->msg;
        errmsg_set(&s->msg, rc, "%s: not resumed: %s", s->file,
                   why.text[0] ? why.text : err_text(rc));
        return rc == -ERR_CONFIG ? -EINVAL : rc == -ERR_BUSY ? -EBUSY : jobs_errno(rc);
    }
    int no = job_ended(j.state) ? submit_check_count(s, j.uid) : 0;
    if (no < 0)
        return no;
    rc = queue(s, &j, version);
    return rc == -ERR_FAILED ? 1 : jobs_errno(rc);
}

int jobs_resume(struct jobs_overlay *o, struct bytes name, uint64_t run, const char *limits,
                const struct volume_caller *who)
{
    struct submit s = {.o = o, .who = who, .name = name, .run = run};
    s.file = arena_printf(&s.arena, "%.*s", (int)name.n, (const char *)name.p);
    int no = jobs_errno(jobs_state(o, &s.st));
    if (no == 0) /* The job must see the repairs that this mount has written. */
        no = volume_sync(o->v);
    while (no >= 0 && (no = resume_once(&s, limits)) > 0)
        continue;
    if (no < 0 && s.msg.text[0])
        (void)!state_put(&s.st, key_last_error(&s.arena, who->uid),
                         bytes_str(arena_printf(&s.arena, "%s\n", s.msg.text)));
    arena_finish(&s.arena);
    return no;
}
