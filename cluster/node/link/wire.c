/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/link/wire.h"

#define WIRE_FLAGS (WIRE_REJECT | WIRE_TRANSFER | WIRE_SUSPECT | WIRE_URGENT)

static uint8_t flags_of(const struct raft_msg *m)
{
    return (uint8_t)((m->reject ? WIRE_REJECT : 0) | (m->transfer ? WIRE_TRANSFER : 0) |
                     (m->suspect ? WIRE_SUSPECT : 0) | (m->urgent ? WIRE_URGENT : 0));
}

/* A HEARTBEAT_RESP has no hint_term; its promise travels in that field. */
static uint64_t hint_term(const struct raft_msg *m)
{
    return m->type == RAFT_HEARTBEAT_RESP ? m->promise : m->hint_term;
}

void wire_put_raft(struct raft_wire *ret, struct arena *a, uint32_t gid, const struct raft_msg *m)
{
    *ret = (struct raft_wire){
        .gid = gid,
        .type = (uint8_t)m->type,
        .term = m->term,
        .index = m->index,
        .log_term = m->log_term,
        .commit = m->commit,
        .flags = flags_of(m),
        .hint = m->hint,
        .hint_term = hint_term(m),
        .read_round = m->read_round,
        .n_entries = m->n_entries,
    };
    if (m->n_entries > 0)
        ret->entries = arena_array(a, m->n_entries, sizeof(*ret->entries));
    for (unsigned i = 0; i < m->n_entries; i++) {
        const struct raft_entry *from = &m->entries[i];
        ret->entries[i] = (struct raft_wire_entry){
            .term = from->term,
            .index = from->index,
            .time = from->time_ns,
            .type = (uint8_t)from->type,
            .data = buf_bytes(from->data),
        };
    }
}

void wire_put_relay(struct raft_wire *w, const struct raft_msg *m, raft_id self)
{
    const bool leads = m->from == self;
    w->flags = leads ? WIRE_RELAY_TO : WIRE_RELAY_FROM;
    w->hint = leads ? m->to : m->from;
    for (uint32_t i = 0; leads && i < w->n_entries; i++)
        w->entries[i].data = BYTES_NONE;
}

static bool is_relayed(const struct raft_wire *w)
{
    return (w->flags == WIRE_RELAY_TO || w->flags == WIRE_RELAY_FROM) && w->type == RAFT_APPEND &&
           w->hint > 0 && w->hint <= UINT32_MAX;
}

static bool entry_type_known(uint8_t type)
{
    return type == RAFT_ENTRY_NOOP || type == RAFT_ENTRY_DATA || type == RAFT_ENTRY_CONF;
}

int wire_get_raft(const struct raft_wire *w, raft_id from, raft_id to, struct buf *frame,
                  struct arena *a, struct raft_msg *ret)
{
    if (w->type < RAFT_PREVOTE || w->type > RAFT_REPAIR_RESP ||
        ((w->flags & ~WIRE_FLAGS) && !is_relayed(w)))
        return -ERR_INVALID;
    for (uint32_t i = 0; i < w->n_entries; i++)
        if (!entry_type_known(w->entries[i].type))
            return -ERR_INVALID;
    struct raft_entry *entries = NULL;
    if (w->n_entries > 0)
        entries = arena_array(a, w->n_entries, sizeof(*entries));
    for (uint32_t i = 0; i < w->n_entries; i++) {
        const struct raft_wire_entry *e = &w->entries[i];
        entries[i] = (struct raft_entry){
            .term = e->term,
            .index = e->index,
            .time_ns = e->time,
            .type = (enum raft_entry_type)e->type,
            .data = e->data.n > 0 ? buf_share(frame, e->data) : NULL,
        };
    }
    bool answer = w->type == RAFT_HEARTBEAT_RESP;
    *ret = (struct raft_msg){
        .type = (enum raft_msg_type)w->type,
        .from = from,
        .to = to,
        .term = w->term,
        .index = w->index,
        .log_term = w->log_term,
        .commit = w->commit,
        .reject = w->flags & WIRE_REJECT,
        .transfer = w->flags & WIRE_TRANSFER,
        .suspect = w->flags & WIRE_SUSPECT,
        .urgent = w->flags & WIRE_URGENT,
        .promise = answer ? (unsigned)MIN(w->hint_term, UINT_MAX) : 0,
        .hint = w->hint,
        .hint_term = answer ? 0 : w->hint_term,
        .read_round = w->read_round,
        .entries = entries,
        .n_entries = w->n_entries,
    };
    if (is_relayed(w)) {
        raft_id *end = w->flags == WIRE_RELAY_TO ? &ret->to : &ret->from;
        ret->via = *end;
        *end = (raft_id)w->hint;
        ret->hint = 0;
    }
    return 0;
}

void wire_release(struct raft_msg *m)
{
    for (unsigned i = 0; i < m->n_entries; i++)
        buf_unref(m->entries[i].data);
}

void wire_put_conf(struct enc *e, const struct raft_conf *conf)
{
    struct buf *b = raft_conf_encode(conf);
    enc_raw(e, b->data, b->len);
    buf_unref(b);
}

int wire_get_conf(struct bytes in, struct raft_conf *ret)
{
    return raft_conf_decode(in, ret) < 0 ? -ERR_INVALID : 0;
}
