# SPDX-License-Identifier: Apache-2.0
# The volume on a state machine in the test's own process, behind the client's header.
fs_fixture = static_library('fs_fixture', 'fake_client.c', 'fake_delegation.c', 'fake_faults.c', 'fake_promise.c', 'fake_sessions.c', 'fake_snapshot.c', 'fake_turn.c', 'volume_t.c',
  include_directories: root,
  dependencies: [fs_dep, client_txn_dep, kv_dep, t_dep])
# What ThreadSanitizer looks at, by pattern of test names: the rest has one thread and is slow there.
fs_threads = {
  'append': ['*'],
  'files': ['*flush*'],
  'change': ['*'],
  'debts': ['*'],
  'handover': ['*'],
  'lock_claim': ['*'],
  'lock_delegation': ['*'],
  'inode_numbers': ['*threads*'],
  'locks': ['*'],
  'names': ['*'],
  'outage': ['*'],
  'outcomes': ['the_recovery*'],
  'write_errors': ['*'],
  'write_through': ['nobody*'],
  'quota_limits': ['*writers*'],
  'quota_usage': ['*while*'],
  'races': ['*flush*'],
  'refs': ['*'],
  'session_recovery': ['*'],
  'sessions': ['*'],
  'shared_commits': ['*'],
  'snapshots': ['*threads*'],
  'streaming': ['*'],
  'threads': ['*'],
  'waiters': ['*lock*'],
  'writeback_delegations': ['*'],
  'writeback_held_up': ['*'],
  'writeback_log': ['*'],
  'writeback_resume': ['*'],
  'writeback_snapshots': ['*prefix*'],
}
# Groups promise all that client.h says. These also run on nodes that promise only what is read, or nothing.
fs_promises = {'files': ['none'], 'model': ['none', 'reads'], 'names': ['none'], 'races': ['none']}
# These also run with write-back, on all of their mounts or on the first.
fs_writeback = {'append': ['all', 'first'], 'clone': ['all'], 'debts': ['all'], 'contention': ['all'], 'inode_numbers': ['all'], 'names': ['first'], 'records': ['all'], 'quota_limits': ['all'], 'quota_usage': ['all'], 'quota_xattrs': ['all'], 'quota_users': ['all'], 'snapshots': ['all'], 'threads': ['all']}
foreach path : [
  'model', 'restored', 'session_recovery', 'snapshot_access', 'snapshot_diff', 'snapshots', 'threads',
  'salvage/damaged_files', 'salvage/salvage',
  'file/files', 'file/pinned', 'file/small_files', 'file/races',
  'tree/names', 'tree/placement', 'tree/privilege', 'tree/snapdir',
  'prefetch/prefetch', 'prefetch/prefetch_model',
  'lock/debts', 'lock/lock_claim', 'lock/lock_delegation', 'lock/locks', 'lock/range', 'lock/waiter_records', 'lock/waiters', 'lock/waiting',
  'orphan/handover', 'orphan/reclaim', 'orphan/refs', 'orphan/unnamed',
  'data/append', 'data/block_lease', 'data/buffer', 'data/content_cache', 'data/contention', 'data/flush_setattr', 'data/holes',
  'data/clone', 'data/outage', 'data/overwrite', 'data/pending_attrs', 'data/records', 'data/rewrite', 'data/rollback', 'data/rounds',
  'data/lost_writes', 'data/shared_commits', 'data/streaming', 'data/write_errors',
  'quota/quota_limits', 'quota/quota_usage', 'quota/quota_xattrs', 'quota/quota_users', 'quota/walk_pace',
  'core/affinity', 'core/inode_numbers', 'core/outcomes', 'core/read_only', 'core/sessions', 'core/space', 'core/write_through',
  'writeback/evaluate', 'writeback/writeback_delegations', 'writeback/writeback_log',
  'writeback/writeback_held_up', 'writeback/writeback_resume', 'writeback/writeback_snapshots',
  'cache/cache',
  'change/change',
  'saved/saved', 'saved/takeover',
  'acl/acls', 'acl/capability',
  'schema/ino_range', 'schema/schema',
]
  name = path.split('/')[-1]
  exe = executable('test_fs_' + name, path + '.c',
    link_with: [fs_fixture, kv_fixture],
    dependencies: [fs_dep, client_txn_dep, kv_dep, t_dep, threads])
  test('fs-' + name, exe, suite: 'unit', timeout: 120)
  foreach promises : fs_promises.get(name, [])
    test('fs-' + name + '-promises-' + promises, exe, env: ['RAFTFS_PROMISES=' + promises], suite: 'unit', timeout: 120)
  endforeach
  foreach mounts : fs_writeback.get(name, [])
    test('fs-' + name + '-writeback-' + mounts, exe, env: ['RAFTFS_WRITEBACK=' + mounts], suite: 'unit', timeout: 120)
  endforeach
  foreach pattern : fs_threads.get(name, [])
    test('fs-' + name + '-' + pattern, exe, args: [pattern], suite: 'threads', timeout: 120,
      priority: name == 'outage' ? 1 : 0) # the longest: others run beside it
  endforeach
