/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/metrics.h"

#include <stdio.h>
#include <string.h>
#include "cluster/base/buf.h"
#include "cluster/base/clock.h"
#include "cluster/base/proto/slow_part.h"
#include "cluster/base/proto/write_stage.h"
#include "cluster/raftfsd/metrics_detours.h"
#include "cluster/raftfsd/metrics_readiness.h"
#include "cluster/survey/status_groups.h"

struct metrics {
    struct host *host;
    struct node *node;
    struct enc enc;
    struct buf *fresh;  /* atomic: the loop's last copy; NULL: it was taken */
    uint64_t copied_ns; /* atomic: when that was */
    struct buf *shown;  /* the scraping thread's */
};

/* --- the loop --------------------------------------------------------------------------------- */

/* A copy is the list of detours with its length, and then the status. */
static void copy(void *arg)
{
    struct metrics *m = arg;
    enc_reset(&m->enc);
    struct enc detours CLEANUP(enc_finish) = {0};
    node_tell_detours(m->node, &detours);
    enc_bytes(&m->enc, enc_view(&detours));
    node_tell_status(m->node, &m->enc);
    buf_unref(__atomic_exchange_n(&m->fresh, buf_copy(enc_view(&m->enc)), __ATOMIC_ACQ_REL));
    __atomic_store_n(&m->copied_ns, clock_mono_ns(), __ATOMIC_RELAXED);
}

struct metrics *metrics_create(struct host *host, struct node *node)
{
    struct metrics *m = g_new0(struct metrics, 1);
    m->host = host;
    m->node = node;
    host_each_second(host, copy, m);
    return m;
}

void metrics_destroy(struct metrics *m)
{
    if (!m)
        return;
    buf_unref(m->fresh);
    buf_unref(m->shown);
    enc_finish(&m->enc);
    g_free(m);
}

/* --- counters --------------------------------------------------------------------------------- */

