# Alerts that wait for hours or days. Evaluating a week minute by minute, as alerts.test.yml would, takes a minute.
rule_files:
  - alerts.yml

evaluation_interval: 1h

tests:
  - name: an upgrade that leaves a node of an earlier release behind
    interval: 5m
    input_series:
      - series: 'rowlock_build_info{instance="a", version="0.4.0", commit="c"}'
        values: "1x2100"
      - series: 'rowlock_build_info{instance="b", version="0.3.0", commit="d"}'
        values: "1x2100"
      - series: 'rowlock_cluster_version{instance="a", shard="0"}'
        values: "1x2100"
      - series: 'rowlock_cluster_version_max{instance="a"}'
        values: "2x2100"
    alert_rule_test:
      - eval_time: 5h
        alertname: MixedVersions
      - eval_time: 7h
        alertname: MixedVersions
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "Nodes and API servers have run different programs for six hours"
              runbook: docs/operate/upgrades.md#upgrading
      - eval_time: 7h
        alertname: UpgradeHalfFinalized
      - eval_time: 6d
        alertname: UpgradeNotFinalized
      - eval_time: 7d1h
        alertname: UpgradeNotFinalized
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "An upgrade has not been finalised for a week: see rowctl upgrade status"
              runbook: docs/operate/upgrades.md#finalising
