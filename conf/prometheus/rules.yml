# Records Penstock's metrics under kafka_exporter's names, so that its dashboards and alerts work.
#
# One kafka_exporter reports a whole cluster, with one series for each partition. So each rule has two halves: a single node's series pass
# unchanged, and those of a cluster's nodes are merged into one, whose label `instance` is the cluster's id. It is also one job,
# so the series of JOB-partitions get the label of JOB.
groups:
  - name: kafka_exporter
    rules:
      # This outlasts a node's series from /metrics/partitions, which is scraped less often.
      - record: instance:cluster_id:info
        expr: topk by (instance) (1, group by (instance, cluster_id) (last_over_time(penstock_cluster_info[2m])))
      - record: kafka_broker_info
        expr: >-
          sum without (version) (
            label_replace(penstock_build_info, "address", "$1", "instance", "(.*)") unless on (instance) instance:cluster_id:info
            or label_replace(
              max by (job, namespace, cluster_id, address) (
                label_replace(penstock_build_info, "address", "$1", "instance", "(.*)") * on (instance) group_left (cluster_id) instance:cluster_id:info),
              "instance", "$1", "cluster_id", "(.*)"))
      - record: kafka_brokers
        expr: >-
          sum without (state) (
            penstock_brokers{state="online"} unless on (instance) instance:cluster_id:info
            or label_replace(
              max by (job, namespace, cluster_id) (penstock_brokers{state="online"} * on (instance) group_left (cluster_id) instance:cluster_id:info),
              "instance", "$1", "cluster_id", "(.*)"))
      - record: kafka_topic_partition_leader
        expr: >-
          label_replace(
            penstock_partition_leader unless on (instance) instance:cluster_id:info
            or label_replace(
              max by (job, namespace, cluster_id, topic, partition) (penstock_partition_leader * on (instance) group_left (cluster_id) instance:cluster_id:info),
              "instance", "$1", "cluster_id", "(.*)"),
            "job", "$1", "job", "(.*)-partitions")
      - record: kafka_topic_partition_leader_is_preferred
        expr: >-
          label_replace(
            penstock_partition_leader_is_preferred unless on (instance) instance:cluster_id:info
            or label_replace(
              max by (job, namespace, cluster_id, topic, partition) (penstock_partition_leader_is_preferred * on (instance) group_left (cluster_id) instance:cluster_id:info),
              "instance", "$1", "cluster_id", "(.*)"),
            "job", "$1", "job", "(.*)-partitions")
      - record: kafka_topic_partition_replicas
        expr: >-
          label_replace(
            penstock_partition_replicas unless on (instance) instance:cluster_id:info
            or label_replace(
              max by (job, namespace, cluster_id, topic, partition) (penstock_partition_replicas * on (instance) group_left (cluster_id) instance:cluster_id:info),
              "instance", "$1", "cluster_id", "(.*)"),
            "job", "$1", "job", "(.*)-partitions")
      - record: kafka_topic_partition_in_sync_replica
        expr: >-
          label_replace(
            penstock_partition_in_sync_replicas unless on (instance) instance:cluster_id:info
            or label_replace(
              max by (job, namespace, cluster_id, topic, partition) (penstock_partition_in_sync_replicas * on (instance) group_left (cluster_id) instance:cluster_id:info),
              "instance", "$1", "cluster_id", "(.*)"),
            "job", "$1", "job", "(.*)-partitions")
      - record: kafka_topic_partition_under_replicated_partition
        expr: >-
          label_replace(
            penstock_partition_under_replicated unless on (instance) instance:cluster_id:info
            or label_replace(
              max by (job, namespace, cluster_id, topic, partition) (penstock_partition_under_replicated * on (instance) group_left (cluster_id) instance:cluster_id:info),
              "instance", "$1", "cluster_id", "(.*)"),
            "job", "$1", "job", "(.*)-partitions")
      - record: kafka_topic_partition_current_offset
        expr: >-
          penstock_partition_end_offset unless on (instance) instance:cluster_id:info
          or label_replace(
            max by (job, namespace, cluster_id, topic, partition) (penstock_partition_end_offset * on (instance) group_left (cluster_id) instance:cluster_id:info),
            "instance", "$1", "cluster_id", "(.*)")
      - record: kafka_topic_partition_oldest_offset
        expr: >-
          penstock_partition_start_offset unless on (instance) instance:cluster_id:info
          or label_replace(
            max by (job, namespace, cluster_id, topic, partition) (penstock_partition_start_offset * on (instance) group_left (cluster_id) instance:cluster_id:info),
            "instance", "$1", "cluster_id", "(.*)")
      - record: kafka_topic_partitions
        expr: >-
          penstock_topic_partitions unless on (instance) instance:cluster_id:info
          or count without (partition) (kafka_topic_partition_current_offset and on (cluster_id) instance:cluster_id:info)
      - record: kafka_consumergroup_members
        expr: >-
          label_replace(
            penstock_group_members unless on (instance) instance:cluster_id:info
            or label_replace(
              max by (job, namespace, cluster_id, group) (penstock_group_members * on (instance) group_left (cluster_id) instance:cluster_id:info),
              "instance", "$1", "cluster_id", "(.*)"),
            "consumergroup", "$1", "group", "(.*)")
      - record: kafka_consumergroup_current_offset
        expr: >-
          label_replace(
            label_replace(
              penstock_group_partition_offset unless on (instance) instance:cluster_id:info
              or label_replace(
                max by (job, namespace, cluster_id, group, topic, partition) (penstock_group_partition_offset * on (instance) group_left (cluster_id) instance:cluster_id:info),
                "instance", "$1", "cluster_id", "(.*)"),
              "consumergroup", "$1", "group", "(.*)"),
            "job", "$1", "job", "(.*)-partitions")
      - record: kafka_consumergroup_current_offset_sum
        expr: sum without (partition) (kafka_consumergroup_current_offset{group!=""})
      - record: kafka_consumergroup_lag
        expr: >-
          label_replace(
            label_replace(
              penstock_group_partition_lag_records unless on (instance) instance:cluster_id:info
              or label_replace(
                max by (job, namespace, cluster_id, group, topic, partition) (penstock_group_partition_lag_records * on (instance) group_left (cluster_id) instance:cluster_id:info),
                "instance", "$1", "cluster_id", "(.*)"),
              "consumergroup", "$1", "group", "(.*)"),
            "job", "$1", "job", "(.*)-partitions")
      - record: kafka_consumergroup_lag_sum
        expr: >-
          label_replace(
            penstock_group_lag_records unless on (instance) instance:cluster_id:info
            or label_replace(
              max by (job, namespace, cluster_id, group, topic) (penstock_group_lag_records * on (instance) group_left (cluster_id) instance:cluster_id:info),
              "instance", "$1", "cluster_id", "(.*)"),
            "consumergroup", "$1", "group", "(.*)")
