# SPDX-License-Identifier: Apache-2.0
# Nodes that do as the test says, behind real sockets.
client_fixture = static_library('client_fixture', 'fake_listen.c', 'fake_node.c', 'fake_orders.c', 'fixture.c', 'setup.c',
  include_directories: root,
  dependencies: [client_dep, t_dep, threads])
foreach name : ['adopt', 'closest_node', 'conf', 'delegation', 'groups', 'leader', 'leader_search', 'level', 'listen', 'outcome', 'overload', 'pipeline', 'resolve', 'release', 'retry', 'scanner', 'session', 'share', 'txn', 'window', 'wire']
  test('client-' + name,
    executable('test_client_' + name, name + '.c',
      link_with: client_fixture,
      dependencies: [client_dep, t_dep, threads]),
    suite: ['unit', 'threads'], timeout: 120)
endforeach
foreach name, wrapped : {'dial': 'addr_resolve', 'inherit': 'eviction_inherit', 'local_node': 'wire_address_is_local', 'progress': 'tcp_backlog_position'}
  test('client-' + name,
    executable('test_client_' + name, name + '.c',
      link_args: '-Wl,--wrap=' + wrapped,
      link_with: client_fixture,
      dependencies: [client_dep, t_dep, threads]),
    suite: ['unit', 'threads'], timeout: 120)
endforeach
test('client-await',
  executable('test_client_await', 'await.c',
    link_args: '-Wl,--wrap=clock_mono_ns,--wrap=g_usleep',
    dependencies: [client_dep, t_dep]),
  suite: 'unit')
