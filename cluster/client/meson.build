# SPDX-License-Identifier: Apache-2.0
# What needs no connection: tests put another client behind the same header.
client_txn_lib = static_library('client_txn', 'await.c', 'scanner.c', 'txn.c',
  include_directories: root, implicit_include_directories: false, dependencies: [base_dep])
client_txn_dep = declare_dependency(link_with: client_txn_lib, include_directories: root,
  dependencies: [base_dep])
client_lib = static_library('client',
  'admission.c', 'announce.c', 'blank.c', 'call.c', 'cancel.c', 'client.c', 'closest_node.c', 'conf.c', 'leader.c', 'leader_search.c', 'listen.c', 'mux.c', 'snapshot_read.c', 'pool.c', 'pool_conn.c', 'release.c', 'cluster_time.c', 'session.c', 'wire.c',
  'activity_report.c', 'session_adopt.c', 'session_end.c', 'eviction.c', 'outcome.c', 'local_node.c', 'loss_report.c', 'pipeline.c', 'query.c', 'reroute.c', 'snapshots.c', 'source.c', 'withdrawal.c',
  include_directories: root, implicit_include_directories: false, dependencies: [base_dep])
client_dep = declare_dependency(link_with: client_lib, include_directories: root,
  dependencies: [client_txn_dep, base_dep])
