# SPDX-License-Identifier: Apache-2.0
activity_lib = static_library('activity',
  'activity.c', 'backlog.c', 'collector.c', 'report.c', 'ring.c', 'search.c', 'tally.c',
  include_directories: root, implicit_include_directories: false, dependencies: [base_dep, threads])
activity_dep = declare_dependency(link_with: activity_lib, include_directories: root,
  dependencies: [base_dep, threads])
