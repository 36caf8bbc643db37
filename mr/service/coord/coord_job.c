/* SPDX-License-Identifier: Apache-2.0 */
/* The state machine of a job: lost attempts and map output, dependencies, the end of a stage. */
#include "mr/after.h"
#include "mr/own_snapshot.h"
#include "mr/resume.h"
#include "mr/work_dir.h"
#include "mr/service/coord/background.h"
#include "mr/service/coord/convert_tables.h"
#include "mr/service/coord/spares.h"
#include "mr/service/coord/speculate.h"
#include "mr/service/coord/incremental.h"
#include "mr/service/coord/job_snapshot.h"
#include "mr/service/coord/successors.h"
#include "mr/service/coord/superseded_files.h"
#include "mr/service/header_row.h"
#include "mr/service/coord/adopt_rules.h"
#include "mr/service/legacy_tables.h"
#include "mr/stage.h"

#include <errno.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "mr/rules.h"

#define BLAMES_MAX 2 /* failed fetches until a map runs again */

/* --- what has happened ------------------------------------------------------------------------ */

/* Is the output gone that this attempt left on its worker? */
static bool gone(const struct coord *c, const struct attempt_record *a)
{
    const struct coord_worker *w = coord_worker_of(c, a->node);
    if (!w)
        return true;
    if (coord_worker_life(c, w) == WORKER_DEAD)
        return true;
    return w->incarnation != a->incarnation;
}

static void end_attempt(struct coord *c, struct coord_job *j, struct state_task *t,
                        const struct attempt_record *a)
{
    struct attempt_end end = {
        .state = ATTEMPT_LOST,
        .exit_code = -1,
        .text = bytes_str("its worker is gone"),
        .now_ns = clock_wall_ns(),
    };
    if (task_end(&t->rec, a->number, &end) == 0)
        t->changed = true;
    service_log(c->s, LOG_WARN, "attempt lost job=%.*s task=%c-%05u node=%u", (int)j->name.n,
                (const char *)j->name.p, (char)t->rec.kind, t->rec.index, a->node);
}

static void end_lost(struct coord *c, struct coord_job *j, struct state_task *t, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct attempt_record *a[] = {task_running(&t[i].rec),
                                            speculative_attempt(&t[i].rec)};
        for (unsigned k = 0; k < ARRAY_LEN(a); k++)
            if (a[k] && gone(c, a[k]))
                end_attempt(c, j, &t[i], a[k]);
    }
}

static bool all_done(const struct state_task *t, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (!t[i].rec.winner)
            return false;
    return true;
}

/* Each update of an incremental job has all tries anew, or a task that fails now and then would end one some day. */
static void forget(const struct coord_job *j, struct state_task *t, const char *why)
{
    task_forget(&t->rec, bytes_str(why));
    t->changed = true;
    if (j->spec->incremental)
        t->rec.failures = 0;
}

/* Map output lies on the node that made it. If the node is gone while a reduce still needs the
 * output, the map must run again. All outputs of a node go at once. */
static void forget_lost_outputs(struct coord *c, struct coord_job *j)
{
    if (!j->rec.reduces || all_done(j->reduces, j->rec.reduces))
        return;
    for (uint32_t i = 0; i < j->rec.maps; i++) {
        struct state_task *t = &j->maps[i];
        const struct attempt_record *won =
            t->rec.winner ? task_attempt(&t->rec, t->rec.winner) : NULL;
        if (!t->rec.winner)
            continue;
        if (won && !gone(c, won) && t->rec.blames < BLAMES_MAX)
            continue;
        forget(j, t, "its output is gone");
        service_log(c->s, LOG_WARN, "map output lost job=%.*s task=m-%05u", (int)j->name.n,
                    (const char *)j->name.p, i);
    }
}

static const struct state_task *job_hopeless(const struct coord *c, const struct coord_job *j)
{
    unsigned live = coord_live(c, NULL);
    uint32_t all = j->rec.maps + j->rec.reduces;
    for (uint32_t i = 0; i < all; i++) {
        struct state_task *t = i < j->rec.maps ? &j->maps[i] : &j->reduces[i - j->rec.maps];
        if (!t->rec.winner && task_hopeless(&t->rec, j->spec->tries, live))
            return t;
    }
    return NULL;
}

/* --- committing ------------------------------------------------------------------------------- */

/* Every reduce must have consumed the outputs that now stand, or outputs of two executions of a
 * non-deterministic map would be mixed. The odd ones run again. */
