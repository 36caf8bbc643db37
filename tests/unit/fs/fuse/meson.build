# SPDX-License-Identifier: Apache-2.0
# Each test compiles the sources that it examines (paths from fs/), and stands in for what they call.
fuse_headers = fuse.partial_dependency(compile_args: true, includes: true)
fake_cluster_dep = declare_dependency(link_with: [fs_fixture, kv_fixture],
  dependencies: [fs_dep, client_txn_dep, kv_dep])
kcache_sources = []
foreach name : ['attr_cache', 'dentry_cache', 'eof_page', 'inode_table', 'invalidate', 'kcache', 'mtime_mask', 'page_cache', 'revalidator']
  kcache_sources += '../../../../fs/fuse/kcache' / name + '.c'
endforeach
kcache_lib = static_library('kcache', kcache_sources,
  include_directories: root, implicit_include_directories: false, dependencies: base_dep)
on_fake_volume = {'needs': [declare_dependency(sources: 'kcache/fake_volume.c', link_with: kcache_lib), fs_dep]}
on_fake_kernel = {'needs': [declare_dependency(sources: 'kcache/fake_kernel.c', link_with: kcache_lib), fake_cluster_dep]}
on_barrier = {'threads': true, 'sources': ['fuse/base/unlock_barrier.c', 'fuse/base/held_locks.c',
  'fuse/base/barrier_debts.c', 'fuse/base/lineage.c', 'fuse/base/lock_names.c', 'fuse/base/writers.c'],
  'needs': [declare_dependency(link_args: '-Wl,--wrap=clock_mono_ns')]}
