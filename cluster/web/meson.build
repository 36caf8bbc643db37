# SPDX-License-Identifier: Apache-2.0
# The page's files as C strings.
page_texts = []
foreach name : ['status.html', 'status.js', 'dom.js', 'format.js', 'sections.js']
  page_texts += custom_target(name, input: name, output: name + '.h', capture: true,
    command: ['sed', '-f', files('string.sed'), '@INPUT@'])
endforeach
page_lib = static_library('page', 'load_samples.c', 'mount_overview.c', 'status_page.c', page_texts,
  include_directories: root, implicit_include_directories: false,
  dependencies: [http_dep, survey_dep, client_dep, base_dep])
page_dep = declare_dependency(link_with: page_lib, include_directories: root,
  dependencies: [http_dep, survey_dep, client_dep, base_dep])
