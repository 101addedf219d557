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
    # A Penstock extension, for one partition: the coordinator removes all members and commits, but only if the
    # committed offset is ExpectedOffset (-1: none). Otherwise the error is INVALID_UPDATE_VERSION.
    RemovesMembers bool 8+ tag 1000 ignorable
    ExpectedOffset int64 8+ tag 1001 ignorable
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
