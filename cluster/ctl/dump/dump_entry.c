/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/dump/dump_entry.h"

#include "cluster/base/msg.h"
#include "cluster/base/text/key_text.h"
#include "cluster/kv/kv.h"
#include "cluster/raft/print.h"

#define SHOWN_MAX 64

const char *entry_kind(const struct record *r)
{
    switch (r->kind) {
    case RAFT_ENTRY_NOOP:
        return "noop";
    case RAFT_ENTRY_DATA:
        return "data";
    case RAFT_ENTRY_CONF:
        return "conf";
    }
    return "?";
}

/* 0: it has none, or there is no such command. Without a default the compiler names a command that
 * is missing here. */
static unsigned message_of(enum kv_command command)
{
    switch (command) {
    case KV_CMD_TXN:
        return MSG_txn;
    case KV_CMD_SESSION_OPEN:
        return MSG_session_open;
    case KV_CMD_SESSION_CLOSE:
    case KV_CMD_SESSION_TIME_OUT:
        return MSG_session_close;
    case KV_CMD_SESSION_RELEASE:
        return MSG_session_release;
    case KV_CMD_SESSION_SILENT:
        return MSG_session_silent;
    case KV_CMD_PREPARE:
        return MSG_prepare;
    case KV_CMD_DECIDE:
        return MSG_decide;
    case KV_CMD_OUTCOME:
        return MSG_outcome;
    case KV_CMD_FORGET:
        return MSG_forget;
    case KV_CMD_MOVE_BEGIN:
    case KV_CMD_MOVE_CLOSE:
    case KV_CMD_MOVE_FREEZE:
    case KV_CMD_MOVE_DELETE:
    case KV_CMD_MOVE_KEEP:
    case KV_CMD_MOVE_DROP:
        return MSG_shard_move;
    case KV_CMD_MOVE_STAGE:
        return MSG_shard_stage;
    case KV_CMD_MOVE_INSTALL:
        return MSG_shard_install;
    case KV_CMD_SESSION_SETS:
        return MSG_session_sets;
    case KV_CMD_SESSION_SET:
        return MSG_session_set;
    case KV_CMD_SESSIONS_FENCED:
        return MSG_sessions_fenced;
    case KV_CMD_CHECK:
    case KV_CMD_BODIES:
    case KV_CMD_PAGES:
        return 0;
    case KV_CMD_MARK:
        return MSG_mark_set;
    case KV_CMD_MARK_DROP:
        return MSG_mark_drop;
    case KV_CMD_ABANDON:
        return MSG_abandon;
    case KV_CMD_SWEEP:
        return MSG_sweep;
    case KV_CMD_SCRUB:
        return MSG_scrub_piece;
    case KV_CMD_SCRUB_REPAIR:
        return MSG_scrub_repair;
    case KV_CMD_NODE:
    case KV_CMD_MEMBER:
        return MSG_node_record;
    case KV_CMD_GROUP:
        return MSG_group_create;
    case KV_CMD_MET:
        return MSG_node_met;
    case KV_CMD_RECORD:
        return MSG_record_set;
    case KV_CMD_SNAPSHOT:
        return MSG_snapshot_change;
    case KV_CMD_REVOKE:
        return MSG_cert_revoke;
    case KV_CMD_CERTS:
        return MSG_cert_register;
    case KV_CMD_CONFIG:
        return MSG_config_change;
    case KV_CMD_ASSIGN:
        return MSG_config_assign;
    case KV_CMD_MOVED:
    case KV_CMD_KEPT:
        return MSG_config_moved;
    case KV_CMD_HOME:
    case KV_CMD_HELD:
        return MSG_group_home;
    case KV_CMD_MOMENT:
        return MSG_moment_entry;
    case KV_CMD_LEVEL:
        return MSG_level;
    case KV_CMD_CLOCK:
        return MSG_clock_ahead;
    case KV_CMD_LISTENER:
        return MSG_listener;
    case KV_CMD_EVICTION:
        return MSG_eviction;
    case KV_CMD_LOSS_REPORT:
        return MSG_loss_report;
    case KV_CMD_DELEGATION_REVOKE:
        return MSG_delegation_revoke;
    }
    return 0;
}

