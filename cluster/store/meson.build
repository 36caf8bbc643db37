# SPDX-License-Identifier: Apache-2.0
# As sources of the library, the .cc files would have every program linked by the C++ compiler.
# RocksDB's headers need C++20 from 10.7 on.
add_languages('cpp', native: false)
cxx = meson.get_compiler('cpp').cmd_array() + ['-std=c++20', '-O2', '-g', '-fPIC', '-Wall', '-Wextra']
cxx += ['-fno-rtti'] # RocksDB may be built without, and we derive from its classes
cxx += get_option('cpp_args') + (get_option('werror') ? ['-Werror'] : [])
rocks_cc = []
foreach name : ['rocks_files', 'rocks_names', 'rocks_nowait', 'rocks_verify']
  rocks_cc += custom_target(name + '.o', input: name + '.cc', output: name + '.o', depfile: name + '.d',
    command: [cxx, '-I' + meson.project_source_root(), '-MD', '-MF', '@DEPFILE@', '-c', '@INPUT@', '-o', '@OUTPUT@'])
endforeach
stdcxx = cc.find_library('stdc++')
store_lib = static_library('store',
  'blob_file.c', 'collector.c', 'find_garbage.c', 'move_blobs.c', 'table_list.c', 'tuning.c',
  'archive.c', 'archive_catalog.c', 'log_index.c', 'span_read.c',
  'dir.c', 'image.c', 'inspect.c', 'reader.c', 'record.c', 'recover.c', 'replay.c', 'rocks.c', 'rocks_iter.c', 'segment.c',
  'catalog.c', 'delta_recv.c', 'delta_send.c', 'file_list.c', 'files_posix.c',
  'store_rocks.c', 'wal.c', 'job_thread.c', rocks_cc,
  include_directories: root,
  # Or our image.h and record.h would stand before others'.
  implicit_include_directories: false,
  dependencies: [base_dep, glib, rocksdb, stdcxx, threads])
store_dep = declare_dependency(
  link_with: store_lib,
  include_directories: root,
  dependencies: [base_dep, glib, rocksdb, stdcxx, threads])
