# Written by `rowctl cluster init`, which also replaces changes to this file: make them in a copy.
# The alerts and the dashboard rely on the names of the jobs, and on the targets' label `cluster`.
# To watch several clusters, put the files of all their `targets` folders into one.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

# The nodes report the state of the backups, so the backup service needs no job.
scrape_configs:
  - job_name: rowlock-node
    file_sd_configs:
      - files: ["targets/*-node.json"]

  - job_name: rowlock-api
    file_sd_configs:
      - files: ["targets/*-api.json"]
