/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/loan.h"
#include "cluster/node/replica/move_verify.h"
#include "cluster/node/replica/pace.h"
#include "cluster/node/replica/page_repair.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/serve.h"
#include "cluster/node/slow/sampler.h"
#include "cluster/node/snapshot/reclaim.h"
#include "cluster/node/snapshot/serve.h"
#include "cluster/node/snapshot/mark.h"
#include "cluster/node/balance/balancer.h"
#include "cluster/node/balance/disk_reports.h"
#include "cluster/node/check.h"
#include "cluster/node/command.h"
#include "cluster/node/leased_read.h"
#include "cluster/node/level_raise.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/detour_list.h"
#include "cluster/node/link/forward.h"
#include "cluster/node/link/inbox.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/listen.h"
#include "cluster/node/lost_values.h"
#include "cluster/node/member/cert_list.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/member/heal.h"
#include "cluster/node/member/leader_move.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/member/lives.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/member/records.h"
#include "cluster/node/member/replica_move.h"
#include "cluster/node/member/replicas.h"
#include "cluster/node/member/too_old.h"
#include "cluster/node/moment.h"
#include "cluster/node/recall.h"
#include "cluster/node/member/revoke.h"
#include "cluster/node/replica/rewound.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/node/replica/transfer_room.h"
#include "cluster/node/scrub/walk.h"
#include "cluster/node/read_only_mounts.h"
#include "cluster/node/replica/read_hang.h"
#include "cluster/node/shard/controller.h"
#include "cluster/node/shard/export.h"
#include "cluster/node/write/turn.h"
#include "cluster/node/txn/coordinate.h"
#include "cluster/node/wait.h"

#define MAY(role) (1u << (role))
#define ANYONE    (MAY(ROLE_NODE) | MAY(ROLE_CLIENT) | MAY(ROLE_ADMIN))

struct request_kind {
    unsigned type;
    unsigned roles;
    bool member; /* only over a link whose hello named a member */
    /* NULL: others than the node do it (env.on_other). */
    int (*serve)(struct conn *c, uint64_t id, struct bytes body);
    /* For requests that wait for a read point (group_read): answers, and takes the request over. */
    void (*read)(struct group *g, struct request *r, const struct raft_read *read);
};