/* A node tells its counters by name (cluster/node/status.c). */
static const struct {
    const char *counter, *name;
    enum exposed type;
    const char *help;
} counters[] = {
    {"client_requests", "raftfs_client_requests_total", COUNTER, "Requests from clients."},
    {"client_bytes_received", "raftfs_client_received_bytes_total", COUNTER,
     "Bytes received from clients."},
    {"client_bytes_sent", "raftfs_client_sent_bytes_total", COUNTER, "Bytes sent to clients."},
    {"forwarded_connections", "raftfs_forwarded_connections", GAUGE,
     "Connections of others that go through this node."},
    {"forwarded_bytes", "raftfs_forwarded_bytes_total", COUNTER,
     "Bytes that this node has copied for such connections."},
    {"refused", "raftfs_requests_refused_total", COUNTER, "Requests that were invalid or denied."},
    {"reads", "raftfs_reads_total", COUNTER, "Reads that this node accepted."},
    {"lease_reads", "raftfs_lease_reads_total", COUNTER, "Reads answered under a lease."},
    {"leased_reads", "raftfs_mount_lease_reads_total", COUNTER,
     "Reads answered under the lease of the mount that asked."},
    {"turns", "raftfs_turns_total", COUNTER, "Turns that mounts were given at a lock or file."},
    {"turns_expired", "raftfs_turns_expired_total", COUNTER,
     "Turns that a mount did not use in time."},
    {"follower_reads", "raftfs_follower_reads_total", COUNTER, "Reads answered as a follower."},
    {"cold_reads", "raftfs_store_cold_reads_total", COUNTER,
     "Reads of keys and ranges that missed the cache and went to reader threads."},
    {"cold_reads_pending", "raftfs_store_cold_reads", GAUGE,
     "Reads in progress in reader threads."},
    {"bulk_reads", "raftfs_store_bulk_reads_total", COUNTER,
     "Large reads whose cached data was copied and verified by a reader thread."},
    {"proposals", "raftfs_proposals_total", COUNTER, "Writes that this node proposed as leader."},
    {"entries_applied", "raftfs_entries_applied_total", COUNTER, "Log entries applied."},
    {"apply_backlogs", "raftfs_apply_backlogs_total", COUNTER,
     "Times that a replica fell far behind its log while waiting for reads."},
    {"request_bytes", "raftfs_request_queue_bytes", GAUGE,
     "Size of the requests that wait for a reply."},
    {"write_queue_bytes", "raftfs_write_queue_bytes", GAUGE,
     "Size of the large writes that wait for links or disks."},
    {"connections", "raftfs_connections", GAUGE, "Open connections, of nodes and clients."},
    {"waits", "raftfs_key_waits", GAUGE, "Requests that wait for a key to change."},
    {"waiting_for_locks", "raftfs_lock_queue_requests", GAUGE, "Requests that wait for locks."},
    {"waits_for_locks", "raftfs_lock_waits_total", COUNTER, "Requests that had to wait for locks."},
    {"waits_for_locks_refused", "raftfs_lock_waits_refused_total", COUNTER,
     "Requests refused because a lock was not released in time."},
    {"mounts_told", "raftfs_mounts", GAUGE, "Mounts to which this node sends invalidations."},
    {"slow_mounts", "raftfs_slow_mounts", GAUGE, "Mounts that repeatedly delay writes."},
    {"recalls", "raftfs_recalls_total", COUNTER, "Writes that required an invalidation."},
    {"waits_for_mounts", "raftfs_recall_waits_total", COUNTER,
     "Writes that waited for an invalidation."},
    {"waits_for_silent_mounts", "raftfs_recall_timeouts_total", COUNTER,
     "Writes that waited for a mount that did not reply in time."},
    {"delegations", "raftfs_delegations", GAUGE, "Write delegations in the groups that it leads."},
    {"delegations_dirty", "raftfs_delegations_dirty", GAUGE,
     "Delegations whose mount may have changes that it has not sent."},
    {"delegations_recalled", "raftfs_delegations_recalled", GAUGE,
     "Delegations that were recalled and are not back yet."},
    {"delegation_recalls", "raftfs_delegation_recalls_total", COUNTER, "Recalls of delegations."},
    {"delegation_revocations", "raftfs_delegation_revocations_total", COUNTER,
     "Attempts to revoke a delegation that its mount did not return."},
    {"delegation_evictions", "raftfs_delegation_evictions_total", COUNTER,
     "Sessions ended because they did not return a delegation in 30 seconds."},
    {"log_bytes", "raftfs_log_bytes", GAUGE, "Size of the log of all groups."},
    {"log_archive_bytes", "raftfs_log_archive_bytes", GAUGE, "Old log retained for other nodes."},
    {"log_bytes_read", "raftfs_log_read_bytes_total", COUNTER,
     "Log read for nodes that are catching up."},
    {"log_reads_failed", "raftfs_log_read_failures_total", COUNTER,
     "Failed reads of the log for nodes that are catching up."},
    {"append_bytes_sent", "raftfs_log_sent_bytes_total", COUNTER, "Log sent to other nodes."},
    {"relayed_bytes", "raftfs_log_relayed_bytes_total", COUNTER,
     "Log that this node passed on for a leader whose link was full."},
    {"flushes", "raftfs_store_flushes_total", COUNTER, "Flushes of stores to disk."},
    {"garbage_bytes", "raftfs_store_garbage_bytes", GAUGE,
     "Space held by deleted and overwritten values."},
    {"garbage_copied", "raftfs_store_gc_copied_bytes_total", COUNTER,
     "Live values that garbage collection copied."},
    {"garbage_freed", "raftfs_store_gc_freed_bytes_total", COUNTER,
     "Space freed by garbage collection."},
    {"store_waits", "raftfs_store_backpressure_total", COUNTER,
     "Writes delayed because a store was behind."},
    {"raft_dropped", "raftfs_raft_dropped_total", COUNTER,
     "Messages to other nodes dropped because a queue was full."},
    {"raft_received", "raftfs_raft_received_total", COUNTER, "Messages received from other nodes."},
    {"snapshots_sent", "raftfs_snapshots_sent_total", COUNTER, "Snapshots sent to other nodes."},
    {"snapshots_installed", "raftfs_snapshots_installed_total", COUNTER,
     "Snapshots received and installed."},
    {"snapshot_bytes_sent", "raftfs_snapshot_sent_bytes_total", COUNTER, "Snapshot bytes sent."},
    {"snapshot_bytes_received", "raftfs_snapshot_received_bytes_total", COUNTER,
     "Snapshot bytes received."},
    {"snapshot_bytes_reused", "raftfs_snapshot_reused_bytes_total", COUNTER,
     "Snapshot bytes that this node already had."},
    {"snapshot_room_needed", "raftfs_snapshot_room_needed_bytes", GAUGE,
     "Free space that snapshots wait for, which do not fit this node's disk."},
    {"repairs", "raftfs_repairs_total", COUNTER, "Damaged replicas that were repaired."},
    {"pages_damaged", "raftfs_pages_damaged_total", COUNTER,
     "Pages of file data that this node found damaged."},
    {"pages_repaired", "raftfs_pages_repaired_total", COUNTER,
     "Damaged pages that this node repaired."},
    {"values_damaged", "raftfs_damaged_blocks", GAUGE,
     "Blocks of file data with a damaged page that this node is repairing."},
    {"values_lost", "raftfs_lost_blocks", GAUGE,
     "Blocks of file data on this node with a damaged page that has no good copy."},
    {"scrub_bytes", "raftfs_scrub_read_bytes_total", COUNTER, "Bytes read by scrubs on this node."},
    {"scrub_running", "raftfs_scrub_running", GAUGE, "1 if a scrub is running."},
    {"scrub_ended", "raftfs_scrub_last_timestamp_seconds", GAUGE,
     "When the last scrub ended; 0 if none has."},
    {"scrub_good_ended", "raftfs_scrub_last_success_timestamp_seconds", GAUGE,
     "When the last scrub ended that verified or repaired every replica; 0 if none has."},
    {"scrub_damaged", "raftfs_scrub_damaged_replicas", GAUGE,
     "Replicas that a scrub found damaged and has not repaired."},
    {"scrub_repaired", "raftfs_scrub_repaired_replicas", GAUGE,
     "Replicas that the last or the running scrub repaired."},
    {"scrub_unverified", "raftfs_scrub_unverified_replicas", GAUGE,
     "Replicas that were down during the last scrub."},
    {"scrub_overdue", "raftfs_scrub_overdue", GAUGE,
     "1 if no scrub has succeeded within this node's scrub-max-age."},
    {"backup_ended", "raftfs_backup_last_timestamp_seconds", GAUGE,
     "When the last backup ended; 0 if none has."},
    {"backup_good_ended", "raftfs_backup_last_success_timestamp_seconds", GAUGE,
     "When the last successful backup ended; 0 if none has."},
    {"backup_failed", "raftfs_backup_last_failed", GAUGE,
     "1 if the last backup failed or was interrupted."},
    {"backup_overdue", "raftfs_backup_overdue", GAUGE,
     "1 if no backup has succeeded within this node's backup-max-age."},
    {"user_snapshots", "raftfs_volume_snapshots", GAUGE, "Snapshots of the volume, of all kinds."},
    {"history_bytes", "raftfs_snapshot_held_bytes", GAUGE,
     "Removed or overwritten data that snapshots hold in this node's replicas."},
    {"history_sweeps_due", "raftfs_snapshot_sweeps_due", GAUGE,
     "Shards on this node that may still hold data of removed snapshots."},
    {"schedule_taken", "raftfs_snapshot_schedule_last_timestamp_seconds", GAUGE,
     "When the newest scheduled snapshot was taken; 0 if there is none."},
    {"schedule_failing", "raftfs_snapshot_schedule_failing", GAUGE,
     "1 if a scheduled snapshot is due and cannot be taken."},
    {"disk_total", "raftfs_disk_size_bytes", GAUGE, "Size of the disk that holds the data."},
    {"disk_room", "raftfs_disk_room_bytes", GAUGE, "Disk space still available to clients."},
    {"heal_after_s", "raftfs_heal_after_seconds", GAUGE, "This node's heal-after; 0 means never."},
    {"heal_nodes_due", "raftfs_heal_due_nodes", GAUGE,
     "Nodes that have been down for heal-after and are not healed yet."},
    {"heal_groups_rebuilding", "raftfs_heal_rebuilding_groups", GAUGE,
     "Groups with a replica that healing is rebuilding."},
    {"heal_groups_blocked", "raftfs_heal_blocked_groups", GAUGE,
     "Groups that cannot be healed now; raftfsctl health says why."},
    {"heal_paused", "raftfs_heal_paused", GAUGE,
     "1 if healing is paused because several nodes or a whole zone are down."},
    {"level", "raftfs_feature_level", GAUGE, "Feature level in use."},
    {"certificate_ends", "raftfs_certificate_end_timestamp_seconds", GAUGE,
     "When the node's certificate expires; 0 if it has none."},
    {"authority_ends", "raftfs_authority_end_timestamp_seconds", GAUGE,
     "When the CA certificate in this node's ca.crt expires; 0 if it has none."},
};