endforeach
# Both sides of the leases: the mounts' caches and the leaders' callbacks.
test('fs-cache_model', executable('test_fs_cache_model', 'cache/cache_model.c', 'cache/cache_model_leader.c',
  '../../../cluster/node/callback/callbacks.c', '../../../cluster/node/callback/listener.c',
  '../../../cluster/node/callback/units.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [fs_dep, t_dep]), suite: 'unit', timeout: 120)
subdir('fuse')
# A guest's kernel asks, a node answers.
guest_fixture_dep = declare_dependency(
  link_with: [static_library('guest_fixture', 'guest/guest_t.c',
    include_directories: root,
    dependencies: [guest_dep, kv_dep, t_dep]), fs_fixture, kv_fixture],
  dependencies: [guest_dep, client_txn_dep, kv_dep, t_dep, threads])
foreach name : ['guest', 'guest_damaged', 'guest_fence', 'guest_handover', 'guest_locks', 'guest_permissions', 'guest_privilege', 'guest_subtree',
                'guest_links', 'guest_stamps', 'guest_waiters']
  exe = executable('test_fs_' + name, 'guest' / name + '.c', dependencies: guest_fixture_dep)
  test('fs-' + name, exe, suite: 'unit', timeout: 120)
  foreach pattern : {'guest': ['*while*'], 'guest_fence': ['*'], 'guest_locks': ['*']}.get(name, [])
    test('fs-' + name + '-' + pattern, exe, args: [pattern], suite: 'threads', timeout: 120)
  endforeach
endforeach
foreach name : ['guest_parking', 'guest_parking_faults']
  test('fs-' + name, executable('test_fs_' + name, 'guest' / name + '.c', 'guest/parking_t.c',
    dependencies: guest_fixture_dep), suite: ['unit', 'threads'], timeout: 120)
endforeach
test('fs-guest_reconnect', executable('test_fs_guest_reconnect', 'guest/guest_reconnect.c',
  '../../../fs/fuse/relay/binding.c', '../../../fs/fuse/relay/failover.c', '../../../fs/fuse/relay/handover.c',
  '../../../fs/fuse/relay/search.c',
  dependencies: guest_fixture_dep), suite: ['unit', 'threads'], timeout: 120)
failover_fixture = static_library('failover_fixture', 'guest/failover_t.c',
  '../../../fs/fuse/relay/unsynced.c', '../../../fs/fuse/relay/binding.c', '../../../fs/fuse/relay/failover.c',
  '../../../fs/fuse/relay/handover.c', '../../../fs/fuse/relay/handles.c', '../../../fs/fuse/relay/outcome.c',
  '../../../fs/fuse/relay/renames.c', '../../../fs/fuse/relay/reopen.c', '../../../fs/fuse/base/caller.c',
  '../../../fs/fuse/relay/cache.c', '../../../fs/fuse/relay/directories.c', '../../../fs/fuse/relay/pages.c',
  '../../../fs/fuse/relay/batches.c', '../../../fs/fuse/relay/listings.c', '../../../fs/fuse/relay/walk.c',
  '../../../fs/fuse/relay/readahead.c', '../../../fs/fuse/relay/lost_locks.c', '../../../fs/fuse/base/lock_fence.c',
  '../../../fs/fuse/base/process_view.c', '../../../fs/fuse/base/caller_privilege.c', '../../../fs/fuse/relay/search.c',
  c_args: '-Dclient_nodes=network_nodes', # the fake client knows only one
  dependencies: guest_fixture_dep)
foreach name : ['both_mounts', 'guest_failover', 'guest_full', 'guest_losses', 'guest_marks', 'guest_moves', 'guest_reopen']
  test('fs-' + name, executable('test_fs_' + name, 'guest/' + name + '.c', link_with: failover_fixture,
    dependencies: guest_fixture_dep), suite: ['unit', 'threads'], timeout: 120)
endforeach
test('fs-guest_silence', executable('test_fs_guest_silence', 'guest/guest_silence.c', '../../../fs/fuse/relay/probe.c',
  link_with: failover_fixture, link_args: '-Wl,--wrap=client_ask_once', dependencies: guest_fixture_dep),
  suite: 'unit', timeout: 120)
test('fs-guest_quiet', executable('test_fs_guest_quiet', 'guest/guest_quiet.c', link_with: failover_fixture,
  link_args: ['-Wl,--wrap=clock_mono_ns', '-Wl,--wrap=cond_wait_until'], dependencies: guest_fixture_dep),
  suite: 'unit', timeout: 120)
foreach name : ['guest_walk', 'guest_walk_costs']
  test('fs-' + name, executable('test_fs_' + name, 'guest/' + name + '.c', 'guest/walk_t.c', 'guest/lease_clock.c',
    link_with: failover_fixture, link_args: '-Wl,--wrap=clock_boot_ns,--wrap=clock_wall_ns,--wrap=nanosleep',
    dependencies: guest_fixture_dep), suite: 'unit', timeout: 120)
endforeach
foreach name : ['guest_contents', 'guest_leases', 'guest_workstation']
  test('fs-' + name, executable('test_fs_' + name, 'guest/' + name + '.c', 'guest/lease_clock.c',
    link_with: failover_fixture, link_args: ['-Wl,--wrap=clock_boot_ns', '-Wl,--wrap=nanosleep'],
    dependencies: guest_fixture_dep), suite: 'unit', timeout: 120)
endforeach
