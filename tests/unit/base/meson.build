# SPDX-License-Identifier: Apache-2.0
foreach name : ['addr', 'buf', 'codec', 'conf', 'counters', 'delay_window', 'detour', 'disk_posix', 'durable', 'duration', 'err', 'id_list', 'identity', 'job_access', 'json', 'level', 'log', 'msg', 'nearest', 'planner', 'rng', 'settings', 'size', 'spawn', 't']
  test('base_' + name,
    executable('base_' + name, name + '.c',
      dependencies: t_dep),
    suite: 'unit')
endforeach
foreach name : ['parallel', 'periodic', 'task_pool']
  test('base_' + name, executable('base_' + name, name + '.c', dependencies: t_dep), suite: ['unit', 'threads'])
endforeach
# With a clock of its own.
test('base_busy_poll', executable('base_busy_poll', 'busy_poll.c', dependencies: t_dep), suite: 'unit')
foreach name : ['tls', 'tls_files']
  test('base_' + name,
    executable('base_' + name, name + '.c', 'tls_rig.c', '../../../cluster/base/net/tls.c',
      c_args: '-DTLS_KEY_RECORDS=50',
      dependencies: t_dep),
    suite: 'unit')
endforeach
