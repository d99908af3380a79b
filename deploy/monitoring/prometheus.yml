# Targets are the addresses of --metrics-listen. The alerts and the dashboard need the job
# name convoy-coordinator, and the label cluster on all targets.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

# alerting:
#   alertmanagers:
#     - static_configs: [{targets: ["127.0.0.1:9093"]}]

scrape_configs:
  - job_name: convoy-coordinator # list all of them: only the leader shows the jobs
    static_configs:
      - targets: ["a.example:7090", "b.example:7090", "c.example:7090"]
        labels: {cluster: convoy}
  - job_name: convoy-worker
    static_configs:
      - targets: ["w1.example:7091", "w2.example:7091"]
        labels: {cluster: convoy}
