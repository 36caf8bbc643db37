/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/pipeline.h"

#define COLLECT_MS 10 /* for each write; the next pipeline_collect goes on where this one stops */

static _Thread_local GQueue started = G_QUEUE_INIT;
static _Thread_local bool is_collecting;

void pipeline_add(struct client_call *call)
{
    call->started_by = &started;
    call->started_link.data = call;
    g_queue_push_tail_link(&started, &call->started_link);
}

void pipeline_remove(struct client_call *call)
{
    ASSERT(call->started_by == &started); /* this thread has started it */
    call->started_by = NULL;
    g_queue_unlink(&started, &call->started_link);
}

int pipeline_run(struct client *c, struct client_call *call, uint64_t deadline_ns,
                 struct client_cancel *cancel)
{
    bool had = call->reply != NULL;
    int r = call_run(c, call, deadline_ns, cancel);

    if (r == 0 && !had && call->seq)
        session_answered(c, call);
    return r;
}

int pipeline_drain(struct client *c, uint64_t deadline_ns, struct client_cancel *cancel)
{
    for (GList *l = started.head; l; l = l->next) {
        struct client_call *call = l->data;
        if (call->owner == c && call->seq) {
            int r = pipeline_run(c, call, deadline_ns, cancel);
            if (r < 0)
                return r;
        }
    }
    return 0;
}

void pipeline_redirect(struct client *c, const struct client_call *answered, uint64_t deadline_ns,
                       struct client_cancel *cancel)
{
    for (GList *l = started.head; l; l = l->next) {
        struct client_call *call = l->data;
        if (call->owner != c || !call->frame.n || call->reply || call->anywhere || call->local ||
            call->node == answered->node || leader_group(c, call) != answered->group)
            continue;
        pool_quit(c, call, false);
        call_aim(c, call);
        call_send(c, call, deadline_ns, cancel);
        if (!call->conn) /* each further attempt might wait as long */
            return;
    }
}

/* A write without a connection must be sent again. Its group may be down too, so only one of a shard is, and rarely. */
static bool is_due(struct client *c, const struct client_call *call)
{
    if (!call->seq || call->reply ||
        ms_since(call->sent_ns) < (call->conn ? PATIENCE_MS : ATTEMPT_MS))
        return false;
    return session_held_up(c, call) && (call->conn || session_is_oldest(c, call));
}

void pipeline_collect(struct client *c, const struct client_call *awaited, uint64_t deadline_ns,
                      struct client_cancel *cancel)
{
    if (is_collecting)
        return;
    is_collecting = true;
    for (GList *l = started.head; l && !cancel_fired(cancel); l = l->next) {
        struct client_call *call = l->data;
        if (call->owner == c && call->shard != awaited->shard && is_due(c, call))
            (void)!pipeline_run(c, call, deadline_first(deadline_ns, deadline_in(COLLECT_MS)),
                                cancel);
    }
    is_collecting = false;
}
