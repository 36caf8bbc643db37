/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/raft_print.h"

#include <inttypes.h>

enum { PAYLOAD_SHOWN = 16 };

static void put(GString *s, const char *name, uint64_t v)
{
    g_string_append_printf(s, " %s=%" PRIu64, name, v);
}

static void put_place(GString *s, const char *name, raft_index index, raft_term term)
{
    g_string_append_printf(s, " %s=%" PRIu64 "/%" PRIu64, name, index, term);
}

static void put_payload(GString *s, struct bytes b)
{
    g_string_append_c(s, '"');
    for (size_t i = 0; i < MIN(b.n, (size_t)PAYLOAD_SHOWN); i++) {
        if (b.p[i] >= ' ' && b.p[i] < 127 && b.p[i] != '"' && b.p[i] != '\\')
            g_string_append_c(s, (char)b.p[i]);
        else
            g_string_append_printf(s, "\\x%02x", b.p[i]);
    }
    g_string_append_c(s, '"');
    if (b.n > PAYLOAD_SHOWN)
        g_string_append_printf(s, "+%zu", b.n - PAYLOAD_SHOWN);
}

void raft_print_entry(GString *s, const struct raft_entry *e)
{
    struct raft_conf conf;

    g_string_append_printf(s, "%" PRIu64 "/%" PRIu64 " ", e->index, e->term);
    if (e->type == RAFT_ENTRY_NOOP)
        g_string_append(s, "noop");
    else if (e->type == RAFT_ENTRY_CONF && raft_conf_decode(buf_bytes(e->data), &conf) == 0)
        raft_print_conf(s, &conf);
    else
        put_payload(s, buf_bytes(e->data));
}

static void put_entries(GString *s, const struct raft_entry *e, unsigned n)
{
    g_string_append(s, " [");
    for (unsigned i = 0; i < n; i++) {
        if (i > 0)
            g_string_append(s, ", ");
        raft_print_entry(s, &e[i]);
    }
    g_string_append_c(s, ']');
}

static void put_suspect(GString *s, const struct raft_msg *m)
{
    if (m->suspect)
        g_string_append(s, " suspect");
}

static void put_urgent(GString *s, const struct raft_msg *m)
{
    if (m->urgent)
        g_string_append(s, " urgent");
}

void raft_print_msg(GString *s, const struct raft_msg *m)
{
    g_string_append_printf(s, "%u->%u %s", m->from, m->to, raft_msg_name(m->type));
    put(s, "t", m->term);
    switch (m->type) {
    case RAFT_PREVOTE:
    case RAFT_VOTE:
        put_place(s, "last", m->index, m->log_term);
        if (m->transfer)
            g_string_append(s, " transfer");
        break;
    case RAFT_PREVOTE_RESP:
    case RAFT_VOTE_RESP:
        g_string_append(s, m->reject ? " refused" : " granted");
        put_suspect(s, m);
        break;
    case RAFT_APPEND:
        put_place(s, "prev", m->index, m->log_term);
        put(s, "commit", m->commit);
        put_entries(s, m->entries, m->n_entries);
        break;
    case RAFT_APPEND_RESP:
        put(s, m->reject ? "rejected" : "match", m->index);
        if (m->reject)
            put_place(s, "hint", m->hint, m->hint_term);
        put_suspect(s, m);
        break;
    case RAFT_HEARTBEAT:
        put_place(s, "commit", m->commit, m->log_term);
        put(s, "round", m->read_round);
        put_urgent(s, m);
        break;
    case RAFT_HEARTBEAT_RESP:
        put(s, "received", m->index);
        put(s, "match", m->hint);
        put(s, "round", m->read_round);
        if (m->promise)
            g_string_append_printf(s, " promise=%u", m->promise);
        put_suspect(s, m);
        put_urgent(s, m);
        break;
    case RAFT_TIMEOUT_NOW:
        put_place(s, "last", m->index, m->log_term);
        break;
    case RAFT_READ:
    case RAFT_REPAIR:
        put(s, "number", m->read_round);
        break;
    case RAFT_READ_RESP:
    case RAFT_REPAIR_RESP:
        put(s, "number", m->read_round);
        put(s, "index", m->index);
        break;
    }
}

void raft_print_persist(GString *s, const struct raft_persist *p)
{
    g_string_append_printf(s, "persist #%" PRIu64, p->ticket);
    if (p->hard_changed)
        g_string_append_printf(s, " t=%" PRIu64 " vote=%u", p->hard.term, p->hard.vote);
    if (p->doubted)
        g_string_append(s, " suspect");
    if (p->reset)
        put_place(s, p->reset_keeps ? "start" : "reset", p->reset_index, p->reset_term);
    if (p->truncate_from)
        put(s, "truncate", p->truncate_from);
    if (p->n_entries)
        put_entries(s, p->entries, p->n_entries);
    if (p->repaired)
        g_string_append(s, " repaired");
}

void raft_print_status(GString *s, const struct raft_status *st)
{
    g_string_append_printf(s, "%u %s", st->id, raft_role_name(st->role));
    put(s, "t", st->term);
    put(s, "leader", st->leader);
    g_string_append_printf(s, " log=%" PRIu64 "..%" PRIu64, st->first, st->last);
    put(s, "persisted", st->persisted);
    put(s, "commit", st->commit);
    put(s, "applied", st->applied);
    if (st->transfer_to != RAFT_NONE)
        put(s, "transfer", st->transfer_to);
    if (st->suspect) {
        g_string_append(s, " suspect");
        put(s, "goal", st->repair_goal);
    }
}
