/* SPDX-License-Identifier: Apache-2.0 */
/* What a node tells about itself and the cluster, to anybody, at once, from what it knows. */
#include "cluster/base/level.h"
#include "cluster/base/proto/counters.h"
#include "cluster/node/snapshot/reclaim.h"
#include "cluster/node/flow/saturation.h"
#include "cluster/node/level_raise.h"
#include "cluster/node/listen.h"
#include "cluster/node/lost_values.h"
#include "cluster/node/member/settings.h"
#include "cluster/node/recall.h"
#include "cluster/node/link/detour_list.h"
#include "cluster/node/link/forward.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/route.h"
#include "cluster/node/member/admission.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/member/heal.h"
#include "cluster/node/member/level.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/member/too_old.h"
#include "cluster/node/member/zone.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/group.h"
#include "cluster/node/replica/read_hang.h"
#include "cluster/node/replica/readiness.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/rewound.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/node/replica/transfer_room.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/upkeep.h"
#include "cluster/node/scrub/counters.h"
#include "cluster/node/serve.h"
#include "cluster/node/session.h"
#include "cluster/node/shard/bootstrap.h"
#include "cluster/node/shard/import.h"
#include "cluster/node/slow/verdict.h"
#include "cluster/node/txn/lock_queue.h"
#include "cluster/node/wait.h"
#include "cluster/node/write/stage.h"
#include "cluster/store/wal/archive.h"

#define COUNTERS (191 + NODES_MAX) /* the wire allows 256; the last ones are left out */

int serve_locate(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    uint32_t gid = 0, next = 0;
    struct msg_locate m;
    if (dec_locate(body, &n->scratch, &m) < 0)
        return MALFORMED;
    if (m.shard != LOCATE_GROUP_0 && !route_shard(n, m.shard, &gid, &next)) {
        conn_answer_status(n, c->token, id, -ERR_INVALID, 0, "no such shard");
        return 0;
    }
    struct msg_locate_reply reply = {
        .gid = gid,
        .next = next,
        .leader = route_leader(n, gid),
        .shards = n->config.shards,
        .members = arena_array(&n->scratch, VOTERS_MAX, sizeof(*reply.members)),
        .n_nodes = n->n_peers + 1,
        .nodes = arena_array(&n->scratch, n->n_peers + 1, sizeof(*reply.nodes)),
    };
    while (reply.n_members < VOTERS_MAX) {
        uint32_t member = route_member(n, gid, reply.n_members);
        if (member == 0 || (reply.n_members > 0 && member == reply.members[0].node))
            break;
        reply.members[reply.n_members++].node = member;
    }
    for (unsigned i = 0; i <= n->n_peers; i++) {
        const char *address;
        reply.nodes[i].node = peer_nth(n, i, &address);
        reply.nodes[i].address = bytes_str(address);
    }
    CONN_ANSWER(n, c->token, locate_reply, id, &reply);
    return 0;
}

/* --- status ----------------------------------------------------------------------------------- */

/* How far the repair of a damaged replica has come. */
static const char *repair_note(struct node *n, const struct group *g, const struct raft_status *s)
{
    struct arena *a = &n->scratch;
    uint64_t bytes;
    if (snapshot_incoming(g, &bytes))
        return arena_printf(a,
                            "damaged: repairing from its peers, receiving a state transfer: "
                            "%" G_GUINT64_FORMAT " MiB so far",
                            bytes >> 20);
    if (s->leader == RAFT_NONE)
        return "damaged: waits for a leader to be repaired from, does not vote";
    if (s->repair_goal == 0)
        return arena_printf(a, "damaged: repairing from its peers, holds %" G_GUINT64_FORMAT,
                            s->persisted);
    return arena_printf(
        a, "damaged: repairing from its peers, holds %" G_GUINT64_FORMAT " of %" G_GUINT64_FORMAT,
        s->persisted, s->repair_goal);
}

