# SPDX-License-Identifier: Apache-2.0
# Of the store it needs the interface alone; whoever opens the state machine links an implementation.
kv_lib = static_library('kv',
  'apply.c', 'apply_answer.c', 'apply_delegation.c', 'apply_rows.c', 'apply_session.c', 'body_edit.c', 'check.c', 'meta/config.c', 'meta/configs.c', 'timestamps.c', 'decide.c', 'delegations.c', 'digest.c', 'export.c', 'space_estimate.c', 'meta/groups.c', 'kv.c', 'layout.c', 'meta/level.c', 'listeners.c', 'load.c', 'rescue.c', 'meta/met.c',
  'locks.c', 'lost_body.c', 'lost_keys.c', 'lost_inline.c', 'move.c', 'meta/nodes.c', 'nowait.c', 'open.c', 'overlay.c', 'part.c', 'prefetch.c', 'prepare.c', 'prepared.c', 'read_set.c', 'meta/records.c', 'result.c', 'meta/revoked.c', 'round.c', 'session.c', 'shards.c', 'txn.c', 'view.c',
  'snapshot/audit.c', 'snapshot/clone.c', 'snapshot/copy_on_write.c', 'snapshot/history.c', 'snapshot/marks.c', 'scan.c', 'snapshot/shard_marks.c', 'snapshot/sweep.c', 'value.c',
  'meta/snapshot_catalog.c',
  include_directories: root,
  dependencies: [base_dep])
kv_dep = declare_dependency(
  link_with: kv_lib,
  include_directories: root,
  dependencies: [base_dep])
