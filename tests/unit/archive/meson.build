# SPDX-License-Identifier: Apache-2.0
test('archive-arc4random',
  executable('archive-arc4random', 'arc4random.c', '../../../cluster/archive/arc4random.c',
    c_args: '-Dgetrandom=fake_getrandom', implicit_include_directories: false, dependencies: t_dep),
  suite: 'unit')
