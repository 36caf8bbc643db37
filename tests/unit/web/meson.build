# SPDX-License-Identifier: Apache-2.0
test('page_load_samples',
  executable('page_load_samples', 'load_samples.c',
    implicit_include_directories: false, dependencies: [page_dep, t_dep]),
  suite: 'unit')
