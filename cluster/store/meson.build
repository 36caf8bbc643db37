# SPDX-License-Identifier: Apache-2.0
store_lib = static_library('store',
  'wal/archive.c', 'wal/archive_toc.c', 'wal/inspect.c', 'wal/log_index.c', 'wal/reader.c', 'wal/record.c',
  'wal/recover.c', 'wal/replay.c', 'wal/segment.c', 'wal/span_read.c', 'wal/wal.c',
  'wal/chores.c', 'wal/last_batch.c', 'wal/side_archive.c', 'wal/side_file.c', 'wal/side_files.c', 'wal/side_find.c',
  'wal/split.c', 'wal/wal_space.c', 'wal/wal_submit.c', 'wal/wishes.c',
  'pages/appender.c', 'pages/audit.c', 'pages/batch.c', 'pages/collect.c', 'pages/damage.c', 'pages/edit.c', 'pages/iter.c',
  'pages/map.c', 'pages/offers.c', 'pages/pace.c', 'pages/punch.c',
  'pages/page_files.c', 'pages/read.c', 'pages/repair.c', 'pages/file_check.c', 'pages/store.c',
  'state/blob_collector.c', 'state/format.c', 'state/maker.c',
  'state/blob_file.c', 'state/collector.c', 'state/delta_recv.c', 'state/delta_send.c', 'state/dir.c',
  'state/file_ids.c', 'state/file_list.c', 'state/files_posix.c', 'state/find_garbage.c', 'state/image.c',
  'state/job_thread.c', 'state/move_blobs.c', 'state/rocks.c', 'state/rocks_iter.c', 'state/store_rocks.c',
  'state/table_list.c', 'state/tuning.c',
  'state/rocks_files.cc', 'state/rocks_names.cc', 'state/rocks_nowait.cc', 'state/rocks_precheck.cc',
  'state/rocks_verify.cc',
  override_options: cpp_options,
  include_directories: root,
  implicit_include_directories: false,
  dependencies: [base_dep, glib, rocksdb, threads])
store_dep = declare_dependency(
  link_with: store_lib,
  include_directories: root,
  dependencies: [base_dep, glib, rocksdb, threads])