/* Of the first replica whose state store is damaged; NULL: there is none. */
static const char *refill_note(struct node *n)
{
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        uint64_t bytes = 0;
        if (!group_is_damaged(g))
            continue;
        const char *how = group_is_halted(g)   ? "waits for a sound member, does not vote"
                          : damage_is_alone(g) ? "no other replica can repair it"
                                               : "works on until a sound member can refill it";
        (void)snapshot_incoming(g, &bytes);
        if (refill_sender(g) != RAFT_NONE)
            how = g->rebuild || snapshot_has_arrived(g)
                      ? arena_printf(&n->scratch, "verifying the state of n%u", refill_sender(g))
                      : arena_printf(&n->scratch,
                                     "receiving the state of n%u: %" G_GUINT64_FORMAT " MiB so far",
                                     refill_sender(g), bytes >> 20);
        return arena_printf(&n->scratch, "%s store in group %u: %s",
                            transfer_room_has_removed(g) ? "removed" : "damaged", g->gid, how);
    }
    return NULL;
}

/* The health check of level 10 knows this note by its first words, and would report other words as a fault. */
static const char *transfer_note(struct node *n, uint64_t bytes)
{
    return arena_printf(&n->scratch, "receiving a %s: %" G_GUINT64_FORMAT " MiB so far",
                        node_level(n) >= LEVEL_11 ? "state transfer" : "snapshot", bytes >> 20);
}

static const char *clock_note(struct node *n)
{
    int64_t ms = clocks_off_ms(n);
    return arena_printf(&n->scratch,
                        "its clock is %" G_GINT64_FORMAT
                        " s %s of most others': set it; others lead "
                        "meanwhile",
                        ABS(ms) / 1000, ms > 0 ? "ahead" : "behind");
}

/* The mounts that changes have to wait for, again and again; empty if there are none. */
static const char *slow_mounts(struct node *n)
{
    struct arena *a = &n->scratch;
    const struct group *first = g_ptr_array_index(n->groups, 0);
    const char *all = "";
    struct callbacks_stats s;
    listen_stats(n, &s);
    for (unsigned i = 0; i < s.n_slow; i++) {
        const char *name = session_name(first->sessions, s.slow[i], a);
        if (name[0])
            all = arena_printf(a, "%s%s%s", all, all[0] ? ", " : "", name);
    }
    return all;
}

/* Why there is no service here, or what is special; empty when all is well. */
static const char *status_note(struct node *n, const struct group *g, const struct raft_status *s)
{
    struct arena *a = &n->scratch;
    const struct raft_conf *conf = raft_get_conf(g->raft);
    unsigned members = conf->n_voters, silent = peers_silent(n, conf);
    uint64_t bytes;
    if (n->starting)
        return "starting: the first log write is under way";
    const char *floor = level_floor_note(n);
    if (floor)
        return floor;
    if (s->leader == RAFT_NONE && level_is_too_old(n))
        return "too old for this cluster's feature level: upgrade raftfs on this machine";
    const char *refill = refill_note(n);
    if (refill)
        return refill;
    if (s->suspect && !s->damaged)
        return "went back in time: does not vote until it has caught up, or all voters answer";
    if (s->suspect)
        return repair_note(n, g, s);
    if (snapshot_incoming(g, &bytes))
        return transfer_note(n, bytes);
    if (space_paused(n))
        return "the disk is full: the log waits for space, nothing is acknowledged";
    if (group_is_full(g))
        return "the disk is full: the state store waits for space";
    if (node_log_overdue(n))
        return "a log write has been under way for longer than an election time-out";
    if (s->leader == RAFT_NONE && silent * 2 >= members)
        return arena_printf(a, "no quorum: %u of %u members silent", silent, members);
    if (s->leader == RAFT_NONE)
        return "no leader: an election is under way";
    if (!conf_has(conf, n->config.id))
        return "not a member yet: waiting for the cluster to contact it";
    if (s->role == RAFT_LEADER && !s->leading)
        return "the new leader's first entry is not applied yet";
    if (space_refuses(n))
        return "the disk is nearly full: writes are refused";
    if (clocks_off_ms(n) != 0)
        return clock_note(n);
    const char *behind =
        g->leading && !level_is_held(g) ? session_behind(g->sessions, n->config.level_max, a) : "";
    if (behind[0])
        return arena_printf(a, "an older program has a session: %s", behind);
    const char *slow = slow_mounts(n);
    if (slow[0])
        return arena_printf(a, "changes wait long for slow mounts: %s", slow);
    return "";
}

