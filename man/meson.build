# SPDX-License-Identifier: Apache-2.0
pages = ['raftfs.1', 'raftfs-run.1', 'raftfs-job.5', 'raftfs.7', 'raftfs-metrics.7', 'raftfs-performance.7', 'raftfs.conf.5', 'raftfsctl.8', 'raftfsd.8']
pages += ['raftfs-install.8', 'raftfs-upgrade.7']
pages += ['raftfsctl-dump.8', 'raftfsctl-json.7', 'raftfsctl-rescue.8']
pages += ['raftfs-snapshots.7', 'raftfs-tasks.7', 'raftfs-tutorial.7', 'raftfs-troubleshooting.7']
pages += ['raftfs-guests.7', 'raftfs-tables.7']
install_man(pages)

mandoc = find_program('mandoc', required: false)
if mandoc.found()
  foreach page : pages
    test('man_' + page, mandoc, args: ['-T', 'lint', '-W', 'warning', files(page)], suite: 'lint')
  endforeach
endif