#define SENT "sent_"

static void write_counters(const struct msg_node_status_reply *s, struct exposition *e)
{
    for (size_t i = 0; i < ARRAY_LEN(counters); i++) {
        expose(e, counters[i].name, counters[i].type, counters[i].help);
        expose_value(e, (double)status_counter(s, counters[i].counter, 0), NULL);
    }
    expose(e, "raftfs_clock_offset_seconds", GAUGE,
           "How far the clock is ahead of the majority's; 0 within the tolerance.");
    expose_value(e,
                 ((double)status_counter(s, "clock_ahead_ms", 0) -
                  (double)status_counter(s, "clock_behind_ms", 0)) /
                     1e3,
                 NULL);
    expose(e, "raftfs_slow_part", GAUGE,
           "1 if this part is much worse than those of most other nodes.");
    for (enum slow_part part = 0; part < SLOW_PARTS; part++)
        expose_value(e, status_counter(s, slow_part_name(part), 0) > 0, "part",
                     slow_part_name(part), NULL);
    expose(e, "raftfs_delegation_wait_seconds", GAUGE,
           "Age of the oldest recall that a request or a shard move waits for; 0 if none.");
    expose_value(e, (double)status_counter(s, "delegation_wait_ms", 0) / 1e3, NULL);
    expose(e, "raftfs_raft_sent_total", COUNTER, "Messages sent to other nodes.");
    for (uint32_t i = 0; i < s->n_counters; i++) {
        const struct counter *c = &s->counters[i];
        if (!bytes_has_prefix(c->name, bytes_str(SENT)))
            continue;
        g_autofree char *type =
            g_strndup((const char *)c->name.p + strlen(SENT), c->name.n - strlen(SENT));
        expose_value(e, (double)c->value, "type", type, NULL);
    }
}

