# SPDX-License-Identifier: Apache-2.0
# No cluster, and no files but raftfs-task's own and control groups.
mr_base_lib = static_library('mr_base',
  'base/binary.c', 'base/content_digest.c', 'base/journal.c', 'base/protobuf.c', 'base/remove_tree.c', 'base/walk_files.c',
  'base/cgroup.c', 'base/compression.c', 'base/escape.c', 'base/format.c', 'base/literals.c',
  'base/lookalike.c', 'base/net_counters.c', 'base/remarks.c', 'spec/spec_rows.c', 'spec/spec_spelling.c',
  'base/iso_time.c', 'spec/spec_null.c', 'spec/spec_stage.c',
  'base/formula.c', 'table/padding.c',
  'table/quote_state.c', 'table/record_scan.c', 'table/text_form.c', 'base/columns.c', 'base/where.c', 'spec/spec_table.c',
  'base/order.c', 'base/pattern.c', 'base/pipeline.c', 'base/shell_syntax.c', 'base/spill.c',
  'base/container.c', 'base/last_column.c', 'base/column_map.c', 'spec/spec_feed.c',
  'spec/spec_aggregate.c', 'spec/spec_each.c', 'spec/spec_join.c', 'spec/spec_out_header.c',
  'spec/spec.c', 'spec/spec_builtin.c', 'spec/spec_chain.c', 'spec/spec_io.c',
  'spec/spec_files.c', 'spec/spec_keys.c', 'spec/spec_limits.c', 'spec/spec_order.c',
  'spec/spec_print.c', 'spec/spec_values.c', 'spec/spec_paths.c', 'spec/spec_work.c',
  include_directories: root,
  implicit_include_directories: false,
  dependencies: [base_dep, glib, lz4])
mr_base_dep = declare_dependency(
  link_with: mr_base_lib,
  include_directories: root,
  dependencies: [base_dep, glib, lz4])

simdjson = dependency('simdjson')
mr_table_lib = static_library('mr_table',
  'table/advice.c', 'table/blank_lines.c', 'table/column_order.c', 'table/column_positions.c',
  'table/column_names.c', 'table/null_words.c',
  'table/fields.c', 'table/header.c', 'table/json_paths.c', 'table/reader.c', 'table/record_errors.c',
  'table/empty_rows.c', 'table/records.c', 'table/json.cc', cpp_strings,
  override_options: cpp_options,
  # Assertions of simdjson and of libstdc++, which newer meson turns on, would run for each token.
  cpp_args: ['-DSIMDJSON_THREADS_ENABLED=1', '-DNDEBUG', '-U_GLIBCXX_ASSERTIONS'],
  include_directories: root,
  implicit_include_directories: false,
  dependencies: [mr_base_dep, simdjson])
mr_table_dep = declare_dependency(
  link_with: mr_table_lib,
  include_directories: root,
  dependencies: [mr_base_dep, simdjson])

mr_task_lib = static_library('mr_task',
  'task/builtin/big_decimal.c', 'task/builtin/distinct.c', 'task/builtin/partial.c', 'task/builtin/row_text.c',
  'task/builtin/cell.c', 'task/builtin/values.c',
  'task/builtin/headings.c', 'task/builtin/join_rows.c', 'task/builtin/join_table.c',
  'task/builtin/aggregate.c', 'task/builtin/builtin.c', 'task/sort/collect.c', 'task/sort/combine.c',
  'task/sort/combine_command.c', 'task/process/command.c', 'task/builtin/decimal.c', 'task/io/decompress.c',
  'task/process/missing_paths.c', 'task/process/overrun.c', 'task/process/pipe_guard.c',
  'task/confine/confine.c', 'task/confine/keyrings.c', 'task/confine/mount_fd.c', 'task/confine/namespaces.c',
  'task/confine/question.c', 'task/confine/raftfs_mounts.c', 'task/confine/root.c', 'task/confine/view.c',
  'task/confine/tripwires.c',
  'task/process/fork_server.c', 'task/builtin/join.c', 'task/io/lines.c', 'task/sort/merge.c', 'task/io/outbuf.c',
  'task/process/plain_command.c', 'task/process/reaper.c', 'task/builtin/reducer.c', 'task/process/sandbox.c', 'task/process/scratch.c',
  'task/sort/short_sums.c', 'task/sort/sort.c', 'task/sort/sort_fields.c', 'task/sort/sort_key.c', 'task/sort/spill_scan.c', 'task/builtin/top.c',
  'task/builtin/rows.c', 'task/builtin/words.c', 'task/builtin/matcher.c',
  'task/builtin/narrow.c', 'task/io/wide_text.c',
  include_directories: root,
  implicit_include_directories: false,
  dependencies: [mr_base_dep, isal, zstd, bzip2, lzma, gmp])
mr_task_dep = declare_dependency(
  link_with: mr_task_lib,
  include_directories: root,
  dependencies: [mr_base_dep, isal, zstd, bzip2, lzma, gmp])

native_include = include_directories('include')
raftfs_task = executable('raftfs-task',
  'task/io/item_file.c', 'task/io/spool.c', 'task/process/items.c', 'task/process/item_output.c', 'task/process/run_dir.c',
  'task/process/item_journal.c', 'task/task_digest.c',
  'task/io/in_files.c', 'task/process/file_command.c', 'task/process/sources.c', 'task/process/line_filter.c',
  'task/process/printed_header.c', 'task/process/piped_header.c', 'task/process/copied_rows.c',
  'task/io/held_text.c', 'task/io/map_table.c', 'task/task_check.c',
  'task/io/input.c', 'task/process/library.c', 'task/main.c', 'task/process/native.c', 'task/process/native_proxy.c',
  'task/process/skip.c', 'task/task.c', 'task/builtin/task_headings.c', 'task/task_map.c', 'task/task_reduce.c',
  include_directories: [root, native_include],
  implicit_include_directories: false,
  dependencies: [mr_task_dep, mr_table_dep, version_dep],
  install: true,
  install_dir: get_option('libexecdir') / 'raftfs')

