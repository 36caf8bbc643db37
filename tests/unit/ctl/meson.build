# SPDX-License-Identifier: Apache-2.0
test('ctl_balance',
  executable('ctl_balance', 'balance.c', '../../../cluster/ctl/placement/balance.c',
    implicit_include_directories: false, dependencies: t_dep),
  suite: 'unit')
test('ctl_rehome',
  executable('ctl_rehome', 'rehome.c', '../../../cluster/ctl/placement/rehome.c',
    implicit_include_directories: false, dependencies: t_dep),
  suite: 'unit')
test('ctl_dump',
  executable('ctl_dump_test', 'dump.c',
    implicit_include_directories: false, dependencies: [ctl_dump_dep, kv_dep, store_dep, t_dep]),
  suite: 'unit', timeout: 120)
test('ctl_compare',
  executable('ctl_compare', 'compare.c',
    implicit_include_directories: false, dependencies: [ctl_dump_dep, kv_dep, store_mem_dep, t_dep]),
  suite: 'unit')
test('ctl_config_text',
  executable('ctl_config_text', 'config_text.c',
    implicit_include_directories: false, dependencies: [ctl_dump_dep, t_dep]),
  suite: 'unit')
test('ctl_page_files',
  executable('ctl_page_files', 'page_files.c',
    implicit_include_directories: false, dependencies: [ctl_dump_dep, kv_dep, store_dep, t_dep]),
  suite: 'unit')
# It ends and starts clusters whose states are real stores.
test('ctl_rescue',
  executable('ctl_rescue', 'rescue.c',
    include_directories: root, implicit_include_directories: false,
    link_with: node_cluster,
    dependencies: [ctl_dump_dep, node_dep, store_mem_dep, kv_dep, t_dep]),
  suite: 'unit', env: ['NODE_STORE=rocks'], timeout: 120)
# For tests/sh.
executable('plant', 'plant.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [kv_dep, store_dep, base_dep])
