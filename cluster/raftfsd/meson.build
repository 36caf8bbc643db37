# SPDX-License-Identifier: Apache-2.0
# What a node needs of its machine: sockets, the loop, its configuration. The program itself comes last, in the
# top meson.build, as it wires everything together.
host_lib = static_library('host',
  'daemon_conf.c', 'fair_pool.c', 'host_uv.c', 'log_gate.c', 'systemd.c', 'net_detour.c', 'net_dial.c', 'net_listen.c', 'net_stream.c',
  'held_keys.c', 'link_thread.c', 'net_loan.c', 'net_uv.c', 'sync_thread.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [base_dep, libuv, threads])
host_dep = declare_dependency(link_with: host_lib, include_directories: root,
  dependencies: [base_dep, libuv, threads])
