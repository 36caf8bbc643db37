/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/lost_values.h"

#include "cluster/base/proto/counters.h"
#include "cluster/kv/lost/lost_keys.h"
#include "cluster/node/link/request.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/damage.h"
#include "cluster/store/pages/damage.h"
#include "cluster/store/pages/file_check.h"

void lost_values_counters(struct node *n, struct counter_list *list)
{
    uint64_t damaged = 0, lost = 0;
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        if (!g->store)
            continue;
        damaged += pages_count_short_files(g->store->pages); /* each has one value at least */
        const struct damage_counts counts = pages_count_damage(g->store->pages);
        damaged += counts.damaged - counts.lost;
        lost += counts.lost;
    }
    counter_add(list, COUNTER_pages_damaged, n->counters.pages_damaged);
    counter_add(list, COUNTER_pages_repaired, n->counters.pages_repaired);
    counter_add(list, COUNTER_values_damaged, damaged);
    counter_add(list, COUNTER_values_lost, lost);
}

int serve_lost_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_lost_list m;
    struct msg_lost_keys reply;
    if (dec_lost_list(body, &n->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = node_group(n, m.gid);
    if (!g)
        return -ERR_NOT_FOUND;
    if (group_is_paused(g) || group_is_full(g) || !g->store)
        return -ERR_BUSY;
    int err = kv_lost_keys(g->kv, cold_read_prefetch(g), m.cursor, &n->scratch, &reply);
    if (err == STORE_MISS)
        return cold_read_park_frame(g, c, id, MSG_lost_list, body);
    if (err < 0)
        return damage_read_failed(g, err);
    CONN_ANSWER(n, c->token, lost_keys, id, &reply);
    return 0;
}
