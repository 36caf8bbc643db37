# SPDX-License-Identifier: Apache-2.0
# What a stopped node's files hold, and how replicas are compared. They know the rows of kv, not its
# life; so they want no node.
ctl_dump_lib = static_library('ctl_dump',
  'compare.c', 'compare_text.c',
  'dump/dump_entry.c', 'dump/dump_own.c', 'dump/dump_place.c', 'dump/dump_state.c', 'dump/dump_wal.c',
  'placement/config_text.c', 'placement/progress.c',
  'rescue/rescue.c', 'rescue/rescue_copy.c', 'rescue/rescue_replica.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [survey_dep, kv_dep, raft_dep, store_dep, base_dep])
ctl_dump_dep = declare_dependency(link_with: ctl_dump_lib, include_directories: root,
  dependencies: [survey_dep, kv_dep, raft_dep, store_dep, base_dep])

subdir('join')
subdir('remote')
subdir('roll')

raftfsctl = executable('raftfsctl',
  'backup_list.c', 'backup_newkey.c', 'backup_place.c', 'backup_prune.c', 'backup_verify.c',
  'backup_settings.c', 'backup_snapshot.c', 'backup_take.c',
  'shard_meter.c', 'backup_record.c', 'cmd_backup.c', 'cmd_cert.c', 'cmd_check.c', 'cmd_health.c',
  'cmd_init.c', 'cmd_key.c', 'cmd_leader.c', 'cmd_locks.c', 'cmd_node.c', 'cmd_restore.c', 'cmd_scrub.c',
  'cmd_session.c', 'cmd_snapshot.c', 'cmd_status.c', 'command.c', 'ctl.c',
  'ctl_survey.c', 'drain.c', 'refused_guests.c',
  'lost_files.c',
  'main.c', 'meter.c', 'mounts.c', 'newcomer.c', 'node_add.c', 'private_store.c', 'removal.c',
  'activity_view.c', 'cmd_removed.c', 'cmd_top.c',
  'dump/cmd_dump.c',
  'snapshot_owners.c', 'store_hint.c',
  'init_from_ssh.c',
  'cmd_set.c', 'cmd_upgrade.c',
  'await_applied.c', 'cert_name.c', 'known_certs.c', 'lockout.c',
  'placement/balance.c', 'placement/change.c', 'placement/cmd_balance.c', 'placement/cmd_config.c',
  'placement/cmd_group.c', 'placement/homes.c', 'placement/manual_mode.c',
  'placement/rebalance.c', 'placement/rebalance_auto.c', 'placement/rehome.c', 'placement/vacate.c',
  'rescue/cmd_rescue.c', ctl_join_sources, ctl_remote_sources, ctl_roll_sources,
  include_directories: root, implicit_include_directories: false,
  dependencies: [activity_dep, setup_dep, ctl_dump_dep, backup_dep, mr_dep, fs_dep, survey_dep, client_dep, base_dep, version_dep, libmount],
  install: true, install_dir: get_option('sbindir'))
