message ShareUpdateKey key 1 0 flexible none {
    GroupId string 0
    TopicId uuid 0
    Partition int32 0
}

message ShareUpdateValue value 1 0 flexible 0+ {
    SnapshotEpoch int32 0+
    LeaderEpoch int32 0+
    StartOffset int64 0+
    DeliveryCompleteCount int32 0+ tag 0 default -1
    WriterEpoch int32 0+ tag 1000 default -1 ignorable # a Penstock extension: see struct share_state_item
    Unaccepted []int64 0+ tag 1001 ignorable # another: see struct unaccepted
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
