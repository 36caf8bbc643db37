# SPDX-License-Identifier: Apache-2.0
test('archive-arc4random',
  executable('archive-arc4random', 'arc4random.c', '../../../cluster/archive/arc4random.c',
    c_args: '-Dgetrandom=fake_getrandom', implicit_include_directories: false, dependencies: t_dep),
  suite: 'unit')
test('archive-no_openssl_conf',
  executable('archive-no_openssl_conf', 'no_openssl_conf.c', '../../../cluster/archive/no_openssl_conf.c',
    implicit_include_directories: false, dependencies: [t_dep, glib, openssl]),
  suite: 'unit')
