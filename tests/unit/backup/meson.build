# SPDX-License-Identifier: Apache-2.0
foreach name : ['chain', 'damage', 'directory', 'formats', 'gaps', 'settings_file', 'sorter', 'stream', 'verified']
  test('backup_' + name,
    executable('test_backup_' + name, name + '.c', 'made.c',
      include_directories: root, implicit_include_directories: false,
      link_args: name == 'damage' ? ['-Wl,--wrap=read'] : [],
      dependencies: [backup_stream_dep, t_dep]),
    suite: 'unit')
endforeach
# On a cluster in the test's own process.
test('backup_restore',
  executable('test_backup_restore', 'restore.c', 'made.c', '../../../cluster/backup/restore.c',
    include_directories: root, implicit_include_directories: false,
    link_with: [fs_fixture, kv_fixture],
    dependencies: [backup_stream_dep, fs_dep, client_txn_dep, kv_dep, t_dep, threads]),
  suite: 'unit')
test('backup_sharing',
  executable('test_backup_sharing', 'sharing.c', '../../../cluster/backup/restore.c', '../../../cluster/backup/save.c',
    include_directories: root, implicit_include_directories: false,
    link_with: [fs_fixture, kv_fixture],
    dependencies: [backup_stream_dep, fs_dep, client_txn_dep, kv_dep, t_dep, threads]),
  suite: 'unit', timeout: 120)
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