static const struct request_kind kinds[] = {
    {MSG_txn, ANYONE, false, serve_txn, read_txn},
    {MSG_leased_read, ANYONE, false, serve_leased_read},
    {MSG_turn_read, ANYONE, false, serve_turn_read, read_turn_read},
    {MSG_turn_end, ANYONE, false, serve_turn_end, read_turn_end},
    {MSG_snapshot_read, ANYONE, false, serve_snapshot_read, read_snapshot},
    {MSG_wait, ANYONE, false, serve_wait, read_wait},
    {MSG_listen, ANYONE, false, serve_listen, read_listen},
    {MSG_session_open, ANYONE, false, serve_session_open},
    {MSG_session_close, ANYONE, false, serve_session_close},
    {MSG_keepalive, ANYONE, false, serve_keepalive, read_keepalive},
    {MSG_session_list, ANYONE, false, serve_session_list, read_session_list},
    {MSG_session_end, ANYONE, false, serve_session_end, read_session_end},
    {MSG_session_retained, ANYONE, false, serve_session_retained, read_session_retained},
    {MSG_result_get, ANYONE, false, serve_result_get, read_result_get},
    {MSG_timed_out_list, ANYONE, false, serve_timed_out_list, read_timed_out_list},
    {MSG_loss_report, ANYONE, false, serve_loss_report},
    {MSG_session_evict, MAY(ROLE_ADMIN), false, serve_session_evict},
    {MSG_eviction, ANYONE, false, serve_eviction},
    {MSG_evicted_list, ANYONE, false, serve_evicted_list},
    {MSG_session_states, ANYONE, false, serve_session_states},
    {MSG_session_release, ANYONE, false, serve_session_release},
    {MSG_delegation_list, ANYONE, false, serve_delegation_list},
    {MSG_held_up, ANYONE, false, serve_held_up},
    {MSG_held_up_list, ANYONE, false, serve_held_up_list},
    {MSG_mount_announce, MAY(ROLE_CLIENT), false, serve_mount_announce},
    {MSG_mount_list, ANYONE, false, serve_mount_list},
    {MSG_older_mounts, ANYONE, false, serve_older_mounts},
    {MSG_refused_list, ANYONE, false, serve_refused_list},
    {MSG_level_floor, MAY(ROLE_ADMIN), false, serve_level_floor},
    {MSG_locate, ANYONE | MAY(ROLE_GUEST), false, serve_locate},
    {MSG_node_status, ANYONE, false, serve_node_status},
    {MSG_readiness, ANYONE, false, serve_readiness},
    {MSG_lost_list, ANYONE, false, serve_lost_list},
    {MSG_check, MAY(ROLE_ADMIN), false, serve_check},
    {MSG_check_ask, MAY(ROLE_ADMIN), false, serve_check_ask},
    {MSG_scrub_report, MAY(ROLE_NODE), true, serve_scrub_report},
    {MSG_moment_hold, MAY(ROLE_ADMIN), false, serve_moment_hold},
    {MSG_moment_mark, MAY(ROLE_ADMIN), false, serve_moment_mark},
    {MSG_moment_keep, MAY(ROLE_ADMIN), false, serve_moment_keep},
    {MSG_moment_read, MAY(ROLE_ADMIN), false, serve_moment_read},
    {MSG_moment_bodies, MAY(ROLE_ADMIN), false, serve_moment_bodies},
    {MSG_snapshot_take, ANYONE, false, serve_snapshot_take, read_snapshot_take},
    {MSG_snapshot_list, ANYONE, false, serve_snapshot_list, read_snapshot_list},
    {MSG_snapshot_remove, ANYONE, false, serve_snapshot_remove, read_snapshot_remove},
    {MSG_snapshot_renew, ANYONE, false, serve_snapshot_renew, read_snapshot_renew},
    {MSG_snapshot_usage, ANYONE, false, serve_snapshot_usage},
    {MSG_history_list, ANYONE, false, serve_history_list},
    {MSG_snapshot_probe, MAY(ROLE_NODE), true, serve_snapshot_probe},
    {MSG_snapshot_hold, MAY(ROLE_NODE), true, serve_snapshot_hold},
    {MSG_snapshot_mark, MAY(ROLE_NODE), true, serve_snapshot_mark},
    {MSG_leader_move, MAY(ROLE_ADMIN) | MAY(ROLE_NODE), false, serve_leader_move},
    {MSG_members, ANYONE, false, serve_members},
    {MSG_member_change, MAY(ROLE_ADMIN), false, serve_member_change, read_member_change},
    {MSG_cert_revoke, MAY(ROLE_ADMIN), false, serve_cert_revoke},
    {MSG_cert_register, MAY(ROLE_ADMIN) | MAY(ROLE_NODE), false, serve_cert_register},
    {MSG_cert_list, MAY(ROLE_ADMIN), false, serve_cert_list, read_cert_list},
    {MSG_record_set, MAY(ROLE_ADMIN) | MAY(ROLE_NODE), false, serve_record_set},
    {MSG_record_list, ANYONE, false, serve_record_list},
    {MSG_group_home, MAY(ROLE_ADMIN), false, serve_group_home, read_group_home},
    {MSG_group_create, MAY(ROLE_ADMIN), false, serve_group_create, read_group_create},
    {MSG_groups, ANYONE, false, serve_groups, read_groups},
    {MSG_config_change, MAY(ROLE_ADMIN), false, serve_config_change, read_config_change},
    {MSG_config_get, ANYONE, false, serve_config_get, read_config},
    {MSG_config_preview, ANYONE, false, serve_config_preview, read_config},
    {MSG_raft_batch, MAY(ROLE_NODE), true, serve_raft_batch},
    {MSG_clock, MAY(ROLE_NODE), true, serve_clock},
    {MSG_clock_seen, ANYONE, false, serve_clock_seen},
    {MSG_txn_ask, MAY(ROLE_NODE), true, serve_txn_ask, read_txn_ask},
    {MSG_level, MAY(ROLE_NODE), true, serve_level},
    {MSG_heal_report, MAY(ROLE_NODE), true, serve_heal_report},
    {MSG_disk_report, MAY(ROLE_NODE), true, serve_disk_report},
    {MSG_capacity, ANYONE, false, serve_capacity},
    {MSG_shard_stream, MAY(ROLE_NODE), true, serve_shard_stream, read_shard_stream},
    {MSG_pace, MAY(ROLE_NODE), true, serve_pace},
    {MSG_group_command, MAY(ROLE_NODE), true, serve_group_command},
    {MSG_snap_ack, MAY(ROLE_NODE), true, serve_snap_ack},
    {MSG_snap_delta, MAY(ROLE_NODE), true, serve_snap_delta},
    {MSG_snap_need, MAY(ROLE_NODE), true, serve_snap_need},
    {MSG_snap_need_parts, MAY(ROLE_NODE), true, serve_snap_need_parts},
    {MSG_room_ask, MAY(ROLE_NODE), true, serve_room_ask},
    {MSG_room_reply, MAY(ROLE_NODE), true, serve_room_reply},
    {MSG_refill_ask, MAY(ROLE_NODE), true, serve_refill_ask},
    {MSG_refill_offer, MAY(ROLE_NODE), true, serve_refill_offer},
    {MSG_life, MAY(ROLE_NODE), true, serve_life},
    {MSG_log_end_ask, MAY(ROLE_NODE), true, serve_log_end_ask},
    {MSG_log_end, MAY(ROLE_NODE), true, serve_log_end},
    {MSG_page_ask, MAY(ROLE_NODE), true, serve_page_ask},
    {MSG_store_verified, MAY(ROLE_NODE), true, serve_store_verified},
    {MSG_read_probe, MAY(ROLE_NODE), true, serve_read_probe},
    {MSG_reads_work, MAY(ROLE_NODE), true, serve_reads_work},
    {MSG_node_report, MAY(ROLE_NODE), true, serve_node_report},
    {MSG_link_measure, MAY(ROLE_NODE), true, serve_link_measure},
    {MSG_link_sample, MAY(ROLE_NODE), true, serve_link_sample},
    {MSG_padding, MAY(ROLE_NODE), true, serve_padding},
    {MSG_page_copy, MAY(ROLE_NODE), true, serve_page_copy},
    {MSG_detour_ask, ANYONE, false, serve_detour_ask},
    {MSG_detour_offer, MAY(ROLE_NODE), true, serve_detour_offer},
    {MSG_detour_ping, ANYONE, false, serve_detour_ping},
    {MSG_detour_list, ANYONE, false, serve_detour_list},
    {MSG_fetch, ANYONE},
    {MSG_files, MAY(ROLE_GUEST) | MAY(ROLE_NODE)}, /* a node forwards GUEST_SETTLE */
    {MSG_files_from, MAY(ROLE_GUEST)},
    {MSG_activity_report, ANYONE},
    {MSG_activity_top, MAY(ROLE_ADMIN)},
    {MSG_removed_find, MAY(ROLE_ADMIN)},
};