static bool reduces_agree(struct coord_job *j)
{
    uint64_t want = job_consumed(j->maps, j->rec.maps);
    bool agree = true;
    for (uint32_t i = 0; i < j->rec.reduces; i++) {
        struct state_task *t = &j->reduces[i];
        if (t->rec.digest == want)
            continue;
        if (j->spec->incremental)
            task_restart(&t->rec);
        else
            task_forget(&t->rec, bytes_str("a map it consumed gave another output later"));
        t->changed = true;
        agree = false;
    }
    return agree;
}

/* The winners are final. The next stage is planned as the first one was, but from what they have made
 * (stage_input.h). */
static int job_end_stage(struct coord *c, struct coord_job *j)
{
    coord_count_tasks(c, j);
    if (spec_is_last_stage(j->spec)) {
        spares_begin(c, j);
        j->rec.state = JOB_COMMITTING;
        return coord_store(c, j);
    }
    int no = coord_publish_skipped(c, j);
    if (no == -ENOENT || no == -ESTALE || no == -ENOTDIR)
        return coord_fail(c, j, "the job's directory or its files were removed while it ran");
    if (no < 0)
        return err_from_errno(-no);
    j->rec.state = JOB_QUEUED;
    j->rec.epoch = epoch_at(j->rec.epoch, j->spec->stage + 1);
    j->rec.maps = j->rec.reduces = 0;
    return coord_store(c, j);
}

/* --- the steps -------------------------------------------------------------------------------- */

static void note_running(struct coord *c, const struct coord_job *j, struct state_task *t,
                         uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        coord_note_attempt(c, j, &t[i].rec, task_running(&t[i].rec));
        coord_note_attempt(c, j, &t[i].rec, speculative_attempt(&t[i].rec));
    }
}

/* With `mode: local`, tasks after the first one that is not done do not wait for a slot yet. Nor
 * does the ranking task, until all others are done. */
static uint32_t claims_of(const struct coord_job *j, const struct state_task *t, uint32_t n)
{
    for (uint32_t i = 0; j->spec->in_order && i < n; i++)
        if (!t[i].rec.winner)
            return i + 1;
    bool ranks = t == j->reduces && job_has_ranking(j->spec, &j->rec);
    return ranks && !all_done(t, n - 1) ? n - 1 : n;
}

/* Running tasks go on. The waiting tasks of the job's phase claim slots. */
static void job_claim(struct coord *c, struct coord_job *j)
{
    bool mapped = all_done(j->maps, j->rec.maps);
    struct coord_claim x = {.job = *j,
                            .priority = j->spec->priority,
                            .tries = j->spec->backup ? j->spec->tries : 0,
                            .tasks = mapped ? j->reduces : j->maps,
                            .n = mapped ? j->rec.reduces : j->rec.maps};
    x.n = claims_of(j, x.tasks, x.n);
    x.job.spec = NULL;
    g_array_append_val(c->claims, x);
    note_running(c, j, j->maps, j->rec.maps);
    note_running(c, j, j->reduces, j->rec.reduces);
}

static bool is_done(const struct coord_job *j)
{
    return all_done(j->maps, j->rec.maps) && all_done(j->reduces, j->rec.reduces);
}

static bool lacks_header(const struct task_record *t)
{
    for (uint32_t i = 0; i < t->n_counters; i++)
        if (bytes_eq(t->counters[i].name, bytes_str(NO_HEADER_COUNTER)))
            return true;
    return false;
}

/* Empty parts that were finished before the header row was known (mr/service/header_row.h). */
static int restart_headerless(struct coord *c, struct coord_job *j)
{
    struct state_task *t = j->rec.reduces ? j->reduces : j->maps;
    uint32_t n = j->rec.reduces ? j->rec.reduces : j->rec.maps;
    struct bytes row, key = key_header_row(&c->arena, c->state.shards, j->name, j->rec.epoch,
                                           j->rec.reduces ? TASK_REDUCE : TASK_MAP);
    uint64_t version;
    int rc = state_get(&c->state, &c->arena, key, &row, &version);
    for (uint32_t i = 0; rc == 0 && version && i < n; i++) {
        if (!lacks_header(&t[i].rec))
            continue;
        task_restart(&t[i].rec);
        t[i].changed = true;
    }
    return rc;
}

