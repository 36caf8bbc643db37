# SPDX-License-Identifier: Apache-2.0
draw_dep = declare_dependency(
  link_with: static_library('draw', 'draw.c', include_directories: root, dependencies: base_dep),
  dependencies: base_dep)
# For few files, because each clone has to compile and lint these again.
data_dir = '-DDATA_DIR="' + meson.project_source_root() / 'tests' / 'data' + '"'
t_lib = static_library('t', 'network.c', 't.c', c_args: data_dir,
  include_directories: root,
  dependencies: [draw_dep, cmocka])
# Most unit tests take longer to optimise than to run. Under sanitizers they keep the level of the precompiled header.
t_dep = declare_dependency(
  compile_args: get_option('optimization') == '2' ? ['-Og'] : [],
  link_with: t_lib,
  include_directories: root,
  dependencies: [draw_dep, cmocka])
store_mem_dep = declare_dependency(
  link_with: static_library('store_mem', 'files_mem.c', 'inode_mem.c', 'logged_entries.c', 'page_damage.c', 'pages_audit.c', 'store_mem.c', 'store_mem_maker.c', 'tables_mem.c', 'tree.c',
    include_directories: root, implicit_include_directories: false, dependencies: store_dep),
  dependencies: store_dep)
raft_print_dep = declare_dependency(
  link_with: static_library('raft_print', 'raft_print.c', implicit_include_directories: false, dependencies: raft_dep),
  dependencies: raft_dep)
specs_dep = declare_dependency(
  link_with: static_library('specs', 'specs.c', c_args: data_dir, dependencies: mr_base_dep),
  dependencies: mr_base_dep)
# For tests/sh.
executable('cpu_time', 'cpu_time.c')
executable('mirror', 'mirror.c', dependencies: fuse)
shared_module('slow_disk', 'slow_disk.c')
shared_module('no_fallocate', 'no_fallocate.c')
shared_module('stalled_worker', 'stalled_worker.c', dependencies: fuse)
# For tests/arm64.sh.
executable('emulated_task', 'emulated_task.c', dependencies: mr_task_dep)
