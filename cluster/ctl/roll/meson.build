# SPDX-License-Identifier: Apache-2.0
ctl_roll_sources = [files('claim.c', 'clients.c', 'guest_locks.c', 'node_unit.c', 'readiness.c', 'roll.c', 'targets.c')]
# The scripts as C strings.
foreach name : ['list_mounts.sh', 'probe_unit.sh', 'restart_unit.sh']
  ctl_roll_sources += custom_target(name, input: name, output: name + '.h', capture: true,
    command: ['sed', '-f', files('../../web/string.sed'), '@INPUT@'])
endforeach
