# promtool test rules test/env/metrics/nokv-rules.test.yml
rule_files: [../../../monitoring/nokv-rules.yml]
evaluation_interval: 1m
tests:
  - name: writers that are stopped for a minute, and a failed sync at once
    interval: 1m
    input_series:
      - series: 'nokv_write_held_back{job="nokv", instance="a", mode="stop"}'
        values: '0 1 1 1 0 0'
      - series: 'nokv_write_is_failed{job="nokv", instance="a"}'
        values: '0 0 0 1 1 1'
    alert_rule_test:
      - { eval_time: 1m, alertname: NokvWritersStopped, exp_alerts: [] }
      - eval_time: 2m
        alertname: NokvWritersStopped
        exp_alerts:
          - exp_labels: { severity: critical, job: nokv, instance: a, mode: stop }
            exp_annotations:
              summary: 'a lets writers wait'
              description: 'Flushes or compactions do not keep up. "nokv top" and "nokv stats" say why, under "pressure".'
      - { eval_time: 4m, alertname: NokvWritersStopped, exp_alerts: [] }
      - { eval_time: 2m, alertname: NokvSyncFailed, exp_alerts: [] }
      - eval_time: 3m
        alertname: NokvSyncFailed
        exp_alerts:
          - exp_labels: { severity: critical, job: nokv, instance: a }
            exp_annotations:
              summary: 'a refuses writes after a failed sync'
              description: 'Check the disk, then open the database again: until then nothing is acknowledged.'

  - name: a disk that gets full
    interval: 1m
    input_series:
      - series: 'nokv_disk_free_bytes{instance="a"}'
        values: '20000000000x10 500000000x10 100000000x10'
      - series: 'nokv_disk_reserve_bytes{instance="a"}'
        values: '134217728x40'
    alert_rule_test:
      - { eval_time: 10m, alertname: NokvDiskNearlyFull, exp_alerts: [] }
      - eval_time: 18m
        alertname: NokvDiskNearlyFull
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: 'The disk of a is nearly full'
              description: '476.8MiB are left.'
      - { eval_time: 18m, alertname: NokvDiskFull, exp_alerts: [] }
      - eval_time: 25m
        alertname: NokvDiskFull
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: 'The disk of a is full: writes are refused'
              description: '95.37MiB are left. "nokv space" says what takes the room, and what would give some back.'

  - name: a snapshot that stays open, and none
    interval: 1m
    input_series:
      - series: 'nokv_snapshot_oldest_timestamp_seconds{instance="a"}'
        values: '60x130'
      - series: 'nokv_snapshot_oldest_timestamp_seconds{instance="b"}'
        values: '0x130'
    alert_rule_test:
      - { eval_time: 50m, alertname: NokvOldSnapshot, exp_alerts: [] }
      - eval_time: 2h
        alertname: NokvOldSnapshot
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: 'a has a snapshot that nobody closes'
              description: 'It is 1h 59m 0s old, and keeps every version that was deleted or replaced since.'

  - name: a cluster that loses a store, its leader, and the control plane
    interval: 1m
    input_series:
      - series: 'nokv_raft_regions_missing_member{instance="a"}'
        values: '0x2 3x10'
      - series: 'nokv_raft_regions_without_leader{instance="a"}'
        values: '0x2 2x10'
      - series: 'nokv_pd_is_leader{job="nokv-pd", instance="p1"}'
        values: '1x2 0x10'
      - series: 'nokv_pd_is_leader{job="nokv-pd", instance="p2"}'
        values: '0x5 1x7'
    alert_rule_test:
      - { eval_time: 7m, alertname: NokvReplicaLost, exp_alerts: [] }
      - eval_time: 8m
        alertname: NokvReplicaLost
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: '3 regions that a leads have lost a replica'
              description: 'One more, and they may stand still. "nokv stores" says which store is away.'
      - eval_time: 4m
        alertname: NokvNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: 'a knows no leader of 2 regions'
              description: 'Their keys can be neither read nor written, or this node is cut off. "nokv regions explain ID" says what is missing.'
      - eval_time: 4m
        alertname: NokvNoControlPlane
        exp_alerts:
          - exp_labels: { severity: critical, job: nokv-pd }
            exp_annotations:
              summary: 'Nobody leads the control plane nokv-pd'
              description: 'There are no timestamps: transactions over several regions wait.'
      - { eval_time: 8m, alertname: NokvNoControlPlane, exp_alerts: [] }

  - name: slow syncs, failing compactions and late ones
    interval: 1m
    input_series:
      - series: 'nokv_sync_duration_seconds_bucket{job="nokv", instance="a", le="0.524288"}'
        values: '0+1x30'
      - series: 'nokv_sync_duration_seconds_bucket{job="nokv", instance="a", le="1.048576"}'
        values: '0+10x30'
      - series: 'nokv_sync_duration_seconds_bucket{job="nokv", instance="a", le="+Inf"}'
        values: '0+10x30'
      - series: 'nokv_compaction_failures_total{instance="a"}'
        values: '0x5 1x30'
      - series: 'nokv_flush_failures_total{instance="a"}'
        values: '0x40'
      - series: 'nokv_compaction_max_score{instance="a"}'
        values: '1.5x5 4x30'
    alert_rule_test:
      - eval_time: 20m
        alertname: NokvSlowSyncs
        exp_alerts:
          - exp_labels: { severity: warning, job: nokv, instance: a }
            exp_annotations:
              summary: 'Syncs of a are slow'
              description: 'One in a hundred takes longer than 1.043s: the disk is overloaded, or fails.'
      - { eval_time: 4m, alertname: NokvBackgroundFails, exp_alerts: [] }
      - eval_time: 10m
        alertname: NokvBackgroundFails
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: 'Flushes or compactions of a fail'
              description: '"nokv stats" has the error; "nokv check" finds damage.'
      - { eval_time: 20m, alertname: NokvCompactionBehind, exp_alerts: [] }
      - eval_time: 22m
        alertname: NokvCompactionBehind
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: 'Compaction of a is behind'
              description: 'A level is 4 times as full as it should be: reads and space suffer, then writers.'

  - name: a change log that falls behind
    interval: 1m
    input_series:
      - series: 'nokv_backup_log_lag_seconds{instance="a"}'
        values: '1x4 60+60x10'
    alert_rule_test:
      - { eval_time: 8m, alertname: NokvBackupLogBehind, exp_alerts: [] }
      - eval_time: 14m
        alertname: NokvBackupLogBehind
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: 'The change log of a is behind'
              description: 'The backup target lacks the last 10m 0s. The log of the process says why.'

  - name: a certificate of a node and one of a gateway become due, and each alerts once
    interval: 1m
    input_series:
      - series: 'nokv_alarm{instance="node", kind="certificate-expiring"}'
        values: '0x4 1x10'
      - series: 'nokv_certificate_renewal_timestamp_seconds{instance="node", role="node"}'
        values: '300x15'
      - series: 'nokv_certificate_renewal_timestamp_seconds{instance="gateway", role="redis"}'
        values: '300x15'
    alert_rule_test:
      - { eval_time: 3m, alertname: NokvCertificateExpiring, exp_alerts: [] }
      - eval_time: 8m
        alertname: NokvCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: warning, instance: node, kind: certificate-expiring }
            exp_annotations:
              summary: 'A TLS certificate of node is due for renewal'
              description: '"nokv doctor" names the certificate. Replace the files, and send SIGHUP to the process.'
          - exp_labels: { severity: warning, instance: gateway, role: redis }
            exp_annotations:
              summary: 'A TLS certificate of gateway is due for renewal'
              description: '"nokv doctor" names the certificate. Replace the files, and send SIGHUP to the process.'
