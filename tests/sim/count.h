/* SPDX-License-Identifier: Apache-2.0 */
/* count.h - the counters of events in one run, or in many. */
#pragma once

#include "cluster/base/defs.h"
#include "tests/sim/fault_kind.h"

/* What happened, to tell whether faults reached what they are meant to reach: field, name. Each
 * must happen within the seeds of the test sim-covers, or it may as well not be there (RARE: need
 * not). */
#define COUNTER_TABLE(X, RARE)                                                                     \
    X(events, "events")                                                                            \
    X(frames, "frames")                                                                            \
    X(syncs, "syncs")                                                                              \
    X(flushes, "flushes")                                                                          \
    X(jobs, "store-jobs")                                                                          \
    X(cold_reads, "cold-reads")                                                                    \
    X(cold_applies, "cold-reads-of-entries")                                                       \
    X(cold_forgotten, "cold-reads-of-closed-stores")                                               \
    X(apply_backlogs, "backlogs-of-entries")                                                       \
    X(elections, "elections")                                                                      \
    X(ops, "operations")                                                                           \
    X(unknown_ops, "operations-unknown")                                                           \
    X(retries, "retries")                                                                          \
    X(answers_twice, "answered-twice")                                                             \
    X(old_leader_asked, "old-leader-asked")                                                        \
    X(client_deaths, "client-deaths")                                                              \
    X(crashes, "crashes")                                                                          \
    X(power_losses, "power-losses")                                                                \
    X(fatals, "fatal")                                                                             \
    X(pauses, "pauses")                                                                            \
    X(stops_inside, "stopped-at-their-clocks")                                                     \
    X(lease_reads, "reads-by-lease")                                                               \
    X(follower_reads, "reads-at-followers")                                                        \
    X(lock_waits, "waits-for-locks")                                                               \
    X(lock_refusals, "waits-for-locks-refused")                                                    \
    X(prepares, "parts-prepared")                                                                  \
    X(commits, "parts-committed")                                                                  \
    X(aborts, "parts-aborted")                                                                     \
    X(recovered, "parts-recovered-by-asking")                                                      \
    X(forgets, "decisions-forgotten")                                                              \
    X(partitions, "partitions")                                                                    \
    X(lasting_cuts, "lasting-cuts")                                                                \
    X(forwarded, "connections-forwarded")                                                          \
    X(waits_session, "writes-parked-at-session")                                                   \
    X(waits_new_leader, "writes-parked-at-new-leader")                                             \
    X(waits_disk_read, "writes-parked-at-disk-read")                                               \
    X(waits_window, "writes-parked-at-window")                                                     \
    X(waits_shard_move, "writes-parked-at-shard-move")                                             \
    X(waits_turn, "writes-parked-at-turn")                                                         \
    X(waits_invalidation, "writes-parked-at-invalidation")                                         \
    X(waits_lock, "writes-parked-at-lock")                                                         \
    X(control_frames, "frames-on-control-connections")                                             \
    X(relayed, "appends-relayed")                                                                  \
    X(segments_lost, "segments-lost")                                                              \
    X(chains_aborted, "chains-aborted")                                                            \
    X(logs_damaged, "logs-damaged")                                                                \
    X(states_damaged, "states-damaged")                                                            \
    X(majorities_damaged, "majorities-with-damaged-stores")                                        \
    X(halts, "replicas-halted")                                                                    \
    X(damaged_hand_overs, "hand-overs-of-damaged-leaders")                                         \
    X(refills, "refills")                                                                          \
    X(refills_by_followers, "refills-by-followers")                                                \
    RARE(copies_rejected, "damaged-states-rejected")                                               \
    RARE(read_errors_passed, "read-errors-passed")                                                 \
    X(suspects, "starts-suspect")                                                                  \
    X(torn_sectors, "torn-sectors")                                                                \
    X(frames_split, "raft-frames-split")                                                           \
    X(frames_lost, "raft-frames-lost")                                                             \
    X(frames_doubled, "raft-frames-doubled")                                                       \
    X(frames_late, "raft-frames-overtaken")                                                        \
    X(log_reads, "reads-of-segments-in-use")                                                       \
    X(archive_reads, "reads-of-archived-segments")                                                 \
    X(archive_reads_restarted, "reads-of-archives-after-restarts")                                 \
    X(flushed_entries_damaged, "flushed-entries-damaged")                                          \
    X(archives_damaged, "archives-damaged")                                                        \
    X(log_reads_failed, "reads-of-the-log-failed")                                                 \
    X(snapshots_begun, "snapshots-begun")                                                          \
    X(snapshots_broken, "snapshots-broken-off")                                                    \
    X(snapshots_resumed, "snapshots-resumed")                                                      \
    X(snapshots, "snapshots-installed")                                                            \
    X(snapshots_members, "snapshots-with-changed-members")                                         \
    X(reuses_round, "files-reused-in-a-further-round")                                             \
    X(reuses_receiver_restart, "files-reused-after-restart-of-receiver")                           \
    X(reuses_sender_restart, "files-reused-after-restart-of-sender")                               \
    X(reuses_other_sender, "files-reused-from-another-leader")                                     \
    X(leaderships_returned, "leaderships-returned-to-a-sender")                                    \
    X(adoptions, "transfers-that-kept-pages")                                                      \
    X(stores_removed, "stores-removed-for-room")                                                   \
    X(crashes_installed, "crashes-soon-after-install")                                             \
    X(confs, "configurations")                                                                     \
    X(confs_joint, "configurations-joint")                                                         \
    X(confs_truncated, "configurations-taken-back")                                                \
    X(crashes_joint, "leader-crashes-in-joint")                                                    \
    X(configs, "shard-configurations")                                                             \
    X(shards_moved, "shards-moved")                                                                \
    X(wrong_group, "asked-of-the-wrong-group")                                                     \
    X(releases, "results-released")                                                                \
    X(promises, "answers-promised")                                                                \
    X(promises_late, "promises-met-by-recalls")                                                    \
    X(recalls, "recalls")                                                                          \
    X(kept_reads, "reads-of-what-was-kept")                                                        \
    X(kept_scans, "scans-of-what-was-kept")                                                        \
    X(turns, "turns")                                                                              \
    X(turns_expired, "turns-expired")                                                              \
    X(turns_given_up, "turns-given-up")                                                            \
    X(leased_reads, "reads-that-name-a-lease")                                                     \
    X(kept_writes, "own-writes-kept")                                                              \
    X(ears_woken, "idle-keepers-woken")                                                            \
    X(ears_gone, "keepers-gone")                                                                   \
    X(leases_over, "leases-over-with-something-kept")                                              \
    X(takes, "delegations-taken")                                                                  \
    X(takes_of_clean, "clean-delegations-dirtied")                                                 \
    X(takes_refused, "takes-refused")                                                              \
    X(takes_wasted, "takes-overtaken")                                                             \
    X(takes_revoked, "takes-after-revocations")                                                    \
    X(cleans, "delegations-cleaned")                                                               \
    X(returns, "delegations-returned")                                                             \
    X(delegation_recalls, "delegations-recalled")                                                  \
    X(recalls_for_moves, "delegations-recalled-for-moves-or-space")                                \
    X(delegation_waits, "long-waits-for-delegations")                                              \
    X(revoked_clean, "clean-delegations-revoked")                                                  \
    X(revoked_dirty, "dirty-delegations-revoked")                                                  \
    X(ops_logged, "operations-logged")                                                             \
    X(inodes_created, "inodes-created-in-logs")                                                    \
    X(batches, "batches")                                                                          \
    X(batches_wide, "batches-of-several-shards")                                                   \
    X(reads_behind_log, "reads-behind-logs")                                                       \
    X(writes_behind_log, "direct-writes-behind-logs")                                              \
    X(fsyncs_behind_log, "fsyncs-behind-logs")                                                     \
    X(mount_sessions_lost, "sessions-lost-by-mounts")                                              \
    X(stuck_holders_ended, "sessions-ended-by-recalls")                                            \
    X(logs_lost, "losses-noticed")                                                                 \
    X(ops_lost, "operations-lost")                                                                 \
    X(changes_after_loss, "changes-refused-after-losses")                                          \
    X(mount_crashes, "mounts-crashed")                                                             \
    X(mount_stops, "mounts-stopped")                                                               \
    X(mount_cuts, "mounts-cut-off")                                                                \
    X(mounts_stuck, "mounts-stuck")                                                                \
    X(group_outages, "long-outages-of-one-group")                                                  \
    X(held_up_reports, "mounts-held-up")                                                           \
    X(evictions, "sessions-evicted")                                                               \
    X(upgrades, "nodes-upgraded")                                                                  \
    X(level_rises, "nodes-whose-level-rose-later")                                                 \
    RARE(replicas_added, "replicas-added")                                                         \
    RARE(reshapes, "groups-moved")                                                                 \
    RARE(drains, "nodes-drained")                                                                  \
    RARE(crashes_step, "crashes-at-steps-between-groups")                                          \
    X(heals_begun, "replicas-healed")                                                              \
    RARE(heals_undone, "healings-undone-on-return")                                                \
    RARE(heals_redirected, "healings-sent-elsewhere")                                              \
    RARE(planned_replicas, "planner-moved-replicas")                                               \
    RARE(planned_configs, "planner-moved-shards")                                                  \
    RARE(planned_cancels, "planner-moves-cancelled")                                               \
    X(heal_pauses, "healing-paused")                                                               \
    X(voters_demoted, "voters-demoted")                                                            \
    X(voters_restored, "voters-restored")                                                          \
    X(nodes_healed, "lost-nodes-healed")                                                           \
    X(nodes_added, "nodes-added")                                                                  \
    X(nodes_promoted, "nodes-promoted")                                                            \
    X(nodes_removed, "nodes-removed")                                                              \
    X(leaders_removed, "leaders-asked-to-be-removed")                                              \
    X(nodes_told, "removed-nodes-told")                                                            \
    X(wiped_shut_out, "wiped-nodes-shut-out")                                                      \
    X(changes_refused, "changes-refused")                                                          \
    X(nonsense_refused, "senseless-changes-refused")                                               \
    X(transfers, "transfers-done")                                                                 \
    X(transfers_failed, "transfers-given-up")                                                      \
    X(timeouts_now, "transfer-orders")                                                             \
    X(leaves, "clean-ends")                                                                        \
    X(leaves_leading, "clean-ends-of-leaders")                                                     \
    X(checks, "checks-begun")                                                                      \
    X(checks_compared, "check-answers-compared")                                                   \
    X(scrubs, "scrubs-ended")                                                                      \
    X(rot, "stores-gone-bad")                                                                      \
    X(rebuilds, "stores-repaired-by-scrubs")                                                       \
    X(rebuilds_in_faults, "stores-repaired-during-faults")                                         \
    X(crashes_rebuild, "crashes-during-repairs")                                                   \
    X(scrub_hand_overs, "bad-leaders-handed-over")                                                 \
    X(members_told, "members-asked")                                                               \
    X(moments, "moments-taken")                                                                    \
    X(moments_again, "moments-taken-after-failed-tries")                                           \
    X(moments_read, "moments-read")                                                                \
    RARE(moments_failed, "moments-given-up")                                                       \
    RARE(moments_lost, "moments-lost-while-read")                                                  \
    X(user_snapshots, "user-snapshots-taken")                                                      \
    X(user_snapshots_again, "user-snapshots-taken-after-failed-attempts")                          \
    RARE(user_snapshots_failed, "user-snapshots-given-up")                                         \
    X(user_snapshots_read, "user-snapshots-checked")                                               \
    X(user_snapshots_removed, "user-snapshots-removed-during-faults")                              \
    X(user_snapshot_reads, "user-snapshots-read-again")                                            \
    X(user_snapshot_reads_refused, "user-snapshots-read-after-removal")                            \
    X(user_snapshot_diffs, "user-snapshots-compared")                                              \
    X(user_snapshots_behind_log, "user-snapshots-taken-behind-logs")                               \
    X(moves_with_history, "shards-moved-with-history")                                             \
    X(installs_with_marks, "snapshots-installed-with-user-snapshots")                              \
    X(crashes_taking, "crashes-while-a-user-snapshot-is-taken")                                    \
    X(marks_delayed, "marks-delayed")                                                              \
    X(clones, "clones")                                                                            \
    X(clones_from_snapshots, "clones-from-snapshots")                                              \
    X(bodies_put, "bodies-put-in-pages")                                                           \
    X(bodies_patched, "bodies-patched-in-place")                                                   \
    X(bodies_copied, "bodies-copied-for-a-patch")                                                  \
    X(bodies_cut, "bodies-truncated")                                                              \
    X(bodies_staged, "bodies-staged-in-pages")                                                     \
    X(bodies_read, "bodies-read-in-part")                                                          \
    X(page_collections, "stores-whose-pages-were-collected")                                       \
    X(pages_flipped, "pages-with-a-flipped-bit")                                                   \
    X(pages_unreadable, "pages-made-unreadable")                                                   \
    X(page_files_lost, "page-files-lost")                                                          \
    X(pages_with_one_copy, "pages-left-with-one-copy")                                             \
    X(bad_bodies_edited, "damaged-bodies-edited")                                                  \
    X(pages_repaired, "pages-repaired")                                                            \
    RARE(pages_given_up, "pages-given-up-for-a-while")                                             \
    X(entries_split, "entries-split")                                                              \
    X(pages_linked, "pages-taken-by-a-link")                                                       \
    X(log_waits_expired, "waits-for-the-log-timed-out")                                            \
    RARE(bad_pages_in_logs, "bad-pages-read-by-the-log")                                           \
    X(replicas_removed, "replicas-removed")                                                        \
    X(asked_to_lead, "asked-to-lead")                                                              \
    X(clocks_off, "clocks-off")                                                                    \
    RARE(dates_set_back, "dates-set-back")                                                         \
    RARE(sessions_lost, "sessions-lost")                                                           \
    RARE(torn_tails, "torn-tails")                                                                 \
    RARE(starts_removed, "removed-nodes-refused-at-start")

struct sim_counters {
#define FIELD(field, name) uint64_t field;
    COUNTER_TABLE(FIELD, FIELD)
#undef FIELD
    uint64_t faults[FAULT_KINDS];
    uint64_t simulated; /* ns */
};

void count_add(struct sim_counters *to, const struct sim_counters *from);
void count_say(const struct sim_counters *c);
/* True: nothing is missing. report: print what never happened. */
bool count_covers(const struct sim_counters *c, bool report);
