# SPDX-License-Identifier: Apache-2.0
survey_lib = static_library('survey',
  'age.c', 'health_backup.c', 'health_jobs.c', 'health_pages.c', 'health_scrub.c', 'snapshot_list.c',
  'answers.c', 'each.c', 'health.c', 'members.c', 'owners.c', 'places.c', 'records.c', 'session_list.c', 'status_groups.c', 'status_level.c', 'status_replicas.c', 'survey.c', 'survey_json.c', 'survey_text.c',
  'delegation_list.c', 'detours.c', 'health_delegation.c', 'older_mounts.c',
  'balance_status.c', 'health_balance.c', 'health_heal.c', 'health_zones.c', 'zone_list.c',
  'health_certs.c', 'health_redundancy.c', 'redundancy.c', 'unready.c',
  include_directories: root, implicit_include_directories: false, dependencies: [client_dep, base_dep])
survey_dep = declare_dependency(link_with: survey_lib, include_directories: root,
  dependencies: [client_dep, base_dep])
