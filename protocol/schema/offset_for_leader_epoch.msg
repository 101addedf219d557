message OffsetForLeaderEpochRequest request 23 2-4 flexible 4+ {
    ReplicaId int32 3+ default -2 ignorable
    Topics []OffsetForLeaderTopic 0+ {
        Topic string 0+
        Partitions []OffsetForLeaderPartition 0+ {
            Partition int32 0+
            CurrentLeaderEpoch int32 2+ default -1 ignorable
            LeaderEpoch int32 0+
        }
    }
    WantsReplicaLogs bool 4+ tag 1000 ignorable # asks any replica for its ReplicaLog, in place of an epoch's end
    ForcesElection bool 4+ tag 1001 ignorable # with WantsReplicaLogs: the election need not wait for absent replicas
}

message OffsetForLeaderEpochResponse response 23 2-4 flexible 4+ {
    ThrottleTimeMs int32 2+ ignorable
    Topics []OffsetForLeaderTopicResult 0+ {
        Topic string 0+
        Partitions []EpochEndOffset 0+ {
            ErrorCode int16 0+
            Partition int32 0+
            LeaderEpoch int32 1+ default -1 ignorable
            EndOffset int64 0+ default -1
            ReplicaLog ReplicaLog 4+ tag 1000 { # see protocol/replica_log.h
                EndOffset int64 4+
                HighWatermark int64 4+
                IsDamaged bool 4+
                IsWaiting bool 4+ # the partition has no leader in CurrentLeaderEpoch, and this replica is not electable
                Epochs []EpochStart 4+ {
                    Epoch int32 4+
                    StartOffset int64 4+
                }
                FirstOffset int64 4+ tag 0 default -1
            }
        }
    }
    HasReplicaLogs bool 4+ tag 1000 ignorable # the broker has understood WantsReplicaLogs
}