static void fill_members(struct node *n, const struct group *g, struct group_status *ret)
{
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    unsigned count = raft_get_progress(g->raft, view, ARRAY_LEN(view));
    ret->n_members = MIN(count, 2 * VOTERS_MAX);
    ret->members = arena_array(&n->scratch, MAX(count, 1), sizeof(*ret->members));
    for (unsigned i = 0; i < ret->n_members; i++)
        ret->members[i] = (struct member_status){
            .node = view[i].id,
            .match = view[i].match,
            .next = view[i].next,
            .state = (uint8_t)view[i].state,
            .heard_ms = peer_silent_ms(n, &view[i]),
            .suspect = view[i].suspect,
            .voter = view[i].voter,
        };
}

static enum lease_state lease_of(struct node *n, struct group *g)
{
    if (!n->config.lease)
        return LEASE_OFF;
    group_clock(g);
    return raft_lease_holds(g->raft) ? LEASE_HOLDS : LEASE_ENDED;
}

static void fill_group(struct node *n, struct group *g, struct group_status *ret)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    if (group_is_halted(g)) { /* its core may still take itself for the leader */
        s.role = RAFT_FOLLOWER;
        s.leader = group_hint(g);
        s.applied = g->applied;
    }
    *ret = (struct group_status){
        .gid = g->gid,
        .role = (uint8_t)s.role,
        .leader = s.leader,
        .term = s.term,
        .first = s.first,
        .last = s.last,
        .persisted = s.persisted,
        .commit = s.commit,
        .applied = s.applied,
        .sessions = kv_sessions(g->kv),
        .shards = (uint16_t)kv_shards_served(g->kv),
        .n_voters = raft_get_conf(g->raft)->n_voters,
        .suspect = s.suspect || group_is_damaged(g),
        .repair_goal = s.repair_goal,
        .bytes = g->store ? g->store->ops->approximate_bytes(g->store) : 0,
        .requests = g->requests,
        .load = (g->load + 500) / 1000,
    };
    if (s.role != RAFT_LEADER)
        return;
    ret->lease = (uint8_t)lease_of(n, g);
    fill_members(n, g, ret);
    imports_status(g->imports, &n->scratch, ret);
}

