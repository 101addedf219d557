# Penstock's metrics for Prometheus.  Put your daemons in the place of 127.0.0.1:9644.
#
# If Kafka clients log in, Prometheus must log in too, as a user with DESCRIBE on the cluster.  Add this to both jobs
# (broker/docs/http-access.md has the commands that create the user):
#
#   scheme: https
#   tls_config: {ca_file: /etc/prometheus/penstock-ca.pem}
#   basic_auth: {username: prometheus, password_file: /etc/prometheus/penstock-password}
global:
  scrape_interval: 15s

rule_files: [rules.yml, alerts.yml]

scrape_configs:
  - job_name: penstock
    static_configs:
      - targets: ["127.0.0.1:9644"]

  # offsets of groups by partition: only rules.yml needs them
  - job_name: penstock-partitions
    metrics_path: /metrics/partitions
    scrape_interval: 1m
    static_configs:
      - targets: ["127.0.0.1:9644"]
    metric_relabel_configs: # the others come with the first job
      - source_labels: [__name__]
        regex: penstock_group_.*
        action: keep
