# SPDX-License-Identifier: Apache-2.0
store_fake_lib = static_library('store_fake', 'fake_disk.c', 'fake_log.c', 'wal_model.c',
  implicit_include_directories: false, dependencies: [store_dep, t_dep])
store_fake_dep = declare_dependency(link_with: store_fake_lib, dependencies: [store_mem_dep, t_dep])

foreach name : ['archive', 'collect', 'collect_random', 'delta', 'gets', 'inspect', 'names', 'nowait', 'rocks', 'store', 'tuning', 'verify', 'wal', 'wal_damage', 'wal_disk', 'wal_random', 'wal_suspect']
  exe = executable('store-' + name, name + '.c',
    c_args: '-DDATA_DIR="' + meson.project_source_root() / 'tests' / 'data' + '"',
    implicit_include_directories: false, dependencies: store_fake_dep)
  test('store-' + name, exe, suite: 'unit', timeout: 120)
  if name == 'rocks' # ASan needs memory of its own
    test('store-memory', exe, args: ['memory*'], suite: 'plain', timeout: 120)
  endif
endforeach
