# SPDX-License-Identifier: Apache-2.0
if not is_variable('store_dep')
  subdir_done()
endif
# The simulated machine, for sim itself and for the scripts of tests/course.
sim_dep = declare_dependency(
  link_with: static_library('simulator',
    'archive.c', 'bandwidth.c', 'bulk.c', 'cuts.c', 'disk_time.c', 'net_hello.c', 'net_path.c', 'uneven.c',
    'caller.c', 'check_mounts.c', 'mount.c', 'mount_history.c', 'mount_log.c', 'mount_thread.c', 'mounts.c',
    'check_snapshots.c', 'snapshot_blocks.c', 'snapshot_reader.c', 'snapshots.c',
    '../../fs/writeback/batch.c', '../../fs/writeback/evaluate.c', # pure: the rest of fs/ is not needed
    'arranger.c', 'bank.c', 'check.c', 'check_conf.c', 'check_log.c', 'check_owner.c', 'client.c', 'cold.c', 'count.c', 'damage.c', 'disk.c', 'fault.c', 'fault_draw.c',
    'balancing.c', 'hash.c', 'healing.c', 'host.c', 'image.c', 'inode.c', 'keeper.c', 'linear.c', 'lists.c', 'lost.c', 'model.c', 'net.c', 'net_raft.c', 'operator.c', 'operator_answer.c', 'pages.c', 'queue.c', 'release.c', 'request.c', 'room.c', 'rot.c', 'run.c', 'serial.c', 'side_files.c', 'state.c', 'tables.c', 'taker.c', 'trace.c', 'transfer.c', 'wide.c', 'workload.c',
    include_directories: root, implicit_include_directories: false,
    dependencies: [node_dep, store_mem_dep, kv_dep, raft_dep, backup_dep, base_dep]),
  dependencies: [node_dep, store_mem_dep, kv_dep, raft_dep, backup_dep, base_dep])
sim = executable('sim', 'main.c',
  include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep])

# Seeds that once failed, then fresh ones, some ten seconds of them: so many, not so long, for what passed
# once shall pass again.
test('sim', sim, args: ['--file', files('seeds.txt'), '--seeds', get_option('b_sanitize') == 'none' ? '60' : '10'],
  suite: 'sim', timeout: 600, priority: 1) # the longest: others run beside it
test('sim-quick', sim, args: ['--seeds', '20'], suite: 'quick', timeout: 120, priority: 1)
# Seeds of which together everything that is counted must come.
if get_option('b_sanitize') == 'none'
  test('sim-covers', sim, args: ['--covers', '--seed', '1', '--seeds', '300'], suite: 'sim', timeout: 1800)
  test('sim-mount-bugs', sim, args: ['--find-bugs', '--seed', '0', '--seeds', '5000'], suite: 'sim', timeout: 1800)
endif
# From seed 1 << 56: writes and PREPAREs wait for other clients' turns.
test('sim-contention', sim, args: ['--seed', '72057594037927936', '--seeds', '8'], suite: 'sim', timeout: 120)
test('sim-repeats', sim, args: ['--twice', '--seed', '7'], suite: 'sim', timeout: 120)
# With several groups, whose replicas move, and nodes that come and go.
test('sim-repeats-groups', sim, args: ['--twice', '--seed', '7696581394445'], suite: 'sim', timeout: 120)
test('sim-repeats-writeback', sim, args: ['--twice', '--seed', '9007199254740993'], suite: 'sim', timeout: 120)
test('sim-repeats-snapshots', sim, args: ['--twice', '--seed', '18014398509481985'], suite: 'sim', timeout: 120)
test('sim-repeats-bulk', sim, args: ['--twice', '--seed', '36028797018963969'], suite: 'sim', timeout: 120)

test('sim-difference',
  executable('difference', 'difference.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep, ctl_dump_dep]),
  suite: 'sim')
test('sim-large',
  executable('large', 'large.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'plain', timeout: 300)
test('sim-health',
  executable('health', 'health.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep, survey_dep]),
  suite: 'sim', timeout: 300)
test('sim-detours',
  executable('detours', 'detours.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'sim', timeout: 300)
test('sim-overload',
  executable('overload', 'overload.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'sim', timeout: 300)
test('sim-full-links',
  executable('full_links', 'full_links.c', 'load_script.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'plain', timeout: 300)
test('sim-slow-parts',
  executable('slow_parts', 'slow_parts.c', 'slow_script.c', 'load_script.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'plain', timeout: 300)
test('sim-last-replica',
  executable('last_replica', 'last_replica.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'sim', timeout: 120)
test('sim-lost-answers',
  executable('lost_answers', 'lost_answers.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'sim', timeout: 120)
test('sim-bad-sector',
  executable('bad_sector', 'bad_sector.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'sim', timeout: 300)
test('sim-read-errors',
  executable('read_errors', 'read_errors.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'sim', timeout: 300)
test('sim-returns',
  executable('returns', 'returns.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'sim', timeout: 300)
test('sim-back-in-time',
  executable('back_in_time', 'back_in_time.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'sim', timeout: 300)
test('sim-floor',
  executable('floor', 'floor.c',
    include_directories: root, implicit_include_directories: false, dependencies: [draw_dep, sim_dep]),
  suite: 'sim', timeout: 300)
test('sim-linear',
  executable('sim-linear', 'linear_test.c', 'linear.c', 'model.c', 'hash.c',
    include_directories: root, implicit_include_directories: false, dependencies: [t_dep, base_dep]),
  suite: 'sim')
test('sim-serial',
  executable('sim-serial', 'serial_test.c', 'serial.c',
    include_directories: root, implicit_include_directories: false, dependencies: [t_dep, base_dep]),
  suite: 'sim')
