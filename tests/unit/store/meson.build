# SPDX-License-Identifier: Apache-2.0
store_fake_lib = static_library('store_fake', 'fake_disk.c', 'wal/fake_log.c', 'wal/wal_model.c',
  implicit_include_directories: false, dependencies: [store_dep, t_dep])
store_fake_dep = declare_dependency(link_with: store_fake_lib, dependencies: [store_mem_dep, t_dep])

foreach path : ['sorter', 'wal/archive', 'state/collect', 'state/collect_random', 'state/delta', 'state/flips', 'state/gets', 'wal/inspect', 'state/names', 'state/nowait', 'state/quick_read', 'state/read_errors', 'state/removals', 'state/rocks', 'state/store', 'state/tuning', 'state/verify', 'wal/wal', 'wal/wal_bad_data', 'wal/wal_damage', 'wal/wal_disk', 'wal/wal_random', 'wal/wal_side', 'wal/wal_side_archive', 'wal/wal_side_damage', 'wal/wal_suspect', 'wal/wal_unreadable']
  name = path.split('/')[-1]
  exe = executable('store-' + name, path + '.c',
    implicit_include_directories: false, dependencies: store_fake_dep)
  test('store-' + name, exe, suite: 'unit', timeout: name == 'flips' ? 600 : 120)
  if name == 'rocks' # ASan needs memory of its own
    test('store-memory', exe, args: ['memory*'], suite: 'plain', timeout: 120)
  endif
endforeach

pages_fixture_lib = static_library('pages_fixture', 'pages/fixture.c',
  implicit_include_directories: false, dependencies: [store_mem_dep, t_dep])
foreach name : ['page_arrival', 'page_damage', 'page_files', 'page_holes', 'page_pace', 'page_random', 'page_rocks']
  exe = executable('store-' + name, 'pages' / name + '.c', link_with: pages_fixture_lib,
    implicit_include_directories: false, dependencies: [store_mem_dep, t_dep])
  test('store-' + name, exe, suite: 'unit', timeout: 120)
  if name == 'page_rocks'
    test('store-page_threads', exe, args: ['threads*'], suite: 'threads', timeout: 120)
  endif
endforeach
