/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/records.h"

#include "cluster/base/placement/capacity.h"
#include "cluster/base/level.h"
#include "cluster/node/link/request.h"

struct bytes record_applied(const struct group *g0, const char *name)
{
    const struct kv_record *r =
        g0->kv ? records_find(kv_record_table(g0->kv), bytes_str(name)) : NULL;
    return r ? r->value : BYTES_NONE;
}

bool record_says_auto(const struct group *g0)
{
    return bytes_eq(record_applied(g0, BALANCE_MODE_RECORD), bytes_str(BALANCE_AUTO));
}

int record_propose(struct group *g0, const char *name, struct bytes value)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_record_set m = {bytes_str(name), RECORD_ANY, value};
    int changes = records_judge(kv_record_table(g0->kv), &m);
    if (changes <= 0)
        return changes;
    enc_record_set(&e, &m);
    int err = group_propose(g0, KV_CMD_RECORD, enc_view(&e), NULL);
    return err < 0 ? err : 1;
}

int serve_record_set(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_record_set m;
    if (dec_record_set(body, &n->scratch, &m) < 0 || m.name.n > RECORD_NAME_MAX ||
        m.value.n > RECORD_VALUE_MAX)
        return MALFORMED;
    struct group *g = group_asked(c, id, 0);
    if (!g)
        return 0;
    if (!group_is_leader(g)) {
        group_refuse(g, c, id);
        return 0;
    }
    int err = group_propose_for(g, c, id, KV_CMD_RECORD, body);
    if (bytes_eq(m.name, bytes_str(LEVEL_HOLD_RECORD)))
        n->level_hold_at = group_last_index(g);
    return err;
}

int serve_record_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_record_list m;
    if (dec_record_list(body, &n->scratch, &m) < 0)
        return MALFORMED;
    const struct group *g = node_group(n, 0);
    if (!g || !g->kv)
        return -ERR_BUSY;
    const struct kv_record *first = NULL;
    struct msg_record_list_reply reply = {0};
    reply.n_records = records_with_prefix(kv_record_table(g->kv), m.prefix, &first);
    reply.records = (struct kv_record *)first;
    CONN_ANSWER(n, c->token, record_list_reply, id, &reply);
    return 0;
}
