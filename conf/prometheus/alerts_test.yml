# promtool test rules alerts_test.yml
rule_files: [alerts.yml, rules.yml]
evaluation_interval: 1m

tests:
  - interval: 1m
    input_series:
      - series: 'penstock_group_lag_records{instance="a", group="stuck", topic="t"}'
        values: 5+1x40
      - series: 'penstock_group_lag_records{instance="a", group="slow", topic="t"}'
        values: 5+1x40
      - series: 'penstock_group_lag_records{instance="a", group="left", topic="t"}'
        values: 5+1x40
      - series: 'penstock_group_lag_seconds{instance="a", group="slow", topic="t"}'
        values: 400+30x40
      - series: 'penstock_group_lag_seconds{instance="a", group="left", topic="t"}'
        values: 400+60x40
      - series: 'penstock_group_lag_seconds{instance="a", group="stuck", topic="t"}'
        values: 1+0x40
      - series: 'penstock_group_committed_records_total{instance="a", group="stuck", topic="t"}'
        values: 7+0x40
      - series: 'penstock_group_committed_records_total{instance="a", group="slow", topic="t"}'
        values: 7+9x40
      - series: 'penstock_group_committed_records_total{instance="a", group="left", topic="t"}'
        values: 7+0x40
      - series: 'penstock_group_members{instance="a", group="stuck"}'
        values: 1+0x40
      - series: 'penstock_group_members{instance="a", group="slow"}'
        values: 1+0x40
      - series: 'penstock_group_members{instance="a", group="left"}'
        values: 0+0x40
    promql_expr_test:
      - expr: kafka_consumergroup_lag_sum{consumergroup="slow"}
        eval_time: 30m
        exp_samples:
          - labels: 'kafka_consumergroup_lag_sum{instance="a", group="slow", consumergroup="slow", topic="t"}'
            value: 35
    alert_rule_test:
      - alertname: PenstockGroupStalled
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, group: stuck, topic: t}
            exp_annotations:
              summary: stuck has members but makes no progress in a partition of t
              action: A record may make its consumers fail repeatedly; check their logs.
      - alertname: PenstockGroupStopped
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, group: left, topic: t}
            exp_annotations:
              summary: left has 35 records to read in t, and no members
              action: Start its consumers, or delete the group if it is no longer needed.
      - alertname: PenstockGroupBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, group: slow, topic: t}
            exp_annotations:
              summary: slow is 21m 40s behind in t, and its lag is growing
              action: Its consumers are too slow or too few.

  - interval: 1m
    input_series:
      - series: 'penstock_group_uncommitted_records{instance="a", group="failing", topic="t"}'
        values: 100+1x40
      - series: 'penstock_group_committed_records_total{instance="a", group="failing", topic="t"}'
        values: 0+0x40
      - series: 'penstock_group_members{instance="a", group="failing"}'
        values: 1+0x40
      - series: 'penstock_group_lag_seconds{instance="a", group="partly", topic="t"}'
        values: 0+60x40
      - series: 'penstock_group_committed_records_total{instance="a", group="partly", topic="t"}'
        values: 0+500x40
      - series: 'penstock_group_members{instance="a", group="partly"}'
        values: 1+0x40
      - series: 'penstock_brokers{instance="a", state="online"}'
        values: 3+0x40
    promql_expr_test:
      - expr: kafka_brokers
        eval_time: 30m
        exp_samples:
          - {labels: 'kafka_brokers{instance="a"}', value: 3}
    alert_rule_test:
      - alertname: PenstockGroupStalled
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, group: failing, topic: t}
            exp_annotations:
              summary: failing has members but makes no progress in a partition of t
              action: A record may make its consumers fail repeatedly; check their logs.
          - exp_labels: {severity: page, instance: a, group: partly, topic: t}
            exp_annotations:
              summary: partly has members but makes no progress in a partition of t
              action: A record may make its consumers fail repeatedly; check their logs.

  - interval: 1m
    input_series:
      - series: 'up{job="penstock", instance="a"}'
        values: 1 1 0 0 0
      - series: 'penstock_log_dir_online{instance="a", dir="/one"}'
        values: 1 1 0 0 0
      - series: 'penstock_log_dir_online{instance="a", dir="/two"}'
        values: 1 1 1 1 1
    alert_rule_test:
      - alertname: PenstockDown
        eval_time: 1m
      - alertname: PenstockDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: page, job: penstock, instance: a}
            exp_annotations:
              summary: a does not respond to scrapes
              action: Check the broker's log, and /health/ready, which shows the progress of a recovery.
      - alertname: PenstockLogDirFailed
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, dir: /one}
            exp_annotations:
              summary: /one on a has failed
              action: Its partitions are offline. Repair or replace the disk, then restart the broker.

  - interval: 1m
    input_series:
      - series: 'penstock_request_errors_total{instance="a", api="Produce", error="KAFKA_STORAGE_ERROR", class="broker"}'
        values: 0+2x40
      - series: 'penstock_request_errors_total{instance="a", api="Fetch", error="OFFSET_OUT_OF_RANGE", class="client"}'
        values: 0+50x40
      - series: 'penstock_request_seconds_count{instance="a", api="Produce"}'
        values: 0+100x40
      - series: 'penstock_request_seconds_count{instance="a", api="Fetch"}'
        values: 0+100x40
    alert_rule_test:
      - alertname: PenstockRequestErrors
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, api: Produce}
            exp_annotations:
              summary: 2% of the Produce requests to a fail with broker errors
              action: The error label of penstock_request_errors_total names the error, and the broker's log says why.

  - interval: 1m
    input_series:
      - series: 'penstock_brokers{instance="a", state="fenced"}'
        values: 0 1x20
      - series: 'penstock_brokers{instance="b", state="fenced"}'
        values: 0 1x20
      - series: 'penstock_under_replicated_partitions{instance="a"}'
        values: 0 4x20
      - series: 'penstock_under_replicated_partitions{instance="b"}'
        values: 0x21
    alert_rule_test:
      - alertname: PenstockBrokerMissing
        eval_time: 3m
      - alertname: PenstockBrokerMissing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: 1 brokers of the cluster are down
              action: Start them; `penstock cluster status` lists them. Drain and remove a broker that is gone for good.
      - alertname: PenstockUnderReplicated
        eval_time: 5m
      - alertname: PenstockUnderReplicated
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: 4 partitions that a leads are under-replicated
              action: A follower is down or cannot keep up; its log says why.

  - interval: 1m
    input_series: # one broker's ISR has shrunk once; the other's does so repeatedly
      - series: 'penstock_isr_shrinks_total{instance="once"}'
        values: 0x10 500x50
      - series: 'penstock_isr_expands_total{instance="once"}'
        values: 0x15 500x45
      - series: 'penstock_isr_shrinks_total{instance="again"}'
        values: 0+1x60
      - series: 'penstock_isr_expands_total{instance="again"}'
        values: 0+1x60
      - series: 'penstock_isr_failed_updates_total{instance="again"}'
        values: 0+2x60
    alert_rule_test:
      - alertname: PenstockReplicasComeAndGo
        eval_time: 50m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: again}
            exp_annotations:
              summary: The ISR of partitions that again leads keeps shrinking and expanding
              action: A follower cannot keep up with the writes, or loses its connection. Check its disk, its CPU and its log.
      - alertname: PenstockReplicaChangesRefused
        eval_time: 50m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: again}
            exp_annotations:
              summary: The controller rejects the ISR changes of again
              action: The logs of the active controller and of this broker say why.

  - interval: 1m
    input_series: # an election or a burst of metadata is over soon; a lost quorum and a stuck broker stay
      - series: 'penstock_controller_silence_seconds{instance="election"}'
        values: 0x9 40 0x10
      - series: 'penstock_controller_silence_seconds{instance="lost"}'
        values: 0+60x20
      - series: 'penstock_metadata_lag_records{instance="burst"}'
        values: 0x9 5000 0x10
      - series: 'penstock_metadata_lag_records{instance="stuck"}'
        values: 0+120x20
    alert_rule_test:
      - alertname: PenstockNoController
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, instance: lost}
            exp_annotations:
              summary: lost cannot reach an active controller
              action: No broker can fail over until a majority of the controllers runs and is reachable. The broker's log (metadata.no_controller) says why.
      - alertname: PenstockMetadataStale
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, instance: stuck}
            exp_annotations:
              summary: stuck falls behind the cluster's metadata
              action: The broker acts on old leaders, settings and permissions. Look for a slow disk in its log.

  - interval: 1m
    input_series: # the test's clock starts at 0
      - series: 'penstock_tls_certificate_expiry_timestamp_seconds{instance="soon",listener="SSL"}'
        values: 1000000x70
      - series: 'penstock_tls_certificate_expiry_timestamp_seconds{instance="later",listener="SSL"}'
        values: 2000000x70
      - series: 'penstock_tls_crl_expiry_timestamp_seconds{instance="soon",listener="SSL"}'
        values: 20000x70
      - series: 'penstock_tls_crl_expiry_timestamp_seconds{instance="later",listener="SSL"}'
        values: 80000x70
    alert_rule_test:
      - alertname: PenstockCertificateExpiring
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: soon, listener: SSL}
            exp_annotations:
              summary: The certificate of soon for SSL expires within 14 days
              action: Replace the key store's files. If you have, look for tls.renewal.refused in the broker's log.
      - alertname: PenstockCrlExpiring
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: page, instance: soon, listener: SSL}
            exp_annotations:
              summary: A CRL of soon for SSL expires within 6 hours
              action: Put a new CRL into ssl.crl.location. With an expired CRL the broker refuses every certificate of that CA.

  - interval: 1m
    input_series: # a voter restarts during an update, and later stays down; every node reports it
      - series: 'penstock_controller_voters{instance="a", state="behind"}'
        values: 0x2 1x2 0x4 1x10
      - series: 'penstock_controller_voters{instance="b", state="behind"}'
        values: 0x2 1x2 0x4 1x10
      - series: 'penstock_controller_voters{instance="a", state="current"}'
        values: 3x2 2x2 3x4 2x10
    alert_rule_test:
      - alertname: PenstockControllerBehind
        eval_time: 5m
      - alertname: PenstockControllerBehind
        eval_time: 10m
      - alertname: PenstockControllerBehind
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: 1 voters of the controller quorum are down or behind
              action: The cluster tolerates fewer failures. Start the node, or remove its voter if it is gone for good. `penstock cluster status` names it.

  - interval: 1m
    input_series: # queues: only a lasting condition counts
      - series: 'penstock_delivery_blocked{topic="t"}'
        values: 1x10
      - series: 'penstock_delivery_blocked{topic="brief"}'
        values: 0x9 1
      - series: 'penstock_delivery_overdue_seconds{topic="t"}'
        values: 90x10
      - series: 'penstock_delivery_overdue_seconds{topic="brief"}'
        values: 0x9 90
      - series: 'penstock_share_dead_letters_failing_partitions{group="g"}'
        values: 1x10
      - series: 'penstock_share_dead_letters_failing_partitions{group="brief"}'
        values: 0x9 1
      - series: 'penstock_share_window_blocked_seconds{group="g"}'
        values: 700x10
      - series: 'penstock_share_window_blocked_seconds{group="brief"}'
        values: 0x9 700
      - series: 'penstock_share_records_total{outcome="removed"}'
        values: 0x8 5 5
      - series: 'penstock_share_records_total{outcome="expired"}'
        values: 7x10
      - series: 'penstock_share_records_total{outcome="accepted"}'
        values: 0+9x10
      - series: 'penstock_group_missed_records{group="g",topic="t"}'
        values: 990x10
      - series: 'penstock_group_missed_records{group="penstock-redrive:mail.dead:mail",topic="mail.dead"}'
        values: 5x10
      - series: 'penstock_share_removed_offsets{group="g"}'
        values: 5x10
      - series: 'penstock_share_removed_offsets{group="brief"}'
        values: 0x9 5
    alert_rule_test:
      - alertname: PenstockDeliveryBlocked
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, topic: t}
            exp_annotations:
              summary: Records of t cannot move to their target topic
              action: The broker's log (relay.blocked) says why.
      - alertname: PenstockDeliveryLate
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, topic: t}
            exp_annotations:
              summary: Delayed records of t are overdue
              action: More records are due than the broker can deliver, or their target is slow.
      - alertname: PenstockDeadLettersFailing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, group: g}
            exp_annotations:
              summary: The dead letters of g cannot be written
              action: Check that the group's dead letter topic exists and accepts records. The broker's log says more.
      - alertname: PenstockShareGroupBlocked
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, group: g}
            exp_annotations:
              summary: Waiting records block a partition of g
              action: The broker's log (coordinator.share.blocked) names the cause and the remedy.
      - alertname: PenstockShareRecordsLost
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, outcome: removed}
            exp_annotations:
              summary: A share group has lost unfinished records (removed)
              action: The broker's log (coordinator.share.lost) names the group. Add workers, or raise the retention or the TTL.
      - alertname: PenstockGroupMissedRecords
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, topic: t}
            exp_annotations:
              summary: Up to 990 records of t were deleted before g read them
              action: Raise the topic's retention. Stop the group's members, and run penstock groups reset-offsets GROUP --all-topics --shift-by 0 --execute.
      - alertname: PenstockShareGroupOvertaken
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, group: g}
            exp_annotations:
              summary: Retention is removing unfinished records of g
              action: Start the group's workers and raise the topic's retention, or delete the group if it is no longer needed.

  - interval: 1m
    input_series:
      - series: 'penstock_share_dropped_records_total{group="rising"}'
        values: 0x55 1x4
      - series: 'penstock_share_dropped_records_total{group="new"}'
        values: _x55 3x5
      - series: 'penstock_share_dropped_records_total{group="earlier"}'
        values: 0 3x59
      - series: 'penstock_share_dropped_records_total{group="fine"}'
        values: _x55 0x5
      - series: 'penstock_queue_jobs{queue="failing", state="dead", instance="a"}'
        values: 2x55 3x4
      - series: 'penstock_queue_jobs{queue="steady", state="dead", instance="a"}'
        values: 9x60
      - series: 'penstock_queue_jobs{queue="redriven", state="dead", instance="a"}'
        values: 0x40 9x9 0x9
      - series: 'penstock_queue_jobs{queue="moved", state="dead", instance="a"}'
        values: 2x50 stale
      - series: 'penstock_queue_jobs{queue="moved", state="dead", instance="b"}'
        values: _x51 3x9
      - series: 'penstock_queue_oldest_job_age_seconds{queue="stuck", instance="a"}'
        values: 4000x60
      - series: 'penstock_queue_jobs{queue="stuck", state="ready", instance="a"}'
        values: 1x60
      - series: 'penstock_queue_oldest_job_age_seconds{queue="retrying", instance="a"}'
        values: 4000x60
      - series: 'penstock_queue_jobs{queue="retrying", state="ready", instance="a"}'
        values: 0x59 1
      - series: 'penstock_queue_oldest_job_age_seconds{queue="busy", instance="a"}'
        values: 30x60
      - series: 'penstock_queue_jobs{queue="busy", state="ready", instance="a"}'
        values: 0+9x60
    alert_rule_test:
      - alertname: PenstockJobsDropped
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: ticket, group: rising}
            exp_annotations:
              summary: rising has given up jobs without a dead letter
              action: The broker's log (coordinator.share.lost) says why. Give the group a dead letter queue, or use `penstock queues create`.
          - exp_labels: {severity: ticket, group: new}
            exp_annotations:
              summary: new has given up jobs without a dead letter
              action: The broker's log (coordinator.share.lost) says why. Give the group a dead letter queue, or use `penstock queues create`.
      - alertname: PenstockDeadLettersGrowing
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: ticket, queue: failing}
            exp_annotations:
              summary: The queue failing has new dead letters
              action: Read their reasons on the console's Queues page, fix the cause, and redrive them.
          - exp_labels: {severity: ticket, queue: moved}
            exp_annotations:
              summary: The queue moved has new dead letters
              action: Read their reasons on the console's Queues page, fix the cause, and redrive them.
      - alertname: PenstockDeadLettersWaiting
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: ticket, queue: failing}
            exp_annotations:
              summary: The queue failing has dead letters that nobody has dealt with
              action: Redrive or discard them. If the queue has a dead retention, do so before it deletes them.
          - exp_labels: {severity: ticket, queue: steady}
            exp_annotations:
              summary: The queue steady has dead letters that nobody has dealt with
              action: Redrive or discard them. If the queue has a dead retention, do so before it deletes them.
          - exp_labels: {severity: ticket, queue: moved}
            exp_annotations:
              summary: The queue moved has dead letters that nobody has dealt with
              action: Redrive or discard them. If the queue has a dead retention, do so before it deletes them.
      - alertname: PenstockJobsWaiting
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: ticket, queue: stuck}
            exp_annotations:
              summary: The queue stuck has a backlog, and a job that is over an hour old
              action: Check that its workers run, and add more if they cannot keep up.

  - interval: 1m
    input_series:
      - series: 'penstock_log_dir_stalled{instance="a", dir="/d"}'
        values: 1+0x10
      - series: 'penstock_log_dir_stalled{instance="a", dir="/good"}'
        values: 0+0x10
      - series: 'penstock_log_dir_full{instance="a", dir="/d"}'
        values: 1+0x10
      - series: 'penstock_log_dir_full{instance="a", dir="/good"}'
        values: 0+0x10
      - {series: 'penstock_log_dir_losses{instance="a", dir="/d"}', values: 1x10}
      - {series: 'penstock_log_dir_losses{instance="a", dir="/good"}', values: 0x10}
      - {series: 'penstock_health_problems{instance="a", check="acls_unenforced"}', values: 1x10}
      - {series: 'penstock_health_problems{instance="a", check="removal_failed"}', values: 1x10}
      - {series: 'penstock_health_problems{instance="a", check="queue_blocked"}', values: 1x10}
      - {series: 'penstock_health_problems{instance="a", check="default_missing"}', values: 1x10}
      - series: 'penstock_log_dir_set_aside_bytes{instance="a", dir="/d"}'
        values: 1+0x10
      - series: 'penstock_log_dir_set_aside_bytes{instance="a", dir="/good"}'
        values: 0+0x10
      - series: 'penstock_damaged_replicas{instance="a"}'
        values: 2+0x10
      - series: 'penstock_health_problems{instance="b", check="damaged"}'
        values: 2+0x10
      - series: 'penstock_health_problems{instance="a", check="hanging_transaction"}'
        values: 2+0x10
      - series: 'penstock_health_problems{instance="a", check="no_inodes"}'
        values: 1+0x10
      - series: 'penstock_health_problems{instance="a", check="broker_silent"}'
        values: 2+0x10
      - {series: 'penstock_log_dir_free_inodes{instance="a", dir="/d"}', values: 50x10}
      - {series: 'penstock_log_dir_total_inodes{instance="a", dir="/d"}', values: 1000x10}
      - {series: 'penstock_log_dir_free_inodes{instance="b", dir="/d"}', values: 150x10}
      - {series: 'penstock_log_dir_total_inodes{instance="b", dir="/d"}', values: 1000x10}
    alert_rule_test:
      - alertname: PenstockInodesLow
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, dir: /d}
            exp_annotations:
              summary: /d on a has 5% of its inodes left
              action: Shorten retention.ms, raise segment.bytes and segment.ms, or remove other programs' files.
      - alertname: PenstockLogDirStalled
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, dir: /d}
            exp_annotations:
              summary: The disk of /d on a does not respond
              action: Check the disk, or thaw its file system. The broker then goes on without a restart.
      - alertname: PenstockDiskFull
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, dir: /d}
            exp_annotations:
              summary: /d on a is full, and takes no new records
              action: Shorten retention.ms, or delete topics. Writes resume without a restart.
      - alertname: PenstockRecordsLost
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, dir: /d}
            exp_annotations:
              summary: Partitions in /d on a have lost records
              action: Run `penstock cluster losses`, which lists the offsets and names the command that ends this alert.
      - alertname: PenstockAclsNotEnforced
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, check: acls_unenforced}
            exp_annotations:
              summary: a reports stored ACLs that no authorizer enforces
              action: Every client may do everything. Set authorizer.class.name and super.users, and restart the broker.
      - alertname: PenstockRetentionMissing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, check: default_missing}
            exp_annotations:
              summary: a keeps old data, because a retention setting has gone missing
              action: Run `penstock cluster status`. Set the option that it names, or confirm the built-in default.
      - alertname: PenstockQueueHeldUp
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, check: queue_blocked}
            exp_annotations:
              summary: a reports a queue that is incomplete, blocked or at its limit
              action: Run `penstock cluster status`, which names the queue and the remedy.
      - alertname: PenstockFilesNotRemoved
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, check: removal_failed}
            exp_annotations:
              summary: a reports deleted files that cannot be removed
              action: Run `penstock cluster status`, which names a file and the error.
      - alertname: PenstockRecordsSetAside
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, dir: /d}
            exp_annotations:
              summary: A replica in /d on a had to give up committed records
              action: Read each folder DIR/*.aside-committed-* with `penstock dump --export`, then remove it.
      - alertname: PenstockDamagedRecords
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: 2 partitions on a have records that cannot be read
              action: log.damaged in the broker's log names the file. The broker repairs it from another replica or its bucket. Otherwise stop the broker, and run `penstock recover`.
      - alertname: PenstockTransactionForgotten
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, check: hanging_transaction}
            exp_annotations:
              summary: 2 partitions have a transaction that no coordinator ends
              action: Bring back offline partitions. If it stays, run `penstock transactions hanging --older-than 0s --execute`.
      - alertname: PenstockNodeNeedsAttention
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: page, instance: a, check: no_inodes}
            exp_annotations:
              summary: a reports no_inodes
              action: Run `penstock cluster status`, which names the node and the remedy.
      - alertname: PenstockBrokerSilent
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a, check: broker_silent}
            exp_annotations:
              summary: 2 brokers are not fenced, but do not respond to a
              action: Check the network between the brokers. Partitions that a silent broker leads may be unavailable.

  # Pods in a job that also scrapes other programs. p-0 comes back broken at another address, and p-1 disappears.
  - interval: 1m
    input_series:
      - {series: 'penstock_build_info{job="pods", instance="a", namespace="n", pod="p-0"}', values: 1x3 stale}
      - {series: 'penstock_build_info{job="pods", instance="b", namespace="n", pod="p-1"}', values: 1x3 stale}
      - {series: 'up{job="pods", instance="c", namespace="n", pod="p-0"}', values: _x4 0x20}
      - {series: 'up{job="pods", instance="b", namespace="n", pod="p-1"}', values: 1x3 stale}
      - {series: 'up{job="pods", instance="a", namespace="n", pod="web"}', values: _x4 0x20}
      - {series: 'penstock_build_info{job="pods", instance="d"}', values: 1x20}
      - {series: 'process_start_time_seconds{job="pods", instance="d"}', values: 1+1x20}
      - {series: 'process_start_time_seconds{job="pods", instance="web"}', values: 1+1x20}
      - {series: 'process_open_fds{job="pods", instance="d"}', values: 9x20}
      - {series: 'process_max_fds{job="pods", instance="d"}', values: 10x20}
    promql_expr_test:
      - expr: count by (alertname, instance, pod) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="PenstockDown", instance="c", pod="p-0"}', value: 1}
          - {labels: '{alertname="PenstockPodMissing", pod="p-1"}', value: 1}
          - {labels: '{alertname="PenstockRestarts", instance="d"}', value: 1}
          - {labels: '{alertname="PenstockFilesNearLimit", instance="d"}', value: 1}

  # Two clusters and a single node in one Prometheus.
  - interval: 1m
    input_series:
      - {series: 'penstock_cluster_info{instance="a", cluster_id="shop"}', values: 1x5}
      - {series: 'penstock_cluster_info{instance="b", cluster_id="shop"}', values: 1x5}
      - {series: 'penstock_cluster_info{instance="c", cluster_id="logs"}', values: 1x5}
      - {series: 'penstock_leaderless_partitions{instance="a"}', values: 2x5}
      - {series: 'penstock_leaderless_partitions{instance="b"}', values: 2x5}
      - {series: 'penstock_leaderless_partitions{instance="c"}', values: 0x5}
      - {series: 'penstock_partition_end_offset{instance="a", topic="t", partition="0"}', values: 9x5}
      - {series: 'penstock_partition_end_offset{instance="b", topic="t", partition="0"}', values: 8x5}
      - {series: 'penstock_partition_end_offset{instance="c", topic="t", partition="0"}', values: 5x5}
      - {series: 'penstock_partition_end_offset{instance="single", topic="t", partition="0"}', values: 3x5}
    promql_expr_test:
      - expr: count by (alertname, cluster_id) (ALERTS)
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="PenstockNoLeader", cluster_id="shop"}', value: 1}
      - expr: sum by (instance) (kafka_topic_partition_current_offset)
        eval_time: 4m
        exp_samples:
          - {labels: '{instance="shop"}', value: 9}
          - {labels: '{instance="logs"}', value: 5}
          - {labels: '{instance="single"}', value: 3}

  # kafka_exporter's names have one job, as they do with that exporter.
  - interval: 1m
    input_series:
      - {series: 'penstock_cluster_info{job="kafka", instance="a", cluster_id="shop"}', values: 1x5}
      - {series: 'penstock_cluster_info{job="kafka", instance="b", cluster_id="shop"}', values: 1x5}
      - {series: 'penstock_build_info{job="kafka", instance="single", version="1"}', values: 1x5}
      - {series: 'penstock_group_members{job="kafka", instance="single", group="g"}', values: 1x5}
      - {series: 'penstock_partition_end_offset{job="kafka", instance="single", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_group_partition_offset{job="kafka-partitions", instance="single", group="g", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_group_partition_lag_records{job="kafka-partitions", instance="single", group="g", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_partition_leader{job="kafka-partitions", instance="single", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_partition_leader_is_preferred{job="kafka-partitions", instance="single", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_partition_replicas{job="kafka-partitions", instance="single", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_partition_in_sync_replicas{job="kafka-partitions", instance="single", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_partition_under_replicated{job="kafka-partitions", instance="single", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_build_info{job="kafka", instance="a", version="1"}', values: 1x5}
      - {series: 'penstock_group_members{job="kafka", instance="a", group="g"}', values: 1x5}
      - {series: 'penstock_partition_end_offset{job="kafka", instance="a", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_group_partition_offset{job="kafka-partitions", instance="a", group="g", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_group_partition_lag_records{job="kafka-partitions", instance="a", group="g", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_partition_leader{job="kafka-partitions", instance="a", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_partition_leader_is_preferred{job="kafka-partitions", instance="a", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_partition_replicas{job="kafka-partitions", instance="a", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_partition_in_sync_replicas{job="kafka-partitions", instance="a", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_partition_under_replicated{job="kafka-partitions", instance="a", topic="t", partition="0"}', values: 1x5}
      - {series: 'penstock_build_info{job="kafka", instance="b", version="1"}', values: 1x5}
    promql_expr_test:
      - expr: group by (job) ({__name__=~"kafka_.*"})
        eval_time: 4m
        exp_samples:
          - {labels: '{job="kafka"}', value: 1}
      - expr: count by (instance) (kafka_consumergroup_lag and on (job, instance, consumergroup) kafka_consumergroup_members)
        eval_time: 4m
        exp_samples:
          - {labels: '{instance="shop"}', value: 1}
          - {labels: '{instance="single"}', value: 1}
      - expr: kafka_broker_info
        eval_time: 4m
        exp_samples:
          - {labels: 'kafka_broker_info{job="kafka", instance="single", address="single"}', value: 1}
          - {labels: 'kafka_broker_info{job="kafka", instance="shop", cluster_id="shop", address="a"}', value: 1}
          - {labels: 'kafka_broker_info{job="kafka", instance="shop", cluster_id="shop", address="b"}', value: 1}

  # The object store. A short outage raises no alert.
  - interval: 1m
    input_series:
      - {series: 'penstock_store_problem{instance="a", check="remote_missing"}', values: 1x20}
      - {series: 'penstock_store_problem{instance="a", check="bucket_taken"}', values: 1x20}
      - {series: 'penstock_store_problem{instance="a", check="store_failing"}', values: 1x20}
      - {series: 'penstock_store_problem{instance="a", check="upload_behind"}', values: 1x20}
      - {series: 'penstock_store_problem{instance="a", check="backup_behind"}', values: 1x20}
      - {series: 'penstock_store_problem{instance="a", check="stray_objects"}', values: 1x20}
      - {series: 'penstock_store_problem{instance="b", check="store_failing"}', values: 0x17 1x3}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="PenstockRemoteRecordsMissing", instance="a"}', value: 1}
          - {labels: '{alertname="PenstockBucketTaken", instance="a"}', value: 1}
          - {labels: '{alertname="PenstockStoreFailing", instance="a"}', value: 1}
          - {labels: '{alertname="PenstockUploadBehind", instance="a"}', value: 1}
          - {labels: '{alertname="PenstockBackupBehind", instance="a"}', value: 1}
          - {labels: '{alertname="PenstockStrayObjects", instance="a"}', value: 1}
  - name: a mirror that has stopped, waits or lags, but not for a moment
    interval: 1m
    input_series:
      - {series: 'penstock_mirror_stopped_partitions{instance="a", topic="t"}', values: 0x9 1}
      - {series: 'penstock_mirror_source_up{instance="b"}', values: 0x10}
      - {series: 'penstock_mirror_waiting_partitions{instance="b", topic="t"}', values: 2x10}
      - {series: 'penstock_mirror_source_up{instance="c"}', values: 1x10}
      - {series: 'penstock_mirror_waiting_partitions{instance="c", topic="t"}', values: 1x10}
      - {series: 'penstock_mirror_lag_seconds{instance="d", topic="t"}', values: 61x10}
      - {series: 'penstock_health_problems{instance="e", check="mirror_incomplete"}', values: 1x10}
      - {series: 'penstock_mirror_source_up{instance="moved"}', values: 0x10}
      - {series: 'penstock_health_problems{instance="moved", check="mirror_waiting"}', values: 0x10}
      - {series: 'penstock_mirror_source_up{instance="f"}', values: 1x8 0 0}
      - {series: 'penstock_mirror_lag_seconds{instance="f", topic="t"}', values: 1x8 90 90}
      - {series: 'penstock_mirror_stopped_partitions{instance="f", topic="t"}', values: 0x10}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="PenstockMirrorStopped", instance="a"}', value: 1}
          - {labels: '{alertname="PenstockMirrorWaiting", instance="b"}', value: 1}
          - {labels: '{alertname="PenstockMirrorWaiting", instance="c"}', value: 1}
          - {labels: '{alertname="PenstockMirrorBehind", instance="d"}', value: 1}
          - {labels: '{alertname="PenstockMirrorIncomplete", instance="e"}', value: 1}
  - name: the schema registry and the applied file
    interval: 1m
    input_series:
      - {series: 'penstock_health_problems{instance="a", check="registry_broken"}', values: 1x20}
      - {series: 'penstock_health_problems{instance="a", check="apply_failed"}', values: 1x20}
      - {series: 'penstock_registry_failures_total{instance="b"}', values: 0+1x20}
      - {series: 'penstock_registry_failures_total{instance="c"}', values: 0x14 9x5}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="PenstockRegistryBroken", instance="a"}', value: 1}
          - {labels: '{alertname="PenstockRegistryBroken", instance="b"}', value: 1}
          - {labels: '{alertname="PenstockFileNotApplied", instance="a"}', value: 1}
  - name: a disk that its limit will hold, one that other files fill, and one without a limit
    interval: 1m
    input_series:
      - {series: 'penstock_log_dir_total_bytes{instance="held"}', values: 10000x60}
      - {series: 'penstock_log_dir_free_bytes{instance="held"}', values: 2000-5x60}
      - {series: 'penstock_log_dir_limit_bytes{instance="held"}', values: 8000x60}
      - {series: 'penstock_log_dir_limit_used_bytes{instance="held"}', values: 7600+5x60}
      - {series: 'penstock_log_dir_total_bytes{instance="other"}', values: 10000x60}
      - {series: 'penstock_log_dir_free_bytes{instance="other"}', values: 2000-5x60}
      - {series: 'penstock_log_dir_limit_bytes{instance="other"}', values: 8000x60}
      - {series: 'penstock_log_dir_limit_used_bytes{instance="other"}', values: 7900x60}
      - {series: 'penstock_log_dir_total_bytes{instance="none"}', values: 10000x60}
      - {series: 'penstock_log_dir_free_bytes{instance="none"}', values: 2000-5x60}
      - {series: 'penstock_health_problems{instance="kept", check="disk_limit_exceeded"}', values: 1x60}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="PenstockDiskFullSoon", instance="other"}', value: 1}
          - {labels: '{alertname="PenstockDiskFullSoon", instance="none"}', value: 1}
          - {labels: '{alertname="PenstockDiskLimitExceeded", instance="kept"}', value: 1}
  - name: a queue that is paused or waits for a retry is not stalled
    interval: 1m
    input_series:
      - {series: 'penstock_group_lag_records{instance="a", group="paused", topic="paused"}', values: 3x30}
      - {series: 'penstock_group_committed_records_total{instance="a", group="paused", topic="paused"}', values: 7x30}
      - {series: 'penstock_group_members{instance="a", group="paused"}', values: 1x30}
      - {series: 'penstock_queue_paused{instance="b", queue="paused"}', values: 1x30}
      - {series: 'penstock_queue_jobs{instance="b", queue="paused", state="ready"}', values: 3x30}
      - {series: 'penstock_group_lag_records{instance="a", group="retrying", topic="retrying"}', values: 3x30}
      - {series: 'penstock_group_committed_records_total{instance="a", group="retrying", topic="retrying"}', values: 7x30}
      - {series: 'penstock_group_members{instance="a", group="retrying"}', values: 1x30}
      - {series: 'penstock_queue_paused{instance="b", queue="retrying"}', values: 0x30}
      - {series: 'penstock_queue_jobs{instance="b", queue="retrying", state="ready"}', values: 0x30}
      - {series: 'penstock_group_lag_records{instance="a", group="stuck", topic="stuck"}', values: 3x30}
      - {series: 'penstock_group_committed_records_total{instance="a", group="stuck", topic="stuck"}', values: 7x30}
      - {series: 'penstock_group_members{instance="a", group="stuck"}', values: 1x30}
      - {series: 'penstock_queue_paused{instance="b", queue="stuck"}', values: 0x30}
      - {series: 'penstock_queue_jobs{instance="b", queue="stuck", state="ready"}', values: 3x30}
    promql_expr_test:
      - expr: count by (group) (ALERTS{alertname="PenstockGroupStalled", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{group="stuck"}', value: 1}
  - name: a streams group that lacks topics for longer than their creation takes
    interval: 1m
    input_series:
      - {series: 'penstock_streams_topics_ready{instance="a", group="stuck"}', values: 0x10}
      - {series: 'penstock_streams_topics_ready{instance="a", group="new"}', values: 1x8 0 0}
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="PenstockStreamsGroupNotReady", group="stuck"}', value: 1}
