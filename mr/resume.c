/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/resume.h"

#include <errno.h>
#include <inttypes.h>

static bool has_counted(const struct job_record *j, const char *name)
{
    return counters_get(j->counters, j->n_counters, name, 0) > 0;
}

bool resume_has_work(const struct job_record *j)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    const bool unfinished =
        j->error.n || has_counted(j, SKIPPED_PREFIX "records") ||
        (has_counted(j, DROPPED_FILES_COUNTER) && has_counted(j, SKIPPED_PREFIX "empty-patterns"));
    return unfinished && spec_parse("spec", (const char *)j->spec.p, j->spec.n, &spec, NULL) == 0 &&
           spec_is_resumable(spec);
}

static bool error_says(const struct job_record *j, const char *text)
{
    return j->error.n && memmem(j->error.p, j->error.n, text, strlen(text));
}

/* A higher value for the limit that the error is about; NULL: it is not about an item. */
static const char *suggest_limit(struct arena *a, const struct job_record *j)
{
    struct spec *s CLEANUP(spec_destroy) = NULL;
    if (spec_parse("spec", (const char *)j->spec.p, j->spec.n, &s, NULL) < 0)
        return NULL;
    if (error_says(j, " s (timeout)"))
        return arena_printf(a, "timeout: %" PRIu64 "m", MAX(6 * s->timeout_ms / 60000, 1));
    if (error_says(j, "needs more memory"))
        return arena_printf(a, "memory: %" PRIu64 "M", s->memory >> 19);
    if (error_says(j, "set job-access")) /* More tries fail alike, and more skipping loses items. */
        return NULL;
    if (error_says(j, "bad records"))
        return arena_printf(a, "skip-bad: %u", CLAMP(10 * s->skip_bad, 10, SPEC_SKIP_MAX));
    if (error_says(j, "failed attempt") || error_says(j, "every item failed"))
        return arena_printf(a, "tries: %u", MIN(2 * s->tries, SPEC_TRIES_MAX));
    return NULL;
}

void resume_advise(struct arena *a, struct bytes name, struct job_record *j)
{
    if (!resume_has_work(j))
        return;
    const char *ctl = arena_printf(a, "jobs/%.*s/ctl", (int)name.n, (const char *)name.p);
    const char *limit = suggest_limit(a, j);
    j->error = bytes_str(arena_printf(
        a,
        "%.*sTo go on without repeating the finished items, run at the top of the mount: "
        "echo resume >%s\n%s",
        (int)j->error.n, (const char *)j->error.p, ctl,
        limit ? arena_printf(a, "To raise " RESUME_LIMITS " as well: echo 'resume %s' >%s\n", limit,
                             ctl)
              : ""));
}

/* --- the job's own result --------------------------------------------------------------------- */

struct counter *resume_read_output(const struct job_record *j)
{
    for (uint32_t i = 0; i < j->n_counters; i++)
        if (bytes_has_prefix(j->counters[i].name, bytes_str(READ_OUTPUT_PREFIX)))
            return &j->counters[i];
    return NULL;
}

/* 1, 0 or an error. */
static int is_own(struct state *st, struct bytes name, uint64_t epoch, fs_ino dir)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct bytes row;
    uint64_t version;
    int rc = state_get(st, &a, key_own_output(&a, st->shards, name, epoch), &row, &version);
    if (rc < 0)
        return rc;
    return dir && row.n == 16 && (get_le64(row.p) == dir || get_le64(row.p + 8) == dir);
}

int resume_note_output(struct state *st, struct bytes name, const struct job_record *j,
                       uint64_t version, fs_ino existing, fs_ino made)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct txn t CLEANUP(txn_finish) = {0};
    uint8_t row[16];
    const int own = is_own(st, name, j->epoch, existing);
    if (own < 0)
        return own;
    put_le64(row, own ? existing : 0);
    put_le64(row + 8, made);
    txn_version(&t, key_job(&a, st->shards, name), version);
    txn_put(&t, key_own_output(&a, st->shards, name, j->epoch), bytes_of(row, sizeof row));
    return txn_run(st->client, &t, st->patience_ms, st->cancel);
}

/* An incremental job reuses its directories, so the age of their list counts, too. */
int resume_owns_output(struct state *st, struct volume *v, struct bytes name,
                       const struct job_record *j, const struct destination *to, struct errmsg *msg)
{
    struct volume_attr list = {0};
    const int own = is_own(st, name, j->epoch, to->existing.ino);
    if (own < 0)
        return errmsg_set(msg, own, "output: %s", err_text(own));
    if (own || !S_ISDIR(to->existing.mode) || !to->existing.entries)
        return own;
    const int no = volume_lookup(v, to->existing.ino, EXTRA_LIST, &list);
    if (no < 0 && no != -ENOENT)
        return errmsg_set(msg, err_from_errno(-no), "output: %s: %s", to->path, strerror(-no));
    if (MAX(to->existing.btime_ns, list.mtime_ns) <= j->submitted_ns)
        return 0;
    return errmsg_set(msg, -ERR_CONFIG,
                      "output: %s is newer than this job (move it away, or submit the job again)",
                      to->path);
}
