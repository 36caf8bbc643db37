/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/source.h"

#include "cluster/base/level.h"
#include "cluster/client/impl.h"

int client_create_for_source(const struct client_source *source, struct client **ret)
{
    struct client *c;
    int r = client_create_empty(&(struct client_options){0}, &c);

    if (r < 0)
        return r;
    c->source = source;
    c->cluster = source->id;
    c->shards = source->shards;
    c->levels.now = MAX(source->level, LEVEL_OLDEST);
    *ret = c;
    return 0;
}

int source_answer(struct client *c, struct txn *t)
{
    call_destroy(TAKE(t->call));
    if (t->m.n_writes || t->m.n_compares || t->snapshot)
        return -ERR_DENIED;
    struct kv_result *results = arena_array(&t->arena, t->m.n_reads, sizeof(*results));
    for (uint32_t i = 0; i < t->m.n_reads; i++) {
        int r = c->source->read(c->source->ctx, &t->m.reads[i], &t->arena, &results[i]);
        if (r < 0)
            return r;
    }
    t->reply = (struct msg_txn_reply){.reads = results, .n_reads = t->m.n_reads};
    return 0;
}
