message WriteShareGroupStateRequest request 85 0-1 flexible 0+ {
    GroupId string 0+
    Topics []WriteStateData 0+ {
        TopicId uuid 0+
        Partitions []PartitionData 0+ {
            Partition int32 0+
            StateEpoch int32 0+
            LeaderEpoch int32 0+
            StartOffset int64 0+
            DeliveryCompleteCount int32 1+ default -1 ignorable
            Unaccepted []int64 0+ tag 1001 ignorable # a Penstock extension: see struct unaccepted
            StateBatches []StateBatch 0+ {
                FirstOffset int64 0+
                LastOffset int64 0+
                DeliveryState int8 0+
                DeliveryCount int16 0+
                # Tags from 1000 on are a Penstock extension: see struct state_batch.
                DueMs int64 0+ tag 1000 ignorable
                LockOwner int64 0+ tag 1001 ignorable
                Cause int8 0+ tag 1002 ignorable
                # Tag 1003 is taken: 1.0.0 has stored a worker's reason in it.
                WaitMs int32 0+ tag 1004 ignorable
            }
        }
    }
}

message WriteShareGroupStateResponse response 85 0-1 flexible 0+ {
    Results []WriteStateResult 0+ {
        TopicId uuid 0+
        Partitions []PartitionResult 0+ {
            Partition int32 0+
            ErrorCode int16 0+
            ErrorMessage string 0+ null 0+ default null
        }
    }
}
