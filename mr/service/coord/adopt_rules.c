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

static int discard_work(struct coord *c, struct coord_job *j)
{
    const bool maps_again = !j->spec->each;
    int rc = maps_again ? coord_restart_tasks(c, j, TASK_MAP) : 0;
    if (rc == 0 && maps_again && j->rec.reduces > 1 && spec_reduces_once(j->spec))
        rc = keep_first_reduce(c, j);
    if (rc == 0)
        rc = coord_restart_tasks(c, j, TASK_REDUCE);
    return rc < 0 ? rc : incremental_ask_for_update(c, j);
}

int adopt_rules(struct coord *c, struct coord_job *j)
{
    search_cancel(c, j);
    int rc = incremental_has_result(j) ? discard_work(c, j) : 0;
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
