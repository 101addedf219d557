message ListOffsetsRequest request 2 0-11 flexible 6+ {
    ReplicaId int32 0+
    IsolationLevel int8 2+
    Topics []ListOffsetsTopic 0+ {
        Name string 0+
        Partitions []ListOffsetsPartition 0+ {
            PartitionIndex int32 0+
            CurrentLeaderEpoch int32 4+ default -1 ignorable
            Timestamp int64 0+
            MaxNumOffsets int32 0 default 1
            FindFrom int64 6+ tag 1000 ignorable # the first offset to consider
        }
    }
    TimeoutMs int32 10+ ignorable
    # Tags from 1000 on are a Penstock extension, for lookups and delay topics. Other brokers ignore them.
    FindField string 6+ tag 1000 ignorable # "key" or "header:NAME"
    FindValue bytes 6+ tag 1001 ignorable
    FindLimit int32 6+ tag 1002 ignorable
    WantsDelivery bool 6+ tag 1003 ignorable # asks for the state of partitions with penstock.deliver.to
    # Asks one waiting partition for scheduled records (protocol/ops/scheduled/messages.h). FindValue is a record's id.
    ScheduledMode int8 6+ tag 1004 ignorable
    ScheduledOffset int64 6+ tag 1005 ignorable
    ScheduledCursor []int64 6+ tag 1006 ignorable
    WantsLastWrite bool 6+ tag 1007 ignorable # for timestamp -3, a tiered log reports only the time of its last segment
    WantsBacklog bool 6+ tag 1008 ignorable # asks for the unfinished records of the share group that has the topic's name
    WantsGaps bool 6+ tag 1009 ignorable # asks for the gaps from FindFrom on (protocol/groups/offset_gaps.h)
    WantsKeys bool 6+ tag 1010 ignorable # asks for HasKeys
    KeepsJobs bool 6+ tag 1011 ignorable # from a broker that has reset these partitions of queues (broker/core/api/group/queue_reset.h)
    WantsUnread bool 6+ tag 1020 ignorable # asks for the first record from FindFrom on; a partition may be named repeatedly
    WantsUnfinished bool 6+ tag 1030 ignorable # with WantsBacklog and one partition, asks for the ranges from FindFrom on
}

message ListOffsetsResponse response 2 0-11 flexible 6+ {
    ThrottleTimeMs int32 2+ ignorable
    Topics []ListOffsetsTopicResponse 0+ {
        Name string 0+
        Partitions []ListOffsetsPartitionResponse 0+ {
            PartitionIndex int32 0+
            ErrorCode int16 0+
            OldStyleOffsets []int64 0
            Timestamp int64 1+ default -1
            Offset int64 1+ default -1
            LeaderEpoch int32 4+ default -1
            IsFind bool 6+ tag 1000 ignorable # the broker has understood FindField; Offset is the end of the log
            FoundOffsets []int64 6+ tag 1001 ignorable
            FindNext int64 6+ tag 1002 ignorable # the FindFrom that continues the lookup
            Waiting int64 6+ tag 1003 default -1 ignorable # the records that are not delivered yet; -1: unknown
            LatenessMs int64 6+ tag 1004 default -1 ignorable # the largest in this leader's last batch; -1: there was none
            OverdueMs int64 6+ tag 1005 ignorable # since the first waiting record was due; 0: none is due
            DeliveryProblem string 6+ tag 1006 ignorable # why records are not delivered
            NextDueMs int64 6+ tag 1007 default -1 ignorable # when the first waiting record is due; -1: none, or unknown
            Delivered int64 6+ tag 1008 default -1 ignorable # since this broker began to lead; -1: it reports no state
            ScheduledCursor []int64 6+ tag 1009 ignorable # empty: the broker has not understood ScheduledMode
            ScannedOffset int64 6+ tag 1010 ignorable
            AppliedOffset int64 6+ tag 1011 ignorable
            Scheduled []ListOffsetsScheduledRecord 6+ tag 1012 ignorable {
                Offset int64 6+ # the one that its producer got
                StoredOffset int64 6+ # where it is now
                State int8 6+
                DueMs int64 6+ # -1: it is delivered or cancelled
                DeliveredMs int64 6+ # -1: it is not delivered
                Id bytes 6+ null 6+
                Key bytes 6+ null 6+ # only its beginning
            }
            # For WantsBacklog (protocol/ops/queue/status.h); -1: unknown.
            Ready int64 6+ tag 1013 default -1 ignorable
            Running int64 6+ tag 1014 default -1 ignorable
            Retrying int64 6+ tag 1015 default -1 ignorable
            GivenUp int64 6+ tag 1016 default -1 ignorable # their dead letters are not written yet
            OldestAgeMs int64 6+ tag 1017 default -1 ignorable
            IsPaused bool 6+ tag 1018 ignorable
            Gaps []ListOffsetsGap 6+ tag 1019 ignorable { # the newest comes first
                FirstOffset int64 6+
                EndOffset int64 6+
            }
            HasKeys bool 6+ tag 1020 ignorable # it would recognize the repeat of a job (protocol/idempotency_key.h)
            MayLackGaps bool 6+ tag 1021 ignorable # the search has not reached FindFrom
            # For WantsUnfinished. The group has looked at no offset from UnseenOffset on; -1: not understood.
            UnseenOffset int64 6+ tag 1030 default -1 ignorable
            MayBeDropped bool 6+ tag 1032 ignorable # if FindFrom is finished: perhaps without an attempt
            MayBeGivenUp bool 6+ tag 1033 ignorable # or perhaps with a dead letter
            Unfinished []ListOffsetsUnfinishedRange 6+ tag 1031 ignorable { # the first ones that reach FindFrom
                FirstOffset int64 6+
                LastOffset int64 6+
                DeliveryCount int16 6+
                IsAcquired bool 6+
                IsGivenUp bool 6+
                IsBehindKey bool 6+
                DueMs int64 6+ # when the lock or the back-off ends; -1: there is neither
                Reason bytes 6+ # of the last failed delivery
            }
            # For WantsUnread: struct next_record of protocol/groups/consumer_lag.h; -1: unknown.
            UnreadOffset int64 6+ tag 1040 default -1 ignorable
            UnreadAgeMs int64 6+ tag 1041 default -1 ignorable
            # For WantsGaps, WantsBacklog and WantsDelivery, if a transaction holds records back (protocol/ops/transactions/holder.h).
            StableOffset int64 6+ tag 1042 default -1 ignorable # -1: nothing is held
            Held int64 6+ tag 1043 ignorable # the records from StableOffset on; not for WantsGaps
            HolderProducerId int64 6+ tag 1044 default -1 ignorable # of the oldest open transaction; -1: unknown
            HolderOpenMs int64 6+ tag 1045 ignorable # since this broker has noticed it
            HasHangingTxn bool 6+ tag 1046 ignorable
        }
    }
}
