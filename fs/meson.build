# SPDX-License-Identifier: Apache-2.0
saved_lib = static_library('saved', 'saved/losses.c', 'saved/marks.c', 'saved/saved.c',
  include_directories: root, implicit_include_directories: false, dependencies: base_dep)

fs_lib = static_library('fs',
  'path.c', 'restored.c', 'snapshot_access.c', 'snapshot_catalog.c', 'snapshot_diff.c', 'snapshot_pool.c',
  'session_recovery.c', 'statx.c', 'volume.c',
  'salvage/damaged_files.c', 'salvage/path_inodes.c', 'salvage/salvage.c', 'salvage/salvage_rows.c',
  'file/fallocate.c', 'file/file.c', 'file/holders.c', 'file/job_read.c', 'file/seek.c',
  'file/small_files.c',
  'tree/access.c', 'tree/acl.c', 'tree/attr.c', 'tree/dir.c', 'tree/name.c',
  'tree/remove.c', 'tree/rename.c', 'tree/snapdir.c', 'tree/xattr.c',
  'prefetch/history.c', 'prefetch/items.c', 'prefetch/plan.c', 'prefetch/prefetch.c', 'prefetch/round.c',
  'lock/lock_delegation.c', 'lock/lock.c', 'lock/lock_list.c', 'lock/lock_recovery.c', 'lock/lockers.c',
  'lock/lock_claim.c', 'lock/lock_row.c', 'lock/owners.c', 'lock/range.c', 'lock/waiters.c', 'lock/waiting.c',
  'orphan/foreign.c', 'orphan/reap.c', 'orphan/reclaim.c', 'orphan/reclaim_wake.c', 'orphan/refs.c', 'orphan/removed_dir.c',
  'data/append.c', 'data/append_order.c', 'data/block_count.c', 'data/block_lease.c', 'data/buffer.c', 'data/content_cache.c',
  'data/clone.c', 'data/data.c', 'data/flush.c', 'data/flush_txn.c', 'data/flusher.c', 'data/getattr.c', 'data/handle.c', 'data/read.c',
  'data/loss.c', 'data/quota_check.c', 'data/overwrite.c', 'data/pending_attrs.c', 'data/restart.c', 'data/revalidate.c',
  'data/rollback.c', 'data/setattr.c', 'data/suspension.c', 'data/truncate.c', 'data/vnode.c', 'data/write_window.c', 'data/write.c',
  'quota/enforce.c', 'quota/rename_link.c', 'quota/each_shard.c', 'quota/limits.c', 'quota/quota.c',
  'quota/record.c', 'quota/recount.c', 'quota/report.c', 'quota/walk.c', 'quota/walker.c',
  'quota/count_xattr_bytes.c', 'quota/walk_pace.c',
  'core/affinity.c', 'core/parallel.c',
  'core/core.c', 'core/ino.c', 'core/inode.c', 'core/orphan_queue.c', 'core/outcome.c', 'core/session.c', 'core/turn.c', 'core/statfs.c',
  'core/disks.c', 'core/route.c', 'core/quota_usage.c', 'core/write_through.c',
  'writeback/batch.c', 'writeback/cache_source.c', 'writeback/delegation_table.c', 'writeback/direct.c',
  'writeback/evaluate.c', 'writeback/footprint.c', 'writeback/held_up.c', 'writeback/log.c', 'writeback/placement.c', 'writeback/policy.c',
  'writeback/route.c', 'writeback/take.c', 'writeback/take_ahead.c', 'writeback/worker.c', 'writeback/writeback.c',
  'cache/cache.c', 'cache/cache_names.c', 'cache/lease.c',
  'change/change.c',
  'schema/quota_rows.c', 'acl/acl.c', 'acl/capability.c',
  'schema/ino_range.c', 'schema/schema.c', 'schema/siphash.c',
  include_directories: root,
  # Or our statfs.h and the like would stand before the system's.
  implicit_include_directories: false,
  dependencies: [base_dep, glib, threads])
# Whoever links it brings the client: the real one, or a test's.
fs_dep = declare_dependency(
  link_with: [fs_lib, saved_lib],
  include_directories: root,
  dependencies: [base_dep, glib, threads])

# The files of guests, for nodes.
guest_lib = static_library('guest',
  'guest/attr.c', 'guest/binding.c', 'guest/caller.c',
  'guest/fence.c', 'guest/file_state.c', 'guest/files.c', 'guest/guest.c', 'guest/handles.c', 'guest/handover.c', 'guest/inodes.c', 'guest/locks.c',
  'guest/names.c', 'guest/observe.c', 'guest/permissions.c', 'guest/privilege.c', 'guest/request.c', 'guest/subtree.c',
  'guest/claims.c', 'guest/links.c', 'guest/parking.c', 'guest/resume.c', 'guest/spread.c', 'guest/waiters.c',
  'guest/content_tags.c', 'guest/lease_table.c', 'guest/leases.c', 'guest/stamps.c', 'guest/walk.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [base_dep, glib, threads])
guest_dep = declare_dependency(link_with: guest_lib, dependencies: [activity_dep, fs_dep])
