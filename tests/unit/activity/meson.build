# SPDX-License-Identifier: Apache-2.0
foreach name : ['backlog', 'collector', 'ring', 'tally']
  test('activity_' + name,
    executable('activity_' + name, name + '.c',
      implicit_include_directories: false, dependencies: [activity_dep, t_dep]),
    suite: name == 'collector' ? ['unit', 'threads'] : 'unit')
endforeach
