/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/pipeline.h"

#define COLLECT_MS                                                                                 \
    (CONNECT_MS + PATIENCE_MS) /* for each shard: enough to leave a node that is gone */
#define REST_MS                                                                                    \
    3000 /* after that has run out: the shard's group may be down too, and each attempt sends a write */

static _Thread_local GQueue started = G_QUEUE_INIT;
static _Thread_local uint64_t next_collect_ns;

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

static bool blocks_its_shard(struct client *c, const struct client_call *call)
{
    return call->owner == c && call->seq && !call->reply &&
           ms_since(call->sent_ns) >= PATIENCE_MS && session_held_up(c, call);
}

void pipeline_collect(struct client *c, const struct client_call *awaited, uint64_t deadline_ns,
                      struct client_cancel *cancel)
{
    uint16_t shard = awaited->shard;
    uint64_t until_ns = 0;
    bool has_failed = false;

    if (clock_mono_ns() < next_collect_ns)
        return;
    next_collect_ns = UINT64_MAX; /* the calls below come here too */
    for (GList *l = started.head; l && !cancel_fired(cancel); l = l->next) {
        struct client_call *call = l->data;
        if (call->shard == awaited->shard || !blocks_its_shard(c, call))
            continue;
        if (call->shard != shard)
            until_ns = deadline_first(deadline_ns, deadline_in(COLLECT_MS));
        shard = call->shard;
        if (!call->conn)
            call_aim(c, call);
        has_failed |= pipeline_run(c, call, until_ns, cancel) < 0;
    }
    next_collect_ns = has_failed ? deadline_in(REST_MS) : 0;
}
