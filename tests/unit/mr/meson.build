# SPDX-License-Identifier: Apache-2.0
# The folders are those of mr/. The test DIR/NAME.c is mr-NAME, and its program test_mr_NAME.
foreach path : [
    'base/binary', 'base/expansion', 'base/literals', 'base/order',
    'spec/spec',
    'task/process/command', 'task/builtin/decimal', 'task/io/decompress', 'task/error_messages', 'task/process/reaper',
    'task/process/pipe_guard', 'task/process/sandbox', 'task/sort/sorting', 'task/builtin/words',
  ]
  name = path.split('/')[-1]
  test('mr-' + name,
    executable('test_mr_' + name, path + '.c', dependencies: [mr_task_dep, t_dep]),
    env: name == 'decompress' ? {'MALLOC_PERTURB_': '0'} : {}, # it would fill thousands of unused windows
    suite: 'unit', timeout: 120)
endforeach
test('mr-overrun', executable('test_mr_overrun', 'task/process/overrun.c', dependencies: [mr_task_dep, t_dep],
  objects: raftfs_task.extract_objects('task/io/in_files.c')), suite: 'unit', timeout: 120)
test('mr-input', executable('test_mr_input', 'task/io/input.c', dependencies: [mr_task_dep, t_dep],
  objects: raftfs_task.extract_objects('task/io/held_text.c', 'task/io/input.c', 'task/task.c')), suite: 'unit')
foreach name : ['quotes', 'record_scan', 'table_reader']
  test('mr-' + name,
    executable('test_mr_' + name, 'table' / name + '.c', dependencies: [mr_table_dep, t_dep]),
    suite: 'unit', timeout: 120)
endforeach
test('mr-results', executable('test_mr_results', 'spec/results.c', dependencies: [mr_dep, t_dep]), suite: 'unit', timeout: 120)
test('mr-plan_items', executable('test_mr_plan_items', 'service/coord/plan_items.c', dependencies: [mr_dep, t_dep]), suite: 'unit', timeout: 120)
test('mr-plan', executable('test_mr_plan', 'spec/plan.c', dependencies: [specs_dep, t_dep]), suite: 'unit', timeout: 120)

# What jobs call: good functions, none, and those of a later release.
libraries = []
foreach name, args : {'functions': [], 'nothing': ['-DNOTHING', '-Wno-unused-function'], 'later': ['-DVERSION=99']}
  libraries += shared_module(name, 'task/process/functions.c', c_args: args, include_directories: native_include)
endforeach
libraries += shared_module('pages', '../../../mr/examples/pages.c', include_directories: native_include)

# Whole services on a state machine in the test's own process; raftfs-task is the real one.
service_deps = [mr_dep, mr_task_dep, fs_dep, client_txn_dep, kv_dep, t_dep, threads]
mr_rig = static_library('mr_rig', 'rig.c', dependencies: service_deps)
foreach path : [
    'glob', 'schema',
    'base/cgroup',
    'task/builtin/builtins', 'task/process/native',
    'jobs/job_limit', 'jobs/messages', 'jobs/overview', 'jobs/own_group', 'jobs/prune', 'jobs/submit',
    'service/drained', 'service/engine', 'service/headers', 'service/job', 'service/rights', 'service/service',
    'service/private_input', 'service/read_once', 'service/worker/late_mounts',
    'service/feed_files', 'service/saved_text', 'service/left_out', 'service/stop', 'service/table_rows', 'service/whole_results',
    'service/coord/after', 'service/coord/assign', 'service/coord/begin', 'service/coord/coord',
    'service/coord/destination', 'service/coord/incremental', 'service/coord/incremental_plan',
    'service/coord/quotas', 'service/coord/snapshots', 'service/coord/stages',
    'service/coord/removed_jobs', 'service/coord/spares', 'service/blank_lines',
    'service/coord/result_dir', 'service/coord/snapshot_queue', 'service/coord/update_cost',
    'jobs/refusal', 'service/worker/access_advice', 'service/worker/command_advice', 'service/coord/adopt_rules',
    'jobs/resume_limits', 'service/coord/deleted_inputs', 'service/coord/renamed_inputs', 'service/worker/checkpoints',
    'service/coord/resume', 'service/coord/convert_tables', 'service/worker/bad_items',
    'service/worker/compressed', 'service/worker/extra_files', 'service/worker/growing_input',
    'service/worker/hand_over', 'service/worker/limits', 'service/worker/process',
    'service/worker/repeated_attempt', 'service/worker/shuffle', 'service/worker/side_inputs',
    'service/worker/sort_partition', 'service/worker/split', 'service/worker/unfinished',
  ]
  name = path.split('/')[-1]
  exe = executable('test_mr_' + name, path + '.c', link_with: [mr_rig, fs_fixture, kv_fixture], dependencies: service_deps)
  rig_env = {'RAFTFS_TASK': raftfs_task.full_path(), 'RAFTFS_LIBRARIES': meson.current_build_dir()}
  test('mr-' + name, exe, env: rig_env, depends: [raftfs_task, libraries], suite: 'unit', timeout: 300)
  if name == 'spares'
    test('mr-spares-background', exe, args: ['a_large_result*'], env: rig_env, depends: raftfs_task,
      suite: 'threads', timeout: 300)
  endif
endforeach
