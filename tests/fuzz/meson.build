# SPDX-License-Identifier: Apache-2.0
# Hot ones first. no_crc: checksums are 0, or nothing would ever come through.
fuzz_targets = {
  'messages': [['no_crc.c'], [base_dep]],
  'commands': [[], [kv_dep, store_mem_dep]],
  'raft': [['../../cluster/node/link/wire.c'], [raft_dep]],
  'log': [['no_crc.c'], [store_dep]],
  'archive_toc': [['no_crc.c'], [store_dep]],
  'pattern': [[], [mr_base_dep]],
  'table': [[], [mr_table_dep]],
  'journal': [['../../mr/service/worker/compress.c'], [mr_task_dep]],
  'partial': [[], [mr_task_dep]],
  'glob': [['../../mr/glob.c', '../../mr/glob_errors.c', '../../mr/glob_repeats.c', '../../mr/glob_unread.c', '../../mr/location.c'], [mr_base_dep]],
  'rows': [['../../fs/acl/acl.c', '../../fs/acl/capability.c', '../../fs/schema/schema.c', '../../fs/schema/siphash.c', '../../mr/schema.c'], [base_dep]],
  # These three replace some functions of the libraries: the linker takes the first definition.
  'spec': [[], [specs_dep, mr_dep, fs_dep, client_dep]],
  'task': [[], [mr_dep, fs_dep, client_dep]],
  'stderr': [[], [mr_dep, fs_dep, client_dep]],
  'spill': [['no_crc.c'], [mr_base_dep]],
  'binary': [[], [mr_base_dep]],
  'page_map': [[], [store_dep]],
  'blob_file': [[], [store_dep]],
  'delta': [['no_crc.c'], [store_mem_dep]],
  'backup': [['no_crc.c'], [backup_stream_dep]],
  'load_samples': [['no_crc.c', '../../cluster/web/load_samples.c'], [survey_dep]],
  'activity': [[], [activity_dep]],
  'removed': [['no_crc.c'], [activity_dep]],
  'conf': [[], [base_dep]],
  'bundle': [[], [setup_dep]],
  'identity': [[], [base_dep]],
  'guest': [[], [guest_fixture_dep]],
}

# They fuzz only where all code counts its branches for libFuzzer (run.sh). Elsewhere they are tests of their seeds.
fuzzing = get_option('c_args').contains('-fsanitize=fuzzer-no-link')
fuzz_main = static_library('fuzzer', 'fuzz.c', 'libfuzzer.c', '../lib/network.c',
  implicit_include_directories: false, dependencies: base_dep)
replay_main = static_library('replay', 'fuzz.c', 'replay.c', '../lib/network.c',
  implicit_include_directories: false, dependencies: base_dep)
foreach name, with : fuzz_targets
  exe = executable('fuzz_' + name, name + '.c', with[0],
    include_directories: root, implicit_include_directories: false,
    link_whole: fuzzing ? fuzz_main : replay_main,
    link_args: (fuzzing ? ['-fsanitize=fuzzer'] : []) +
      (name in ['spec', 'task', 'stderr'] ? ['-Wl,--allow-multiple-definition'] : []),
    dependencies: with[1] + [glib, threads])
  test('seeds-' + name, exe, suite: 'unit', depends: fuzz_main, timeout: 120) # so that CI compiles that, too
endforeach
