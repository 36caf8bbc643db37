# SPDX-License-Identifier: Apache-2.0
executable('raftfs',
  'about.c', 'burst.c', 'caller.c', 'channel.c', 'dentries.c', 'embedded.c', 'evict.c', 'guard.c', 'intake.c', 'links.c', 'main.c', 'metrics.c', 'mount.c', 'named.c', 'nodes.c', 'ops.c', 'ops_file.c', 'ops_lock.c', 'options.c',
  'pages.c', 'pairs.c', 'reach.c', 'read_order.c', 'recheck.c', 'relay.c', 'relay_files.c', 'relay_kernel.c', 'relay_move.c', 'relay_names.c', 'relay_node.c', 'renew.c', 'request.c', 'revalidator.c', 'synthetic.c', 'times.c', 'told.c',
  'umount_helper.c', 'workers.c',
  c_args: '-DRAFTFS_VERSION="@0@"'.format(meson.project_version()),
  include_directories: root, implicit_include_directories: false,
  dependencies: [fs_dep, mr_dep, setup_dep, survey_dep, client_dep, http_dep, base_dep, fuse, libmount, threads],
  install: true)
