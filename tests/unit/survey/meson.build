# SPDX-License-Identifier: Apache-2.0
foreach name : ['detours', 'health', 'health_delegation', 'health_heal', 'health_scrub', 'redundancy', 'status_groups', 'status_level']
  test('survey_' + name,
    executable('survey_' + name, name + '.c',
      implicit_include_directories: false, dependencies: [survey_dep, t_dep]),
    suite: 'unit')
endforeach
test('survey_refused_programs',
  executable('survey_refused_programs', 'refused_programs.c',
    link_args: '-Wl,--wrap=client_query',
    implicit_include_directories: false, dependencies: [survey_dep, t_dep]),
  suite: 'unit')
test('survey_leader_query',
  executable('survey_leader_query', 'leader_query.c',
    link_args: '-Wl,--wrap=members_get',
    implicit_include_directories: false, dependencies: [survey_dep, t_dep]),
  suite: 'unit')
test('survey_members',
  executable('survey_members', 'members.c',
    link_args: '-Wl,--wrap=client_nodes,--wrap=client_ask_node_msg',
    implicit_include_directories: false, dependencies: [survey_dep, t_dep]),
  suite: 'unit')