static void expose_stages(const struct msg_node_status_reply *s, struct exposition *e,
                          const char *counter, double divisor)
{
    for (enum write_stage stage = 0; stage < WRITE_STAGES; stage++) {
        g_autofree char *name = g_strdup_printf("stage_%s_%s", write_stage_name(stage), counter);
        expose_value(e, (double)status_counter(s, name, 0) / divisor, "stage",
                     write_stage_name(stage), NULL);
    }
}

static void write_stage_waits(const struct msg_node_status_reply *s, struct exposition *e)
{
    expose(e, "raftfs_write_stage_requests", GAUGE, "Writes that wait at this stage now.");
    expose_stages(s, e, "waiting", 1);
    expose(e, "raftfs_write_stage_waits_total", COUNTER,
           "Times that a write began to wait at this stage.");
    expose_stages(s, e, "waits", 1);
    expose(e, "raftfs_write_stage_wait_seconds_total", COUNTER,
           "Total time of the waits at this stage that have ended.");
    expose_stages(s, e, "waited_ms", 1e3);
}

/* --- groups ----------------------------------------------------------------------------------- */

static double leads(const struct group_status *g)
{
    return g->role == ROLE_LEADER;
}
static double has_leader(const struct group_status *g)
{
    return g->leader != 0;
}
static double term(const struct group_status *g)
{
    return (double)g->term;
}
static double to_apply(const struct group_status *g)
{
    return (double)(g->commit - g->applied);
}
static double state_bytes(const struct group_status *g)
{
    return (double)g->bytes;
}
static double requests(const struct group_status *g)
{
    return (double)g->requests;
}
static double shards(const struct group_status *g)
{
    return g->shards;
}
static double takes(const struct group_status *g)
{
    return g->n_takes;
}
static double damaged(const struct group_status *g)
{
    return g->suspect;
}

static const struct {
    const char *name;
    enum exposed type;
    const char *help;
    double (*value)(const struct group_status *g);
} of_groups[] = {
    {"raftfs_group_leads", GAUGE, "1 if this node leads the group.", leads},
    {"raftfs_group_has_leader", GAUGE, "1 if this node knows the group's leader.", has_leader},
    {"raftfs_group_term", GAUGE, "The Raft term; it grows with each election.", term},
    {"raftfs_group_unapplied_entries", GAUGE, "Entries committed but not yet applied here.",
     to_apply},
    {"raftfs_group_state_bytes", GAUGE, "Approximate size of the replica's store.", state_bytes},
    {"raftfs_group_requests_total", COUNTER, "Requests that this replica accepted.", requests},
    {"raftfs_group_shards", GAUGE, "Shards that the group serves.", shards},
    {"raftfs_group_moving_shards", GAUGE, "Shards moving to the group; reported by its leader.",
     takes},
    {"raftfs_group_damaged", GAUGE, "1 if the replica is damaged and being repaired.", damaged},
};

