# SPDX-License-Identifier: Apache-2.0
ctl_join_sources = files('boot_mounts.c', 'cmd_fstab.c', 'cmd_join.c', 'deploy.c', 'fstab.c', 'init_address.c',
  'init_ssh.c', 'join.c', 'mount_point.c', 'rekey.c', 'remote_join.c', 'subprocess.c', 'units.c')
