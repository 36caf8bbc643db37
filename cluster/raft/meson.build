# SPDX-License-Identifier: Apache-2.0
raft_lib = static_library('raft',
  'append.c', 'check.c', 'conf.c', 'core.c', 'elect.c', 'fetch.c', 'forward.c', 'lease.c', 'log.c', 'persist.c', 'print.c', 'progress.c',
  'quorum.c', 'read.c', 'ready.c', 'relay.c', 'repair.c', 'rewind.c', 'snap.c', 'thrift.c', 'transfer.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [base_dep, glib])
raft_dep = declare_dependency(link_with: raft_lib, include_directories: root,
  dependencies: [base_dep, glib])
