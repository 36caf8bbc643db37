# SPDX-License-Identifier: Apache-2.0
# The node: what runs in raftfsd and in the simulator.
node_lib = static_library('node',
  'change.c', 'check.c', 'command.c', 'fence.c', 'impl.c', 'level_raise.c', 'listen.c', 'moment.c', 'node.c', 'serve.c', 'serve_session.c', 'serve_txn.c', 'session.c', 'sessionless.c', 'status.c', 'wait.c',
  'link/ask.c', 'link/conn.c', 'link/inbox.c', 'link/incarnations.c', 'link/outbox.c', 'link/peer.c', 'link/request.c',
  'link/route.c', 'link/wire.c',
  'replica/checkpoint.c', 'replica/compact.c', 'replica/damage.c', 'replica/group.c', 'replica/thrift_trial.c', 'replica/kept.c', 'replica/loan.c', 'replica/promise.c',
  'replica/round.c', 'replica/snapshot_recv.c', 'replica/snapshot_send.c', 'replica/space.c',
  'replica/readiness.c',
  'replica/snapshot_policy.c',
  'replica/store_full.c', 'replica/table.c',
  'replica/rebuild.c', 'scrub/counters.c', 'scrub/pass.c', 'scrub/piece.c', 'scrub/progress.c', 'scrub/walk.c',
  'callback/callbacks.c', 'callback/listener.c', 'callback/units.c',
  'txn/coordinate.c', 'txn/lock_queue.c', 'txn/outcome.c', 'txn/owners.c', 'txn/participant.c',
  'shard/bootstrap.c', 'shard/budget.c', 'shard/controller.c', 'shard/export.c', 'shard/import.c',
  'shard/throttle.c',
  'member/clocks.c', 'member/drain.c', 'member/leader_move.c', 'member/leader_spread.c', 'member/leave.c', 'member/level.c',
  'member/heal.c', 'member/heal_plan.c', 'member/zone.c',
  'member/member_change.c', 'member/membership.c', 'member/met.c', 'member/replica_drop.c',
  'member/records.c', 'member/replica_move.c', 'member/replicas.c', 'member/revoke.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [base_dep, raft_dep, glib, threads])
node_dep = declare_dependency(link_with: node_lib, include_directories: root,
  dependencies: [base_dep, raft_dep, glib, threads])
