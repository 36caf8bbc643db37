/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/stage.h"
#include "cluster/base/proto/counters.h"
#include "cluster/node/part.h"

bool write_request_decode(struct write_request *w, struct arena *a)
{
    struct msg_prepare prepare;
    if (w->type == MSG_txn) {
        w->kind = WRITE_TXN;
        return dec_txn(w->body, a, &w->txn) == 0;
    }
    if (dec_group_command(w->body, a, &w->command) < 0)
        return false;
    w->kind = w->command.cmd == KV_CMD_PREPARE       ? WRITE_PREPARE
              : w->command.cmd == KV_CMD_MOVE_FREEZE ? WRITE_FREEZE
                                                     : WRITE_NONE;
    if (w->kind != WRITE_PREPARE || dec_prepare(w->command.body, a, &prepare) < 0 ||
        dec_txn(prepare.part, a, &w->txn) < 0)
        w->txn = (struct msg_txn){0};
    return true;
}

/* --- from stage to stage ---------------------------------------------------------------------- */

int stage_pass(struct group *g, struct write_request *w, enum write_stage stage)
{
    const struct stage *s = &g->node->stages[stage];
    const int result = s->admit(g, w);
    return result != STAGE_FULL ? result : s->is_optional ? 0 : -ERR_BUSY;
}

int stages_run(struct group *g, struct write_request *w, enum write_stage first)
{
    int result = 0;
    for (enum write_stage stage = first; result == 0; stage++) {
        ASSERT(stage < WRITE_STAGES); /* the last one takes every write */
        const struct stage *s = &g->node->stages[stage];
        if (s->before)
            result = s->before(g, w);
        if (result == 0 && (s->kinds & w->kind))
            result = stage_pass(g, w, stage);
    }
    if (result < 0 && !w->request)
        return result;
    if (result < 0)
        request_fail(w->request, result, 0, NULL);
    return 0;
}

/* --- park ------------------------------------------------------------------------------------- */

/* Returns w's request, with the body. NULL: there is no room for it. */
static struct request *keep(struct node *n, const struct write_request *w, const struct stage *s)
{
    if (w->request)
        return w->body.n == 0 || request_keep(w->request, w->body) ? w->request : NULL;
    if (s->bytes_max == 0)
        return request_create(n, w->conn, w->id, w->type, w->body);
    if (n->queued_write_bytes + w->body.n > s->bytes_max)
        return NULL;
    struct request *r = request_create(n, w->conn, w->id, w->type, BYTES_NONE);
    if (r) {
        r->body = buf_share(n->frame, w->body);
        n->queued_write_bytes += w->body.n;
    }
    return r;
}

struct parked *stage_park(struct group *g, const struct write_request *w, enum write_stage stage)
{
    struct node *n = g->node;
    const struct stage *s = &n->stages[stage];
    GQueue *list = &g->stages->parked[stage];
    struct request *r = NULL;
    if (s->parked_max > 0 && list->length >= s->parked_max)
        return NULL;
    if (w->request || w->conn) {
        r = keep(n, w, s);
        if (!r)
            return NULL;
    }
    struct parked *p = g_new(struct parked, 1);
    *p = (struct parked){
        .request = r,
        .session = w->txn.client,
        .seq = w->txn.seq,
        .group = g,
        .stage = stage,
        .is_write = w->kind != WRITE_NONE,
        .since_tick = n->now,
        .link.data = p,
    };
    if (r) {
        ASSERT(!r->parked);
        r->parked = p;
        r->gid = g->gid;
    }
    g_queue_push_tail_link(list, &p->link);
    n->counters.stages[stage].waits += p->is_write;
    return p;
}

struct request *stage_unpark(struct parked *p)
{
    struct node *n = p->group->node;
    struct request *r = p->request;
    if (r)
        r->parked = NULL;
    if (r && n->stages[p->stage].bytes_max > 0) {
        n->queued_write_bytes -= r->body->len;
        n->request_bytes += r->body->len;
    }
    if (p->is_write)
        n->counters.stages[p->stage].waited_ms += (n->now - p->since_tick) * TICK_MS;
    g_queue_unlink(&p->group->stages->parked[p->stage], &p->link);
    g_free(p);
    return r;
}

