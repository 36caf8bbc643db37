# SPDX-License-Identifier: Apache-2.0
node_cluster = static_library('node_cluster', 'bank.c', 'cluster.c', 'mount.c', 'multi.c', 'operator.c', 'request.c', 'slow_disk.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [node_dep, store_mem_dep, kv_dep, t_dep])
foreach name : ['balancer', 'bootstrap', 'pace', 'catchup', 'chain', 'check', 'clocks', 'cold', 'controller', 'coordinate', 'damage', 'disk', 'drain', 'fence', 'fitness', 'formats', 'export', 'groups', 'heal', 'thrift_trial', 'leave', 'level', 'level_floor', 'lives', 'membership', 'met', 'moment', 'leader_move', 'leased_read', 'listen', 'loan', 'outbox', 'promise', 'throttle', 'lock_queue', 'read_hang', 'readiness', 'reads', 'recall', 'refill', 'replicate', 'replica_move', 'restart', 'scrub', 'serve', 'session', 'settings', 'single', 'snapshot', 'transfer_delta', 'transfer_room', 'space', 'leader_spread', 'import', 'turn', 'turn_pace', 'twophase', 'unopened', 'user_snapshots', 'wait', 'wire', 'write_queue']
  exe = executable('node_' + name, name + '.c',
    include_directories: root, implicit_include_directories: false,
    link_with: node_cluster,
    dependencies: [node_dep, store_mem_dep, kv_dep, backup_dep, t_dep])
  test('node_' + name, exe, suite: 'unit', timeout: 120) # real log files: a busy disk's syncs
  # On the real store; its own tests run under sanitizers.
  if name in ['check', 'damage', 'groups', 'level', 'loan', 'membership', 'met', 'moment', 'restart', 'scrub', 'single', 'snapshot', 'transfer_delta']
    test('node_' + name + '_rocks', exe, suite: 'plain', env: ['NODE_STORE=rocks'], timeout: 120)
  endif
endforeach
test('node_upkeep',
  executable('node_upkeep', 'upkeep.c',
    include_directories: root, implicit_include_directories: false,
    link_with: node_cluster,
    dependencies: [node_dep, store_mem_dep, kv_dep, backup_dep, t_dep]),
  suite: 'unit', timeout: 120)
# Only on the real store: to link the log's files; to damage its own.
foreach name : ['write_once', 'value_damage']
  test('node_' + name,
    executable('node_' + name, name + '.c',
      include_directories: root, implicit_include_directories: false,
      link_with: node_cluster,
      dependencies: [node_dep, store_mem_dep, kv_dep, backup_dep, t_dep]),
    suite: 'plain', env: ['NODE_STORE=rocks'], timeout: 300)
endforeach
# A pure module: it needs nothing of a node. tests/unit/fs/cache/cache_model.c plays it with mounts.
test('node_callbacks',
  executable('node_callbacks', 'callbacks.c',
    '../../../cluster/node/callback/callbacks.c', '../../../cluster/node/callback/listener.c',
    '../../../cluster/node/callback/units.c',
    include_directories: root, implicit_include_directories: false,
    dependencies: [base_dep, t_dep]),
  suite: 'unit')
test('node_schedule',
  executable('node_schedule', 'schedule.c', '../../../cluster/node/snapshot/schedule.c',
    include_directories: root, implicit_include_directories: false,
    dependencies: [base_dep, t_dep]),
  suite: 'unit')
test('node_heal_plan',
  executable('node_heal_plan', 'heal_plan.c', '../../../cluster/node/member/heal_plan.c',
    include_directories: root, implicit_include_directories: false,
    dependencies: [base_dep, t_dep]),
  suite: 'unit')
slow_judges = files('../../../cluster/node/slow/disk_judge.c', '../../../cluster/node/slow/link_judge.c',
  '../../../cluster/node/slow/verdict_plan.c')
foreach name : ['disk_judge', 'link_judge', 'verdict_plan']
  test('node_' + name,
    executable('node_' + name, name + '.c', slow_judges,
      include_directories: root, implicit_include_directories: false,
      dependencies: [base_dep, t_dep]),
    suite: 'unit')
endforeach
# The host around the node: sockets, TLS, logging.
foreach name : ['log_gate', 'net_uv']
  test('host_' + name,
    executable('host_' + name, name + '.c',
      include_directories: root, implicit_include_directories: false,
      dependencies: [host_dep, t_dep]),
    suite: 'unit')
endforeach
test('host_link_thread',
  executable('host_link_thread', 'link_thread.c',
    include_directories: root, implicit_include_directories: false,
    dependencies: [host_dep, t_dep]),
  suite: ['unit', 'threads'], timeout: 120)
test('host_fair_pool',
  executable('host_fair_pool', 'fair_pool.c',
    include_directories: root, implicit_include_directories: false,
    dependencies: [host_dep, t_dep, threads]),
  suite: ['unit', 'threads'])
host_dir = '../../../cluster/raftfsd'
guest_service_sources = files(host_dir / 'guest_mounts.c', host_dir / 'guest_moves.c',
  host_dir / 'guest_service.c', host_dir / 'guest_settle.c', host_dir / 'guest_volume.c')
# The functions that each test replaces.
foreach name, replaced : {
  'guest_service': ['node_answer', 'node_conn_token'],
  'guest_stop': ['node_answer', 'node_conn_token', 'node_drained', 'node_is_alone', 'node_revoked',
    'read_only_mounts_heard', 'host_post', 'host_stop_within', 'clock_mono_ns', 'cond_wait_until',
    'guests_can_park', 'guests_cancel', 'guests_count_parked', 'guests_note_end', 'guests_note_parking',
    'guests_take_evictions'],
}
  renames = []
  foreach f : replaced
    renames += '-D@0@=test_@0@'.format(f)
  endforeach
  test('host_' + name,
    executable('host_' + name, name + '.c', guest_service_sources, c_args: renames,
      include_directories: root, implicit_include_directories: false,
      dependencies: [host_dep, node_dep, kv_dep, store_dep, guest_dep, fs_dep, client_dep, version_dep, t_dep]),
    suite: 'unit')
endforeach
test('host_local_reader',
  executable('host_local_reader', 'local_reader.c', host_dir / 'local_reader.c',
    include_directories: root, implicit_include_directories: false,
    dependencies: [base_dep, libuv, t_dep, threads]),
  suite: 'unit')
test('host_net_uv_tiny_share',
  executable('host_net_uv_tiny_share', 'net_uv.c', host_dir / 'net_dial.c', host_dir / 'net_listen.c',
    host_dir / 'net_detour.c', host_dir / 'net_stream.c', host_dir / 'net_uv.c',
    host_dir / 'link_thread.c', host_dir / 'net_loan.c', '../../../cluster/base/net/tls.c',
    c_args: ['-DREAD_BUDGET=3000', '-DTLS_KEY_RECORDS=7'],
    include_directories: root, implicit_include_directories: false,
    dependencies: [base_dep, libuv, t_dep]),
  suite: 'unit')