# For functions that jobs call.
install_headers('include/raftfs/mapreduce.h', subdir: 'raftfs')
install_data('examples/pages.c', install_dir: get_option('datadir') / 'doc/raftfs/examples', install_tag: 'devel')
import('pkgconfig').generate(name: 'raftfs', filebase: 'raftfs', description: 'functions for raftfs jobs')

mr_lib = static_library('mr',
  'after.c', 'destination.c', 'glob.c', 'input_listing.c', 'schema.c', 'side_inputs.c', 'state.c', 'work_dir.c',
  'own_snapshot.c', 'resume.c', 'jobs/refusal.c', 'jobs/resume_ctl.c',
  'service/worker/access_advice.c', 'service/worker/named_paths.c', 'service/worker/wanted_paths.c',
  'service/worker/command_advice.c', 'journal_rows.c', 'service/coord/inherit.c',
  'finished_files.c', 'service/coord/carry_over.c', 'service/coord/superseded_files.c',
  'service/coord/copies.c', 'service/coord/file_digest.c', 'service/coord/successors.c', 'user_process.c',
  'service/worker/journal_load.c', 'service/worker/journal_store.c',
  'glob_errors.c', 'glob_repeats.c', 'glob_unread.c', 'input_privacy.c',
  'job_acl.c', 'jobs/mounted_paths.c', 'location.c', 'preview.c',
  'jobs/earlier_runs.c', 'jobs/jobs.c', 'jobs/jobs_dirs.c', 'jobs/jobs_file.c', 'jobs/overview.c',
  'jobs/old_runs.c', 'jobs/prune.c', 'jobs/submit.c', 'jobs/submit_check.c', 'jobs/submit_write.c', 'jobs/text.c',
  'service/binary_file.c', 'service/compressed_split.c', 'service/identity.c', 'service/log.c', 'service/map_output.c',
  'service/line_index.c', 'service/coord/plan_items.c', 'service/incremental_status.c', 'service/retained_output.c',
  'service/service.c', 'service/session.c', 'service/skipped.c',
  'service/first_files.c', 'service/coord/plan_join.c', 'service/worker/headings.c',
  'service/task_state.c', 'service/header_row.c', 'service/worker/store_header.c',
  'service/coord/assign.c', 'service/coord/speculate.c', 'service/coord/coord.c',
  'service/coord/coord_counters.c',
  'service/coord/coord_job.c', 'service/coord/coord_plan.c', 'service/coord/coord_records.c',
  'service/coord/coord_workers.c', 'service/coord/fair_share.c', 'service/coord/incremental.c',
  'service/coord/incremental_check.c', 'service/coord/incremental_cleanup.c',
  'service/coord/incremental_plan.c', 'service/coord/incremental_reduce.c',
  'service/coord/listing_threads.c', 'service/coord/plan.c', 'service/coord/publish.c',
  'service/coord/publish_copy.c', 'service/coord/publish_destination.c',
  'service/coord/background.c', 'service/coord/result_files.c', 'service/coord/result_tree.c',
  'service/coord/spares.c', 'service/coord/convert_tables.c', 'service/legacy_tables.c',
  'service/coord/publish_skipped.c', 'service/coord/schedule.c', 'service/coord/stage_input.c',
  'service/coord/job_snapshot.c', 'service/coord/result_dir.c', 'service/coord/snapshot_queue.c',
  'service/coord/adopt_rules.c', 'service/coord/removed_jobs.c',
  'service/coord/record_end.c', 'service/coord/replan.c', 'service/coord/task_error.c',
  'service/worker/attempt.c', 'service/worker/attempt_status.c', 'service/worker/compress.c',
  'service/worker/extra_files.c', 'service/worker/feed.c', 'service/worker/fork_server.c',
  'service/worker/feed_grown.c', 'service/worker/feed_table.c',
  'service/worker/small_inputs.c',
  'service/worker/tree_stamp.c',
  'service/worker/ask.c', 'service/worker/cluster_mounts.c', 'service/worker/confinement.c', 'service/worker/confiner.c',
  'service/worker/job_network.c', 'service/worker/open_dir.c', 'service/worker/shown_paths.c',
  'service/worker/late_mounts.c', 'service/worker/spare_dir.c',
  'service/worker/hand_over.c', 'service/worker/input_shm.c', 'service/worker/output.c',
  'service/worker/process.c', 'service/worker/range_bounds.c', 'service/worker/shuffle.c',
  'service/worker/side_input_cache.c', 'service/worker/split.c', 'service/worker/stderr_log.c',
  'service/worker/store_skipped.c', 'service/worker/worker.c',
  include_directories: root,
  implicit_include_directories: false,
  dependencies: [mr_base_dep, activity_dep, isal, zstd, libmount, threads])
# A program that links it brings the volume and the client: the real ones, or a test's.
mr_dep = declare_dependency(
  link_with: mr_lib,
  include_directories: root,
  dependencies: [mr_base_dep, activity_dep, isal, zstd, libmount, threads])
