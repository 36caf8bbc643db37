/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Records why a spec was refused, for last-error and for `wait`: a shell ignores the error of close(2).
 * This is done in the FLUSH, because the user's next command can overtake the RELEASE.
 */
#include "mr/jobs/submit_impl.h"

#include <errno.h>
#include "cluster/base/clock.h"
#include "mr/after.h"
#include "mr/preview.h"

#define REFUSAL_TRIES 5

/* --- beside a run that has ended -------------------------------------------------------------- */

/* A new run or a resume changes this, and so outdates the row. */
static void enc_run_stamp(struct enc *e, const struct job_record *j)
{
    enc_u64(e, j->epoch);
    enc_u64(e, j->submitted_ns);
    enc_u64(e, j->ended_ns);
}

static int put_row(struct submit *s, const struct job_record *j, uint64_t version)
{
    struct enc row CLEANUP(enc_finish) = {0};
    struct txn t CLEANUP(txn_finish) = {0};
    enc_run_stamp(&row, j);
    enc_raw(&row, s->refusal.p, s->refusal.n);
    txn_version(&t, key_job(&s->arena, s->st.shards, s->name), version);
    txn_put(&t, key_refusal(&s->arena, s->st.shards, s->name), enc_view(&row));
    return txn_run(s->st.client, &t, s->st.patience_ms, s->st.cancel);
}

int refusal_load(struct state *st, struct arena *a, struct bytes name, const struct job_record *j,
                 struct bytes *ret)
{
    struct enc stamp CLEANUP(enc_finish) = {0};
    struct bytes row;
    uint64_t version;
    int rc = state_get(st, a, key_refusal(a, st->shards, name), &row, &version);
    if (rc < 0)
        return rc;
    enc_run_stamp(&stamp, j);
    const bool current = bytes_has_prefix(row, enc_view(&stamp));
    *ret = current ? bytes_of(row.p + stamp.n, row.n - stamp.n) : BYTES_NONE;
    return 0;
}

/* --- placeholders ----------------------------------------------------------------------------- */

/* 1: /jobs/NAME is the run's directory. 0: it is something else. Or a negative errno. */
static int is_in_place(struct submit *s, const struct job_record *j)
{
    struct volume_attr attr;
    int no = volume_lookup(s->o->v, s->o->jobs_ino, (const char *)s->name.p, &attr);
    return no < 0 ? no : attr.ino == j->dir;
}

bool refusal_remove_dir(struct submit *s, const struct job_record *j)
{
    return (is_in_place(s, j) > 0 &&
            volume_rmdir(s->o->v, s->o->jobs_ino, (const char *)s->name.p, &submit_itself) == 0) ||
           submit_is_removed(s, j->dir);
}

/* -ERR_FAILED: the record has changed. After any other failure, only last-error has the reason. */
static int make_placeholder(struct submit *s, const struct job_record *old, uint64_t version)
{
    return submit_run(s, old, version) == -EBUSY ? -ERR_FAILED : 0;
}

/* The beginning of the text was valid, and has made a run. That becomes a placeholder, but gets no reason,
 * because its directory is not private. -ERR_FAILED on success too, so that the next try replaces it. */
static int withdraw_run(struct submit *s, struct job_record *j, uint64_t version)
{
    j->spec = BYTES_NONE;
    int rc = state_put_job(&s->st, s->name, j, version);
    if (rc < 0)
        return rc;
    (void)!volume_unlink(s->o->v, j->dir, "spec", s->who);
    (void)!volume_unlink(s->o->v, j->dir, PREVIEW_FILE, s->who);
    return -ERR_FAILED;
}

static int fail_run(struct submit *s, struct job_record *j, uint64_t version)
{
    j->state = JOB_FAILED;
    j->ended_ns = clock_wall_ns();
    int rc = state_put_job(&s->st, s->name, j, version);
    return rc < 0 ? rc : state_ring(&s->st); /* another job may wait for this one */
}

void refusal_settle(struct submit *s)
{
    struct job_record j;
    uint64_t version;
    /* If the compare fails, a later submission has taken over, and its RELEASE is still to come. */
    if (s->st.shards && s->name.n && state_job(&s->st, &s->arena, s->name, &j, &version) == 0 &&
        job_is_placeholder(&j) && j.state == JOB_SUBMITTED && j.uid == s->who->uid)
        (void)fail_run(s, &j, version);
}

/* --- which of them ---------------------------------------------------------------------------- */

static bool is_needed(struct submit *s)
{
    g_autoptr(GHashTable) names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    return after_add_needed(&s->st, names) < 0 || g_hash_table_contains(names, s->name.p);
}

/* May a placeholder follow this ended run? Not if it was only moved, or another job waits for it. */
static bool has_left(struct submit *s, const struct job_record *j)
{
    return is_in_place(s, j) == -ENOENT && submit_is_removed(s, j->dir) && !is_needed(s);
}

/* -ERR_FAILED: try again. */
static int try_refusal(struct submit *s, bool invalid)
{
    struct job_record j;
    uint64_t version;
    int rc = state_job(&s->st, &s->arena, s->name, &j, &version);
    if (rc < 0)
        return rc == -ERR_NOT_FOUND && invalid ? make_placeholder(s, NULL, 0) : rc;
    const bool own = j.uid == s->who->uid;
    if (job_is_placeholder(&j) && own && j.error.n && is_in_place(s, &j) > 0) {
        j.state = JOB_SUBMITTED;
        j.submitted_ns = clock_wall_ns();
        j.ended_ns = 0;
        j.error = s->refusal;
        return state_put_job(&s->st, s->name, &j, version);
    }
    if (invalid && (job_is_placeholder(&j) || (job_ended(j.state) && has_left(s, &j))))
        return make_placeholder(s, &j, version);
    if (own && job_ended(j.state) && !s->run) /* else the run is that of this very spec */
        return put_row(s, &j, version);
    if (!own || j.state != JOB_SUBMITTED || s->lost)
        return 0;
    if (invalid)
        return withdraw_run(s, &j, version);
    j.error = s->refusal;
    return fail_run(s, &j, version);
}

void refusal_record(struct submit *s, int no)
{
    if (!s->st.shards) /* the cluster has never answered */
        return;
    s->refusal = bytes_str(arena_printf(&s->arena, "%s\n", s->msg.text));
    (void)!state_put(&s->st, key_last_error(&s->arena, s->who->uid), s->refusal);
    /* These errors mean that a rival has the name; its run may have ended by now. */
    const bool overtaken = no == -EBUSY || no == -ETXTBSY || no == -EEXIST;
    if (overtaken || !job_name_ok((const char *)s->name.p, s->name.n))
        return;
    const bool invalid = no == -EINVAL || (no == -EPERM && s->is_own); /* its text, or its mode */
    for (int i = 0; i < REFUSAL_TRIES && try_refusal(s, invalid) == -ERR_FAILED; i++)
        continue;
}
