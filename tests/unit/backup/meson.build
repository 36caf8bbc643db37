# SPDX-License-Identifier: Apache-2.0
encrypted = {'BACKUP_ENCRYPTED': '1'} # keyed.h
foreach name : ['chain', 'damage', 'directory', 'formats', 'gaps', 'key', 'retention', 'settings_file', 'stream', 'verified']
  program = executable('test_backup_' + name, name + '.c', 'made.c',
    include_directories: root, implicit_include_directories: false,
    link_args: name == 'damage' ? ['-Wl,--wrap=read'] : [],
    dependencies: [backup_stream_dep, t_dep])
  test('backup_' + name, program, suite: 'unit')
  if name in ['chain', 'damage', 'gaps', 'settings_file', 'stream']
    test('backup_' + name + '-encrypted', program, env: encrypted, suite: 'unit')
  endif
endforeach
# On a cluster in the test's own process.
test('backup_restore',
  executable('test_backup_restore', 'restore.c', 'made.c', '../../../cluster/backup/restore.c',
    include_directories: root, implicit_include_directories: false,
    link_with: [fs_fixture, kv_fixture],
    dependencies: [backup_stream_dep, fs_dep, client_txn_dep, kv_dep, t_dep, threads]),
  suite: 'unit')
program = executable('test_backup_sharing', 'sharing.c', '../../../cluster/backup/restore.c', '../../../cluster/backup/save.c',
  include_directories: root, implicit_include_directories: false,
  link_with: [fs_fixture, kv_fixture],
  dependencies: [backup_stream_dep, fs_dep, client_txn_dep, kv_dep, t_dep, threads])
test('backup_sharing', program, suite: 'unit', timeout: 120)
test('backup_sharing-encrypted', program, args: 'a_*clone*', env: encrypted, suite: 'unit', timeout: 120)
test('backup_lookup',
  executable('test_backup_lookup', 'lookup.c', 'sections.c',
    include_directories: root, implicit_include_directories: false,
    dependencies: [backup_stream_dep, t_dep, threads]),
  suite: 'unit', timeout: 120)
test('backup_terabytes',
  executable('test_backup_terabytes', 'terabytes.c', 'sections.c',
    include_directories: root, implicit_include_directories: false,
    link_args: ['-Wl,--wrap=pread64'],
    dependencies: [backup_stream_dep, fs_dep, client_dep, t_dep, threads]),
  suite: 'plain', timeout: 120)
