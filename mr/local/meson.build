# SPDX-License-Identifier: Apache-2.0
executable('raftfs-run',
  'main.c', 'mount.c', 'out_files.c', 'pin.c', 'run.c', 'run_task.c', 'volume.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [mr_dep, fs_dep, client_dep, base_dep, version_dep, libmount],
  install: true)