static int job_run_tasks(struct coord *c, struct coord_job *j, bool *ret_again)
{
    speculate_end_losers(j->maps, j->rec.maps, clock_wall_ns());
    speculate_end_losers(j->reduces, j->rec.reduces, clock_wall_ns());
    end_lost(c, j, j->maps, j->rec.maps);
    end_lost(c, j, j->reduces, j->rec.reduces);
    forget_lost_outputs(c, j);
    if (coord_skipped(j) > j->spec->skip_bad)
        return incremental_has_result(j)
                   ? incremental_fail(c, j, "there are more bad records than skip-bad allows")
                   : coord_fail_skipped(c, j);
    const char *expansion = coord_find_expansion(c, j);
    if (expansion)
        return incremental_fail(c, j, expansion);
    const struct state_task *bad = job_hopeless(c, j);
    if (bad)
        return incremental_fail_task(c, j, bad);
    const char *doubt = all_done(j->maps, j->rec.maps) ? coord_find_doubt(c, j) : NULL;
    if (doubt)
        return incremental_fail_doubt(c, j, doubt);
    int rc = is_done(j) && incremental_replaces(j) ? incremental_reuse_reduces(c, j) : 0;
    if (rc == 0 && is_done(j))
        rc = successors_take_over(c, j);
    if (rc == 0 && is_done(j))
        rc = superseded_files_drop(c, j);
    if (rc == 0 && is_done(j) && spec_is_last_stage(j->spec) &&
        spec_part_has_printed_header(j->spec, true))
        rc = restart_headerless(c, j);
    if (rc < 0)
        return rc;
    if (is_done(j) && reduces_agree(j)) {
        *ret_again = true;
        return job_end_stage(c, j);
    }
    job_claim(c, j);
    return 0;
}

static void job_stay(struct coord *c, const struct coord_job *j)
{
    struct running_record r = {.job = j->name, .epoch = j->rec.epoch};
    g_array_append_val(c->jobs, r);
}

static int job_with_tasks(struct coord *c, struct coord_job *j, bool *ret_again)
{
    int rc = state_tasks(&c->state, &c->arena, j->name, &j->rec, &j->maps, &j->reduces);
    if (rc == -ERR_CORRUPT || rc == -ERR_FORMAT)
        return coord_fail(c, j, "its task records are damaged");
    if (rc < 0)
        return rc;
    job_stay(c, j);
    j->spares = spares_find(c, j);
    if (j->rec.state == JOB_COMMITTING) {
        rc = coord_has_many_files(c, j);
        if (rc > 0)
            background_start(c, j, coord_publish);
        *ret_again = rc == 0;
        return rc ? MIN(rc, 0) : coord_publish(c, j);
    }
    return job_run_tasks(c, j, ret_again);
}

/* Only the first JOBS_AT_ONCE jobs of a user in the list of active ones are looked at. A job that was
 * submitted anew stands behind those that wait for it: they must not take all places. */
static int job_stand_behind(struct coord *c, const struct coord_job *j, uint64_t listed,
                            const char *first)
{
    struct bytes own = key_active(&c->arena, j->name), value;
    uint64_t version;
    int rc =
        state_get(&c->state, &c->arena, key_active(&c->arena, bytes_str(first)), &value, &version);
    if (rc < 0 || version <= listed)
        return rc;
    rc = state_get(&c->state, &c->arena, own, &value, &version);
    return rc < 0 || version != listed ? rc : state_replace(&c->state, own, listed, value);
}

/* *ret_waits: jobs that come first have not ended. If one of them ended badly, this job fails. */
static int job_wait_for_others(struct coord *c, struct coord_job *j, uint64_t listed,
                               bool *ret_waits)
{
    struct after x;
    int rc = after_look(&c->state, &c->arena, j->spec, j->rec.uid, &x);
    *ret_waits = rc == 0 && x.name;
    if (!*ret_waits)
        return rc;
    if (!x.state)
        return coord_fail(c, j, arena_printf(&c->arena, "after: there is no job %s", x.name));
    if (!job_ended(x.state))
        return job_stand_behind(c, j, listed, x.name);
    return coord_fail(c, j,
                      arena_printf(&c->arena, "after: %s %s (see /jobs/%s/error)", x.name,
                                   x.state == JOB_KILLED ? "was killed" : "failed", x.name));
}

/* Stamps the job's record with our number. 0: the record bears it already. */
static int job_take_over(struct coord *c, struct coord_job *j)
{
    if (j->rec.coordinator == c->number)
        return 0;
    if (j->rec.coordinator > c->number) {
        c->deposed = true;
        return -ERR_FAILED;
    }
    j->rec.coordinator = c->number;
    int rc = coord_store(c, j);
    return rc < 0 ? rc : -ERR_FAILED; /* look again: it may have been killed since */
}

