# SPDX-License-Identifier: Apache-2.0
fs_lib = static_library('fs',
  'access.c', 'ahead.c', 'append.c', 'attr.c', 'bell.c', 'buffer.c', 'cache.c', 'cache_names.c', 'count.c', 'data.c',
  'delegation.c', 'dir.c', 'file.c', 'flush.c', 'flusher.c', 'held.c', 'holders.c', 'ino.c', 'kept.c',
  'lock.c', 'lock_list.c', 'name.c', 'overwrite.c', 'path.c', 'pinned.c', 'privilege.c', 'range.c', 'reap.c', 'reclaim.c', 'refs.c', 'remove.c', 'rename.c', 'restored.c', 'revalidate.c', 'rollback.c', 'run.c', 'salvage.c', 'salvage_rows.c', 'schema.c', 'seek.c', 'setattr.c', 'shown.c', 'siphash.c',
  'statfs.c', 'statx.c', 'steps.c', 'texts.c', 'truncate.c', 'vnode.c', 'volume.c', 'written.c', 'xattr.c',
  include_directories: root,
  # Or our statfs.h and the like would stand before the system's.
  implicit_include_directories: false,
  dependencies: [base_dep, glib, threads])
# Whoever links it brings the client: the real one, or a test's.
fs_dep = declare_dependency(
  link_with: fs_lib,
  include_directories: root,
  dependencies: [base_dep, glib, threads])

# The files of guests, for nodes.
guest_lib = static_library('guest',
  'guest/attr.c', 'guest/files.c', 'guest/guest.c', 'guest/handles.c', 'guest/handover.c', 'guest/inodes.c', 'guest/locks.c',
  'guest/names.c', 'guest/privilege.c', 'guest/request.c', 'guest/rights.c', 'guest/subtree.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [base_dep, glib, threads])
guest_dep = declare_dependency(link_with: guest_lib, dependencies: fs_dep)
