# severity "page" needs attention now; severity "ticket" needs it today.
#
# The rules work under any job name. penstock_build_info tells brokers from other targets, and penstock_cluster_info tells clusters apart.
groups:
  - name: penstock
    rules:
      # A target is a broker if its job says so, or if it was one within a day. A pod may come back with another address.
      - alert: PenstockDown
        expr: >-
          up{job="penstock"} == 0
          or up{pod=""} == 0 and on (job, instance) last_over_time(penstock_build_info[1d])
          or up{pod!=""} == 0 and on (job, namespace, pod) last_over_time(penstock_build_info[1d])
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not respond to scrapes"
          action: Check the broker's log, and /health/ready, which shows the progress of a recovery.
      - alert: PenstockPodMissing
        expr: group by (job, namespace, pod) (last_over_time(penstock_build_info{pod!=""}[1h])) unless on (job, namespace, pod) up
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The pod {{ $labels.namespace }}/{{ $labels.pod }} is no longer among the scrape targets"
          action: Check whether the pod is pending or was deleted. This alert ends an hour after the last scrape.
      - alert: PenstockRestarts
        expr: changes(process_start_time_seconds[15m]) > 2 and on (job, instance) last_over_time(penstock_build_info[15m])
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in 15 minutes"
          action: The last log lines before each start say why the broker stopped. Check the kernel's log for out-of-memory kills.

      - alert: PenstockLogDirFailed
        expr: penstock_log_dir_online == 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has failed"
          action: Its partitions are offline. Repair or replace the disk, then restart the broker.
      - alert: PenstockLogDirStalled
        expr: penstock_log_dir_stalled == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The disk of {{ $labels.dir }} on {{ $labels.instance }} does not respond"
          action: Check the disk, or thaw its file system. The broker then goes on without a restart.
      - alert: PenstockDiskFull
        expr: penstock_log_dir_full == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is full, and takes no new records"
          action: Shorten retention.ms, or delete topics. Writes resume without a restart.
      - alert: PenstockRecordsLost
        expr: penstock_log_dir_losses > 0
        labels: {severity: page}
        annotations:
          summary: "Partitions in {{ $labels.dir }} on {{ $labels.instance }} have lost records"
          action: Run `penstock cluster losses`, which lists the offsets and names the command that ends this alert.
      - alert: PenstockRecordsSetAside
        expr: penstock_log_dir_set_aside_bytes > 0
        labels: {severity: page}
        annotations:
          summary: "A replica in {{ $labels.dir }} on {{ $labels.instance }} had to give up committed records"
          action: Read each folder DIR/*.aside-committed-* with `penstock dump --export`, then remove it.
      - alert: PenstockNodeNeedsAttention
        expr: penstock_health_problems{check=~"no_inodes|acls_suspended|metadata_unprotected|partition_lost"} > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.check }}"
          action: Run `penstock cluster status`, which names the node and the remedy.
      - alert: PenstockAclsNotEnforced
        expr: penstock_health_problems{check="acls_unenforced"} > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports stored ACLs that no authorizer enforces"
          action: Every client may do everything. Set authorizer.class.name and super.users, and restart the broker.
      - alert: PenstockRetentionMissing
        expr: penstock_health_problems{check="default_missing"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} keeps old data, because a retention setting has gone missing"
          action: Run `penstock cluster status`. Set the option that it names, or confirm the built-in default.
      - alert: PenstockFilesNotRemoved
        expr: penstock_health_problems{check="removal_failed"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports deleted files that cannot be removed"
          action: Run `penstock cluster status`, which names a file and the error.
      - alert: PenstockQueueHeldUp
        expr: penstock_health_problems{check=~"queue_incomplete|queue_blocked|queue_at_limit"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports a queue that is incomplete, blocked or at its limit"
          action: Run `penstock cluster status`, which names the queue and the remedy.
      - alert: PenstockRegistryBroken
        expr: penstock_health_problems{check="registry_broken"} > 0 or rate(penstock_registry_failures_total[3m]) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The schema registry on {{ $labels.instance }} fails requests or has lost schemas"
          action: Run `penstock cluster status`, which names the cause. Do not delete the topic _schemas.
      - alert: PenstockFileNotApplied
        expr: penstock_health_problems{check="apply_failed"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not applied all of penstock.apply.file"
          action: Correct what apply.failed in the broker's log names, and run `penstock apply FILE --execute`.
      - alert: PenstockDamagedRecords
        expr: penstock_damaged_replicas > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} have records that cannot be read"
          action: log.damaged in the broker's log names the file. The broker repairs it from another replica or its bucket. Otherwise stop the broker, and run `penstock recover`.
      - alert: PenstockRemoteRecordsMissing
        expr: penstock_store_problem{check="remote_missing"} == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not find tiered records, so consumers cannot read them"
          action: Check penstock.tier.url and the bucket's lifecycle rules. `penstock bucket verify` names the missing offsets.
      - alert: PenstockBucketTaken
        expr: penstock_store_problem{check="bucket_taken"} == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} shares its bucket with a clone, an old copy or a restored broker"
          action: Stop the broker that you do not need, and run `penstock bucket forget` for its head. `penstock bucket describe` lists the heads.
      - alert: PenstockStoreFailing
        expr: penstock_store_problem{check="store_failing"} == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} gets errors from the object store"
          action: Run `penstock cluster status`, which shows the store's error and what to do. Segments stay on the disk meanwhile.
      - alert: PenstockUploadBehind
        expr: penstock_store_problem{check="upload_behind"} == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is behind with its uploads"
          action: Check the store's speed, remote.log.manager.copy.max.bytes.per.second and open transactions. `penstock du` names the topics.
      - alert: PenstockBackupBehind
        expr: penstock_store_problem{check="backup_behind"} == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The backup of {{ $labels.instance }} is behind, so a restore would lose more than planned"
          action: Run `penstock cluster status`, which shows the age and the last error.
      - alert: PenstockStrayObjects
        expr: penstock_store_problem{check="stray_objects"} == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "The bucket holds records that a partition of {{ $labels.instance }} no longer has"
          action: Find the kept round with `penstock bucket describe`, save what you need, then run `penstock bucket forget`.
      - alert: PenstockDiskFullSoon
        expr: >-
          predict_linear(penstock_log_dir_free_bytes[6h], 86400) < 0
          and penstock_log_dir_free_bytes / penstock_log_dir_total_bytes < 0.25
          unless (penstock_log_dir_limit_used_bytes <= 1.1 * penstock_log_dir_limit_bytes
          and predict_linear((penstock_log_dir_free_bytes + penstock_log_dir_limit_used_bytes)[6h:1m], 86400) > penstock_log_dir_limit_bytes)
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} will be full within a day"
          action: Shorten retention.ms of the largest topics, set penstock.log.dir.retention.bytes, or add a disk to log.dirs.
      - alert: PenstockDiskLimitExceeded
        expr: penstock_health_problems{check="disk_limit_exceeded"} > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports more records to keep than the disk limit allows"
          action: Run `penstock cluster status`, which names the topic. Shrink that topic, or raise the limit.
      - alert: PenstockDiskNearlyFull
        expr: penstock_log_dir_free_bytes / penstock_log_dir_total_bytes < 0.1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
          action: Producers are refused before the disk is full. Shorten retention.ms, or delete topics.
      - alert: PenstockInodesLow
        expr: penstock_log_dir_free_inodes / penstock_log_dir_total_inodes < 0.1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its inodes left"
          action: Shorten retention.ms, raise segment.bytes and segment.ms, or remove other programs' files.

      - alert: PenstockSlowFlush
        expr: histogram_quantile(0.99, sum by (instance, dir, le) (rate(penstock_log_flush_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Syncing {{ $labels.dir }} on {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          action: The disk is busy or failing. Check for other processes that write to it.
      - alert: PenstockSlowProduce
        expr: >-
          histogram_quantile(0.99, sum by (instance, le) (rate(penstock_request_seconds_bucket{api="Produce"}[5m]))) > 0.5
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Producers wait {{ $value | humanizeDuration }} for {{ $labels.instance }}"
          action: Compare with the flush latency and the event loop utilization.
      - alert: PenstockRequestErrors
        expr: >-
          sum by (instance, api) (rate(penstock_request_errors_total{class="broker"}[5m]))
          / sum by (instance, api) (rate(penstock_request_seconds_count[5m])) > 0.01
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the {{ $labels.api }} requests to {{ $labels.instance }} fail with broker errors"
          action: The error label of penstock_request_errors_total names the error, and the broker's log says why.
      - alert: PenstockLoopBusy
        expr: rate(penstock_loop_busy_seconds_total[5m]) > 0.9
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Event loop {{ $labels.loop }} of {{ $labels.instance }} is saturated"
          action: Raise num.network.threads if there are idle CPUs.
      - alert: PenstockFilesNearLimit
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) penstock_build_info
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptor limit"
          action: Raise LimitNOFILE of the service.

      - alert: PenstockCompactionFailed
        expr: penstock_compaction_failed_partitions > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} cannot be compacted and keep growing"
          action: Run `penstock cluster status`, which names a partition and the reason.

      - alert: PenstockCompactionBehind
        expr: penstock_compaction_oldest_dirty_seconds > 21600
        labels: {severity: ticket}
        annotations:
          summary: "A partition on {{ $labels.instance }} has waited {{ $value | humanizeDuration }} for its compaction"
          action: Raise log.cleaner.threads or log.cleaner.io.max.bytes.per.second.

      - alert: PenstockTransactionForgotten
        expr: penstock_health_problems{check="hanging_transaction"} > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} partitions have a transaction that no coordinator ends"
          action: Bring back offline partitions. If it stays, run `penstock transactions hanging --older-than 0s --execute`.
      - alert: PenstockTransactionHangs
        expr: penstock_transaction_oldest_open_seconds > 1800
        labels: {severity: ticket}
        annotations:
          summary: "A transaction on {{ $labels.instance }} has been open for {{ $value | humanizeDuration }}"
          action: Consumers with isolation.level=read_committed are blocked until it ends. Find it with penstock transactions list.

      - alert: PenstockGroupBehind
        expr: >-
          penstock_group_lag_seconds > 300
          and deriv(penstock_group_lag_seconds[15m]) > 0
          and on (instance, group) penstock_group_members > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}, and its lag is growing"
          action: Its consumers are too slow or too few.
      # No commit in the topic while records wait or arrive, or one partition whose oldest unread record stays the same.
      # A queue that is paused, or whose jobs all wait for a retry, is not stalled.
      - alert: PenstockGroupStalled
        expr: >-
          (
            (penstock_group_lag_records > 0 or delta(penstock_group_uncommitted_records[15m]) > 0)
            and rate(penstock_group_committed_records_total[15m]) == 0
            or penstock_group_lag_seconds > 900 and deriv(penstock_group_lag_seconds[15m]) > 0.99
          )
          and on (instance, group) penstock_group_members > 0
          unless on (job, group) label_replace(
            penstock_queue_paused == 1 or sum without (state) (penstock_queue_jobs{state=~"ready|running"}) == 0, "group", "$1", "queue", "(.*)")
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }} has members but makes no progress in a partition of {{ $labels.topic }}"
          action: A record may make its consumers fail repeatedly; check their logs.
      - alert: PenstockGroupNoCommits
        expr: penstock_group_uncommitted_records > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} has committed nothing in assigned partitions of {{ $labels.topic }} that hold {{ $value }} records"
          action: Its consumers may fail on their first record. Silence this if they start at the end, or store their offsets elsewhere.
      - alert: PenstockStreamsGroupNotReady
        expr: penstock_streams_topics_ready == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} gets no tasks, because topics are missing or have the wrong number of partitions"
          action: The application's log names the topics, and says why the broker could not create them.
      - alert: PenstockGroupStopped
        expr: >-
          penstock_group_lag_records > 0
          and on (instance, group) penstock_group_members == 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} has {{ $value }} records to read in {{ $labels.topic }}, and no members"
          action: Start its consumers, or delete the group if it is no longer needed.
      - alert: PenstockRebalanceStorm
        expr: increase(penstock_group_rebalances_total[15m]) > 10
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} has rebalanced {{ $value | humanize }} times in 15 minutes"
          action: Members keep joining and leaving. Check their logs for restarts and for max.poll.interval.ms.

      - alert: PenstockNoLeader
        expr: >-
          max by (job, namespace, cluster_id) (
            penstock_leaderless_partitions * on (job, instance) group_left (cluster_id) penstock_cluster_info
            or on (job, instance) penstock_leaderless_partitions
          ) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} partitions of the cluster have no leader"
          action: Start the brokers that hold their replicas; `penstock cluster status` says what each partition waits for.
      - alert: PenstockNotEnoughReplicas
        expr: penstock_under_min_isr_partitions > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} refuses acks=all in {{ $value }} partitions"
          action: The ISR is smaller than min.insync.replicas. Start the brokers of the missing replicas.
      - alert: PenstockUnderReplicated
        expr: penstock_under_replicated_partitions > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} partitions that {{ $labels.instance }} leads are under-replicated"
          action: A follower is down or cannot keep up; its log says why.
      - alert: PenstockNoController
        expr: penstock_controller_silence_seconds > 30
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot reach an active controller"
          action: No broker can fail over until a majority of the controllers runs and is reachable. The broker's log (metadata.no_controller) says why.
      - alert: PenstockControllerBehind
        expr: >-
          max by (job, namespace, cluster_id) (
            penstock_controller_voters{state="behind"} * on (job, instance) group_left (cluster_id) penstock_cluster_info
            or on (job, instance) penstock_controller_voters{state="behind"}
          ) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} voters of the controller quorum are down or behind"
          action: The cluster tolerates fewer failures. Start the node, or remove its voter if it is gone for good. `penstock cluster status` names it.
      - alert: PenstockMetadataStale
        expr: penstock_metadata_lag_records > 100
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} falls behind the cluster's metadata"
          action: The broker acts on old leaders, settings and permissions. Look for a slow disk in its log.
      - alert: PenstockBrokerMissing
        expr: >-
          max by (job, namespace, cluster_id) (
            penstock_brokers{state="fenced"} * on (job, instance) group_left (cluster_id) penstock_cluster_info
            or on (job, instance) penstock_brokers{state="fenced"}
          ) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} brokers of the cluster are down"
          action: Start them; `penstock cluster status` lists them. Drain and remove a broker that is gone for good.
      - alert: PenstockBrokerSilent
        expr: penstock_health_problems{check="broker_silent"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} brokers are not fenced, but do not respond to {{ $labels.instance }}"
          action: Check the network between the brokers. Partitions that a silent broker leads may be unavailable.
      - alert: PenstockReplicasComeAndGo
        expr: >-
          increase(penstock_isr_shrinks_total[10m]) > 0
          and increase(penstock_isr_expands_total[10m]) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "The ISR of partitions that {{ $labels.instance }} leads keeps shrinking and expanding"
          action: A follower cannot keep up with the writes, or loses its connection. Check its disk, its CPU and its log.
      - alert: PenstockReplicaChangesRefused
        expr: increase(penstock_isr_failed_updates_total[10m]) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "The controller rejects the ISR changes of {{ $labels.instance }}"
          action: The logs of the active controller and of this broker say why.
      - alert: PenstockMirrorStopped
        expr: penstock_mirror_stopped_partitions > 0
        labels: {severity: page}
        annotations:
          summary: "The copy of {{ $labels.topic }} has stopped, because it could not stay exact"
          action: Run `penstock mirror status`, which gives the reason and the remedy.
      - alert: PenstockMirrorWaiting
        expr: (penstock_mirror_source_up == 0 unless ignoring (check) penstock_health_problems{check="mirror_waiting"} == 0) or max without (topic) (penstock_mirror_waiting_partitions) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot copy from the mirror's source"
          action: Run `penstock mirror status`, and check the source, the network and the login.
      - alert: PenstockMirrorBehind
        expr: penstock_mirror_lag_seconds > 60
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The copy of {{ $labels.topic }} is more than a minute behind"
          action: Unless this is the first copy, check the network, this broker's disk and the source's quotas.
      - alert: PenstockMirrorIncomplete
        expr: penstock_health_problems{check=~"mirror_incomplete|mirror_behind|mirror_unprotected"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The mirror fails the check {{ $labels.check }}"
          action: Run `penstock mirror status`, which names the topics or groups.
      - alert: PenstockDeliveryBlocked
        expr: penstock_delivery_blocked > 0 or penstock_copy_blocked > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Records of {{ $labels.topic }} cannot move to their target topic"
          action: The broker's log (relay.blocked) says why.
      - alert: PenstockDeliveryLate
        expr: penstock_delivery_overdue_seconds > 60
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Delayed records of {{ $labels.topic }} are overdue"
          action: More records are due than the broker can deliver, or their target is slow.
      - alert: PenstockDeadLettersFailing
        expr: penstock_share_dead_letters_failing_partitions > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The dead letters of {{ $labels.group }} cannot be written"
          action: Check that the group's dead letter topic exists and accepts records. The broker's log says more.
      - alert: PenstockShareGroupBlocked
        expr: penstock_share_window_blocked_seconds > 600
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "Waiting records block a partition of {{ $labels.group }}"
          action: The broker's log (coordinator.share.blocked) names the cause and the remedy.
      - alert: PenstockShareRecordsLost
        expr: increase(penstock_share_records_total{outcome=~"removed|expired"}[30m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "A share group has lost unfinished records ({{ $labels.outcome }})"
          action: The broker's log (coordinator.share.lost) names the group. Add workers, or raise the retention or the TTL.
      - alert: PenstockJobsDropped
        expr: >-
          increase(penstock_share_dropped_records_total[30m]) > 0
          or (penstock_share_dropped_records_total > 0 unless last_over_time(penstock_share_dropped_records_total[1h] offset 30m))
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }} has given up jobs without a dead letter"
          action: The broker's log (coordinator.share.lost) says why. Give the group a dead letter queue, or use `penstock queues create`.
      - alert: PenstockDeadLettersGrowing
        expr: >-
          max without (instance, pod, state) (penstock_queue_jobs{state="dead"})
          > min without (instance, pod, state) (min_over_time(penstock_queue_jobs{state="dead"}[30m]))
        labels: {severity: ticket}
        annotations:
          summary: "The queue {{ $labels.queue }} has new dead letters"
          action: Read their reasons on the console's Queues page, fix the cause, and redrive them.
      - alert: PenstockDeadLettersWaiting
        expr: max without (instance, pod, state) (penstock_queue_jobs{state="dead"}) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "The queue {{ $labels.queue }} has dead letters that nobody has dealt with"
          action: Redrive or discard them. If the queue has a dead retention, do so before it deletes them.
      - alert: PenstockJobsWaiting
        expr: >-
          max without (instance, pod) (penstock_queue_oldest_job_age_seconds) > 3600
          and max without (instance, pod, state) (penstock_queue_jobs{state="ready"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The queue {{ $labels.queue }} has a backlog, and a job that is over an hour old"
          action: Check that its workers run, and add more if they cannot keep up.
      - alert: PenstockGroupMissedRecords
        expr: penstock_group_missed_records{group!~"penstock-redrive:.*"} > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "Up to {{ $value }} records of {{ $labels.topic }} were deleted before {{ $labels.group }} read them"
          action: Raise the topic's retention. Stop the group's members, and run penstock groups reset-offsets GROUP --all-topics --shift-by 0 --execute.
      - alert: PenstockShareGroupOvertaken
        expr: penstock_share_removed_offsets > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Retention is removing unfinished records of {{ $labels.group }}"
          action: Start the group's workers and raise the topic's retention, or delete the group if it is no longer needed.
      - alert: PenstockCertificateExpiring
        expr: penstock_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.listener }} expires within 14 days"
          action: Replace the key store's files. If you have, look for tls.renewal.refused in the broker's log.
      - alert: PenstockCrlExpiring
        expr: penstock_tls_crl_expiry_timestamp_seconds - time() < 6 * 3600
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "A CRL of {{ $labels.instance }} for {{ $labels.listener }} expires within 6 hours"
          action: Put a new CRL into ssl.crl.location. With an expired CRL the broker refuses every certificate of that CA.
