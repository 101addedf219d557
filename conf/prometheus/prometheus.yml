# Scrapes Penstock's metrics.  Replace 127.0.0.1:9644 with your brokers.
#
# If Kafka clients authenticate, Prometheus must too, as a user with DESCRIBE on the cluster.  Add this to both jobs
# (broker/docs/operate/secure-a-broker.md has the commands that create the user):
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

  # group offsets and leaders by partition, which only rules.yml needs
  - job_name: penstock-partitions
    metrics_path: /metrics/partitions
    scrape_interval: 1m
    static_configs:
      - targets: ["127.0.0.1:9644"]
    metric_relabel_configs: # keeps only what rules.yml uses and the first job lacks
      - source_labels: [__name__]
        regex: penstock_group_.*|penstock_partition_(leader|leader_is_preferred|replicas|in_sync_replicas|under_replicated)
        action: keep
