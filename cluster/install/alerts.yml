# SPDX-License-Identifier: Apache-2.0
# Alert rules for Prometheus (raftfs-metrics(7)). They take each scrape job for one cluster.
groups:
  - name: raftfs-availability
    rules:
      - alert: RaftfsNodeStuck
        expr: raftfs_figures_age_seconds > 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} hangs"
          description: Its event loop does not run. Check its disk and processor, then restart raftfsd.
      - alert: RaftfsGroupWithoutLeader
        expr: max by (job, group) (raftfs_group_leads) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} has no leader"
          description: Its files cannot be used. raftfsctl health names the nodes to start.
      - alert: RaftfsMountCutOff
        expr: raftfs_cluster_away_seconds > 30
        labels: {severity: critical}
        annotations:
          summary: "Mount {{ $labels.instance }} cannot reach the cluster"
          description: Its operations wait, and its locks are lost. Check the network and raftfsctl health.
      - alert: RaftfsLoopStalls
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(raftfs_loop_stall_seconds_bucket[10m]))) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} stalls"
          description: Its heartbeats are late, which can cause elections. Check its disk and processor load.

  - name: raftfs-redundancy
    rules:
      - alert: RaftfsNoSpareReplica
        expr: >-
          min by (job, group) (raftfs_group_spare_voters) < 1
          and on (job, group) count by (job, group) (raftfs_replica_counts) > 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} stops if one more node fails"
          description: Do not stop another node. raftfsctl health says which replica is missing.
      - alert: RaftfsReplicaNotCounting
        expr: count by (job, node, reason) (raftfs_replica_not_counting{reason!="learner"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} replicas of {{ $labels.node }} do not count toward a majority ({{ $labels.reason }})"
          description: raftfsctl health shows their progress, and what to do.
      - alert: RaftfsLinkBroken
        expr: count by (job, from, to) (raftfs_detour)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.from }} reaches {{ $labels.to }} only through another node"
          description: Check routes, firewalls and the MTU between the two machines.
      - alert: RaftfsHealingBlocked
        expr: max by (job) (raftfs_heal_blocked_groups) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} groups cannot be healed"
          description: raftfsctl health says why. Often a node or disk space must be added.
      - alert: RaftfsHealingPaused
        expr: max by (job) (raftfs_heal_paused) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: Healing is paused
          description: Several nodes or a whole zone are down. Start them, or replace them.

  - name: raftfs-data
    rules:
      - alert: RaftfsDataLost
        expr: max by (job) (raftfs_lost_blocks) > 0
        labels: {severity: critical}
        annotations:
          summary: File data is damaged, and there is no good copy
          description: raftfsctl health names the files. Start all nodes; else remove, replace or restore the files.
      - alert: RaftfsPagesDamaged
        expr: increase(raftfs_pages_damaged_total[1h]) > 0 or raftfs_damaged_blocks > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damaged file data"
          description: It repairs that from other replicas. Check its disk and memory.
      - alert: RaftfsScrubFoundDamage
        expr: max by (job) (raftfs_scrub_damaged_replicas) > 0
        labels: {severity: critical}
        annotations:
          summary: "The scrub found {{ $value }} damaged replicas"
          description: raftfsctl scrub status says whether they will be repaired, or what to do.
      - alert: RaftfsReplicaRepaired
        expr: max by (job) (delta(raftfs_scrub_repaired_replicas[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: The scrub has repaired a replica
          description: raftfsctl scrub status names the node. Check its disk and memory.
      - alert: RaftfsScrubIncomplete
        expr: >-
          max by (job) (raftfs_scrub_unverified_replicas) > 0
          and on (job) max by (job) (raftfs_scrub_running) == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The last scrub did not verify {{ $value }} replicas"
          description: Run raftfsctl scrub when all nodes are up.
      - alert: RaftfsScrubOverdue
        expr: max by (job) (raftfs_scrub_overdue) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: No scrub has succeeded within scrub-max-age
          description: Run raftfsctl scrub, or raise scrub-rate.
      - alert: RaftfsBackupFailed
        expr: max by (job) (raftfs_backup_last_failed) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The last backup failed
          description: raftfsctl health shows the reason.
      - alert: RaftfsSnapshotScheduleFailing
        expr: max by (job) (raftfs_snapshot_schedule_failing) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Scheduled snapshots cannot be taken
          description: raftfsctl health shows the reason.
      - alert: RaftfsBackupOverdue
        expr: max by (job) (raftfs_backup_overdue) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: No backup has succeeded within backup-max-age
          description: Run raftfsctl backup, and check the job that schedules it.

  - name: raftfs-quotas
    rules:
      # The leader of group 0 reports them, so the instance changes.
      - alert: RaftfsQuotaNearlyFull
        expr: >-
          max by (job, directory) (raftfs_quota_used_bytes / raftfs_quota_limit_bytes) >= 0.9
          or max by (job, directory) (raftfs_quota_used_files / raftfs_quota_limit_files) >= 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The quota of {{ $labels.directory }} is {{ $value | humanizePercentage }} full"
          description: Remove files, or raise the limit. Root sees all quotas in .raftfs/quotas of a mount.
      - alert: RaftfsUserQuotaNearlyFull
        expr: >-
          max by (job, directory) (raftfs_quota_user_max_bytes / raftfs_quota_user_limit_bytes) >= 0.9
          or max by (job, directory) (raftfs_quota_user_max_files / raftfs_quota_user_limit_files) >= 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A user has {{ $value | humanizePercentage }} of the limit for each user in {{ $labels.directory }}"
          description: Root sees who in .raftfs/quotas of a mount.

  - name: raftfs-machines
    rules:
      - alert: RaftfsDiskNearlyFull
        expr: raftfs_disk_room_bytes / raftfs_disk_size_bytes < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has less than 10% of space left"
          description: Remove files, enlarge the disk, or add a node.
      - alert: RaftfsDiskFull
        expr: raftfs_disk_room_bytes == 0 and raftfs_disk_size_bytes > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          description: The node refuses writes. Remove files, or enlarge the disk.
      # A node is judged only under load, so the verdict may come and go.
      - alert: RaftfsSlowPart
        expr: avg_over_time(raftfs_slow_part[30m]) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is much slower than the other nodes: {{ $labels.part }}"
          description: Other nodes lead in its place. raftfsctl health has the figures, and says what to check.
      - alert: RaftfsClockOff
        expr: raftfs_clock_offset_seconds != 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value }} s"
          description: The node leads nothing until its clock is set.
      - alert: RaftfsCertificateExpires
        expr: >-
          (raftfs_certificate_end_timestamp_seconds > 0) - time() < 30 * 86400
          unless raftfs_certificate_end_timestamp_seconds == raftfs_authority_end_timestamp_seconds
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within 30 days"
          description: Renew it with raftfsctl cert renew.
      - alert: RaftfsAuthorityExpires
        expr: min by (job) (raftfs_authority_end_timestamp_seconds > 0) - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: The cluster's certificate authority expires within 30 days
          description: Replace it with raftfsctl cert rotate.
