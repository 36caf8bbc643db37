/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/pipeline.h"

/* Longer than an election, after which pipeline_redirect is faster. It also limits resends to a group that is down. */
#define OVERDUE_MS 2000
/* Longer than a direct dial, or a write might never leave a node that is gone. */
#define COLLECT_MS (CONNECT_MS + PATIENCE_MS)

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

static bool blocks_its_shard(struct client *c, const struct client_call *call)
{
    return call->owner == c && call->seq && !call->reply && session_held_up(c, call);
}

/* The one that was left alone for longest, so that shards that are down starve no others; or NULL. */
static const struct client_call *most_overdue(struct client *c, uint16_t except_shard)
{
    const struct client_call *found = NULL;
    uint64_t longest_ms = OVERDUE_MS;

    for (const GList *l = started.head; l; l = l->next) {
        const struct client_call *call = l->data;
        const uint64_t ms = ms_since(MAX(call->sent_ns, call->collected_ns));
        if (ms > longest_ms && call->shard != except_shard && blocks_its_shard(c, call)) {
            found = call;
            longest_ms = ms;
        }
    }
    return found;
}

static int collect_shard(struct client *c, uint16_t shard, uint64_t deadline_ns,
                         struct client_cancel *cancel)
{
    int r = 0;

    for (GList *l = started.head; l; l = l->next) {
        struct client_call *call = l->data;
        if (call->shard != shard || !blocks_its_shard(c, call))
            continue;
        if (!call->conn && __atomic_load_n(&leader_group(c, call)->leader, __ATOMIC_RELAXED))
            call_aim(c, call); /* else its own search goes on */
        if (r == 0)
            r = pipeline_run(c, call, deadline_ns, cancel);
        call->collected_ns = clock_mono_ns();
    }
    return r;
}

void pipeline_collect(const struct client_call *awaited, uint64_t deadline_ns,
                      struct client_cancel *cancel)
{
    const uint64_t until_ns = deadline_in(COLLECT_MS);
    const struct client_call *due;

    if (is_collecting || (deadline_ns && deadline_ns < deadline_in(COLLECT_MS + ATTEMPT_MS)))
        return;
    is_collecting = true;
    for (int r = 0; r == 0 && (due = most_overdue(awaited->owner, awaited->shard));)
        r = collect_shard(awaited->owner, due->shard, until_ns, cancel);
    is_collecting = false;
}
