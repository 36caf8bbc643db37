# SPDX-License-Identifier: Apache-2.0
subdir('lib')
foreach layer : ['base', 'activity', 'http', 'raft', 'store', 'kv', 'client', 'node', 'setup', 'survey', 'web', 'ctl', 'fs', 'backup', 'mr', 'archive']
  subdir('unit' / layer)
endforeach
subdir('trace')
subdir('sim')
subdir('chaos')
subdir('course')
subdir('course/real')
subdir('bench')
subdir('fresh')
subdir('fuzz')

# run.sh does not select this suite: it schedules the shell tests itself, beside its builds.
shell_tests = run_command('sh', '-c', 'cd "$0" && grep -L "^# Tier: long" [0-9]*.sh', meson.current_source_dir() / 'sh',
  check: true).stdout().split()
shell = find_program('sh')
foreach file : shell_tests
  test('sh-' + file.substring(0, -3), shell,
    args: [files('lib/shell_test.sh'), meson.project_build_root(), meson.current_build_dir() / 'sh',
      meson.current_source_dir() / 'sh' / file],
    suite: 'sh', is_parallel: file < '700', timeout: 0) # shell_test.sh has the limit
endforeach