/* disk_total and disk_room are for df(1) at mounts (fs/core/disks.c). */
static void fill_counters(struct node *n, struct counter_list *list)
{
    const struct node_counters *c = &n->counters;
    const struct group *first = g_ptr_array_index(n->groups, 0);
    size_t waits = 0, locked_out = 0;
    struct callbacks_stats mounts;
    listen_stats(n, &mounts);
    struct recall_stats delegated;
    recall_stats(n, &delegated);
    uint64_t own_ends = 0, authority_ends = 0;
    if (n->env.certificate_ends)
        n->env.certificate_ends(n->env.ctx, &own_ends, &authority_ends);
    const struct heal_figures healing = heal_figures(first);
    const struct saturation_figures load = saturation_figures(n);
    unsigned behind = 0;
    if (first->leading)
        (void)sessions_speak(first->sessions, n->config.level_max, &behind);
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        waits += waits_count(g->waits);
        locked_out += lock_queue_count(g->stages->lock_queue);
    }
    counter_add(list, COUNTER_rounds, c->rounds);
    counter_add(list, COUNTER_log_syncs, c->log_syncs);
    counter_add(list, COUNTER_read_hang_ms, read_hang_ms(n));
    counter_add(list, COUNTER_log_sync_us, c->log_sync_us);
    counter_add(list, COUNTER_log_sync_bytes, c->log_sync_bytes);
    counter_add(list, COUNTER_log_busy_percent, load.log_percent);
    counter_add(list, COUNTER_link_busy_percent, load.link_percent);
    counter_add(list, COUNTER_write_wait_ms, load.write_ms);
    counter_add(list, COUNTER_write_queue_bytes, n->queued_write_bytes);
    counter_add(list, COUNTER_asks_resent, c->asks_resent);
    counter_add(list, COUNTER_writes_queued, c->stages[STAGE_WINDOW].waits);
    counter_add(list, COUNTER_control_frames_sent, c->control_frames_sent);
    counter_add(list, COUNTER_relayed_bytes, c->relayed_bytes);
    counter_add(list, COUNTER_chains_aborted, c->chains_aborted);
    counter_add(list, COUNTER_padding_bytes, c->padding_bytes);
    counter_add(list, COUNTER_log_bytes, wal_bytes(n->wal));
    counter_add(list, COUNTER_entries_applied, c->entries_applied);
    counter_add(list, COUNTER_proposals, c->proposals);
    counter_add(list, COUNTER_reads, c->reads);
    counter_add(list, COUNTER_lease_reads, c->lease_reads);
    counter_add(list, COUNTER_leased_reads, c->leased_reads);
    counter_add(list, COUNTER_turns, c->turns);
    counter_add(list, COUNTER_turns_expired, c->turns_expired);
    counter_add(list, COUNTER_follower_reads, c->follower_reads);
    counter_add(list, COUNTER_cold_reads, n->prefetcher.n_started);
    counter_add(list, COUNTER_cold_reads_pending, n->prefetcher.n_running);
    counter_add(list, COUNTER_bulk_reads, n->prefetcher.n_bulk_started);
    counter_add(list, COUNTER_apply_backlogs, c->apply_backlogs);
    counter_add(list, COUNTER_refused, c->refused);
    counter_add(list, COUNTER_client_requests, c->client_requests);
    counter_add(list, COUNTER_client_bytes_received, c->client_bytes_received);
    counter_add(list, COUNTER_client_bytes_sent, c->client_bytes_sent);
    counter_add(list, COUNTER_waits, waits);
    counter_add(list, COUNTER_waiting_for_locks, locked_out);
    counter_add(list, COUNTER_waits_for_locks, c->lock_waits);
    counter_add(list, COUNTER_waits_for_locks_refused, c->lock_refusals);
    counter_add(list, COUNTER_mounts_told, mounts.listeners);
    counter_add(list, COUNTER_recalls, mounts.recalls);
    counter_add(list, COUNTER_waits_for_mounts, mounts.waits);
    counter_add(list, COUNTER_waits_for_silent_mounts, mounts.waited_out);
    counter_add(list, COUNTER_slow_mounts, mounts.n_slow);
    counter_add(list, COUNTER_delegations, delegated.delegations);
    counter_add(list, COUNTER_delegations_dirty, delegated.dirty);
    counter_add(list, COUNTER_delegations_recalled, delegated.recalled);
    counter_add(list, COUNTER_delegation_wait_ms, delegated.waited_ms);
    counter_add(list, COUNTER_delegation_losses, delegated.losses);
    counter_add(list, COUNTER_delegation_recalls, c->delegation_recalls);
    counter_add(list, COUNTER_delegation_revocations, c->delegation_revocations);
    counter_add(list, COUNTER_delegation_evictions, c->delegation_evictions);
    counter_add(list, COUNTER_detours, detour_list(n).n_all);
    counter_add(list, COUNTER_forwarded_connections, forward_count(n));
    counter_add(list, COUNTER_forwarded_bytes, n->env.net->forwarded_bytes);
    counter_add(list, COUNTER_connections, g_queue_get_length(&n->conn_list));
    counter_add(list, COUNTER_bootstrap_pending, bootstrap_is_pending(first));
    counter_add(list, COUNTER_zone_pending, zone_is_pending(n));
    counter_add(list, COUNTER_heal_after_s, node_setting(n, SETTING_HEAL_AFTER));
    counter_add(list, COUNTER_heal_nodes_due, healing.nodes_due);
    counter_add(list, COUNTER_heal_groups_rebuilding, healing.rebuilding);
    counter_add(list, COUNTER_heal_groups_blocked, healing.blocked);
    counter_add(list, COUNTER_heal_paused, healing.paused);
    counter_add(list, COUNTER_level, level_reported(n));
    counter_add(list, COUNTER_level_due, n->level_due);
    counter_add(list, COUNTER_level_newest, n->config.level_max);
    counter_add(list, COUNTER_refused_programs, too_old_count(n));
    counter_add(list, COUNTER_older_clients, level_older_clients(n));
    counter_add(list, COUNTER_older_sessions, behind);
    counter_add(list, COUNTER_older_mounts, behind ? sessions_mounts_behind(first->sessions, n->config.level_max) : 0);
    counter_add(list, COUNTER_request_bytes, n->request_bytes);
    counter_add(list, COUNTER_raft_frames_sent, c->raft_frames_sent);
    counter_add(list, COUNTER_raft_frames_received, c->raft_frames_received);
    counter_add(list, COUNTER_raft_received, c->raft_received);
    counter_add(list, COUNTER_raft_dropped, c->raft_dropped);
    counter_add(list, COUNTER_append_bytes_sent, c->append_bytes_sent);
    counter_add(list, COUNTER_log_bytes_read, c->log_bytes_read);
    counter_add(list, COUNTER_log_reads_failed, c->log_reads_failed);
    counter_add(list, COUNTER_log_archive_bytes, archive_bytes(wal_archive(n->wal)));
    counter_add(list, COUNTER_flushes, c->flushes);
    counter_add(list, COUNTER_garbage_bytes, upkeep_garbage(n));
    counter_add(list, COUNTER_garbage_copied, c->garbage_copied);
    counter_add(list, COUNTER_garbage_freed, c->garbage_freed);
    counter_add(list, COUNTER_store_waits, c->store_waits);
    counter_add(list, COUNTER_writes_busy_store, c->writes_busy_store);
    counter_add(list, COUNTER_writes_busy_gc, c->writes_busy_gc);
    counter_add(list, COUNTER_writes_busy_repair, c->writes_busy_repair);
    counter_add(list, COUNTER_snapshots_sent, c->snapshots_sent);
    counter_add(list, COUNTER_snapshots_installed, c->snapshots_installed);
    counter_add(list, COUNTER_repairs, c->repairs);
    counter_add(list, COUNTER_snapshots_resumed, c->snapshots_resumed);
    counter_add(list, COUNTER_snapshot_bytes_sent, c->snapshot_bytes_sent);
    counter_add(list, COUNTER_snapshot_bytes_received, c->snapshot_bytes_received);
    counter_add(list, COUNTER_snapshot_bytes_reused, c->snapshot_bytes_reused);
    counter_add(list, COUNTER_snapshot_room_needed, transfer_room_needed(n));
    counter_add(list, COUNTER_checkpoints, c->checkpoints);
    counter_add(list, COUNTER_disk_total, space_total(n));
    counter_add(list, COUNTER_disk_room, space_room(n));
    counter_add(list, COUNTER_disk_low, n->low_space);
    counter_add(list, COUNTER_certificate_ends, MIN(own_ends, authority_ends));
    counter_add(list, COUNTER_own_certificate_ends, own_ends);
    counter_add(list, COUNTER_authority_ends, authority_ends);
    counter_add(list, COUNTER_clock_ahead_ms, (uint64_t)MAX(clocks_off_ms(n), 0));
    counter_add(list, COUNTER_clock_behind_ms, (uint64_t)MAX(-clocks_off_ms(n), 0));
    if (n->env.more_counters)
        n->env.more_counters(n->env.ctx, list);
    lost_values_counters(n, list);
    admission_counters(n, list);
    rewound_counters(n, list);
    settings_counters(n, list);
    reclaim_counters(n, list);
    scrub_counters(n, list);
    for (unsigned type = 1; type < ARRAY_LEN(c->sent); type++)
        counter_add_sent(list, raft_msg_name((enum raft_msg_type)type), c->sent[type]);
    verdict_counters(n, list);
    stages_counters(n, list);
}

