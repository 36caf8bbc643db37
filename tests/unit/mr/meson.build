# SPDX-License-Identifier: Apache-2.0
foreach name : ['command', 'decimal', 'keeper', 'literals', 'order', 'reasons', 'sandbox', 'sorting', 'spec', 'unpack', 'words']
  test('mr-' + name,
    executable('test_mr_' + name, name + '.c', dependencies: [mr_task_dep, t_dep]),
    suite: 'unit', timeout: 120)
endforeach
test('mr-plan', executable('test_mr_plan', 'plan.c', dependencies: [specs_dep, t_dep]), suite: 'unit', timeout: 120)

# What jobs call: good functions, none, and those of a later release.
libraries = []
foreach name, args : {'functions': [], 'nothing': ['-DNOTHING', '-Wno-unused-function'], 'later': ['-DVERSION=99']}
  libraries += shared_module(name, 'functions.c', c_args: args, include_directories: native_include)
endforeach
libraries += shared_module('pages', '../../../mr/examples/pages.c', include_directories: native_include)

# Whole services on a state machine in the test's own process; raftfs-task is the real one.
foreach name, sources : {'after': ['after.c', 'rig.c'], 'again': ['again.c', 'rig.c'], 'assign': ['assign.c', 'rig.c'], 'begin': ['begin.c', 'rig.c'], 'builtins': ['builtins.c', 'rig.c'], 'cgroup': ['cgroup.c', 'rig.c'], 'compressed': ['compressed.c', 'rig.c'], 'coord': ['coord.c', 'rig.c'], 'deliver': ['deliver.c', 'rig.c'], 'drained': ['drained.c', 'rig.c'], 'engine': ['engine.c', 'rig.c'], 'extra': ['extra.c', 'rig.c'], 'glob': ['glob.c'], 'growing': ['growing.c', 'rig.c'], 'job': ['job.c', 'rig.c'], 'keep': ['keep.c', 'rig.c'], 'kept': ['kept.c', 'rig.c'], 'limits': ['limits.c', 'rig.c'], 'many': ['many.c', 'rig.c'], 'messages': ['messages.c', 'rig.c'], 'native': ['native.c', 'rig.c'], 'ordered': ['ordered.c', 'rig.c'], 'own_group': ['own_group.c', 'rig.c'], 'process': ['process.c', 'rig.c'], 'prune': ['prune.c', 'rig.c'], 'rights': ['rights.c', 'rig.c'], 'schema': ['schema.c'], 'service': ['service.c', 'rig.c'], 'short': ['short.c', 'rig.c'], 'shuffle': ['shuffle.c', 'rig.c'], 'side': ['side.c', 'rig.c'], 'split': ['split.c'], 'stages': ['stages.c', 'rig.c'], 'stop': ['stop.c', 'rig.c']}
  test('mr-' + name,
    executable('test_mr_' + name, sources,
      link_with: [fs_fixture, kv_fixture],
      dependencies: [mr_dep, mr_task_dep, fs_dep, client_txn_dep, kv_dep, t_dep, threads]),
    env: {'RAFTFS_TASK': raftfs_task.full_path(), 'RAFTFS_LIBRARIES': meson.current_build_dir()},
    depends: [raftfs_task, libraries],
    suite: 'unit', timeout: 300)
endforeach
