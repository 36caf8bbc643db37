# SPDX-License-Identifier: Apache-2.0
setup_lib = static_library('setup',
  'bundle.c', 'bundle_pack.c', 'bundle_unpack.c', 'init_repeat.c', 'machine_key.c',
  'cluster_add.c', 'cluster_cert.c', 'cluster_files.c', 'cluster_init.c', 'default_conf.c', 'machine.c',
  'mount_table.c',
  include_directories: root, implicit_include_directories: false, dependencies: [base_dep, libmount])
setup_dep = declare_dependency(link_with: setup_lib, include_directories: root,
  dependencies: [base_dep, libmount])