/* What it points to is in n->scratch. */
static struct msg_node_status_reply describe(struct node *n)
{
    struct arena *a = &n->scratch;
    struct raft_status s;
    uint64_t disk_free = space_free(n);
    const struct group *first = g_ptr_array_index(n->groups, 0);
    struct msg_node_status_reply reply = {
        .node = n->config.id,
        .uptime_ms = (n->env.mono_ns(n->env.ctx) - n->created_ns) / 1000000,
        .disk_free = disk_free == SPACE_UNKNOWN ? 0 : disk_free,
        .n_groups = n->groups->len,
        .groups = arena_array(a, n->groups->len, sizeof(*reply.groups)),
        .counters = arena_array(a, COUNTERS, sizeof(*reply.counters)),
    };
    raft_get_status(first->raft, &s);
    reply.note = bytes_str(status_note(n, first, &s));
    for (guint i = 0; i < reply.n_groups; i++)
        fill_group(n, g_ptr_array_index(n->groups, i), &reply.groups[i]);
    struct counter_list counters = {.arena = a, .all = reply.counters, .max = COUNTERS};
    fill_counters(n, &counters);
    reply.n_counters = counters.n;
    return reply;
}

int serve_node_status(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_node_status m;
    if (dec_node_status(body, &n->scratch, &m) < 0)
        return MALFORMED;
    const struct msg_node_status_reply reply = describe(n);
    CONN_ANSWER(n, c->token, node_status_reply, id, &reply);
    return 0;
}