/* Told by leaders only. */
static void write_lag(const struct msg_node_status_reply *s, struct exposition *e)
{
    expose(e, "raftfs_group_lag_entries", GAUGE,
           "Log entries that another node lacks; reported by the group's leader.");
    for (uint32_t i = 0; i < s->n_groups; i++) {
        const struct group_status *g = &s->groups[i];
        char gid[12], node[12];
        snprintf(gid, sizeof(gid), "%u", g->gid);
        for (uint32_t k = 0; k < g->n_members; k++) {
            const struct member_status *m = &g->members[k];
            snprintf(node, sizeof(node), "n%u", m->node);
            if (m->node != s->node)
                expose_value(e, (double)(g->last - MIN(m->match, g->last)), "group", gid, "node",
                             node, NULL);
        }
    }
}

static void write_groups(const struct msg_node_status_reply *s, struct exposition *e)
{
    for (size_t i = 0; i < ARRAY_LEN(of_groups); i++) {
        expose(e, of_groups[i].name, of_groups[i].type, of_groups[i].help);
        for (uint32_t k = 0; k < s->n_groups; k++) {
            char gid[12];
            snprintf(gid, sizeof(gid), "%u", s->groups[k].gid);
            expose_value(e, of_groups[i].value(&s->groups[k]), "group", gid, NULL);
        }
    }
    write_lag(s, e);
    expose(e, "raftfs_sessions", GAUGE, "Client sessions in the whole cluster.");
    expose_value(e, s->n_groups ? (double)s->groups[0].sessions : 0, NULL);
}

/* --- the page --------------------------------------------------------------------------------- */

static void write_times(const struct metrics *m, struct exposition *e)
{
    const struct node_times *t = node_times(m->node);
    expose(e, "raftfs_request_duration_seconds", HISTOGRAM,
           "Time from a client's transaction to its reply.");
    expose_histogram(e, &t->read, "operation", "read", NULL);
    expose_histogram(e, &t->write, "operation", "write", NULL);
    expose(e, "raftfs_write_queue_duration_seconds", HISTOGRAM,
           "Time that a large write waited because links or disks were busy.");
    expose_histogram(e, &t->write_queue, NULL);
    expose(e, "raftfs_sync_duration_seconds", HISTOGRAM,
           "Time of one log sync, which covers all writes that arrived meanwhile.");
    expose_histogram(e, host_sync_times(m->host), NULL);
    expose(e, "raftfs_loop_stall_seconds", HISTOGRAM, "How late the event loop ran each tick.");
    expose_histogram(e, host_stalls(m->host), NULL);
    expose(e, "raftfs_loop_longest_stall_seconds", GAUGE,
           "The longest stall of the event loop since startup.");
    expose_value(e, (double)host_longest_stall_ns(m->host) / 1e9, NULL);
}

void metrics_write(struct metrics *m, struct exposition *e)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_readiness_reply r;
    struct msg_node_status_reply s;
    struct buf *fresh = __atomic_exchange_n(&m->fresh, NULL, __ATOMIC_ACQ_REL);
    if (fresh) {
        buf_unref(m->shown);
        m->shown = fresh;
    }
    write_times(m, e);
    if (!m->shown)
        return; /* the loop has not begun */
    struct dec d = dec_of(buf_bytes(m->shown));
    struct bytes detours = dec_bytes(&d);
    if (dec_readiness_reply(dec_raw(&d, d.n), &a, &r) < 0 ||
        dec_node_status_reply(r.node_status, &a, &s) < 0)
        return;
    uint64_t copied = __atomic_load_n(&m->copied_ns, __ATOMIC_RELAXED);
    expose(e, "raftfs_figures_age_seconds", GAUGE,
           "Age of the node's counters and gauges; far above 1 means that it hangs.");
    expose_value(e, (double)(clock_mono_ns() - copied) / 1e9, NULL);
    write_counters(&s, e);
    write_stage_waits(&s, e);
    write_groups(&s, e);
    metrics_write_readiness(&r, e);
    metrics_write_detours(s.node, detours, e);
}
