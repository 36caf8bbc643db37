/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Earlier runs that are too many or too old go when the job is submitted again. A run is first renamed
 * to a hidden name, so that nobody takes what is left of it for a result; what this submission has no time
 * for is removed by the next one.
 */
#include "mr/jobs/submit_impl.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "mr/work_dir.h"

#define PRUNE_MS 5000 /* the kernel has no answer to wait for, but an unmount has */

struct prune {
    struct volume *v;
    const struct volume_caller *who;
    uint64_t until_ns;
};

/* --- choosing --------------------------------------------------------------------------------- */

/* The run that a name in .history is of: NAME.RUN, or .NAME.RUN. 0: it is of another job. */
static uint64_t run_of(const char *entry, const char *job)
{
    size_t n = strlen(job);
    const char *s = entry + (*entry == '.');
    char *end;
    if (strncmp(s, job, n) != 0 || s[n] != '.' || !g_ascii_isdigit(s[n + 1]))
        return 0;
    uint64_t run = g_ascii_strtoull(s + n + 1, &end, 10);
    return *end ? 0 : run;
}

static int newest_first(gconstpointer a, gconstpointer b, gpointer job)
{
    uint64_t x = run_of(((const struct dir_entry *)a)->name, job),
             y = run_of(((const struct dir_entry *)b)->name, job);
    return x < y ? 1 : x > y ? -1 : 0;
}

/* Users may make any name in .history. */
static bool is_run(struct prune *p, const struct volume_attr *a)
{
    struct volume_attr status;
    return a->uid == p->who->uid && S_ISDIR(a->mode) &&
           volume_lookup(p->v, a->ino, "status", &status) == 0;
}

/* Runs with a result and others are counted apart: a job that fails again and again costs no result. */
static bool is_over(struct prune *p, const struct spec *spec, const struct volume_attr *run,
                    unsigned counts[2])
{
    struct volume_attr out;
    if (spec->keep_s)
        return clock_wall_ns() > run->ctime_ns + spec->keep_s * UINT64_C(1000000000);
    return counts[volume_lookup(p->v, run->ino, "out", &out) == 0]++ >= spec->keep_runs;
}

/* Is there something left of a run to be removed under its hidden name? */
static bool hide(struct prune *p, const struct spec *spec, fs_ino history, const char *name,
                 const char *hidden, unsigned counts[2])
{
    struct volume_attr run;
    if (volume_lookup(p->v, history, name, &run) < 0)
        return false;
    if (*name == '.')
        return run.uid == p->who->uid;
    return is_run(p, &run) && is_over(p, spec, &run, counts) &&
           volume_rename(p->v, history, name, history, hidden, RENAME_NOREPLACE, p->who) == 0;
}

static void prune(struct prune *p, fs_ino history, char *job, const struct spec *spec)
{
    GArray *all = dir_entries(p->v, history);
    unsigned counts[2] = {0};
    g_array_sort_with_data(all, newest_first, job);
    for (guint i = 0; i < all->len && clock_mono_ns() < p->until_ns; i++) {
        const char *name = g_array_index(all, struct dir_entry, i).name;
        if (!run_of(name, job)) /* so are all that follow */
            break;
        char *hidden = g_strconcat(*name == '.' ? "" : ".", name, NULL);
        if (hide(p, spec, history, name, hidden, counts))
            remove_dir_as(p->v, history, hidden, p->who, p->until_ns);
        g_free(hidden);
    }
    g_array_unref(all);
}

void earlier_runs_prune(struct submit *s)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    struct prune p = {s->o->v, s->who, clock_mono_ns() + PRUNE_MS * UINT64_C(1000000)};
    struct volume_attr history;
    struct job_record j;
    uint64_t version;
    if (state_job(&s->st, &s->arena, s->name, &j, &version) < 0 ||
        spec_parse("spec", (const char *)j.spec.p, j.spec.n, &spec, NULL) < 0 ||
        volume_lookup(p.v, s->o->jobs_ino, ".history", &history) < 0)
        return;
    if (!spec->check)
        prune(&p, history.ino, arena_strdup(&s->arena, (const char *)s->name.p), spec);
}
