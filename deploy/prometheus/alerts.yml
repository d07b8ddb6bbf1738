# Rowlock's alerts. A critical one should page somebody, and a warning can wait until morning. Each `runbook` names the
# section of the manual that says what to do.
#
# The target label `cluster` tells clusters apart. Every aggregation and join keeps it, and every summary begins with it.
# Targets without that label count as one cluster.
groups:
  - name: ticketing_alerts
    rules:
      # Of attempts to book. Seats that others were quicker for are `refused`, not `failed`: an on-sale pages nobody.
      - alert: HighBookingFailureRate
        expr: |
          sum by (cluster) (rate(bookings_total{status="failed"}[5m]))
            / sum by (cluster) (rate(bookings_total{status="attempt"}[5m])) > 0.10
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}More than 10 % of bookings fail"
          runbook: docs/operate/monitoring.md#sales-and-payments

      # There are no locks: what commands wait for is their shard's queue. A caller gives up after two seconds.
      - alert: LockContentionHigh
        expr: |
          histogram_quantile(0.99, sum by (cluster, le) (rate(rowlock_queue_wait_seconds_bucket[5m]))) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Commands wait for more than a second before they are proposed"
          runbook: docs/operate/monitoring.md#something-is-slow

      - alert: PaymentGatewayDown
        expr: |
          min by (cluster, provider) (payment_provider_up) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The payment provider {{ $labels.provider }} does not answer"
          runbook: docs/operate/api-servers.md#stuck-payments-and-refunds

      # Further behind than where any replica of the shard was 30 seconds ago.
      - alert: DatabaseReplicationLag
        expr: |
          rowlock_applied_index
            < on (cluster, shard) group_left () (max by (cluster, shard) (rowlock_applied_index offset 30s))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}A replica of shard {{ $labels.shard }} on {{ $labels.instance }} is more than 30 seconds behind"
          runbook: docs/operate/monitoring.md#cluster

  - name: rowlock
    rules:
      - alert: GroupHalted
        expr: |
          rowlock_halted == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The replica of shard {{ $labels.shard }} on {{ $labels.instance }} has halted; keep its data"
          runbook: docs/operate/cluster.md#a-halted-shard

      - alert: ReplicaDamaged
        expr: |
          max by (cluster, instance) (rowlock_replica_damaged) == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The node at {{ $labels.instance }} has damaged data: run rowctl node repair with its id"
          runbook: docs/operate/disasters.md#a-damaged-replica

      - alert: StoreInDoubt
        expr: |
          max by (cluster, instance) (rowlock_alarm{kind="store-in-doubt"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The node at {{ $labels.instance }} may have lost writes, and takes no part: run rowctl doctor"
          runbook: docs/operate/disasters.md#a-store-in-doubt

      - alert: HistoryForked
        expr: |
          max by (cluster, instance) (rowlock_alarm{kind="history-forked"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The node at {{ $labels.instance }} may have sales that its peers lack: keep its data, and run rowctl doctor"
          runbook: docs/operate/disasters.md#two-histories

      - alert: ReplicasDiffer
        expr: |
          max by (cluster, shard) (rowlock_replicas_differ) == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The replicas of shard {{ $labels.shard }} differ, and no majority agrees; keep their data"
          runbook: docs/operate/disasters.md#if-the-repair-is-refused

      - alert: ShardWithoutLeader
        expr: |
          sum by (cluster, shard) (rowlock_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Nobody leads shard {{ $labels.shard }}: its events can't be booked"
          runbook: docs/operate/monitoring.md#cluster

      - alert: ClockNotChecked
        expr: |
          rowlock_clock_checked == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}No majority confirms the clock of {{ $labels.instance }}, which can't lead"
          runbook: docs/operate/cluster.md#wrong-clocks

      - alert: ClockJumped
        expr: |
          rowlock_clock_jump_seconds > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The clocks of the nodes jumped ahead by {{ $value }} seconds; {{ $labels.instance }} sells nothing by them"
          runbook: docs/operate/cluster.md#wrong-clocks

      # Only after a wrong time was taken for right.
      - alert: ShardClockAhead
        expr: |
          rowlock_shard_clock_ahead_seconds > 300
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Shard {{ $labels.shard }} goes by a time that is {{ $value }} seconds ahead: holds last until then"
          runbook: docs/operate/cluster.md#wrong-clocks

      # The bound is 250 ms unless nodes are told another: past it holds may end early.
      - alert: ClockNearItsBound
        expr: |
          abs(rowlock_clock_offset_seconds) > 0.2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The clock of {{ $labels.instance }} is off by more than 200 ms"
          runbook: docs/operate/cluster.md#wrong-clocks

      # Full disks stop sales, and nodes fill up together.
      - alert: DiskAlmostFull
        expr: |
          rowlock_disk_free_bytes / rowlock_disk_bytes < 0.15
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The disk of {{ $labels.instance }} is almost full: sales stop when a majority is"
          runbook: docs/operate/disasters.md#a-full-disk

      - alert: DiskLow
        expr: |
          rowlock_alarm{kind="disk-low"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.instance }} is out of disk space, and works from its reserve"
          runbook: docs/operate/disasters.md#a-full-disk

      # A node evicts down to 70 %, so what stays above that can't be evicted.
      - alert: MemoryAlmostFull
        expr: |
          rowlock_memory_bytes{what="used"} / on (cluster, instance) rowlock_memory_bytes{what="budget"} > 0.75
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.instance }} has used most of its memory budget"
          runbook: docs/operate/disasters.md#low-memory

      - alert: MemoryLow
        expr: |
          rowlock_alarm{kind="memory-low"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.instance }} is low on memory: sales stop when a majority is"
          runbook: docs/operate/disasters.md#low-memory

      - alert: ClusterSealed
        expr: |
          rowlock_alarm{kind="sealed"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.instance }} is sealed, so its cluster sells nothing"
          runbook: docs/operate/sizing.md#if-something-goes-wrong

      - alert: ClusterSuperseded
        expr: |
          rowlock_alarm{kind="superseded"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.instance }} has sealed itself, since its cluster was restored elsewhere"
          runbook: docs/operate/backups.md#one-cluster-sells

      - alert: NodeSlow
        expr: |
          rowlock_alarm{kind=~"disk-slow|starved"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.instance }} is much slower than its peers: {{ $labels.kind }}"
          runbook: docs/operate/disasters.md#a-slow-node

      - alert: NodeStarved
        expr: |
          rate(rowlock_stalled_seconds_total[5m]) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The process of {{ $labels.instance }} often does not run"
          runbook: docs/operate/disasters.md#a-slow-node

      - alert: DiskSlow
        expr: |
          rowlock_log_sync_running_seconds > 5
            or histogram_quantile(0.99, sum by (cluster, le, instance) (rate(rowlock_log_sync_seconds_bucket[5m]))) > 0.25
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The disk of {{ $labels.instance }} takes long to sync, or hangs"
          runbook: docs/operate/disasters.md#a-slow-node

      - alert: OpenFilesNearLimit
        expr: |
          rowlock_open_files / rowlock_open_files_max > 0.8
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.instance }} has almost as many files open as it may: without one for its log it stops"
          runbook: docs/operate/monitoring.md#machines-clocks-and-certificates

      # Logs are cut at some 30,000 entries.
      - alert: LogNotCut
        expr: |
          rowlock_log_entries > 200000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The log of shard {{ $labels.shard }} on {{ $labels.instance }} grows: a replica does not keep up"
          runbook: docs/operate/monitoring.md#cluster

      # Told by the leader. The shard sells on, but the next node that goes may stop it.
      - alert: ReplicaMissing
        expr: |
          rowlock_replicas_missing > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Replicas of shard {{ $labels.shard }} that do not answer its leader: {{ $value }}"
          runbook: docs/operate/monitoring.md#cluster

      # A restart costs one election, and each election a second without sales.
      - alert: ManyElections
        expr: |
          max by (cluster, shard) (delta(rowlock_term[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Shard {{ $labels.shard }} has elected {{ $value }} leaders in a quarter of an hour"
          runbook: docs/operate/monitoring.md#cluster

      - alert: SnapshotsFail
        expr: |
          increase(rowlock_snapshots{what="failed"}[30m]) > 3
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Snapshots of {{ $labels.instance }} do not arrive: a replica can't catch up"
          runbook: docs/operate/monitoring.md#cluster

      # Each node keeps the time of the last one that it was told of; 0 says that there was none.
      - alert: BackupTooOld
        expr: |
          time() - max by (cluster) (rowlock_last_backup_timestamp_seconds) > 2 * 24 * 3600
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The last backup is older than two days, or there is none"
          runbook: docs/operate/monitoring.md#cluster

      # Nodes keep the archiver's last report, so these fire when it is dead too.
      - alert: LogArchiveBehind
        expr: |
          time() - max by (cluster, location) (rowlock_log_archive_covered_timestamp_seconds) > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The log archive in {{ $labels.location }} is more than five minutes behind"
          runbook: docs/operate/backups.md#what-a-restore-would-lose

      - alert: LogArchiveBroken
        expr: |
          max by (cluster, location) (rowlock_log_archive_broken) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Recent times can't be restored from {{ $labels.location }} until a new backup is made"
          runbook: docs/operate/backups.md#what-a-restore-would-lose

      # The best location counts. A time of 0 means that nothing can be restored.
      - alert: RestoreWouldLoseData
        expr: |
          time() - max by (cluster) (rowlock_backup_restorable_timestamp_seconds) > 300
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}A restore would now lose {{ if gt $value 1e9 }}everything{{ else }}the last {{ $value | humanizeDuration }}{{ end }}"
          runbook: docs/operate/backups.md#what-a-restore-would-lose

      # Two services report in turn, so a failure of one need not be in every sample.
      - alert: BackupTaskFailing
        expr: |
          max by (cluster, location, task) (max_over_time(rowlock_backup_task_failing[5m])) == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The backup service's task {{ $labels.task }} keeps failing in {{ $labels.location }}"
          runbook: docs/operate/backups.md#what-a-restore-would-lose

      - alert: MixedVersions
        expr: |
          count by (cluster) (count by (cluster, version, commit) (rowlock_build_info)) > 1
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Nodes and API servers have run different programs for six hours"
          runbook: docs/operate/upgrades.md#upgrading

      - alert: UpgradeNotFinalized
        expr: |
          min by (cluster) (rowlock_cluster_version) < min by (cluster) (rowlock_cluster_version_max)
        for: 7d
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}An upgrade has not been finalised for a week: see rowctl upgrade status"
          runbook: docs/operate/upgrades.md#finalising

      - alert: UpgradeHalfFinalized
        expr: |
          min by (cluster) (max by (cluster, shard) (rowlock_cluster_version)) < max by (cluster) (rowlock_cluster_version)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Only some shards have the new cluster version: see rowctl upgrade status"
          runbook: docs/operate/upgrades.md#finalising

      # Nodes and API servers export this metric. A process can't connect once its certificate has expired.
      - alert: CertificateEndsSoon
        expr: |
          rowlock_certificate_expiration_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The certificate ({{ $labels.certificate }}) of {{ $labels.instance }} ends within 30 days"
          runbook: docs/operate/security.md#renewing-and-revoking

      - alert: CertificateEnds
        expr: |
          rowlock_certificate_expiration_timestamp_seconds - time() < 3 * 86400
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The certificate ({{ $labels.certificate }}) of {{ $labels.instance }} ends within 3 days"
          runbook: docs/operate/security.md#renewing-and-revoking

      # The backup service has no port, so nodes export the expiry of the certificate that it reports with. A node that
      # was down may still have an older one. Two services report in turn, so the earliest of several samples counts.
      - alert: BackupCertificateEndsSoon
        expr: |
          max by (cluster, location) (min_over_time(rowlock_backup_certificate_expiration_timestamp_seconds[10m]))
            - time() < 30 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The certificate of the backup service for {{ $labels.location }} ends within 30 days"
          runbook: docs/operate/security.md#renewing-and-revoking

      - alert: BackupCertificateEnds
        expr: |
          max by (cluster, location) (min_over_time(rowlock_backup_certificate_expiration_timestamp_seconds[10m]))
            - time() < 3 * 86400
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The certificate of the backup service for {{ $labels.location }} ends within 3 days"
          runbook: docs/operate/security.md#renewing-and-revoking

      - alert: NodeOverloaded
        expr: |
          sum by (cluster, instance) (rate(rowlock_commands_total{outcome="overloaded"}[5m]))
            + sum by (cluster, instance) (rate(rowlock_query_retries_total{outcome="overloaded"}[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.instance }} turns calls away since its queues are full"
          runbook: docs/operate/monitoring.md#something-is-slow

      # An organiser's program that is down keeps `webhook-retries` behind, for a day at most. `user-lists.reading`
      # does not follow: it keeps the feed while `user-lists` reads the state anew.
      - alert: ConsumerBehind
        expr: |
          max by (cluster, consumer) (rowlock_consumer_lag_seconds{consumer!~"webhook-retries|user-lists.reading"}) > 300
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The consumer {{ $labels.consumer }} is more than five minutes behind"
          runbook: docs/operate/monitoring.md#change-feeds-and-api-servers

      # 1 GiB a shard unless nodes are told another.
      - alert: FeedPinned
        expr: |
          rowlock_feed{what="pinned_bytes"} > 768 * 1024 * 1024
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Shard {{ $labels.shard }} keeps much of its feed for a consumer that is behind"
          runbook: docs/operate/monitoring.md#change-feeds-and-api-servers

      - alert: FeedPinBroken
        expr: |
          increase(rowlock_feed{what="pins_broken"}[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}A consumer of shard {{ $labels.shard }} was left behind, and reads the state anew"
          runbook: docs/operate/monitoring.md#change-feeds-and-api-servers

      - alert: EventsRefused
        expr: |
          increase(rowlock_dead_letters_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The message broker of {{ $labels.instance }} refuses events for good"
          runbook: docs/build/webhooks-and-brokers.md#troubleshooting

      - alert: EventsMissed
        expr: |
          increase(rowlock_missed_changes_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.instance }} came too late for some changes, and did not publish them"
          runbook: docs/build/webhooks-and-brokers.md#troubleshooting

      # Each server counts all that it knows of.
      - alert: RefundsOwed
        expr: |
          max by (cluster) (refunds_owed) > 0
        for: 30m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $value }} bookings have waited half an hour for a refund"
          runbook: docs/operate/api-servers.md#stuck-payments-and-refunds

      # By age, since a busy shop always has some customers at their banks.
      - alert: PaymentsUnresolved
        expr: |
          max by (cluster) (payments_unresolved_age_seconds) > 1200
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}A payment at a shop's own provider has kept its seats for 20 minutes"
          runbook: docs/operate/api-servers.md#stuck-payments-and-refunds

      # An operation counts as overdue after two minutes without progress.
      - alert: OperationOverdue
        expr: |
          max by (cluster, kind) (rowlock_operations_overdue) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}A change of the kind {{ $labels.kind }} is half done, and makes no progress"
          runbook: docs/operate/api-servers.md#overdue-operations

      - alert: LostSales
        expr: |
          max by (cluster) (rowlock_lost_sales) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $value }} charges, refunds or disputes fit no booking"
          runbook: docs/operate/backups.md#lost-sales

      - alert: RestoreNotReconciled
        expr: |
          max by (cluster) (rowlock_restore_pending) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Payments since the restored moment are not compared with the provider's yet"
          runbook: docs/operate/backups.md#refunds-and-charges

      # The first failure creates the series, which increase() does not count.
      - alert: RefundFailed
        expr: |
          increase(payments_total{outcome="refund_failed"}[1d]) > 0
          or (payments_total{outcome="refund_failed"} > 0 unless payments_total{outcome="refund_failed"} offset 1d)
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The payment provider could not carry out refunds that it had accepted"
          runbook: docs/operate/monitoring.md#sales-and-payments

      # A server retries at least twice a minute, so failures continue for as long as an email waits.
      - alert: EmailsNotAccepted
        expr: |
          increase(rowlock_emails_total{outcome="failed"}[3m]) > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The mail server does not accept the emails of {{ $labels.instance }}"
          runbook: docs/operate/api-servers.md#when-the-mail-server-fails

      - alert: ApiKeysMissing
        expr: |
          rowlock_keys_missing > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The keys of {{ $labels.instance }} don't fit the cluster"
          runbook: docs/operate/security.md#missing-keys

      - alert: EmailsOnOneServer
        expr: |
          rowlock_emails_queued > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Emails would be lost with the disk of {{ $labels.instance }}"
          runbook: docs/operate/api-servers.md#when-the-mail-server-fails

      - alert: EmailsDropped
        expr: |
          increase(rowlock_emails_total{outcome=~"rejected|dropped"}[1h]) > 20
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.instance }} has given up many emails because of their recipients"
          runbook: docs/operate/monitoring.md#change-feeds-and-api-servers

      # One alert stands for all servers, since they lose the store together.
      - alert: RateLimitStoreDown
        expr: |
          count by (cluster) (rowlock_rate_limit_store_up == 0) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $value }} API servers can't use the rate limit store, and count on their own"
          runbook: docs/operate/api-servers.md#when-the-store-fails

      # People who have forgotten their password are fewer than those who get in.
      - alert: SignInsRefused
        expr: |
          sum by (cluster) (rate(http_requests_total{method="POST", route=~"/api/v1/auth/login|/sign-in", status=~"401|429"}[10m])) > 0.5
          and sum by (cluster) (rate(http_requests_total{method="POST", route=~"/api/v1/auth/login|/sign-in", status=~"401|429"}[10m]))
          / sum by (cluster) (rate(http_requests_total{method="POST", route=~"/api/v1/auth/login|/sign-in"}[10m])) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}Most sign-ins are refused: somebody may be trying passwords"
          runbook: docs/operate/monitoring.md#change-feeds-and-api-servers

      - alert: SearchBehind
        expr: |
          rowlock_search_lag_seconds > 10 or rowlock_search_silence_seconds > 30
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The search index of {{ $labels.instance }} is out of date"
          runbook: docs/operate/monitoring.md#change-feeds-and-api-servers

      - alert: TaskPanicked
        expr: |
          increase(rowlock_task_panics_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The task {{ $labels.task }} of {{ $labels.instance }} panicked, and began again"
          runbook: docs/operate/monitoring.md#change-feeds-and-api-servers

      # A starting server is not ready until it has built its search index.
      - alert: ApiServerNotReady
        expr: |
          rowlock_api_ready == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}The API server at {{ $labels.instance }} is not ready: its /readyz says why"
          runbook: docs/operate/monitoring.md#sales-and-payments

      # The first line also counts targets that have vanished, as pods do. The second leaves out a cluster that is no longer
      # scraped at all. A server without rowlock_api_ready counts as ready while it answers.
      - alert: NoApiServerReady
        expr: |
          count by (cluster) (last_over_time(up{job=~"rowlock-.*api"}[6h]))
            and on (cluster) up{job=~"rowlock-.*"}
            unless on (cluster) (up{job=~"rowlock-.*api"} == 1 unless on (cluster, instance) rowlock_api_ready == 0)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}No API server is ready, so nobody can buy: run rowctl doctor"
          runbook: docs/operate/monitoring.md#sales-and-payments

      - alert: ProcessDown
        expr: |
          up{job=~"rowlock-.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.cluster }}{{ . }}: {{ end }}{{ $labels.job }} at {{ $labels.instance }} does not answer"
          runbook: docs/operate/monitoring.md#cluster
