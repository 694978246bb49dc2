# Alert rules of Prometheus for nokv: databases, Redis gateways, nodes and control planes alike.
# Give the jobs that scrape them names that begin with "nokv", for NokvDown. Names of metrics: docs/reference/stats.md
# What to do about each alert: docs/operations/alerts.md
groups:
  - name: nokv
    rules:
      - alert: NokvDown
        expr: up{job=~"nokv.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: 'The process has ended, stands still, or cannot be reached.'

  - name: nokv-database
    rules:
      - alert: NokvSyncFailed
        expr: nokv_write_is_failed == 1
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} refuses writes after a failed sync'
          description: 'Check the disk, then open the database again: until then nothing is acknowledged.'
      - alert: NokvWritersStopped
        expr: nokv_write_held_back{mode="stop"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} lets writers wait'
          description: 'Flushes or compactions do not keep up. "nokv top" and "nokv stats" say why, under "pressure".'
      - alert: NokvWritersSlowed
        expr: nokv_write_held_back{mode="slowdown"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} slows writers down'
          description: 'Compaction does not keep up with what is written.'
      - alert: NokvDiskFull
        expr: nokv_disk_free_bytes < nokv_disk_reserve_bytes
        labels:
          severity: critical
        annotations:
          summary: 'The disk of {{ $labels.instance }} is full: writes are refused'
          description: '{{ $value | humanize1024 }}B are left. "nokv space" says what takes the room, and what would give some back.'
      - alert: NokvDiskNearlyFull
        expr: nokv_disk_free_bytes < 8 * nokv_disk_reserve_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} is nearly full'
          description: '{{ $value | humanize1024 }}B are left.'
      - alert: NokvDiskFillsUp
        expr: predict_linear(nokv_disk_free_bytes[6h], 86400) < nokv_disk_reserve_bytes
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within a day'
          description: 'If it goes on as in the last six hours.'
      - alert: NokvCompactionBehind
        expr: nokv_compaction_max_score > 2
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'Compaction of {{ $labels.instance }} is behind'
          description: 'A level is {{ $value | humanize }} times as full as it should be: reads and space suffer, then writers.'
      - alert: NokvBackgroundFails
        expr: >-
          increase(nokv_compaction_failures_total[15m]) + increase(nokv_flush_failures_total[15m]) > 0
          or on (job, instance) nokv_alarm{kind="background-failed"} > 0
        labels:
          severity: critical
        annotations:
          summary: 'Flushes or compactions of {{ $labels.instance }} fail'
          description: '"nokv stats" has the error; "nokv check" finds damage.'
      - alert: NokvBackupLogBehind
        expr: nokv_backup_log_lag_seconds > 60
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The change log of {{ $labels.instance }} is behind'
          description: 'The backup target lacks the last {{ $value | humanizeDuration }}. The log of the process says why.'
      - alert: NokvBackupFails
        expr: increase(nokv_backup_log_errors_total[15m]) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'Backups of {{ $labels.instance }} keep failing'
          description: 'The change log or a full backup cannot be written. The log of the process says why.'
      - alert: NokvBackupLogGap
        expr: increase(nokv_backup_log_gaps_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: 'The change log of {{ $labels.instance }} had to start again'
          description: 'Some times cannot be restored. "nokv backup list" shows the covered windows.'
      - alert: NokvSlowSyncs
        expr: >-
          histogram_quantile(0.99, sum by (le, job, instance) (rate(nokv_sync_duration_seconds_bucket[5m]))) > 0.5
          or histogram_quantile(0.99, sum by (le, job, instance) (rate(nokv_raft_sync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Syncs of {{ $labels.instance }} are slow'
          description: 'One in a hundred takes longer than {{ $value | humanizeDuration }}: the disk is overloaded, or fails.'
      - alert: NokvOldSnapshot
        expr: time() - (nokv_snapshot_oldest_timestamp_seconds > 0) > 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has a snapshot that nobody closes'
          description: 'It is {{ $value | humanizeDuration }} old, and keeps every version that was deleted or replaced since.'

  - name: nokv-redis
    rules:
      - alert: NokvRedisClientsRefused
        expr: increase(nokv_redis_connections_refused_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} turns Redis clients away'
          description: 'Too many are connected, or they come from another machine without a password.'

  - name: nokv-cluster
    rules:
      - alert: NokvNodeStopped
        expr: nokv_raft_is_failed == 1
        labels:
          severity: critical
        annotations:
          summary: 'Node {{ $labels.instance }} has stopped for good'
          description: 'Its page /health says why. Start it again when that is mended.'
      - alert: NokvNoLeader
        expr: nokv_raft_regions_without_leader > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} knows no leader of {{ $value }} regions'
          description: 'Their keys can be neither read nor written, or this node is cut off. "nokv regions explain ID" says what is missing.'
      - alert: NokvReplicaLost
        expr: nokv_raft_regions_missing_member > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} regions that {{ $labels.instance }} leads have lost a replica'
          description: 'One more, and they may stand still. "nokv stores" says which store is away.'
      - alert: NokvReplicaBehind
        expr: nokv_raft_apply_lag_entries > 10000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is behind with what is committed'
          description: 'By {{ $value }} entries in one region.'
      - alert: NokvStoreAway
        expr: nokv_pd_stores_by_state{state=~"silent|dead"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} stores are {{ $labels.state }}'
          description: '"nokv stores" says which.'
      - alert: NokvNoControlPlane
        expr: max by (job) (nokv_pd_is_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Nobody leads the control plane {{ $labels.job }}'
          description: 'There are no timestamps: transactions over several regions wait.'

  # The alarms of nodes and the repair of replicas: docs/operations/self-healing.md
  - name: nokv-self-healing
    rules:
      - alert: NokvReplicaRepair
        expr: max_over_time(nokv_alarm{kind=~"corrupt-replica|lost-replica"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has had the alarm {{ $labels.kind }}'
          description: 'The cluster replaces the replica by itself. Check the disk, and follow the repair with "nokv doctor --cluster".'
      - alert: NokvRepairStalled
        expr: nokv_alarm{kind=~"corrupt-replica|lost-replica|replica-mismatch"} > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: 'The alarm {{ $labels.kind }} of {{ $labels.instance }} does not end'
          description: 'A repair needs a majority of healthy replicas. "nokv doctor --cluster" names the regions.'
      - alert: NokvOperatorsFail
        expr: increase(nokv_pd_operators_total{outcome="failed"}[30m]) > 3
        labels:
          severity: warning
        annotations:
          summary: 'PD fails to move or replace replicas'
          description: '"nokv pd operators" lists the reasons.'
      - alert: NokvRegionsDegraded
        expr: nokv_pd_regions_missing_member > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} regions have a replica that does not answer its leader'
          description: 'One more failure may stop them. "nokv doctor --cluster" names the regions.'
      - alert: NokvRegionsUnserved
        expr: nokv_pd_regions_without_leader > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'No store reports that it leads {{ $value }} regions'
          description: 'Their keys may be unavailable. "nokv doctor --cluster" probes them.'
      - alert: NokvScrubFoundCorruption
        expr: increase(nokv_scrub_corrupt_files_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: 'The scrub of {{ $labels.instance }} has found a corrupt file'
          description: 'The node repairs it by itself, and its log names the file. Check the disk, and run "nokv doctor --cluster".'
      - alert: NokvScrubFails
        expr: increase(nokv_scrub_errors_total[1d]) > 2
        labels:
          severity: warning
        annotations:
          summary: 'The scrub of {{ $labels.instance }} cannot verify some files'
          description: 'The log of the node has the errors, under "cannot scrub a file".'
      - alert: NokvScrubBehind
        expr: nokv_scrub_behind_seconds > 43200
        labels:
          severity: warning
        annotations:
          summary: 'The scrub of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind'
          description: 'Raise --scrub-rate or --scrub-interval.'
      - alert: NokvReplicaMismatch
        expr: increase(nokv_compare_mismatches_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: 'A replica on {{ $labels.instance }} had other rows than its peers'
          description: 'The node replaces the replica if a majority agrees. Check its memory and disk, and run "nokv regions verify".'
      - alert: NokvCompareBehind
        expr: nokv_compare_behind_seconds > 259200
        labels:
          severity: warning
        annotations:
          summary: 'The replica comparison of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind'
          description: 'Raise --compare-rate or --compare-interval.'
      - alert: NokvCompareSkips
        expr: increase(nokv_compare_skipped_total[7d]) > increase(nokv_compare_regions_total[7d]) + 2
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot compare most of its replicas'
          description: 'The other replicas are unreachable or behind. Run "nokv doctor --cluster".'
      - alert: NokvStoreCorrupt
        expr: nokv_alarm{kind="corrupt-store"} > 0
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has a corrupt file that belongs to no single replica'
          description: 'Its page /health names the file and the command that helps.'
      - alert: NokvDuplicateStore
        expr: nokv_alarm{kind="duplicate-store"} > 0
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has seen two processes with one store id'
          description: 'Stop the second process. "nokv stores" lists the address of the first.'
      - alert: NokvNodeDiskFull
        expr: nokv_alarm{kind="disk-full"} > 0
        labels:
          severity: critical
        annotations:
          summary: 'The disk of node {{ $labels.instance }} is full'
          description: 'Free or add disk space, or move the replicas away with "nokv stores drain". "nokv space --cluster" names the command that would free most.'
      - alert: NokvDiskErrors
        expr: nokv_alarm{kind="disk-error"} > 0
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} gets errors from its disk'
          description: 'Check the kernel log. Before you replace the disk, run "nokv stores drain".'
      - alert: NokvDiskSlow
        expr: nokv_alarm{kind="disk-slow"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} is much slower than those of its peers'
          description: 'Check the disk. Before you replace it, run "nokv stores drain".'
      - alert: NokvFewDescriptors
        expr: max_over_time(nokv_alarm{kind="descriptors"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is short of file descriptors'
          description: 'Raise the limit with "ulimit -n" or LimitNOFILE, and restart the node.'
      - alert: NokvPdUnreachable
        expr: nokv_alarm{kind="pd-unreachable"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot reach PD'
          description: 'Check the network, and the members of PD with "nokv doctor --cluster".'
      - alert: NokvOverloaded
        expr: nokv_alarm{kind="overloaded"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} refuses requests because it is overloaded'
          description: 'Send less, or add stores. "nokv top" shows the busy regions.'

  # Nodes raise alarms about their certificates. Gateways and backup followers have only the other metrics.
  # What to do: docs/operations/certificates.md#certificate-alerts
  - name: nokv-certificates
    rules:
      - alert: NokvCertificateExpiring
        expr: >-
          nokv_alarm{kind="certificate-expiring"} > 0
          or on (job, instance) nokv_certificate_renewal_timestamp_seconds < time()
        labels:
          severity: warning
        annotations:
          summary: 'A TLS certificate of {{ $labels.instance }} is due for renewal'
          description: '"nokv doctor" names the certificate. Replace the files, and send SIGHUP to the process.'
      - alert: NokvCertificateExpired
        expr: >-
          nokv_alarm{kind="certificate-expired"} > 0
          or on (job, instance) last_over_time(nokv_certificate_expiry_timestamp_seconds[10m]) < time()
        labels:
          severity: critical
        annotations:
          summary: 'A TLS certificate of {{ $labels.instance }} is expired or not valid yet'
          description: 'New connections fail. Check the clock, replace the files, and send SIGHUP to the process.'
      - alert: NokvTlsReloadFailed
        expr: nokv_alarm{kind="tls-reload-failed"} > 0 or on (job, instance) nokv_tls_reload_is_failed == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has refused its new TLS files'
          description: 'It still uses the old ones, but may fail at its next start. Its log has the reason, under "reload failed".'
