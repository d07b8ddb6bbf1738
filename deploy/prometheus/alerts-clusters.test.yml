# Two clusters in one Prometheus: `shop` has every fault, and `staging` is healthy. Their instances have the same names.
# Each test lists all alerts that are pending or firing, so it fails if `staging` hides one or gets one.
rule_files:
  - alerts.yml

evaluation_interval: 5m

tests:
  - name: sales and payments
    interval: 1m
    input_series:
      - { series: 'bookings_total{cluster="shop", instance="a", status="attempt"}', values: "0+10x20" }
      - { series: 'bookings_total{cluster="staging", instance="a", status="attempt"}', values: "0+1000x20" }
      - { series: 'bookings_total{cluster="shop", instance="a", status="failed"}', values: "0+5x20" }
      - { series: 'bookings_total{cluster="staging", instance="a", status="failed"}', values: "0x20" }
      - { series: 'payment_provider_up{cluster="shop", instance="a", provider="stripe"}', values: "0x20" }
      - { series: 'payment_provider_up{cluster="staging", instance="a", provider="stripe"}', values: "1x20" }
      - { series: 'refunds_owed{cluster="shop", instance="a"}', values: "1x20" }
      - { series: 'refunds_owed{cluster="staging", instance="a"}', values: "0x20" }
      - { series: 'payments_unresolved_age_seconds{cluster="shop", instance="a"}', values: "2000x20" }
      - { series: 'payments_unresolved_age_seconds{cluster="staging", instance="a"}', values: "0x20" }
      - { series: 'rowlock_operations_overdue{cluster="shop", instance="a", kind="send-message"}', values: "1x20" }
      - { series: 'rowlock_operations_overdue{cluster="staging", instance="a", kind="send-message"}', values: "0x20" }
      - { series: 'rowlock_lost_sales{cluster="shop", instance="a"}', values: "1x20" }
      - { series: 'rowlock_lost_sales{cluster="staging", instance="a"}', values: "0x20" }
      - { series: 'rowlock_restore_pending{cluster="shop", instance="a"}', values: "1x20" }
      - { series: 'rowlock_restore_pending{cluster="staging", instance="a"}', values: "0x20" }
      - { series: 'payments_total{cluster="shop", instance="a", outcome="refund_failed"}', values: "1x20" }
      - { series: 'payments_total{cluster="staging", instance="a", outcome="refund_failed"}', values: "0x20" }
    promql_expr_test:
      - expr: group by (alertname, cluster) (ALERTS)
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="HighBookingFailureRate", cluster="shop"}', value: 1 }
          - { labels: '{alertname="PaymentGatewayDown", cluster="shop"}', value: 1 }
          - { labels: '{alertname="RefundsOwed", cluster="shop"}', value: 1 }
          - { labels: '{alertname="PaymentsUnresolved", cluster="shop"}', value: 1 }
          - { labels: '{alertname="OperationOverdue", cluster="shop"}', value: 1 }
          - { labels: '{alertname="LostSales", cluster="shop"}', value: 1 }
          - { labels: '{alertname="RestoreNotReconciled", cluster="shop"}', value: 1 }
          - { labels: '{alertname="RefundFailed", cluster="shop"}', value: 1 }

  - name: API servers
    interval: 1m
    input_series:
      - { series: 'up{cluster="shop", instance="a", job="rowlock-api"}', values: "1x20" }
      - { series: 'up{cluster="staging", instance="a", job="rowlock-api"}', values: "1x20" }
      - { series: 'rowlock_api_ready{cluster="shop", instance="a"}', values: "0x20" }
      - { series: 'rowlock_api_ready{cluster="staging", instance="a"}', values: "1x20" }
      - { series: 'rowlock_rate_limit_store_up{cluster="shop", instance="a"}', values: "0x20" }
      - { series: 'rowlock_rate_limit_store_up{cluster="staging", instance="a"}', values: "1x20" }
      - { series: 'http_requests_total{cluster="shop", instance="a", method="POST", route="/sign-in", status="401"}', values: "0+60x20" }
      - { series: 'http_requests_total{cluster="staging", instance="a", method="POST", route="/sign-in", status="401"}', values: "0x20" }
      - { series: 'http_requests_total{cluster="shop", instance="a", method="POST", route="/sign-in", status="303"}', values: "0+6x20" }
      - { series: 'http_requests_total{cluster="staging", instance="a", method="POST", route="/sign-in", status="303"}', values: "0+6000x20" }
      - { series: 'rowlock_search_lag_seconds{cluster="shop", instance="a"}', values: "0x20" }
      - { series: 'rowlock_search_lag_seconds{cluster="staging", instance="a"}', values: "0x20" }
      - { series: 'rowlock_search_silence_seconds{cluster="shop", instance="a"}', values: "60x20" }
      - { series: 'rowlock_search_silence_seconds{cluster="staging", instance="a"}', values: "0x20" }
      - { series: 'rowlock_consumer_lag_seconds{cluster="shop", instance="a", consumer="letters"}', values: "600x20" }
      - { series: 'rowlock_consumer_lag_seconds{cluster="staging", instance="a", consumer="letters"}', values: "0x20" }
    promql_expr_test:
      - expr: group by (alertname, cluster) (ALERTS)
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ApiServerNotReady", cluster="shop"}', value: 1 }
          - { labels: '{alertname="NoApiServerReady", cluster="shop"}', value: 1 }
          - { labels: '{alertname="RateLimitStoreDown", cluster="shop"}', value: 1 }
          - { labels: '{alertname="SignInsRefused", cluster="shop"}', value: 1 }
          - { labels: '{alertname="SearchBehind", cluster="shop"}', value: 1 }
          - { labels: '{alertname="ConsumerBehind", cluster="shop"}', value: 1 }

  - name: replicas
    interval: 1m
    input_series:
      - { series: 'rowlock_leader{cluster="shop", instance="a", shard="0"}', values: "0x20" }
      - { series: 'rowlock_leader{cluster="staging", instance="a", shard="0"}', values: "1x20" }
      - { series: 'rowlock_term{cluster="shop", instance="a", shard="0"}', values: "1+1x20" }
      - { series: 'rowlock_term{cluster="staging", instance="a", shard="0"}', values: "100x20" }
      - { series: 'rowlock_applied_index{cluster="shop", instance="a", shard="0"}', values: "5000x20" }
      - { series: 'rowlock_applied_index{cluster="staging", instance="a", shard="0"}', values: "0+10x20" }
      - { series: 'rowlock_applied_index{cluster="shop", shard="0", instance="b"}', values: "4000x20" }
      - { series: 'rowlock_applied_index{cluster="staging", shard="0", instance="b"}', values: "0+10x20" }
      - { series: 'rowlock_replica_damaged{cluster="shop", instance="a", shard="0"}', values: "1x20" }
      - { series: 'rowlock_replica_damaged{cluster="staging", instance="a", shard="0"}', values: "0x20" }
      - { series: 'rowlock_replicas_differ{cluster="shop", instance="a", shard="0"}', values: "1x20" }
      - { series: 'rowlock_replicas_differ{cluster="staging", instance="a", shard="0"}', values: "0x20" }
      - { series: 'rowlock_alarm{cluster="shop", instance="a", kind="store-in-doubt"}', values: "1x20" }
      - { series: 'rowlock_alarm{cluster="staging", instance="a", kind="store-in-doubt"}', values: "0x20" }
      - { series: 'rowlock_alarm{cluster="shop", instance="a", kind="history-forked"}', values: "1x20" }
      - { series: 'rowlock_alarm{cluster="staging", instance="a", kind="history-forked"}', values: "0x20" }
    promql_expr_test:
      - expr: group by (alertname, cluster) (ALERTS)
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ShardWithoutLeader", cluster="shop"}', value: 1 }
          - { labels: '{alertname="ManyElections", cluster="shop"}', value: 1 }
          - { labels: '{alertname="DatabaseReplicationLag", cluster="shop"}', value: 1 }
          - { labels: '{alertname="ReplicaDamaged", cluster="shop"}', value: 1 }
          - { labels: '{alertname="ReplicasDiffer", cluster="shop"}', value: 1 }
          - { labels: '{alertname="StoreInDoubt", cluster="shop"}', value: 1 }
          - { labels: '{alertname="HistoryForked", cluster="shop"}', value: 1 }
    alert_rule_test:
      - eval_time: 20m
        alertname: ShardWithoutLeader
        exp_alerts:
          - exp_labels: { severity: critical, cluster: shop, shard: "0" }
            exp_annotations:
              summary: "shop: Nobody leads shard 0: its events can't be booked"
              runbook: docs/operate/monitoring.md#cluster

  - name: queues and disks
    interval: 1m
    input_series:
      - { series: 'rowlock_queue_wait_seconds_bucket{cluster="shop", instance="a", le="0.1"}', values: "0x20" }
      - { series: 'rowlock_queue_wait_seconds_bucket{cluster="staging", instance="a", le="0.1"}', values: "0+10000x20" }
      - { series: 'rowlock_queue_wait_seconds_bucket{cluster="shop", instance="a", le="4"}', values: "0+10x20" }
      - { series: 'rowlock_queue_wait_seconds_bucket{cluster="staging", instance="a", le="4"}', values: "0+10000x20" }
      - { series: 'rowlock_queue_wait_seconds_bucket{cluster="shop", instance="a", le="+Inf"}', values: "0+10x20" }
      - { series: 'rowlock_queue_wait_seconds_bucket{cluster="staging", instance="a", le="+Inf"}', values: "0+10000x20" }
      - { series: 'rowlock_log_sync_seconds_bucket{cluster="shop", instance="a", le="0.1"}', values: "0x20" }
      - { series: 'rowlock_log_sync_seconds_bucket{cluster="staging", instance="a", le="0.1"}', values: "0+10000x20" }
      - { series: 'rowlock_log_sync_seconds_bucket{cluster="shop", instance="a", le="4"}', values: "0+10x20" }
      - { series: 'rowlock_log_sync_seconds_bucket{cluster="staging", instance="a", le="4"}', values: "0+10000x20" }
      - { series: 'rowlock_log_sync_seconds_bucket{cluster="shop", instance="a", le="+Inf"}', values: "0+10x20" }
      - { series: 'rowlock_log_sync_seconds_bucket{cluster="staging", instance="a", le="+Inf"}', values: "0+10000x20" }
      - { series: 'rowlock_commands_total{cluster="shop", instance="a", outcome="overloaded"}', values: "0+10x20" }
      - { series: 'rowlock_commands_total{cluster="staging", instance="a", outcome="overloaded"}', values: "0x20" }
      - { series: 'rowlock_query_retries_total{cluster="shop", instance="a", outcome="overloaded"}', values: "0x20" }
      - { series: 'rowlock_query_retries_total{cluster="staging", instance="a", outcome="overloaded"}', values: "0x20" }
      - { series: 'rowlock_disk_free_bytes{cluster="shop", instance="a"}', values: "10x20" }
      - { series: 'rowlock_disk_free_bytes{cluster="staging", instance="a"}', values: "900x20" }
      - { series: 'rowlock_disk_bytes{cluster="shop", instance="a"}', values: "100x20" }
      - { series: 'rowlock_disk_bytes{cluster="staging", instance="a"}', values: "1000x20" }
      - { series: 'rowlock_open_files{cluster="shop", instance="a"}', values: "90x20" }
      - { series: 'rowlock_open_files{cluster="staging", instance="a"}', values: "90x20" }
      - { series: 'rowlock_open_files_max{cluster="shop", instance="a"}', values: "100x20" }
      - { series: 'rowlock_open_files_max{cluster="staging", instance="a"}', values: "1000x20" }
    promql_expr_test:
      - expr: group by (alertname, cluster) (ALERTS)
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="LockContentionHigh", cluster="shop"}', value: 1 }
          - { labels: '{alertname="DiskSlow", cluster="shop"}', value: 1 }
          - { labels: '{alertname="NodeOverloaded", cluster="shop"}', value: 1 }
          - { labels: '{alertname="DiskAlmostFull", cluster="shop"}', value: 1 }
          - { labels: '{alertname="OpenFilesNearLimit", cluster="shop"}', value: 1 }

  - name: backups
    interval: 1m
    input_series:
      - { series: 'rowlock_last_backup_timestamp_seconds{cluster="shop", instance="a"}', values: "-500000x20" }
      - { series: 'rowlock_last_backup_timestamp_seconds{cluster="staging", instance="a"}', values: "0x20" }
      - { series: 'rowlock_backup_restorable_timestamp_seconds{cluster="shop", instance="a", location="x"}', values: "0x20" }
      - { series: 'rowlock_backup_restorable_timestamp_seconds{cluster="staging", instance="a", location="x"}', values: "0+60x20" }
      - { series: 'rowlock_log_archive_covered_timestamp_seconds{cluster="shop", instance="a", location="x"}', values: "0x20" }
      - { series: 'rowlock_log_archive_covered_timestamp_seconds{cluster="staging", instance="a", location="x"}', values: "0+60x20" }
      - { series: 'rowlock_log_archive_broken{cluster="shop", instance="a", location="x"}', values: "1x20" }
      - { series: 'rowlock_log_archive_broken{cluster="staging", instance="a", location="x"}', values: "0x20" }
      - { series: 'rowlock_backup_task_failing{cluster="shop", instance="a", location="x", task="backup"}', values: "1x20" }
      - { series: 'rowlock_backup_task_failing{cluster="staging", instance="a", location="x", task="backup"}', values: "0x20" }
      - { series: 'rowlock_backup_certificate_expiration_timestamp_seconds{cluster="shop", instance="a", location="x"}', values: "86400x20" }
      - { series: 'rowlock_backup_certificate_expiration_timestamp_seconds{cluster="staging", instance="a", location="x"}', values: "31536000x20" }
    promql_expr_test:
      - expr: group by (alertname, cluster) (ALERTS)
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="BackupTooOld", cluster="shop"}', value: 1 }
          - { labels: '{alertname="RestoreWouldLoseData", cluster="shop"}', value: 1 }
          - { labels: '{alertname="LogArchiveBehind", cluster="shop"}', value: 1 }
          - { labels: '{alertname="LogArchiveBroken", cluster="shop"}', value: 1 }
          - { labels: '{alertname="BackupTaskFailing", cluster="shop"}', value: 1 }
          - { labels: '{alertname="BackupCertificateEndsSoon", cluster="shop"}', value: 1 }
          - { labels: '{alertname="BackupCertificateEnds", cluster="shop"}', value: 1 }

  - name: upgrades
    interval: 1m
    input_series:
      - { series: 'rowlock_build_info{cluster="shop", instance="a", version="0.3.0", commit="c"}', values: "1x20" }
      - { series: 'rowlock_build_info{cluster="staging", instance="a", version="0.3.0", commit="c"}', values: "1x20" }
      - { series: 'rowlock_build_info{cluster="staging", version="0.3.0", commit="c", instance="b"}', values: "1x20" }
      - { series: 'rowlock_build_info{cluster="shop", instance="b", version="0.4.0", commit="d"}', values: "1x20" }
      - { series: 'rowlock_cluster_version{cluster="shop", instance="a", shard="0"}', values: "4x20" }
      - { series: 'rowlock_cluster_version{cluster="staging", instance="a", shard="0"}', values: "3x20" }
      - { series: 'rowlock_cluster_version{cluster="shop", instance="a", shard="1"}', values: "3x20" }
      - { series: 'rowlock_cluster_version{cluster="staging", instance="a", shard="1"}', values: "3x20" }
      - { series: 'rowlock_cluster_version_max{cluster="shop", instance="a"}', values: "4x20" }
      - { series: 'rowlock_cluster_version_max{cluster="staging", instance="a"}', values: "3x20" }
    promql_expr_test:
      - expr: group by (alertname, cluster) (ALERTS)
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="MixedVersions", cluster="shop"}', value: 1 }
          - { labels: '{alertname="UpgradeNotFinalized", cluster="shop"}', value: 1 }
          - { labels: '{alertname="UpgradeHalfFinalized", cluster="shop"}', value: 1 }

  - name: a node's memory is compared with its own budget
    interval: 1m
    input_series:
      - { series: 'rowlock_memory_bytes{cluster="shop", instance="a", what="used"}', values: "800x20" }
      - { series: 'rowlock_memory_bytes{cluster="shop", instance="a", what="budget"}', values: "1000x20" }
      - { series: 'rowlock_memory_bytes{cluster="staging", instance="a", what="used"}', values: "800x20" }
      - { series: 'rowlock_memory_bytes{cluster="staging", instance="a", what="budget"}', values: "4000x20" }
    promql_expr_test:
      - expr: group by (alertname, cluster) (ALERTS)
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="MemoryAlmostFull", cluster="shop"}', value: 1 }

  - name: two healthy clusters run different releases
    interval: 1m
    input_series:
      - { series: 'rowlock_build_info{cluster="shop", instance="a", version="0.2.0", commit="c"}', values: "1x20" }
      - { series: 'rowlock_cluster_version{cluster="shop", instance="a", shard="0"}', values: "3x20" }
      - { series: 'rowlock_cluster_version_max{cluster="shop", instance="a"}', values: "3x20" }
      - { series: 'rowlock_build_info{cluster="staging", instance="a", version="0.3.0", commit="c"}', values: "1x20" }
      - { series: 'rowlock_cluster_version{cluster="staging", instance="a", shard="0"}', values: "4x20" }
      - { series: 'rowlock_cluster_version_max{cluster="staging", instance="a"}', values: "4x20" }
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples: []
