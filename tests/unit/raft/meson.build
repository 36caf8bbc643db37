# SPDX-License-Identifier: Apache-2.0
raft_group_lib = static_library('raft_group', 'group.c', 'group_check.c', 'group_fetch.c',
  implicit_include_directories: false, dependencies: raft_print_dep)
raft_group_dep = declare_dependency(link_with: raft_group_lib, dependencies: raft_print_dep)

foreach name, more : {'beat': ['lone.c'], 'lease': ['lone.c'], 'log': [], 'progress': [], 'quorum': [], 'random': [],
                      'step': ['lone.c'], 'rewind': ['lone.c'],
                      'relay': ['lone.c', 'leader.c'], 'thrift': ['lone.c', 'leader.c']}
  test('raft-' + name,
    executable('raft-' + name, [name + '.c'] + more,
      implicit_include_directories: false, dependencies: [raft_group_dep, t_dep]),
    suite: name == 'random' ? 'sim' : 'unit', timeout: 120) # random only computes, for half a minute
endforeach
