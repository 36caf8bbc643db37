# SPDX-License-Identifier: Apache-2.0
# What a stopped node's files hold, and how replicas are compared. They know the rows of kv, not its
# life; so they want no node.
ctl_dump_lib = static_library('ctl_dump',
  'compare.c', 'compare_text.c', 'config_text.c', 'dump_entry.c', 'dump_own.c', 'dump_place.c', 'dump_state.c', 'dump_wal.c', 'progress.c', 'rescue.c', 'rescue_copy.c', 'rescue_replica.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [survey_dep, kv_dep, raft_dep, store_dep, base_dep])
ctl_dump_dep = declare_dependency(link_with: ctl_dump_lib, include_directories: root,
  dependencies: [survey_dep, kv_dep, raft_dep, store_dep, base_dep])

raftfsctl = executable('raftfsctl',
  'backup_meter.c', 'backup_record.c', 'balance.c', 'change.c', 'cmd_backup.c', 'cmd_cert.c', 'cmd_check.c', 'cmd_config.c', 'cmd_dump.c', 'cmd_group.c', 'cmd_health.c', 'cmd_init.c', 'cmd_key.c', 'cmd_leader.c', 'cmd_locks.c', 'cmd_node.c', 'newcomer.c', 'cmd_scrub.c', 'cmd_session.c', 'cmd_rescue.c', 'cmd_restore.c', 'cmd_status.c', 'ctl.c', 'ctl_survey.c', 'homes.c', 'main.c', 'meter.c', 'private_store.c', 'rebalance.c', 'rehome.c', 'vacate.c',
  'cmd_balance.c', 'manual_mode.c', 'rebalance_auto.c', 'cmd_snapshot.c', 'drain.c', 'lost_files.c', 'mounts.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [setup_dep, ctl_dump_dep, backup_dep, fs_dep, survey_dep, client_dep, base_dep, version_dep, libmount],
  install: true, install_dir: get_option('sbindir'))