/* --- readiness -------------------------------------------------------------------------------- */

/* What it points to is in n->scratch. */
static struct msg_readiness_reply describe_readiness(struct node *n)
{
    struct arena *a = &n->scratch;
    struct enc CLEANUP(enc_finish) e = {0};
    const struct msg_node_status_reply status = describe(n);
    enc_node_status_reply(&e, &status);
    struct msg_readiness_reply reply = {
        .node_status = arena_copy(a, enc_view(&e)),
        .n_groups = n->groups->len,
        .groups = arena_array(a, n->groups->len, sizeof(*reply.groups)),
        .unlinked = arena_array(a, n->n_peers + 1, sizeof(*reply.unlinked)),
    };
    for (guint i = 0; i < reply.n_groups; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        struct member_readiness members[NODES_MAX];
        unsigned count = readiness_members(g, members);
        reply.groups[i] = (struct group_readiness){
            .gid = g->gid,
            .state = (uint8_t)readiness_own(g),
            .n_members = count,
            .members = arena_array(a, count + 1, sizeof(*members)),
        };
        memcpy(reply.groups[i].members, members, count * sizeof(*members));
    }
    for (unsigned i = 0; i < n->n_peers; i++)
        if (!n->peers[i]->link || n->peers[i]->link->via)
            reply.unlinked[reply.n_unlinked++].node = n->peers[i]->id;
    return reply;
}

int serve_readiness(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_readiness m;
    if (dec_readiness(body, &n->scratch, &m) < 0)
        return MALFORMED;
    const struct msg_readiness_reply reply = describe_readiness(n);
    CONN_ANSWER(n, c->token, readiness_reply, id, &reply);
    return 0;
}

void node_tell_status(struct node *n, struct enc *ret)
{
    arena_reset(&n->scratch);
    const struct msg_readiness_reply reply = describe_readiness(n);
    enc_readiness_reply(ret, &reply);
}

const struct node_times *node_times(const struct node *n)
{
    return &n->times;
}