static int job_unlist(struct coord *c, struct bytes name, uint64_t listed)
{
    service_forget_result(c->s, name);
    return state_delete_version(&c->state, key_active(&c->arena, name), listed);
}

static int job_clean_up(struct coord *c, struct coord_job *j)
{
    const struct volume_caller who = coord_submitter(&j->rec);
    struct volume *v = c->door->volume;
    char unfinished[HIDDEN_NAME_MAX];
    hidden_dir_name(unfinished, "out", j->rec.epoch);
    coord_untag_destination(c, j);
    incremental_remove_result(v, j->rec.dir, unfinished, &who);
    int rc = 0;
    if (resume_has_work(&j->rec))
        (void)!own_snapshot_remove(&c->state, &j->rec); /* if that fails, it expires */
    else
        rc = job_clean(&c->state, v, j->name, &j->rec);
    if (rc < 0)
        return rc;
    result_dir_sweep(&(struct result_place){v, &who, .job_dir = j->rec.dir}, true);
    return job_unlist(c, j->name, j->listed);
}

static int job_step(struct coord *c, struct coord_job *j, uint64_t listed, bool *ret_again)
{
    struct errmsg msg;
    if (j->rec.state == JOB_SUBMITTED)
        return 0;
    if (job_ended(j->rec.state)) {
        spares_forget(c, j->name);
        int rc = coord_has_many_files(c, j);
        if (rc > 0)
            background_start(c, j, job_clean_up);
        if (rc == 0)
            rc = job_clean_up(c, j);
        if (rc >= 0 || rc == -ERR_NO_SESSION || rc == -ERR_CANCELED)
            return MIN(rc, 0);
        service_log(c->s, LOG_WARN, "cannot clean up name=%.*s reason=\"%s\"", (int)j->name.n,
                    (const char *)j->name.p, err_text(rc));
        return 0; /* the job stays listed, and its attempts end */
    }
    int rc = job_take_over(c, j);
    if (rc < 0)
        return rc;
    rc = job_parse_stage(&j->rec, stage_of(j->rec.epoch), &j->spec, &msg);
    if (rc < 0)
        return coord_fail(c, j, msg.text);
    if (j->rec.state != JOB_COMMITTING && job_has_legacy_tables(&j->rec)) {
        *ret_again = true;
        return convert_tables(c, j);
    }
    if (adopt_rules_is_due(c, j)) {
        *ret_again = true;
        return adopt_rules(c, j);
    }
    if (adopt_rules_is_near(c, j))
        return 0;
    rc = job_snapshot_step(c, j);
    if (rc < 0)
        return rc;
    if (j->rec.state != JOB_QUEUED)
        return job_with_tasks(c, j, ret_again);
    bool waits = false;
    if (j->spec->after->len && !job_has_begun(&j->rec) && !j->rec.work_dir)
        rc = job_wait_for_others(c, j, listed, &waits);
    if (rc < 0 || waits)
        return rc;
    rc = coord_plan(c, j);
    *ret_again = j->rec.state != JOB_QUEUED && c->active; /* first the workers are woken */
    return rc;
}

int coord_step(struct coord *c, struct bytes name, uint64_t listed, bool *ret_again)
{
    struct coord_job j = {.name = name, .listed = listed};
    int rc = background_poll(c, name, &j.rec.epoch);
    if (rc > 0 && j.rec.epoch)
        job_stay(c, &j);
    if (rc)
        return MIN(rc, 0);
    rc = state_job(&c->state, &c->arena, name, &j.rec, &j.version);
    if (rc == -ERR_NOT_FOUND) {
        spares_forget(c, name);
        return job_unlist(c, name, listed);
    }
    bool ended = rc == 0 && job_ended(j.rec.state);
    if (rc == 0)
        rc = job_step(c, &j, listed, ret_again);
    if (rc == 0 && j.spec && incremental_has_result(&j) && !job_ended(j.rec.state))
        rc = incremental_note_age(c, &j);
    else if (rc == 0 && j.rec.state != JOB_COMMITTING)
        service_forget_result(c->s, name);
    if (rc == 0 && !ended && job_ended(j.rec.state))
        *ret_again = true; /* clean up at once */
    spec_destroy(j.spec);
    if (rc != -ERR_FAILED)
        return rc;
    *ret_again = !c->deposed; /* somebody changed a record first: look at it */
    return 0;
}