/* Of messages that several commands have: which. Of a command without a message: its name. */
static const char *step_of(enum kv_command command)
{
    switch (command) {
    case KV_CMD_MOVE_BEGIN:
        return "begin ";
    case KV_CMD_MOVE_CLOSE:
        return "close ";
    case KV_CMD_MOVE_FREEZE:
        return "freeze ";
    case KV_CMD_MOVE_DELETE:
        return "delete ";
    case KV_CMD_MOVE_KEEP:
        return "keep ";
    case KV_CMD_MOVE_DROP:
        return "drop ";
    case KV_CMD_KEPT:
        return "kept ";
    case KV_CMD_SESSION_TIME_OUT:
        return "timed-out ";
    case KV_CMD_HELD:
        return "held ";
    case KV_CMD_CHECK:
        return "check";
    case KV_CMD_BODIES:
        return "bodies";
    case KV_CMD_PAGES:
        return "pages";
    default:
        return "";
    }
}

/* The request that a command carries, encoded; empty: none. */
static struct bytes request_of(enum kv_command command, struct bytes body, struct arena *a)
{
    struct msg_prepare prepare;
    struct msg_decide decide;
    if (command == KV_CMD_TXN)
        return body;
    if (command == KV_CMD_PREPARE && dec_prepare(body, a, &prepare) == 0)
        return prepare.part;
    if (command == KV_CMD_DECIDE && dec_decide(body, a, &decide) == 0)
        return decide.txn;
    return BYTES_NONE;
}

/* --- as text ---------------------------------------------------------------------------------- */

static void raw_text(GString *s, struct bytes b)
{
    escape_bytes(s, bytes_of(b.p, MIN(b.n, SHOWN_MAX)));
    if (b.n > SHOWN_MAX)
        g_string_append_printf(s, " +%zu", b.n - SHOWN_MAX);
}

static void command_text(GString *s, enum kv_command command, struct bytes body)
{
    struct arena CLEANUP(arena_finish) a = {0};
    unsigned type = message_of(command);
    g_string_append(s, step_of(command));
    if (!type && *step_of(command))
        return;
    if (type && msg_print(s, type, body)) {
        struct bytes request = request_of(command, body, &a);
        if (command == KV_CMD_TXN || request.n == 0)
            return;
        g_string_append(s, ", of ");
        if (msg_print(s, MSG_txn, request))
            return;
        type = MSG_txn;
    }
    if (type)
        g_string_append_printf(s, "malformed %s ", msg_name(type));
    else
        g_string_append_printf(s, "unknown command %u ", command);
    raw_text(s, body);
}

void entry_text(GString *s, const struct record *r)
{
    struct raft_conf conf;
    if (r->data.n == 0)
        return;
    if (r->kind == RAFT_ENTRY_DATA)
        command_text(s, r->data.p[0], bytes_of(r->data.p + 1, r->data.n - 1));
    else if (r->kind == RAFT_ENTRY_CONF && raft_conf_decode(r->data, &conf) == 0)
        raft_print_conf(s, &conf);
    else
        raw_text(s, r->data);
}

/* --- by shard --------------------------------------------------------------------------------- */

static bool in_shard(struct bytes key, unsigned shard)
{
    return key.n >= 2 && get_be16(key.p) == shard;
}

static bool request_touches(struct bytes request, unsigned shard, struct arena *a)
{
    struct msg_txn t;
    bool found = false;
    if (dec_txn(request, a, &t) < 0)
        return false;
    for (uint32_t i = 0; i < t.n_compares; i++)
        found |= in_shard(t.compares[i].key, shard);
    for (uint32_t i = 0; i < t.n_reads; i++)
        found |= in_shard(t.reads[i].key, shard);
    for (uint32_t i = 0; i < t.n_writes; i++)
        found |= in_shard(t.writes[i].key, shard);
    return found;
}

static bool arrival_names(struct bytes body, unsigned shard, struct arena *a)
{
    struct msg_config_moved m;
    bool found = false;
    if (dec_config_moved(body, a, &m) < 0)
        return false;
    for (uint32_t i = 0; i < m.n_shards; i++)
        found |= m.shards[i].shard == shard;
    return found;
}

bool entry_touches(const struct record *r, unsigned shard)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct msg_shard_move move;
    struct msg_shard_stage stage;
    struct msg_shard_install install;
    if (r->kind != RAFT_ENTRY_DATA || r->data.n == 0)
        return false;
    enum kv_command command = r->data.p[0];
    struct bytes body = bytes_of(r->data.p + 1, r->data.n - 1);
    switch (message_of(command)) {
    case MSG_shard_move:
        return dec_shard_move(body, &a, &move) == 0 && move.shard == shard;
    case MSG_shard_stage:
        return dec_shard_stage(body, &a, &stage) == 0 && stage.shard == shard;
    case MSG_shard_install:
        return dec_shard_install(body, &a, &install) == 0 && install.shard == shard;
    case MSG_config_moved:
        return arrival_names(body, shard, &a);
    }
    return request_touches(request_of(command, body, &a), shard, &a);
}
