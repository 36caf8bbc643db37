# SPDX-License-Identifier: Apache-2.0
survey_lib = static_library('survey',
  'answers.c', 'balance_status.c', 'delegation_list.c', 'detours.c', 'each.c', 'leader_query.c', 'members.c',
  'older_mounts.c', 'owners.c', 'places.c', 'records.c', 'refused_programs.c', 'session_list.c', 'setting_list.c', 'snapshot_list.c', 'status_groups.c',
  'status_level.c', 'status_replicas.c', 'survey.c', 'survey_json.c', 'survey_text.c', 'zone_list.c',
  'health/age.c', 'health/health.c', 'health/health_backup.c', 'health/health_balance.c',
  'health/health_certs.c', 'health/health_delegation.c', 'health/health_evicted.c', 'health/health_heal.c', 'health/health_jobs.c',
  'health/health_pages.c', 'health/health_redundancy.c', 'health/health_scrub.c', 'health/health_zones.c',
  'health/health_mounts.c', 'health/health_refused.c', 'health/health_settings.c', 'health/health_slow.c',
  'health/health_rewound.c', 'health/redundancy.c', 'health/unready.c',
  include_directories: root, implicit_include_directories: false, dependencies: [client_dep, base_dep])
survey_dep = declare_dependency(link_with: survey_lib, include_directories: root,
  dependencies: [client_dep, base_dep])
