# SPDX-License-Identifier: Apache-2.0
# What makes raftfs part of a system. systemd and bash look below /usr and /usr/local by themselves.
prefix = get_option('prefix')
paths = configuration_data({
  'clusterdir': '/srv/raftfs',
  'libexecdir': prefix / get_option('libexecdir'),
  'sbindir': prefix / get_option('sbindir'),
})
configure_file(input: 'raftfsd@.service.in', output: 'raftfsd@.service', configuration: paths,
  install: true, install_dir: prefix / 'lib/systemd/system')
configure_file(input: 'raftfs-backup@.service.in', output: 'raftfs-backup@.service', configuration: paths,
  install: true, install_dir: prefix / 'lib/systemd/system')
configure_file(input: 'raftfs-mount@.service.in', output: 'raftfs-mount@.service', configuration: paths,
  install: true, install_dir: prefix / 'lib/systemd/system')
install_data('generator.sh', rename: 'raftfs-generator', install_mode: 'rwxr-xr-x',
  install_dir: prefix / 'lib/systemd/system-generators')
install_data('start-mount.sh', rename: 'start-mount', install_mode: 'rwxr-xr-x',
  install_dir: get_option('libexecdir') / 'raftfs')
install_data('raftfs-backup@.timer', install_dir: prefix / 'lib/systemd/system')
configure_file(input: 'raftfs.tmpfiles.in', output: 'raftfs.conf', configuration: paths,
  install: true, install_dir: prefix / 'lib/tmpfiles.d')
install_data('raftfs.sysusers', rename: 'raftfs.conf', install_dir: prefix / 'lib/sysusers.d')
install_data('alerts.yml', 'grafana.json', install_dir: get_option('datadir') / 'raftfs')
install_data('kubernetes-claim.yaml', 'kubernetes-pod.yaml', 'kubernetes-provisioner.yaml', 'kubernetes-static.yaml',
  install_dir: get_option('datadir') / 'raftfs')
install_data('LICENSE', install_dir: get_option('datadir') / 'doc/raftfs')

# One file completes all programs; bash looks for one by the command's name.
completions = get_option('datadir') / 'bash-completion/completions'
install_data('completion.bash', rename: 'raftfs', install_dir: completions)
install_symlink('raftfs-run', pointing_to: 'raftfs', install_dir: completions)
install_symlink('raftfsd', pointing_to: 'raftfs', install_dir: completions)
install_symlink('raftfsctl', pointing_to: 'raftfs', install_dir: completions)

# umount(8) looks for its helpers in /sbin alone. Another prefix than the system's may be a user's.
install_symlink('umount.fuse.raftfs', pointing_to: prefix / get_option('bindir') / 'raftfs',
  install_dir: prefix == '/usr/local' ? '/sbin' : get_option('sbindir'))