foreach path, t : {
  'caller': {'sources': ['fuse/base/caller.c'], 'needs': [declare_dependency(link_args: '-Wl,--wrap=fopen64')]},
  'channel': {'sources': ['fuse/channel.c', 'fuse/status/op_stats.c', 'statx.c'], 'needs': [http_dep]},
  'intake': {'sources': ['fuse/base/intake.c'], 'threads': true},
  'interrupt': {'sources': ['fuse/base/interrupt.c', '../cluster/client/cancel.c', '../cluster/client/withdrawal.c']},
  'link_race': {'sources': ['fuse/link_race.c', 'fuse/base/threads.c', 'acl/capability.c']},
  'lock_fence': {'sources': ['fuse/base/lock_fence.c', 'fuse/base/process_view.c', 'fuse/base/caller.c',
    'fuse/base/caller_privilege.c', 'acl/capability.c'], 'needs': [declare_dependency(link_args: '-Wl,--wrap=g_file_get_contents')]},
  'mount_unit': {},
  'opcodes': {'sources': ['fuse/base/caller.c', 'fuse/base/interrupt.c', 'fuse/base/lock_fence.c',
    'fuse/relay/binding.c', 'fuse/relay/kernel.c'],
    'needs': [fake_cluster_dep, guest_dep, declare_dependency(compile_args: '-ffunction-sections', link_args: '-Wl,--gc-sections')]},
  'permission': {'sources': ['fuse/permission.c', 'acl/acl.c', 'acl/capability.c']},
  'rename_lookup': {'sources': ['fuse/rename_lookup.c', 'fuse/base/threads.c']},
  'snapdir/snapdir_nodes': {'sources': ['fuse/snapdir/snapdir_nodes.c']},
  'slots': {'sources': ['fuse/base/slots.c', 'fuse/base/held_locks.c', 'fuse/base/caller.c', 'fuse/base/interrupt.c']},
  'specs': {'sources': ['fuse/specs.c', 'fuse/synthetic.c'], 'needs': [fake_cluster_dep, fuse]},
  'unlock_barrier': on_barrier + {
    'needs': on_barrier['needs'] + declare_dependency(link_args: '-Wl,--wrap=cond_wait_until')},
  'lock_names': on_barrier,
  'relay/relay': {'threads': true, 'sources': [
    'fuse/relay/failover.c', 'fuse/relay/handover.c', 'fuse/relay/kernel.c', 'fuse/relay/names.c', 'fuse/relay/unsynced.c',
    'fuse/relay/handles.c', 'fuse/relay/outcome.c', 'fuse/relay/renames.c', 'fuse/relay/reopen.c', 'schema/siphash.c',
    'fuse/relay/binding.c', 'fuse/relay/search.c', 'fuse/relay/probe.c', 'fuse/relay/privilege.c', 'fuse/base/caller_privilege.c',
    'acl/acl.c', 'acl/capability.c',
    'fuse/relay/open_files.c', 'fuse/relay/relay.c', 'fuse/relay/requests.c', 'fuse/kcache/node_ids.c', 'fuse/kcache/node_names.c',
    'fuse/kcache/eof_page.c', 'fuse/kcache/read_order.c', 'fuse/base/caller.c', 'fuse/base/heap_trim.c', 'fuse/base/threads.c',
    'fuse/base/caller_process.c', 'fuse/base/slots.c', 'fuse/base/interrupt.c', 'fuse/relay/watch.c',
    'fuse/base/unlock_barrier.c', 'fuse/base/held_locks.c', 'fuse/relay/unlocks.c',
    'fuse/relay/lost_locks.c', 'fuse/base/lock_fence.c', 'fuse/base/process_view.c',
    'fuse/base/barrier_debts.c', 'fuse/base/lineage.c', 'fuse/base/lock_names.c', 'fuse/base/writers.c',
    'fuse/kcache/dirty_pages.c', 'fuse/base/intake.c', 'fuse/base/workers.c',
    'fuse/relay/batches.c', 'fuse/relay/listings.c', 'fuse/relay/walk.c',
    'fuse/relay/cache.c', 'fuse/relay/page_order.c', 'fuse/relay/directories.c', 'fuse/relay/pages.c', 'fuse/relay/readahead.c',
    '../cluster/client/cancel.c', '../cluster/client/withdrawal.c']},
  'relay/open_files': {'threads': true, 'sources': ['fuse/relay/open_files.c', 'fuse/relay/page_order.c', 'fuse/relay/kernel.c',
    'fuse/kcache/eof_page.c', 'fuse/kcache/inval_process.c', '../cluster/client/cancel.c', '../cluster/client/withdrawal.c'],
    'needs': [declare_dependency(compile_args: '-ffunction-sections',
      link_args: '-Wl,--gc-sections,--wrap=clock_mono_ns,--wrap=cond_wait_until')]},
  'relay/page_order': {'sources': ['fuse/relay/page_order.c', 'fuse/relay/kernel.c'], 'threads': true,
    'needs': [declare_dependency(compile_args: '-ffunction-sections', link_args: '-Wl,--gc-sections')]},
  'kcache/attr_cache': on_fake_volume,
  'kcache/dentry_cache': on_fake_volume,
  'kcache/dirty_pages': {'sources': ['fuse/kcache/dirty_pages.c'], 'threads': true,
    'needs': [declare_dependency(link_args: '-Wl,--wrap=close')]},
  'kcache/inode_table': on_fake_volume,
  'kcache/invalidate': on_fake_kernel,
  'kcache/mtime_mask': on_fake_volume,
  'kcache/node_ids': {'sources': ['fuse/kcache/node_ids.c', 'fuse/kcache/node_names.c']},
  'kcache/page_cache': on_fake_volume,
  'kcache/revalidator': on_fake_kernel + {'threads': true},
}
  name = path.split('/')[-1]
  sources = [path + '.c']
  foreach source : t.get('sources', [])
    sources += '../../../../fs' / source
  endforeach
  test('fs-' + name, executable('test_fs_' + name, sources,
    include_directories: root, implicit_include_directories: false,
    link_with: saved_lib,
    dependencies: t.get('needs', []) + [base_dep, t_dep, fuse_headers, threads]),
    suite: t.get('threads', false) ? ['unit', 'threads'] : 'unit')
endforeach
