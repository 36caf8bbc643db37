# SPDX-License-Identifier: Apache-2.0
version_arg = '-DRAFTFS_VERSION="@0@"'.format(meson.project_version())
base_lib = static_library('base',
  'addr.c', 'arena.c', 'buf.c', 'busy_poll.c', 'clock.c', 'codec.c', 'conf.c', 'direct_write.c', 'disk_posix.c', 'duration.c', 'err.c', 'fd_write.c', 'identity.c', 'json.c', 'key_text.c', 'level.c',
  'command_line.c', 'log.c', 'log_syslog.c', 'resolve.c', 'msg.c', 'nearest.c', 'program.c', 'refusal.c', 'rng.c', 'size.c', 'thread.c',
  'proto/delegation.c', 'proto/heal_state.c', 'placement.c', 'proto/scrub.c', 'proto/snapshot.c', 'proto/zones.c',
  'capacity.c', 'planner.c', 'detour.c', 'tcp_stall.c',
  'tls.c', 'tls_der.c', 'tls_pem.c', 'tlsgen.c',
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
