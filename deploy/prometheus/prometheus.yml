# An example for a cluster of three nodes and two API servers that was set up by hand. `rowctl cluster init` writes such
# settings itself. Keep the names of the jobs, because the alerts and the dashboard use them. Give all targets of a
# cluster the same label `cluster`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: rowlock-node
    static_configs:
      - targets: ["10.0.0.1:6900", "10.0.0.2:6900", "10.0.0.3:6900"]
        labels: { cluster: shop }

  - job_name: rowlock-api
    static_configs:
      - targets: ["10.0.1.1:9100", "10.0.1.2:9100"]
        labels: { cluster: shop }

  # `rowctl feed publish --metrics-listen`
  - job_name: rowlock-events
    static_configs:
      - targets: ["10.0.0.9:9200"]
        labels: { cluster: shop }
