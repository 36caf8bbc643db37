# SPDX-License-Identifier: Apache-2.0
kv_fixture = static_library('kv_fixture', 'cluster.c', 'cluster_play.c', 'fixture.c', 'marking.c', 'model.c', 'mv.c', 'paged.c', 'ram_store.c', 'snapshot/marks_play.c', '../../sim/serial.c',
  include_directories: root,
  dependencies: [kv_dep, store_mem_dep, t_dep])
foreach path : ['check', 'cluster_random', 'meta/certs', 'meta/config', 'cost', 'damage_random', 'timestamps', 'delegations', 'space_estimate', 'digest', 'formats', 'meta/groups', 'snapshot/held', 'snapshot/history_bounds', 'listeners', 'lost_keys', 'snapshot/marks', 'snapshot/marks_random', 'meta/met', 'move', 'move_session', 'meta/nodes', 'overlay', 'pages', 'pages_damage', 'random', 'recall', 'retained', 'meta/records', 'meta/revoked', 'session', 'meta/snapshot_catalog', 'state', 'twophase', 'txn', 'view']
  name = path.split('/')[-1]
  test('kv-' + name,
    executable('test_kv_' + name, path + '.c',
      link_with: kv_fixture,
      dependencies: [kv_dep, store_mem_dep, t_dep]),
    suite: 'unit')
endforeach
test('kv-prefetch',
  executable('test_kv_prefetch', 'prefetch.c', dependencies: [kv_dep, store_mem_dep, t_dep, threads]),
  suite: ['unit', 'threads'])
benchmark('kv-apply',
  executable('bench_kv_apply', 'bench_apply.c',
    link_with: kv_fixture,
    dependencies: [kv_dep, store_mem_dep, t_dep]))
benchmark('kv-bodies',
  executable('bench_kv_bodies', 'bench_bodies.c',
    link_with: kv_fixture,
    dependencies: [kv_dep, store_mem_dep, t_dep]))
