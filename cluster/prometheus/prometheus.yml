# Scrapes NexaDB's admin port, which needs `admin-host` to be reachable from other machines. Use
# this file as it is, or copy its rule file and its job into yours. See docs/operating/alerts.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - nexadb.rules.yml

# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: [localhost:9093]

scrape_configs:
  # The rules and the dashboard depend on this job name and on the label `cluster`. Add one entry
  # for each cluster, and one for each standalone node.
  - job_name: nexadb
    static_configs:
      - targets: [db1:6971, db2:6971, db3:6971]
        labels:
          cluster: main
