# SPDX-License-Identifier: Apache-2.0
# Streams and files of them know no cluster, for their tests.
backup_stream_lib = static_library('backup_stream',
  'lookup.c', 'section_search.c', 'stream_seek.c',
  'base_copies.c', 'copy_finder.c', 'copy_queue.c',
  'cipher.c', 'key.c', 'retention.c', 'settings_file.c', 'verified.c',
  'chain.c', 'directory.c', 'stream.c', 'stream_read.c', 'stream_write.c', 'verify.c',
  include_directories: root, implicit_include_directories: false, dependencies: [store_files_dep, base_dep, zstd])
backup_stream_dep = declare_dependency(link_with: backup_stream_lib, include_directories: root,
  dependencies: [store_files_dep, base_dep, zstd])
backup_lib = static_library('backup', 'moment.c', 'restore.c', 'save.c', 'snapshot_source.c', 'capture.c',
  include_directories: root, implicit_include_directories: false, dependencies: [backup_stream_dep, client_dep, base_dep])
backup_dep = declare_dependency(link_with: backup_lib, include_directories: root,
  dependencies: [backup_stream_dep, client_dep, base_dep])
