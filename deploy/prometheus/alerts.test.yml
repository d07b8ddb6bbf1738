# When alerts fire, and when they don't: `.ci/servers/promtool test rules deploy/prometheus/alerts.test.yml`.
rule_files:
  - alerts.yml

evaluation_interval: 1m

tests:
  - name: a node dies, another leads, and is told from a quiet cluster
    interval: 1m
    input_series:
      - series: 'rowlock_leader{shard="0", instance="a"}'
        values: "1 1 0x20"
      - series: 'rowlock_leader{shard="0", instance="b"}'
        values: "0 0 1x20"
      - series: 'rowlock_replicas_missing{shard="0", instance="b"}'
        values: "0 0 1x20"
      - series: 'rowlock_term{shard="0", instance="b"}'
        values: "4 4 5x20"
    alert_rule_test:
      - eval_time: 5m
        alertname: ReplicaMissing
      - eval_time: 10m
        alertname: ReplicaMissing
        exp_alerts:
          - exp_labels: { severity: warning, shard: "0", instance: b }
            exp_annotations:
              summary: "Replicas of shard 0 that do not answer its leader: 1"
              runbook: docs/operate/monitoring.md#cluster
      - eval_time: 10m
        alertname: ShardWithoutLeader
      - eval_time: 20m
        alertname: ManyElections

  - name: a suspended node pages with the runbook of its cause
    interval: 1m
    input_series:
      - series: 'rowlock_alarm{kind="store-in-doubt", instance="a"}'
        values: "0 0 1x5"
      - series: 'rowlock_alarm{kind="history-forked", instance="b"}'
        values: "0 0 1x5"
    alert_rule_test:
      - eval_time: 1m
        alertname: StoreInDoubt
      - eval_time: 3m
        alertname: StoreInDoubt
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: "The node at a may have lost writes, and takes no part: run rowctl doctor"
              runbook: docs/operate/disasters.md#a-store-in-doubt
      - eval_time: 3m
        alertname: HistoryForked
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations:
              summary: "The node at b may have sales that its peers lack: keep its data, and run rowctl doctor"
              runbook: docs/operate/disasters.md#two-histories

  - name: a damaged store pages once, not for each of its shards
    interval: 1m
    input_series:
      - series: 'rowlock_replica_damaged{shard="0", instance="a"}'
        values: "0 0 1x5"
      - series: 'rowlock_replica_damaged{shard="1", instance="a"}'
        values: "0 0 1x5"
      - series: 'rowlock_replicas_differ{shard="1", instance="b"}'
        values: "0 0 1x5"
    alert_rule_test:
      - eval_time: 1m
        alertname: ReplicaDamaged
      - eval_time: 3m
        alertname: ReplicaDamaged
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: "The node at a has damaged data: run rowctl node repair with its id"
              runbook: docs/operate/disasters.md#a-damaged-replica
      - eval_time: 3m
        alertname: ReplicasDiffer
        exp_alerts:
          - exp_labels: { severity: critical, shard: "1" }
            exp_annotations:
              summary: "The replicas of shard 1 differ, and no majority agrees; keep their data"
              runbook: docs/operate/disasters.md#if-the-repair-is-refused

  - name: nobody leads
    interval: 1m
    input_series:
      - series: 'rowlock_leader{shard="0", instance="a"}'
        values: "1 0x20"
      - series: 'rowlock_leader{shard="1", instance="a"}'
        values: "1x20"
    alert_rule_test:
      - eval_time: 5m
        alertname: ShardWithoutLeader
        exp_alerts:
          - exp_labels: { severity: critical, shard: "0" }
            exp_annotations:
              summary: "Nobody leads shard 0: its events can't be booked"
              runbook: docs/operate/monitoring.md#cluster

  - name: leaders that come and go, and snapshots that never arrive
    interval: 1m
    input_series:
      - series: 'rowlock_term{shard="2", instance="a"}'
        values: "1+1x30"
      - series: 'rowlock_snapshots{what="failed", instance="a"}'
        values: "0+1x30"
      - series: 'rowlock_snapshots{what="sent", instance="a"}'
        values: "0+1x30"
    alert_rule_test:
      - eval_time: 20m
        alertname: ManyElections
        exp_alerts:
          - exp_labels: { severity: warning, shard: "2" }
            exp_annotations:
              summary: "Shard 2 has elected 15 leaders in a quarter of an hour"
              runbook: docs/operate/monitoring.md#cluster
      - eval_time: 30m
        alertname: SnapshotsFail
        exp_alerts:
          - exp_labels: { severity: warning, what: failed, instance: a }
            exp_annotations:
              summary: "Snapshots of a do not arrive: a replica can't catch up"
              runbook: docs/operate/monitoring.md#cluster

  # One node was down when the last backup was made. The tests' clock begins at 0, so backups were before.
  - name: the newest backup counts
    interval: 1m
    input_series:
      - series: 'rowlock_last_backup_timestamp_seconds{instance="a"}'
        values: "-500000x150"
      - series: 'rowlock_last_backup_timestamp_seconds{instance="b"}'
        values: "-170000x150"
    alert_rule_test:
      - eval_time: 100m
        alertname: BackupTooOld
      - eval_time: 120m
        alertname: BackupTooOld
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "The last backup is older than two days, or there is none"
              runbook: docs/operate/monitoring.md#cluster

  # The archiver of x died at minute 10. That of y runs, after a gap.
  - name: log archives that stop or have a gap
    interval: 1m
    input_series:
      - series: 'rowlock_log_archive_covered_timestamp_seconds{instance="a",location="x"}'
        values: "0+60x10 600x20"
      - series: 'rowlock_log_archive_covered_timestamp_seconds{instance="a",location="y"}'
        values: "0+60x30"
      - series: 'rowlock_log_archive_broken{instance="a",location="y"}'
        values: "1x30"
    alert_rule_test:
      - eval_time: 14m
        alertname: LogArchiveBehind
      - eval_time: 25m
        alertname: LogArchiveBehind
        exp_alerts:
          - exp_labels: { severity: warning, location: x }
            exp_annotations:
              summary: "The log archive in x is more than five minutes behind"
              runbook: docs/operate/backups.md#what-a-restore-would-lose
      - eval_time: 25m
        alertname: LogArchiveBroken
        exp_alerts:
          - exp_labels: { severity: warning, location: "y" }
            exp_annotations:
              summary: "Recent times can't be restored from y until a new backup is made"
              runbook: docs/operate/backups.md#what-a-restore-would-lose

  - name: the last location that can be restored stops at minute 20
    interval: 1m
    input_series:
      - series: 'rowlock_backup_restorable_timestamp_seconds{instance="a",location="x"}'
        values: "0+60x20 1200x20"
      - series: 'rowlock_backup_restorable_timestamp_seconds{instance="a",location="y"}'
        values: "0x40"
      - series: 'rowlock_backup_task_failing{instance="a",location="y",task="backup"}'
        values: "1x40"
      - series: 'rowlock_backup_task_failing{instance="a",location="y",task="prune"}'
        values: "1x10 0x30"
    alert_rule_test:
      - eval_time: 30m
        alertname: RestoreWouldLoseData
      - eval_time: 40m
        alertname: RestoreWouldLoseData
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "A restore would now lose the last 20m 0s"
              runbook: docs/operate/backups.md#what-a-restore-would-lose
      - eval_time: 40m
        alertname: BackupTaskFailing
        exp_alerts:
          - exp_labels: { severity: warning, location: "y", task: backup }
            exp_annotations:
              summary: "The backup service's task backup keeps failing in y"
              runbook: docs/operate/backups.md#what-a-restore-would-lose

  - name: finalising that was interrupted
    interval: 1m
    input_series:
      - series: 'rowlock_cluster_version{instance="a", shard="0"}'
        values: "2x30"
      - series: 'rowlock_cluster_version{instance="a", shard="1"}'
        values: "1x30"
    alert_rule_test:
      - eval_time: 20m
        alertname: UpgradeHalfFinalized
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "Only some shards have the new cluster version: see rowctl upgrade status"
              runbook: docs/operate/upgrades.md#finalising

  - name: disks that fill up or hang
    interval: 1m
    input_series:
      - series: 'rowlock_disk_free_bytes{instance="a"}'
        values: "10x20"
      - series: 'rowlock_disk_bytes{instance="a"}'
        values: "100x20"
      - series: 'rowlock_log_sync_running_seconds{instance="b"}'
        values: "0 60+60x20"
    alert_rule_test:
      - eval_time: 10m
        alertname: DiskAlmostFull
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: "The disk of a is almost full: sales stop when a majority is"
              runbook: docs/operate/disasters.md#a-full-disk
      - eval_time: 10m
        alertname: DiskSlow
        exp_alerts:
          - exp_labels: { severity: warning, instance: b }
            exp_annotations:
              summary: "The disk of b takes long to sync, or hangs"
              runbook: docs/operate/disasters.md#a-slow-node

  - name: a node whose caches are merely full raises no alert about memory
    interval: 1m
    input_series:
      - series: 'rowlock_memory_bytes{what="budget", instance="a"}'
        values: "1000x20"
      - series: 'rowlock_memory_bytes{what="used", instance="a"}'
        values: "700x9 860x10"
      - series: 'rowlock_alarm{kind="memory-low", instance="a"}'
        values: "0x9 1x10"
    alert_rule_test:
      - eval_time: 9m
        alertname: MemoryAlmostFull
      - eval_time: 9m
        alertname: MemoryLow
      - eval_time: 16m
        alertname: MemoryAlmostFull
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "a has used most of its memory budget"
              runbook: docs/operate/disasters.md#low-memory
      - eval_time: 10m
        alertname: MemoryLow
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, kind: memory-low }
            exp_annotations:
              summary: "a is low on memory: sales stop when a majority is"
              runbook: docs/operate/disasters.md#low-memory

  - name: nodes raise alarms, and a brief slowdown is told from a lasting one
    interval: 1m
    input_series:
      - series: 'rowlock_alarm{kind="disk-low", instance="a"}'
        values: "0 1x5 0x15"
      - series: 'rowlock_alarm{kind="disk-slow", instance="b"}'
        values: "0x8 1 1 0x10"
      - series: 'rowlock_alarm{kind="starved", instance="c"}'
        values: "1x20"
      - series: 'rowlock_stalled_seconds_total{instance="b"}'
        values: "0+3x20"
      - series: 'rowlock_stalled_seconds_total{instance="c"}'
        values: "0+45x20"
    alert_rule_test:
      - eval_time: 1m
        alertname: DiskLow
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, kind: disk-low }
            exp_annotations:
              summary: "a is out of disk space, and works from its reserve"
              runbook: docs/operate/disasters.md#a-full-disk
      - eval_time: 10m
        alertname: DiskLow
      - eval_time: 10m
        alertname: NodeSlow
        exp_alerts:
          - exp_labels: { severity: warning, instance: c, kind: starved }
            exp_annotations:
              summary: "c is much slower than its peers: starved"
              runbook: docs/operate/disasters.md#a-slow-node
      - eval_time: 15m
        alertname: NodeStarved
        exp_alerts:
          - exp_labels: { severity: warning, instance: c }
            exp_annotations:
              summary: "The process of c often does not run"
              runbook: docs/operate/disasters.md#a-slow-node

  - name: a sealed cluster is left running
    interval: 1m
    input_series:
      - series: 'rowlock_alarm{kind="sealed", instance="a"}'
        values: "1x10"
    alert_rule_test:
      - eval_time: 2m
        alertname: ClusterSealed
      - eval_time: 8m
        alertname: ClusterSealed
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, kind: sealed }
            exp_annotations:
              summary: "a is sealed, so its cluster sells nothing"
              runbook: docs/operate/sizing.md#if-something-goes-wrong

  - name: a cluster outlives its restore
    interval: 1m
    input_series:
      - series: 'rowlock_alarm{kind="superseded", instance="a"}'
        values: "0 0 1"
    alert_rule_test:
      - eval_time: 1m
        alertname: ClusterSuperseded
      - eval_time: 2m
        alertname: ClusterSuperseded
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, kind: superseded }
            exp_annotations:
              summary: "a has sealed itself, since its cluster was restored elsewhere"
              runbook: docs/operate/backups.md#one-cluster-sells

  - name: a message broker refuses events
    interval: 1m
    input_series:
      - series: 'rowlock_dead_letters_total{instance="a"}'
        values: "0x10 2x20"
      - series: 'rowlock_missed_changes_total{instance="a"}'
        values: "0x30"
    alert_rule_test:
      - eval_time: 9m
        alertname: EventsRefused
      - eval_time: 15m
        alertname: EventsRefused
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "The message broker of a refuses events for good"
              runbook: docs/build/webhooks-and-brokers.md#troubleshooting
      - eval_time: 15m
        alertname: EventsMissed

  - name: a mail server fails once at a, and for half an hour at b
    interval: 1m
    input_series:
      - series: 'rowlock_emails_total{instance="a", outcome="failed"}'
        values: "0x5 1x55"
      - series: 'rowlock_emails_total{instance="b", outcome="failed"}'
        values: "0+2x30 60x30"
      - series: 'rowlock_emails_total{instance="a", outcome="deferred"}'
        values: "0+5x60"
      - series: 'rowlock_emails_total{instance="a", outcome="rejected"}'
        values: "0x20 2x20 50x20"
      - series: 'rowlock_emails_queued{instance="b"}'
        values: "2x30 0x30"
      - series: 'rowlock_keys_missing{instance="b"}'
        values: "1x60"
    alert_rule_test:
      - eval_time: 8m
        alertname: ApiKeysMissing
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations:
              summary: "The keys of b don't fit the cluster"
              runbook: docs/operate/security.md#missing-keys
      - eval_time: 8m
        alertname: EmailsNotAccepted
      - eval_time: 20m
        alertname: EmailsNotAccepted
        exp_alerts:
          - exp_labels: { severity: critical, instance: b, outcome: failed }
            exp_annotations:
              summary: "The mail server does not accept the emails of b"
              runbook: docs/operate/api-servers.md#when-the-mail-server-fails
      - eval_time: 40m
        alertname: EmailsNotAccepted
      - eval_time: 20m
        alertname: EmailsOnOneServer
        exp_alerts:
          - exp_labels: { severity: warning, instance: b }
            exp_annotations:
              summary: "Emails would be lost with the disk of b"
              runbook: docs/operate/api-servers.md#when-the-mail-server-fails
      - eval_time: 30m
        alertname: EmailsDropped
      - eval_time: 50m
        alertname: EmailsDropped
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, outcome: rejected }
            exp_annotations:
              summary: "a has given up many emails because of their recipients"
              runbook: docs/operate/monitoring.md#change-feeds-and-api-servers

  - name: the rate limit store fails for a moment, and then for ten minutes
    interval: 1m
    input_series:
      - series: 'rowlock_rate_limit_store_up{instance="a"}'
        values: "1 0 1x7 0x9 1x10"
      - series: 'rowlock_rate_limit_store_up{instance="b"}'
        values: "1x9 0x9 1x10"
    alert_rule_test:
      - eval_time: 2m
        alertname: RateLimitStoreDown
      - eval_time: 15m
        alertname: RateLimitStoreDown
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "2 API servers can't use the rate limit store, and count on their own"
              runbook: docs/operate/api-servers.md#when-the-store-fails
      - eval_time: 25m
        alertname: RateLimitStoreDown

  - name: somebody tries passwords, while few sign in
    interval: 1m
    input_series:
      - series: 'http_requests_total{method="POST", route="/api/v1/auth/login", status="401"}'
        values: "0x20 60+60x40"
      - series: 'http_requests_total{method="POST", route="/api/v1/auth/login", status="200"}'
        values: "0+6x60"
    alert_rule_test:
      - eval_time: 20m
        alertname: SignInsRefused
      - eval_time: 50m
        alertname: SignInsRefused
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "Most sign-ins are refused: somebody may be trying passwords"
              runbook: docs/operate/monitoring.md#change-feeds-and-api-servers

  - name: a shop leaves a payment open, after many that it finished
    interval: 1m
    input_series:
      - series: payments_unresolved_age_seconds
        values: "90x30 150+60x30"
    alert_rule_test:
      - eval_time: 30m
        alertname: PaymentsUnresolved
      - eval_time: 55m
        alertname: PaymentsUnresolved
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "A payment at a shop's own provider has kept its seats for 20 minutes"
              runbook: docs/operate/api-servers.md#stuck-payments-and-refunds

  - name: an operation outlasts a short outage, and another stays stuck
    interval: 1m
    input_series:
      - series: 'rowlock_operations_overdue{instance="a", kind="send-message"}'
        values: "0 1 1 0x6 1x20"
    alert_rule_test:
      - eval_time: 8m
        alertname: OperationOverdue
      - eval_time: 25m
        alertname: OperationOverdue
        exp_alerts:
          - exp_labels: { severity: warning, kind: send-message }
            exp_annotations:
              summary: "A change of the kind send-message is half done, and makes no progress"
              runbook: docs/operate/api-servers.md#overdue-operations

  - name: one API server is down and another is not ready, while a third sells
    interval: 1m
    input_series:
      - series: 'up{job="rowlock-api", instance="a"}'
        values: "1 0x10"
      - series: 'up{job="rowlock-api", instance="b"}'
        values: "1x11"
      - series: 'rowlock_api_ready{job="rowlock-api", instance="b"}'
        values: "1 0x10"
      - series: 'up{job="rowlock-api", instance="c"}'
        values: "1x11"
      - series: 'rowlock_api_ready{job="rowlock-api", instance="c"}'
        values: "0 0 0 1x8"
    alert_rule_test:
      - eval_time: 3m
        alertname: ApiServerNotReady
      - eval_time: 10m
        alertname: ApiServerNotReady
        exp_alerts:
          - exp_labels: { severity: warning, job: rowlock-api, instance: b }
            exp_annotations:
              summary: "The API server at b is not ready: its /readyz says why"
              runbook: docs/operate/monitoring.md#sales-and-payments
      - eval_time: 10m
        alertname: ProcessDown
        exp_alerts:
          - exp_labels: { severity: critical, job: rowlock-api, instance: a }
            exp_annotations:
              summary: "rowlock-api at a does not answer"
              runbook: docs/operate/monitoring.md#cluster
      - eval_time: 10m
        alertname: NoApiServerReady

  - name: the only API server is not ready, then down, then ready, and then no target any more
    interval: 1m
    input_series:
      - series: 'up{job="rowlock-node", instance="n"}'
        values: "1x20"
      - series: 'up{job="rowlock-api", instance="a"}'
        values: "1x3 0x3 1x3 stale"
      - series: 'rowlock_api_ready{job="rowlock-api", instance="a"}'
        values: "0x3 stale _x3 1x3 stale"
    alert_rule_test:
      - eval_time: 3m
        alertname: NoApiServerReady
        exp_alerts: &nobody_can_buy
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "No API server is ready, so nobody can buy: run rowctl doctor"
              runbook: docs/operate/monitoring.md#sales-and-payments
      - eval_time: 7m
        alertname: NoApiServerReady
        exp_alerts: *nobody_can_buy
      - eval_time: 11m
        alertname: NoApiServerReady
      - eval_time: 20m
        alertname: NoApiServerReady
        exp_alerts: *nobody_can_buy

  # The server of `old` has not reported its readiness. The last two series are one target, which gets its label at minute 4.
  - name: no API server is missed in a cluster that has none, whose server answers, or that gets its label
    interval: 1m
    input_series:
      - series: 'up{cluster="engine", job="rowlock-node", instance="n"}'
        values: "1x10"
      - series: 'up{cluster="old", job="rowlock-api", instance="a"}'
        values: "1x10"
      - series: 'up{job="rowlock-api", instance="b"}'
        values: "1x3 stale"
      - series: 'up{cluster="shop", job="rowlock-api", instance="b"}'
        values: "_x4 1x6"
    alert_rule_test:
      - eval_time: 10m
        alertname: NoApiServerReady

  # The tests' clock begins at 0, so the certificates end after two days, 20 days and a year. Node m has missed the renewal
  # for location y. Two services report for z.
  - name: certificates of an API server and of backup services expire
    interval: 1m
    input_series:
      - series: 'rowlock_certificate_expiration_timestamp_seconds{job="rowlock-api", instance="a", certificate="own"}'
        values: "172800x70"
      - series: 'rowlock_backup_certificate_expiration_timestamp_seconds{instance="n", location="x"}'
        values: "1728000x70"
      - series: 'rowlock_backup_certificate_expiration_timestamp_seconds{instance="m", location="y"}'
        values: "172800x70"
      - series: 'rowlock_backup_certificate_expiration_timestamp_seconds{instance="n", location="y"}'
        values: "31536000x70"
      - series: 'rowlock_backup_certificate_expiration_timestamp_seconds{instance="n", location="z"}'
        values: "172800x2 31536000x2 172800x2 31536000x61"
    alert_rule_test:
      - eval_time: 10m
        alertname: CertificateEnds
        exp_alerts:
          - exp_labels: { severity: critical, job: rowlock-api, instance: a, certificate: own }
            exp_annotations:
              summary: "The certificate (own) of a ends within 3 days"
              runbook: docs/operate/security.md#renewing-and-revoking
      - eval_time: 10m
        alertname: BackupCertificateEnds
        exp_alerts:
          - exp_labels: { severity: critical, location: z }
            exp_annotations:
              summary: "The certificate of the backup service for z ends within 3 days"
              runbook: docs/operate/security.md#renewing-and-revoking
      - eval_time: 65m
        alertname: BackupCertificateEndsSoon
        exp_alerts:
          - exp_labels: { severity: warning, location: x }
            exp_annotations:
              summary: "The certificate of the backup service for x ends within 30 days"
              runbook: docs/operate/security.md#renewing-and-revoking

  - name: the first failed refund pages, and a count of 0 does not
    interval: 1m
    input_series:
      - series: 'payments_total{instance="a", outcome="refund_failed"}'
        values: "_x3 1x3"
      - series: 'payments_total{instance="b", outcome="refund_failed"}'
        values: "0x6"
    alert_rule_test:
      - eval_time: 5m
        alertname: RefundFailed
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, outcome: refund_failed }
            exp_annotations:
              summary: "The payment provider could not carry out refunds that it had accepted"
              runbook: docs/operate/monitoring.md#sales-and-payments
