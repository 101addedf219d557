message ShareGroupStatePartitionMetadataKey key 15 0 flexible none {
    GroupId string 0
}

message ShareGroupStatePartitionMetadataValue value 15 0 flexible 0+ {
    InitializingTopics []TopicPartitionsInfo 0+
    InitializedTopics []TopicPartitionsInfo 0+
    DeletingTopics []TopicInfo 0+
    # A Penstock extension: the partitions of a mirror's copies whose last reset was a client's.
    ResetTopics []TopicPartitionsInfo 0+ tag 1000 ignorable
    struct TopicPartitionsInfo 0+ {
        TopicId uuid 0+
        TopicName string 0+
        Partitions []int32 0+
    }
    struct TopicInfo 0+ {
        TopicId uuid 0+
        TopicName string 0+
    }
}
