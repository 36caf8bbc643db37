/* SPDX-License-Identifier: Apache-2.0 */
/* What the steps of a job write down: its record, and what runs. */
#include "mr/service/coord/coord_impl.h"
#include "mr/service/coord/task_error.h"

#include "cluster/base/clock.h"
#include "mr/resume.h"

#define DELETES_PER_TXN 1000

int coord_store(struct coord *c, struct coord_job *j)
{
    return state_put_job(&c->state, j->name, &j->rec, j->version);
}

int coord_store_tasks(struct coord *c, struct coord_job *j)
{
    struct state_task *batch[STATE_BATCH];
    size_t n = 0;
    uint32_t all = j->rec.maps + j->rec.reduces;
    int rc = 0;
    for (uint32_t i = 0; i < all && rc == 0; i++) {
        struct state_task *t = i < j->rec.maps ? &j->maps[i] : &j->reduces[i - j->rec.maps];
        if (t->changed)
            batch[n++] = t;
        if (n == STATE_BATCH) {
            rc = state_put_tasks(&c->state, j->name, &j->rec, JOB_HEAD_COORD, batch, n);
            n = 0;
        }
    }
    if (rc == 0 && n)
        rc = state_put_tasks(&c->state, j->name, &j->rec, JOB_HEAD_COORD, batch, n);
    return rc;
}

/* Attempt numbers go on, so no attempt that has begun can win afterwards. A slot that takes its next task
 * meanwhile changes a record that is stored here, too (worker/hand_over.c). */
int coord_restart_tasks(struct coord *c, const struct coord_job *j, enum task_kind kind)
{
    struct state_task *tasks = NULL, *batch[STATE_BATCH];
    size_t n = 0, in_batch = 0;
    int rc = state_some_tasks(&c->state, &c->arena, j->name, j->rec.epoch, kind, 0, UINT32_MAX,
                              &tasks, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        if (tasks[i].rec.n_attempts > 0) {
            task_restart(&tasks[i].rec);
            batch[in_batch++] = &tasks[i];
        }
        if (in_batch == STATE_BATCH || (in_batch > 0 && i + 1 == n)) {
            rc = state_put_tasks(&c->state, j->name, &j->rec, JOB_HEAD_COORD, batch, in_batch);
            in_batch = 0;
        }
    }
    return rc;
}

int coord_delete_rows(struct coord *c, const struct coord_job *j, struct bytes lo, struct bytes hi)
{
    const struct bytes key = key_job(&c->arena, c->state.shards, j->name);
    for (;;) {
        struct txn t CLEANUP(txn_finish) = {0};
        txn_version(&t, key, j->version);
        txn_delete_range(&t, lo, hi, DELETES_PER_TXN);
        int rc = txn_run(c->state.client, &t, c->state.patience_ms, c->state.cancel);
        if (rc < 0)
            return rc;
        if (!t.reply.n_deleted || t.reply.deleted[0].value < DELETES_PER_TXN)
            return 0;
    }
}

/* Ends the job as failed. Takes over `text`, which becomes the error file. */
static int fail_with(struct coord *c, struct coord_job *j, GString *text)
{
    j->rec.state = JOB_FAILED;
    j->rec.ended_ns = clock_wall_ns();
    j->rec.error = arena_copy(&c->arena, bytes_of(text->str, text->len));
    g_string_free(text, TRUE);
    resume_advise(&c->arena, j->name, &j->rec);
    service_log(c->s, LOG_INFO, "job failed name=%.*s", (int)j->name.n, (const char *)j->name.p);
    return coord_store(c, j);
}

int coord_fail(struct coord *c, struct coord_job *j, const char *text)
{
    GString *s = g_string_new(NULL);
    g_string_append_printf(s, "job %.*s FAILED\n%s\n", (int)j->name.n, (const char *)j->name.p,
                           text);
    return fail_with(c, j, s);
}

int coord_fail_task(struct coord *c, struct coord_job *j, const struct state_task *t)
{
    GString *s = g_string_new(NULL);
    task_error_text(s, j->name, j->spec, &j->rec, &t->rec);
    return fail_with(c, j, s);
}

void coord_be_patient(struct coord *c, unsigned ms)
{
    c->state.patience_ms = ms;
    (void)volume_thread_patience(ms);
}

int coord_waits(struct coord *c, struct bytes name, int rc)
{
    if (rc == -ERR_NO_SESSION || rc == -ERR_CANCELED)
        return rc;
    service_log(c->s, LOG_WARN, "job waits name=%.*s reason=\"%s\"", (int)name.n,
                (const char *)name.p, err_text(rc));
    if (rc == -ERR_TIMEOUT) {
        c->silence = true;
        coord_be_patient(c, c->s->o.tick_ms);
    }
    return 0;
}
