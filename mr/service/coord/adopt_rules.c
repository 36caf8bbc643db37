/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/adopt_rules.h"

#include "mr/rules.h"
#include "mr/service/coord/incremental.h"
#include "mr/stage.h"
#include "mr/single_reduce.h"

static bool could_adopt(const struct coord_job *j)
{
    return !j->rec.new_rules && !job_has_begun(&j->rec);
}

bool adopt_rules_is_due(const struct coord *c, const struct coord_job *j)
{
    return could_adopt(j) && level_has_new_rules(client_level(c->state.client));
}

bool adopt_rules_is_near(const struct coord *c, const struct coord_job *j)
{
    const struct mr_service_options *o = &c->s->o;
    return could_adopt(j) && !incremental_has_result(j) && o->level_stays &&
           !o->level_stays(o->ctx);
}

/* A reduce command now runs once, unless the spec says otherwise. The map tasks then write one partition. */
static int keep_first_reduce(struct coord *c, struct coord_job *j)
{
    const struct bytes lo =
        key_task(&c->arena, c->state.shards, j->name, j->rec.epoch, TASK_REDUCE, 1);
    const struct bytes hi =
        key_task(&c->arena, c->state.shards, j->name, j->rec.epoch, TASK_REDUCE, UINT32_MAX);
    j->rec.reduces = 1;
    return coord_delete_rows(c, j, lo, hi);
}

/* Headings stay, so that the columns keep their order. But the old rules took a line `sep=X` for them. */
static int drop_false_headings(struct coord *c, const struct coord_job *j, bool preliminary)
{
    const struct bytes key =
        key_headings(&c->arena, c->state.shards, j->name, j->rec.epoch, preliminary);
    struct bytes headings;
    uint64_t version;
    const int rc = state_get(&c->state, &c->arena, key, &headings, &version);
    if (rc < 0 || !version || !memmem(headings.p, headings.n, "sep=", strlen("sep=")))
        return rc;
    return state_delete_version(&c->state, key, version);
}

static int discard_work(struct coord *c, struct coord_job *j)
{
    int rc = coord_restart_tasks(c, j, TASK_MAP);
    if (rc == 0 && j->rec.reduces > 1 && spec_reduces_once(j->spec))
        rc = keep_first_reduce(c, j);
    if (rc == 0)
        rc = coord_restart_tasks(c, j, TASK_REDUCE);
    if (rc == 0)
        rc = drop_false_headings(c, j, false);
    if (rc == 0)
        rc = drop_false_headings(c, j, true);
    return rc < 0 ? rc : incremental_ask_for_update(c, j);
}

/* The reduces stay done, but count as having read other map output, so the next update runs them all. To run them now
 * would repeat the items, because a node that was restarted for the upgrade has lost their output. */
static int outdate_reduces(struct coord *c, const struct coord_job *j)
{
    struct state_task *tasks = NULL, *batch[STATE_BATCH];
    size_t n = 0;
    int rc = state_some_tasks(&c->state, &c->arena, j->name, j->rec.epoch, TASK_REDUCE, 0,
                              UINT32_MAX, &tasks, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        const size_t k = i % STATE_BATCH;
        tasks[i].rec.digest = 0;
        batch[k] = &tasks[i];
        if (k + 1 == STATE_BATCH || i + 1 == n)
            rc = state_put_tasks(&c->state, j->name, &j->rec, JOB_HEAD_COORD, batch, k + 1);
    }
    return rc;
}

int adopt_rules(struct coord *c, struct coord_job *j)
{
    int rc = 0;
    if (incremental_has_result(j))
        rc = j->spec->each ? outdate_reduces(c, j) : discard_work(c, j);
    if (rc == -ERR_CORRUPT || rc == -ERR_FORMAT)
        return coord_fail(c, j, "its task records are damaged");
    if (rc < 0)
        return rc;
    j->rec.new_rules = true;
    rc = coord_store(c, j);
    if (rc == 0 && incremental_has_result(j))
        service_log(c->s, LOG_INFO, "job follows the new rules name=%.*s", (int)j->name.n,
                    (const char *)j->name.p);
    return rc;
}
