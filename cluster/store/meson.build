# SPDX-License-Identifier: Apache-2.0
# Without RocksDB, since backups sort too.
store_files_dep = declare_dependency(
  link_with: static_library('store_files',
    'sorter.c', 'state/dir.c', 'state/file_list.c', 'state/files_posix.c', 'state/quick_read.c', 'state/read_watch.c',
    include_directories: root, implicit_include_directories: false, dependencies: base_dep),
  dependencies: base_dep)
store_lib = static_library('store',
  'wal/archive.c', 'wal/archive_toc.c', 'wal/inspect.c', 'wal/log_files.c', 'wal/log_index.c', 'wal/reader.c', 'wal/record.c',
  'wal/recover.c', 'wal/replay.c', 'wal/salvage.c', 'wal/segment.c', 'wal/span_read.c', 'wal/wal.c',
  'wal/background_jobs.c', 'wal/last_batch.c', 'wal/side_archive.c', 'wal/side_file.c', 'wal/side_files.c', 'wal/side_find.c',
  'wal/split.c', 'wal/wal_space.c', 'wal/wal_submit.c', 'wal/pending_writes.c',
  'pages/appender.c', 'pages/batch.c', 'pages/collect.c', 'pages/damage.c', 'pages/edit.c', 'pages/iter.c',
  'pages/map.c', 'pages/offers.c', 'pages/pace.c', 'pages/punch.c', 'pages/ranking.c',
  'pages/page_files.c', 'pages/read.c', 'pages/repair.c', 'pages/file_check.c',
  'pages/adopt.c', 'pages/missing.c', 'pages/salvage.c', 'pages/verify.c', 'pages/store.c',
  'state/blob_collector.c', 'state/format.c', 'state/maker.c',
  'state/blob_file.c', 'state/collector.c', 'state/delta_recv.c', 'state/delta_send.c',
  'state/file_ids.c', 'state/find_garbage.c',
  'state/job_thread.c', 'state/move_blobs.c', 'state/rocks.c', 'state/rocks_error.c', 'state/rocks_iter.c', 'state/store_rocks.c',
  'state/size_estimate.c', 'state/slow_scans.c', 'state/table_list.c', 'state/tuning.c',
  'state/rocks_files.cc', 'state/rocks_names.cc', 'state/rocks_nowait.cc', 'state/rocks_precheck.cc',
  'state/rocks_verify.cc', cpp_strings,
  override_options: cpp_options,
  include_directories: root,
  implicit_include_directories: false,
  dependencies: [store_files_dep, base_dep, glib, rocksdb, threads])
store_dep = declare_dependency(
  link_with: store_lib,
  include_directories: root,
  dependencies: [store_files_dep, base_dep, glib, rocksdb, threads])
