/* SPDX-License-Identifier: Apache-2.0 */
/*
 * counters.def.h - the list of the counters in a node's status that have a fixed name.
 *
 * M(name, metric, type, help): raftfsd also exports the counter as this metric of Prometheus.
 * S(name, help): it is only in the status.
 *
 * The names are sent, and they are keys in `raftfsctl status --json`, so a released name never changes. A new counter
 * needs no feature level, because readers look counters up by name. raftfs-metrics(7) lists each metric.
 */
#pragma once

/* clang-format off */
#define STATUS_COUNTERS(M, S)                                                                      \
    M(client_requests, "raftfs_client_requests_total", COUNTER,                                    \
      "Requests from clients.")                                                                    \
    M(client_bytes_received, "raftfs_client_received_bytes_total", COUNTER,                        \
      "Bytes received from clients.")                                                              \
    M(client_bytes_sent, "raftfs_client_sent_bytes_total", COUNTER,                                \
      "Bytes sent to clients.")                                                                    \
    M(forwarded_connections, "raftfs_forwarded_connections", GAUGE,                                \
      "Connections of others that go through this node.")                                          \
    M(forwarded_bytes, "raftfs_forwarded_bytes_total", COUNTER,                                    \
      "Bytes that this node has copied for such connections.")                                     \
    M(refused, "raftfs_requests_refused_total", COUNTER,                                           \
      "Requests that were invalid or denied.")                                                     \
    M(reads, "raftfs_reads_total", COUNTER,                                                        \
      "Reads that this node accepted.")                                                            \
    M(lease_reads, "raftfs_lease_reads_total", COUNTER,                                            \
      "Reads answered under a lease.")                                                             \
    M(leased_reads, "raftfs_mount_lease_reads_total", COUNTER,                                     \
      "Reads answered under the lease of the mount that asked.")                                   \
    M(turns, "raftfs_turns_total", COUNTER,                                                        \
      "Turns that mounts were given at a lock or file.")                                           \
    M(turns_expired, "raftfs_turns_expired_total", COUNTER,                                        \
      "Turns that a mount did not use in time.")                                                   \
    M(follower_reads, "raftfs_follower_reads_total", COUNTER,                                      \
      "Reads answered as a follower.")                                                             \
    M(cold_reads, "raftfs_store_cold_reads_total", COUNTER,                                        \
      "Reads of keys and ranges that missed the cache and went to reader threads.")                \
    M(cold_reads_pending, "raftfs_store_cold_reads", GAUGE,                                        \
      "Reads in progress in reader threads.")                                                      \
    M(bulk_reads, "raftfs_store_bulk_reads_total", COUNTER,                                        \
      "Large reads whose cached data was copied and verified by a reader thread.")                 \
    M(proposals, "raftfs_proposals_total", COUNTER,                                                \
      "Writes that this node proposed as leader.")                                                 \
    M(entries_applied, "raftfs_entries_applied_total", COUNTER,                                    \
      "Log entries applied.")                                                                      \
    M(apply_backlogs, "raftfs_apply_backlogs_total", COUNTER,                                      \
      "Times that a replica fell far behind its log while waiting for reads.")                     \
    M(request_bytes, "raftfs_request_queue_bytes", GAUGE,                                          \
      "Size of the requests that wait for a reply.")                                               \
    M(write_queue_bytes, "raftfs_write_queue_bytes", GAUGE,                                        \
      "Size of the large writes that wait for links or disks.")                                    \
    M(connections, "raftfs_connections", GAUGE,                                                    \
      "Open connections, of nodes and clients.")                                                   \
    M(waits, "raftfs_key_waits", GAUGE,                                                            \
      "Requests that wait for a key to change.")                                                   \
    M(waiting_for_locks, "raftfs_lock_queue_requests", GAUGE,                                      \
      "Requests that wait for locks.")                                                             \
    M(waits_for_locks, "raftfs_lock_waits_total", COUNTER,                                         \
      "Requests that had to wait for locks.")                                                      \
    M(waits_for_locks_refused, "raftfs_lock_waits_refused_total", COUNTER,                         \
      "Requests refused because a lock was not released in time.")                                 \
    M(mounts_told, "raftfs_mounts", GAUGE,                                                         \
      "Mounts to which this node sends invalidations.")                                            \
    M(slow_mounts, "raftfs_slow_mounts", GAUGE,                                                    \
      "Mounts that repeatedly delay writes.")                                                      \
    M(recalls, "raftfs_recalls_total", COUNTER,                                                    \
      "Writes that required an invalidation.")                                                     \
    M(waits_for_mounts, "raftfs_recall_waits_total", COUNTER,                                      \
      "Writes that waited for an invalidation.")                                                   \
    M(waits_for_silent_mounts, "raftfs_recall_timeouts_total", COUNTER,                            \
      "Writes that waited for a mount that did not reply in time.")                                \
    M(delegations, "raftfs_delegations", GAUGE,                                                    \
      "Write delegations in the groups that it leads.")                                            \
    M(delegations_dirty, "raftfs_delegations_dirty", GAUGE,                                        \
      "Delegations whose mount may have changes that it has not sent.")                            \
    M(delegations_recalled, "raftfs_delegations_recalled", GAUGE,                                  \
      "Delegations that were recalled and are not back yet.")                                      \
    M(delegation_recalls, "raftfs_delegation_recalls_total", COUNTER,                              \
      "Recalls of delegations.")                                                                   \
    M(delegation_revocations, "raftfs_delegation_revocations_total", COUNTER,                      \
      "Attempts to revoke a delegation that its mount did not return.")                            \
    M(delegation_evictions, "raftfs_delegation_evictions_total", COUNTER,                          \
      "Sessions ended because they did not return a delegation in 30 seconds.")                    \
    M(log_bytes, "raftfs_log_bytes", GAUGE,                                                        \
      "Size of the log of all groups.")                                                            \
    M(log_archive_bytes, "raftfs_log_archive_bytes", GAUGE,                                        \
      "Old log retained for other nodes.")                                                         \
    M(log_bytes_read, "raftfs_log_read_bytes_total", COUNTER,                                      \
      "Log read for nodes that are catching up.")                                                  \
    M(log_reads_failed, "raftfs_log_read_failures_total", COUNTER,                                 \
      "Failed reads of the log for nodes that are catching up.")                                   \
    M(append_bytes_sent, "raftfs_log_sent_bytes_total", COUNTER,                                   \
      "Log sent to other nodes.")                                                                  \
    M(relayed_bytes, "raftfs_log_relayed_bytes_total", COUNTER,                                    \
      "Log that this node passed on for a leader whose link was full.")                            \
    M(flushes, "raftfs_store_flushes_total", COUNTER,                                              \
      "Flushes of stores to disk.")                                                                \
    M(garbage_bytes, "raftfs_store_garbage_bytes", GAUGE,                                          \
      "Space held by deleted and overwritten values.")                                             \
    M(garbage_copied, "raftfs_store_gc_copied_bytes_total", COUNTER,                               \
      "Live values that garbage collection copied.")                                               \
    M(garbage_freed, "raftfs_store_gc_freed_bytes_total", COUNTER,                                 \
      "Space freed by garbage collection.")                                                        \
    M(store_waits, "raftfs_store_backpressure_total", COUNTER,                                     \
      "Writes delayed because a store was behind.")                                                \
    M(writes_busy_store, "raftfs_writes_delayed_by_store_total", COUNTER,                          \
      "Writes that this leader answered with BUSY because its store was behind.")                  \
    M(writes_busy_gc, "raftfs_writes_delayed_by_gc_total", COUNTER,                                \
      "Writes that this leader answered with BUSY because garbage collection was behind.")         \
    M(writes_busy_repair, "raftfs_writes_delayed_by_repair_total", COUNTER,                        \
      "Writes that this leader answered with BUSY so that a repair can catch up.")                 \
    M(raft_dropped, "raftfs_raft_dropped_total", COUNTER,                                          \
      "Messages to other nodes dropped because a queue was full.")                                 \
    M(raft_received, "raftfs_raft_received_total", COUNTER,                                        \
      "Messages received from other nodes.")                                                       \
    M(snapshots_sent, "raftfs_snapshots_sent_total", COUNTER,                                      \
      "State transfers sent to other nodes.")                                                      \
    M(snapshots_installed, "raftfs_snapshots_installed_total", COUNTER,                            \
      "State transfers received and installed.")                                                   \
    M(snapshot_bytes_sent, "raftfs_snapshot_sent_bytes_total", COUNTER,                            \
      "Bytes sent in state transfers.")                                                            \
    M(snapshot_bytes_received, "raftfs_snapshot_received_bytes_total", COUNTER,                    \
      "Bytes received in state transfers.")                                                        \
    M(snapshot_bytes_reused, "raftfs_snapshot_reused_bytes_total", COUNTER,                        \
      "Bytes of state transfers that this node already had.")                                      \
    M(snapshot_room_needed, "raftfs_snapshot_room_needed_bytes", GAUGE,                            \
      "Free space that state transfers to this node wait for.")                                    \
    M(repairs, "raftfs_repairs_total", COUNTER,                                                    \
      "Damaged replicas that were repaired.")                                                      \
    M(pages_damaged, "raftfs_pages_damaged_total", COUNTER,                                        \
      "Pages of file data that this node found damaged.")                                          \
    M(pages_repaired, "raftfs_pages_repaired_total", COUNTER,                                      \
      "Damaged pages that this node repaired.")                                                    \
    M(values_damaged, "raftfs_damaged_blocks", GAUGE,                                              \
      "Blocks of file data with a damaged page that this node is repairing.")                      \
    M(values_lost, "raftfs_lost_blocks", GAUGE,                                                    \
      "Blocks of file data on this node with a damaged page that has no good copy.")               \
    M(scrub_bytes, "raftfs_scrub_read_bytes_total", COUNTER,                                       \
      "Bytes read by scrubs on this node.")                                                        \
    M(scrub_running, "raftfs_scrub_running", GAUGE,                                                \
      "1 if a scrub is running.")                                                                  \
    M(scrub_ended, "raftfs_scrub_last_timestamp_seconds", GAUGE,                                   \
      "When the last scrub ended; 0 if none has.")                                                 \
    M(scrub_good_ended, "raftfs_scrub_last_success_timestamp_seconds", GAUGE,                      \
      "When the last scrub ended that verified or repaired every replica; 0 if none has.")         \
    M(scrub_damaged, "raftfs_scrub_damaged_replicas", GAUGE,                                       \
      "Replicas that a scrub found damaged and has not repaired.")                                 \
    M(scrub_repaired, "raftfs_scrub_repaired_replicas", GAUGE,                                     \
      "Replicas that the last or the running scrub repaired.")                                     \
    M(scrub_unverified, "raftfs_scrub_unverified_replicas", GAUGE,                                 \
      "Replicas that were down during the last scrub.")                                            \
    M(scrub_overdue, "raftfs_scrub_overdue", GAUGE,                                                \
      "1 if no scrub has succeeded within this node's scrub-max-age.")                             \
    M(backup_ended, "raftfs_backup_last_timestamp_seconds", GAUGE,                                 \
      "When the last backup ended; 0 if none has.")                                                \
    M(backup_good_ended, "raftfs_backup_last_success_timestamp_seconds", GAUGE,                    \
      "When the last successful backup ended; 0 if none has.")                                     \
    M(backup_failed, "raftfs_backup_last_failed", GAUGE,                                           \
      "1 if the last backup failed or was interrupted.")                                           \
    M(backup_overdue, "raftfs_backup_overdue", GAUGE,                                              \
      "1 if no backup has succeeded within this node's backup-max-age.")                           \
    M(user_snapshots, "raftfs_volume_snapshots", GAUGE,                                            \
      "Snapshots of the volume, of all kinds.")                                                    \
    M(history_bytes, "raftfs_snapshot_held_bytes", GAUGE,                                          \
      "Removed or overwritten data that snapshots hold in this node's replicas.")                  \
    M(history_sweeps_due, "raftfs_snapshot_sweeps_due", GAUGE,                                     \
      "Shards on this node that may still hold data of removed snapshots.")                        \
    M(schedule_taken, "raftfs_snapshot_schedule_last_timestamp_seconds", GAUGE,                    \
      "When the newest scheduled snapshot was taken; 0 if there is none.")                         \
    M(schedule_failing, "raftfs_snapshot_schedule_failing", GAUGE,                                 \
      "1 if a scheduled snapshot is due and cannot be taken.")                                     \
    M(disk_total, "raftfs_disk_size_bytes", GAUGE,                                                 \
      "Size of the disk that holds the data.")                                                     \
    M(disk_room, "raftfs_disk_room_bytes", GAUGE,                                                  \
      "Disk space still available to clients.")                                                    \
    M(heal_after_s, "raftfs_heal_after_seconds", GAUGE,                                            \
      "This node's heal-after; 0 means never.")                                                    \
    M(heal_nodes_due, "raftfs_heal_due_nodes", GAUGE,                                              \
      "Nodes that have been down for heal-after and are not healed yet.")                          \
    M(heal_groups_rebuilding, "raftfs_heal_rebuilding_groups", GAUGE,                              \
      "Groups with a replica that healing is rebuilding.")                                         \
    M(heal_groups_blocked, "raftfs_heal_blocked_groups", GAUGE,                                    \
      "Groups that cannot be healed now; raftfsctl health says why.")                              \
    M(heal_paused, "raftfs_heal_paused", GAUGE,                                                    \
      "1 if healing is paused because several nodes or a whole zone are down.")                    \
    M(level, "raftfs_feature_level", GAUGE,                                                        \
      "Feature level in use.")                                                                     \
    M(certificate_ends, "raftfs_certificate_end_timestamp_seconds", GAUGE,                         \
      "When the node's certificate expires; 0 if it has none.")                                    \
    M(authority_ends, "raftfs_authority_end_timestamp_seconds", GAUGE,                             \
      "When the CA certificate in this node's ca.crt expires; 0 if it has none.")                  \
    /* These have no metric of their own. */                                                       \
    S(rounds, "Rounds of the node's loop.")                                                        \
    S(log_syncs, "Writes of the log.")                                                             \
    S(log_sync_us, "Mean time of the last writes of the log.")                                     \
    S(log_sync_bytes, "Mean size of those writes.")                                                \
    S(read_hang_ms, "For how long reads of the disk have hung; 0 if they do not.")                 \
    S(log_busy_percent, "Share of the last seconds in which the log was being written.")           \
    S(link_busy_percent, "Share of the last seconds in which a link to another node was full.")    \
    S(write_wait_ms, "Mean time of the last large writes, from arrival to commit.")                \
    S(writes_queued, "Large writes that had to wait for links or disks.")                          \
    S(asks_resent, "Requests that were sent again to another node.")                               \
    S(control_frames_sent, "Copies of Raft frames, without entries, that bypassed a full link.")   \
    S(chains_aborted, "Times that replication along a chain of followers was given up.")           \
    S(padding_bytes, "Bytes sent only to test links.")                                             \
    S(raft_frames_sent, "Frames of Raft messages sent.")                                           \
    S(raft_frames_received, "Frames of Raft messages received.")                                   \
    S(snapshots_resumed, "State transfers that went on where they had stopped.")                   \
    S(checkpoints, "Checkpoints of stores that were begun.")                                       \
    S(delegation_wait_ms, "Age of the oldest recall that a request or a shard move waits for.")    \
    S(delegation_losses, "Losses of delegated changes that are on record.")                        \
    S(detours, "Detours that this node knows.")                                                    \
    S(bootstrap_pending, "1 until the groups that the node's file asks for have joined.")          \
    S(zone_pending, "1 if the node's zone on record differs from that in its file.")               \
    S(level_due, "The feature level that other programs must support.")                            \
    S(level_newest, "The newest feature level that this node supports.")                           \
    S(refused_programs, "Programs that this node has refused as too old.")                         \
    S(older_clients, "Connections of clients that do not support level_newest.")                   \
    S(older_sessions, "Sessions that are not known to support it; from group 0's leader.")         \
    S(older_mounts, "Those of these sessions that belong to mounts.")                              \
    S(disk_low, "1 if the disk is so full that writes are refused.")                               \
    S(own_certificate_ends, "When the node's own certificate expires; 0 if it has none.")          \
    S(clock_ahead_ms, "How far the clock is ahead of the majority's; 0 within the tolerance.")     \
    S(clock_behind_ms, "How far it is behind.")                                                    \
    S(scrub_max_age, "This node's scrub-max-age, in seconds.")                                     \
    S(backup_max_age, "This node's backup-max-age, in seconds.")                                   \
    S(backup_interrupted, "1 if a backup began and its session has ended.")                        \
    S(history_led_bytes, "The part of history_bytes in the groups that this node leads.")          \
    S(job_min_uid, "This node's job-min-uid.")                                                     \
    /* These are left out where they do not apply. */                                              \
    S(went_back, "Replicas that have gone back in time and count for no majority.")                \
    S(served_old, "1 if the node had a leader before it learned that it had gone back.")           \
    S(mounts_unsafe, "Mounts of this machine that are unsafe (raftfsd/mount_watch.h).")            \
    S(mounts_missing, "Mounts of this machine that are missing.")                                  \
    S(mounts_refused, "Mounts of this machine that were refused.")                                 \
    S(guests_locking, "Guests with a lock that a restart of this node would end.")                 \
    S(results, "Results of incremental jobs.")                                                     \
    S(results_failed, "Those of them whose last update failed.")                                   \
    S(results_age_s, "Age of the oldest failed result; without one, of the oldest of all.")        \
    S(commands_unconfined, "1 if this node runs the commands of jobs without confinement.")        \
    S(commands_refused, "1 if it refuses them because it cannot confine them.")
/* clang-format on */
