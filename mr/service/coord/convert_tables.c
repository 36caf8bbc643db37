/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/convert_tables.h"

#include "mr/service/coord/incremental.h"
#include "mr/service/legacy_tables.h"
#include "mr/stage.h"
#include "mr/work_dir.h"

/* The earlier stages are planned again, since their splits may be gone. Attempt numbers then repeat, so late
 * attempts are told from the new ones by the time of submission. */
static int return_to_first_stage(struct coord *c, struct coord_job *j)
{
    j->rec.state = JOB_QUEUED;
    j->rec.epoch = epoch_at(j->rec.epoch, 0);
    j->rec.submitted_ns++;
    j->rec.started_ns = 0;
    j->rec.maps = j->rec.reduces = j->rec.n_counters = 0;
    return coord_store(c, j);
}

/* Of a run that waits for its first plan, perhaps for the second time. */
static int discard_stages(struct coord *c, struct coord_job *j)
{
    const struct volume_caller who = coord_submitter(&j->rec);
    struct job_record last = j->rec;
    char mark[STAGE_MARK_MAX];
    int rc = state_delete_rows(&c->state, j->name, 't', j->version);
    for (unsigned i = 0; i < j->spec->stages && rc == 0; i++) {
        last.epoch = epoch_at(j->rec.epoch, i);
        const char *skipped = arena_printf(&c->arena, "%sskipped", stage_mark(mark, last.epoch));
        (void)!volume_unlink(c->door->volume, j->rec.dir, skipped, &who);
    }
    j->rec.snapshot = 0;
    return rc < 0 ? rc : job_clean(&c->state, c->door->volume, j->name, &last);
}

static int discard_tasks(struct coord *c, struct coord_job *j)
{
    int rc = coord_restart_tasks(c, j, TASK_MAP);
    if (rc == 0)
        rc = coord_restart_tasks(c, j, TASK_REDUCE);
    return rc == 0 && incremental_has_result(j) ? incremental_ask_for_update(c, j) : rc;
}

/* The tasks read the headings again. But an incremental job must keep the order of its columns, although its first
 * file may be another one by now. Its headings are rewritten in place, where workers of 0.7.0 obey them, too. */
static int convert_headings(struct coord *c, const struct coord_job *j, bool preliminary,
                            struct txn *t)
{
    const struct bytes key =
        key_headings(&c->arena, c->state.shards, j->name, j->rec.epoch, preliminary);
    struct bytes headings;
    uint64_t version;
    if (!incremental_has_result(j) || !spec_follows_first_file(j->spec)) {
        txn_delete(t, key);
        return 0;
    }
    const int rc = state_get(&c->state, &c->arena, key, &headings, &version);
    if (rc < 0)
        return rc;
    if (!version)
        txn_absent(t, key);
    else if (j->spec->table.syntax == TABLE_CSV)
        txn_put(t, key, legacy_headings_unquote(headings, &c->arena));
    return 0;
}

/* The headings change in the same transaction. A late attempt cannot store them again, because it compares
 * the head of the record, which has the flag. */
static int mark_exact(struct coord *c, struct coord_job *j)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct enc record CLEANUP(enc_finish) = {0};
    const struct bytes key = key_job(&c->arena, c->state.shards, j->name);
    j->rec.exact_tables = true;
    enc_job_record(&record, &j->rec);
    txn_version(&t, key, j->version);
    txn_put(&t, key, enc_view(&record));
    int rc = convert_headings(c, j, false, &t);
    if (rc == 0)
        rc = convert_headings(c, j, true, &t);
    return rc < 0 ? rc : txn_run(c->state.client, &t, c->state.patience_ms, c->state.cancel);
}

int convert_tables(struct coord *c, struct coord_job *j)
{
    if (stage_of(j->rec.epoch) > 0)
        return return_to_first_stage(c, j);
    const bool is_planned = j->rec.state == JOB_RUNNING || incremental_has_result(j);
    int rc = is_planned ? discard_tasks(c, j) : discard_stages(c, j);
    if (rc == -ERR_CORRUPT || rc == -ERR_FORMAT)
        return coord_fail(c, j, "its task records are damaged");
    if (rc == 0)
        rc = mark_exact(c, j);
    if (rc == 0)
        service_log(c->s, LOG_INFO, "job reads its tables again after the upgrade name=%.*s",
                    (int)j->name.n, (const char *)j->name.p);
    return rc;
}
