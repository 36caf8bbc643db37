/* SPDX-License-Identifier: Apache-2.0 */
/*
 * listeners.c - which sessions listen to this group (KV_CMD_LISTENER): a new leader does not know
 * what was promised to them (cluster/node/callback), but it knows which sessions to wait for.
 *
 * A row outlives its session, whose mount may count on a lease for a moment longer. So the row does
 * not go with the session: the leader says when. Only living sessions get a row. What is left of the
 * session's write delegations goes with it.
 */
#include "cluster/base/search.h"
#include "cluster/kv/apply.h"
#include "cluster/kv/load_table.h"

const uint64_t *kv_listeners(const struct kv *kv, unsigned *ret_n)
{
    *ret_n = kv->listeners->len;
    return (const uint64_t *)(void *)kv->listeners->data;
}

/* The first that is not below `client`. */
static unsigned lower_bound(const struct kv *kv, uint64_t client)
{
    return LOWER_BOUND(i, kv->listeners->len, g_array_index(kv->listeners, uint64_t, i) < client);
}

bool kv_listens(const struct kv *kv, uint64_t client)
{
    unsigned i = lower_bound(kv, client);

    return i < kv->listeners->len && g_array_index(kv->listeners, uint64_t, i) == client;
}

static int come(struct kv *kv, uint64_t client)
{
    int err = apply_session_judge(kv, client);

    if (err || kv_listens(kv, client))
        return err;
    if (kv->listeners->len >= SESSIONS_MAX)
        return -ERR_BUSY;
    round_put(&kv->round, layout_listener_key(&kv->arena, client), BYTES_NONE);
    g_array_insert_val(kv->listeners, lower_bound(kv, client), client);
    return 0;
}

static void go(struct kv *kv, uint64_t client)
{
    if (!kv_listens(kv, client))
        return;
    round_delete(&kv->round, layout_listener_key(&kv->arena, client));
    g_array_remove_index(kv->listeners, lower_bound(kv, client));
}

int apply_listener(struct kv *kv, const struct kv_entry *e, struct bytes in,
                   const struct kv_sink *sink)
{
    struct msg_listener m;

    if (dec_listener(in, &kv->arena, &m) < 0 || m.gone > 1)
        return apply_status(kv, e, sink, -ERR_INVALID);
    if (!m.gone)
        return apply_status(kv, e, sink, come(kv, m.client));
    go(kv, m.client);
    apply_delegations_end(kv, e, m.client);
    return apply_status(kv, e, sink, 0);
}

static int load_one(void *listeners, struct bytes key, struct bytes value)
{
    uint64_t client;
    int err = value.n ? -ERR_CORRUPT : layout_id64(key, &client);

    if (!err)
        g_array_append_val(listeners, client);
    return err;
}

int listeners_load(struct kv *kv)
{
    return load_table(kv->store, &kv->arena, TABLE_LISTENER, load_one, kv->listeners);
}
