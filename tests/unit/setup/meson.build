# SPDX-License-Identifier: Apache-2.0
foreach name : ['cluster_add', 'cluster_init', 'daemon_conf', 'mount_table']
  test('setup-' + name,
    executable('setup-' + name, name + '.c',
      implicit_include_directories: false, dependencies: [setup_dep, host_dep, t_dep]),
    suite: 'unit')
endforeach
test('setup-machine',
  executable('setup-machine', 'machine.c',
    link_args: '-Wl,--wrap=addr_resolve',
    implicit_include_directories: false, dependencies: [setup_dep, t_dep]),
  suite: ['unit', 'threads'])