/* --- resume ----------------------------------------------------------------------------------- */

static void resume_at_start(struct request *r, enum write_stage from)
{
    for (enum write_stage stage = 0; stage < WRITE_STAGES; stage++)
        if (!r->node->stages[stage].waits_once)
            r->released_by &= ~(1U << stage);
    r->released_by |= 1U << from;
    request_serve(r);
}

void stages_continue(struct group *g, struct request *r, enum write_stage first)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct write_request w = {.type = r->type, .request = r, .body = buf_bytes(r->body)};
    const bool decoded = write_request_decode(&w, &a);
    ASSERT(decoded); /* as when it arrived */
    (void)stages_run(g, &w, first);
}

void stage_resume(struct parked *p)
{
    struct group *g = p->group;
    const enum write_stage stage = p->stage;
    ASSERT(g->node->stages[stage].resume != RESUME_BY_STAGE);
    if (g->node->stages[stage].resume == RESUME_AT_START)
        resume_at_start(stage_unpark(p), stage);
    else
        stages_continue(g, stage_unpark(p), stage + 1);
}

void stage_resume_ready(struct group *g, enum write_stage stage,
                        bool (*is_ready)(const struct parked *p))
{
    const struct stage *s = &g->node->stages[stage];
    for (GList *l = g->stages->parked[stage].head, *next; l; l = next) {
        struct parked *p = l->data;
        const bool is_late =
            s->patience_ms > 0 && g->node->now >= p->since_tick + TICKS(s->patience_ms);
        next = l->next;
        if (is_late && !s->is_optional)
            stage_cancel(p, -ERR_BUSY);
        else if (is_late || is_ready(p))
            stage_resume(p);
    }
}

bool stage_has_released(const struct group *g, enum write_stage stage)
{
    return g->node->again_released_by & 1U << stage;
}

/* --- cancel ----------------------------------------------------------------------------------- */

void stage_cancel(struct parked *p, int err)
{
    const struct parked was = *p;
    ASSERT(p->request);
    struct request *r = stage_unpark(p);
    if (was.on_cancel)
        was.on_cancel(was.record);
    if (err == 0)
        request_destroy(r);
    else
        request_fail(r, err, err == -ERR_NOT_LEADER ? group_hint(was.group) : RAFT_NONE, NULL);
}

void stage_cancel_all(struct group *g, enum write_stage stage, int err)
{
    struct parked *p;
    while ((p = g_queue_peek_head(&g->stages->parked[stage])) != NULL)
        stage_cancel(p, err);
}

static void cancel_of_conn(struct group *g, uint64_t token)
{
    for (enum write_stage stage = 0; stage < WRITE_STAGES; stage++) {
        if (!g->node->stages[stage].ends_with_conn)
            continue;
        for (GList *l = g->stages->parked[stage].head, *next; l; l = next) {
            struct parked *p = l->data;
            next = l->next;
            if (p->request && p->request->token == token)
                stage_cancel(p, 0);
        }
    }
}

const struct replica_part stages_part = {.conn_gone = cancel_of_conn};

/* --- count ------------------------------------------------------------------------------------ */

static uint64_t count_waiting(const struct node *n, enum write_stage stage,
                              uint64_t *ret_longest_ms)
{
    uint64_t count = 0, oldest = n->now;
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        for (const GList *l = g->stages->parked[stage].head; l; l = l->next) {
            const struct parked *p = l->data;
            if (p->is_write) {
                count++;
                oldest = MIN(oldest, p->since_tick);
            }
        }
    }
    *ret_longest_ms = (n->now - oldest) * TICK_MS;
    return count;
}

void stages_counters(struct node *n, struct counter_list *list)
{
    for (enum write_stage stage = 0; stage < WRITE_STAGES; stage++) {
        struct stage_counters c = {.waits = n->counters.stages[stage].waits,
                                   .waited_ms = n->counters.stages[stage].waited_ms};
        if (c.waits == 0)
            continue;
        c.waiting = count_waiting(n, stage, &c.longest_ms);
        counter_add_stage(list, stage, c);
    }
}
