# SPDX-License-Identifier: Apache-2.0
version_arg = '-DRAFTFS_VERSION="@0@"'.format(meson.project_version())
base_lib = static_library('base',
  'arena.c', 'buf.c', 'clock.c', 'codec.c', 'conf.c', 'direct_write.c', 'disk_posix.c', 'durable.c', 'err.c', 'fd.c',
  'identity.c', 'job_access.c', 'level.c', 'log.c', 'log_syslog.c', 'msg.c', 'parallel.c', 'periodic.c', 'proc.c', 'program.c', 'progress.c', 'rng.c',
  'settings.c', 'spawn.c', 'task_pool.c', 'thread.c',
  'net/addr.c', 'net/busy_poll.c', 'net/delay_window.c', 'net/detour.c', 'net/interface.c', 'net/own_address.c', 'net/resolve.c', 'net/tcp_stall.c',
  'net/name_watch.c', 'net/refusal_mark.c', 'net/tls.c', 'net/tls_der.c', 'net/tls_pem.c', 'net/tlsgen.c',
  'placement/capacity.c', 'placement/placement.c', 'placement/planner.c',
  'proto/client_cert.c', 'proto/counters.c', 'proto/delegation.c', 'proto/heal_state.c', 'proto/scrub.c', 'proto/slow_part.c', 'proto/snapshot.c', 'proto/write_stage.c', 'proto/zones.c',
  'text/command_line.c', 'text/duration.c', 'text/id_list.c', 'text/json.c', 'text/key_text.c', 'text/nearest.c',
  'text/refusal.c', 'text/shorten.c', 'text/size.c',
  c_args: version_arg,
  include_directories: root,
  # Or our limits.h would stand before the system's.
  implicit_include_directories: false,
  dependencies: [glib, isal, openssl, threads])
base_dep = declare_dependency(
  link_with: base_lib,
  include_directories: root,
  dependencies: [glib, isal, openssl, threads])

# For the programs only (version.h). Each build asks for the commit; the header is written if that has changed.
commit_h = vcs_tag(command: ['sh', meson.current_source_dir() / 'commit.sh'], input: 'commit.h.in', output: 'commit.h')
version_dep = declare_dependency(
  link_with: static_library('version', 'version.c', commit_h,
    c_args: version_arg,
    include_directories: root, implicit_include_directories: false,
    dependencies: glib))
