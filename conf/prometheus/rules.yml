# Records Penstock's metrics under kafka_exporter's names, so that its dashboards and alerts work.
groups:
  - name: kafka_exporter
    rules:
      - record: kafka_brokers
        expr: sum without (state) (penstock_brokers{state="online"})
      - record: kafka_topic_partition_leader
        expr: penstock_partition_leader
      - record: kafka_topic_partition_leader_is_preferred
        expr: penstock_partition_leader_is_preferred
      - record: kafka_topic_partition_replicas
        expr: penstock_partition_replicas
      - record: kafka_topic_partition_in_sync_replica
        expr: penstock_partition_in_sync_replicas
      - record: kafka_topic_partition_under_replicated_partition
        expr: penstock_partition_under_replicated
      - record: kafka_topic_partitions
        expr: penstock_topic_partitions
      - record: kafka_topic_partition_current_offset
        expr: penstock_partition_end_offset
      - record: kafka_topic_partition_oldest_offset
        expr: penstock_partition_start_offset
      - record: kafka_consumergroup_members
        expr: label_replace(penstock_group_members, "consumergroup", "$1", "group", "(.*)")
      - record: kafka_consumergroup_current_offset
        expr: label_replace(penstock_group_partition_offset, "consumergroup", "$1", "group", "(.*)")
      - record: kafka_consumergroup_current_offset_sum
        expr: label_replace(sum without (partition) (penstock_group_partition_offset), "consumergroup", "$1", "group", "(.*)")
      - record: kafka_consumergroup_lag
        expr: label_replace(penstock_group_partition_lag_records, "consumergroup", "$1", "group", "(.*)")
      - record: kafka_consumergroup_lag_sum
        expr: label_replace(penstock_group_lag_records, "consumergroup", "$1", "group", "(.*)")
