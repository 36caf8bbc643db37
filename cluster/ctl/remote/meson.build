# SPDX-License-Identifier: Apache-2.0
ctl_remote_sources = [files('archive.c', 'installation.c', 'ssh.c', 'ssh_master.c')]
# The scripts as C strings.
foreach name : ['commit.sh', 'end_masters.sh', 'probe.sh', 'stage.sh']
  ctl_remote_sources += custom_target(name, input: name, output: name + '.h', capture: true,
    command: ['sed', '-f', files('../../web/string.sed'), '@INPUT@'])
endforeach
