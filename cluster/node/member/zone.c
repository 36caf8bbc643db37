/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/zone.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/replica/group.h"

#define ASK_MS 900 /* over before the next attempt */

static struct bytes recorded_zone(const struct group *g0, uint32_t id)
{
    char name[ZONE_RECORD_MAX];
    const struct kv_record *r = records_find(kv_record_table(g0->kv), zone_record_name(id, name));
    return r ? r->value : BYTES_NONE;
}

static void on_zone_set(void *ctx, int err, unsigned type, struct bytes body)
{
    /* The answer is ignored, because the next look at the record shows whether the zone was set. */
}

static struct bytes own_zone(const struct node *n)
{
    return n->config.zone ? bytes_str(n->config.zone) : BYTES_NONE;
}

bool zone_is_pending(struct node *n)
{
    const struct group *g0 = node_group(n, 0);
    return g0->kv && !group_is_paused(g0) && g0->leader != RAFT_NONE &&
           !bytes_eq(recorded_zone(g0, n->config.id), own_zone(n));
}

void zone_house(struct node *n)
{
    char name[ZONE_RECORD_MAX];
    const struct msg_record_set m = {
        .name = zone_record_name(n->config.id, name),
        .expect = RECORD_ANY,
        .value = own_zone(n),
    };
    if (!zone_is_pending(n))
        return;
    CLEANUP(enc_finish) struct enc e = {0};
    enc_record_set(&e, &m);
    (void)ask_group(n, 0, MSG_record_set, enc_view(&e), ASK_MS, on_zone_set, NULL);
}

void zone_list(struct node *n, struct zones *ret)
{
    ret->n = ret->n_located = 0;
    for (unsigned i = 0; i <= n->n_peers; i++) {
        const char *address;
        uint32_t id = peer_nth(n, i, &address);
        zones_add(ret, id, recorded_zone(node_group(n, 0), id));
        zones_locate(ret, id, address);
    }
    zones_join_hosts(ret);
}
