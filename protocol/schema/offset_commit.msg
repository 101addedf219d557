message OffsetCommitRequest request 8 0-10 flexible 8+ {
    GroupId string 0+
    GenerationIdOrMemberEpoch int32 1+ default -1 ignorable
    MemberId string 1+ ignorable
    GroupInstanceId string 7+ null 7+ default null
    RetentionTimeMs int64 2-4 default -1 ignorable
    Topics []OffsetCommitRequestTopic 0+ {
        Name string 0-9 ignorable
        TopicId uuid 10+ ignorable
        Partitions []OffsetCommitRequestPartition 0+ {
            PartitionIndex int32 0+
            CommittedOffset int64 0+
            CommittedLeaderEpoch int32 6+ default -1 ignorable
            CommitTimestamp int64 1 default -1
            CommittedMetadata string 0+ null 0+
        }
    }
}

message OffsetCommitResponse response 8 0-10 flexible 8+ {
    ThrottleTimeMs int32 3+ ignorable
    Topics []OffsetCommitResponseTopic 0+ {
        Name string 0-9 ignorable
        TopicId uuid 10+ ignorable
        Partitions []OffsetCommitResponsePartition 0+ {
            PartitionIndex int32 0+
            ErrorCode int16 0+
        }
    }
}