/* What this node may be too old for. */
static const struct request_kind unknown = {.roles = ANYONE};

static const struct request_kind *find_kind(unsigned type)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (kinds[i].type == type)
            return &kinds[i];
    return NULL;
}

static void serve_other(struct conn *c, unsigned type, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    /* This is an answer that comes too late: this node asked a member, or itself, and has given the
     * question up. It must not answer back: each node numbers its own questions, so over there the
     * id may name another one. */
    if (c->self || c->peer)
        return;
    const struct net_peer from = {
        .role = c->role,
        .node = c->cert_node,
        .read_only = c->read_only,
        .key = c->key,
        .guest = c->guest,
        .text = c->text,
    };
    if (n->env.on_other)
        n->env.on_other(n->env.ctx, c->net, &from, type, id, body);
    else
        conn_answer_status(n, c->token, id, -ERR_INVALID, 0, "unknown message type");
}

void serve_frame(struct conn *c, unsigned type, uint64_t id, struct bytes body)
{
    const struct request_kind *s = find_kind(type);
    if (!c->peer && !c->self && !c->monitors && !c->node->again_ns) {
        c->node->counters.client_requests++;
        c->node->counters.client_bytes_received += body.n;
    }
    if (!s && c->peer && asks_answer(c, type, id, body))
        return;
    if (type == MSG_status) {
        if (c->peer)
            peer_told(c, body);
        return;
    }
    if (!s)
        s = &unknown;
    bool may = (s->roles & MAY(c->role)) && (!s->member || c->peer);
    if (may && !s->serve) {
        serve_other(c, type, id, body);
        return;
    }
    int err = may ? s->serve(c, id, body) : -ERR_DENIED;
    if (err == 0)
        return;
    c->node->counters.refused++;
    if (err != MALFORMED) {
        conn_answer_status(c->node, c->token, id, err, 0, NULL);
        return;
    }
    char why[80];
    g_snprintf(why, sizeof(why), "malformed %s", msg_name(type));
    conn_answer_status(c->node, c->token, id, -ERR_INVALID, 0, why);
    conn_close(c, LOG_WARN, why);
}

void serve_read(struct group *g, struct request *r, const struct raft_read *read)
{
    const struct request_kind *kind = find_kind(r->type);
    ASSERT(kind && kind->read); /* no other type is parked */
    arena_reset(&g->node->scratch);
    (r->own ? loan_serve : kind->read)(g, r, read);
}
