message ShareAcknowledgeRequest request 79 1-2 flexible 0+ {
    GroupId string 0+ null 0+ default null
    MemberId string 0+ null 0+
    ShareSessionEpoch int32 0+
    IsRenewAck bool 2+ default false
    Topics []AcknowledgeTopic 0+ {
        TopicId uuid 0+
        Partitions []AcknowledgePartition 0+ {
            PartitionIndex int32 0+
            AcknowledgementBatches []AcknowledgementBatch 0+ {
                FirstOffset int64 0+
                LastOffset int64 0+
                AcknowledgeTypes []int8 0+
            }
            LockOwner int64 2+ tag 1000 ignorable
        }
    }
    # Tags from 1000 on are a Penstock extension, with which one broker passes receipts of HTTP workers to another.
    ByReceipt bool 2+ tag 1000 ignorable
    ReleaseDelayMs int32 2+ tag 1001 ignorable
    LockMs int32 2+ tag 1002 ignorable
    Reason string 2+ null 2+ tag 1003 default null ignorable
    # A member has not begun the records that it releases, so their delivery does not count.
    UndoesDelivery bool 2+ tag 1004 ignorable
    # A member's record comes again after this time. -1 stands for the group's back-off.
    DelayMs int32 2+ tag 1005 default -1 ignorable
}

message ShareAcknowledgeResponse response 79 1-2 flexible 0+ {
    ThrottleTimeMs int32 0+
    ErrorCode int16 0+
    ErrorMessage string 0+ null 0+ default null
    AcquisitionLockTimeoutMs int32 2+ ignorable
    Responses []ShareAcknowledgeTopicResponse 0+ {
        TopicId uuid 0+
        Partitions []PartitionData 0+ {
            PartitionIndex int32 0+
            ErrorCode int16 0+
            ErrorMessage string 0+ null 0+ default null
            CurrentLeader LeaderIdAndEpoch 0+ {
                LeaderId int32 0+
                LeaderEpoch int32 0+
            }
        }
    }
    NodeEndpoints []NodeEndpoint 0+ {
        NodeId int32 0+
        Host string 0+
        Port int32 0+
        Rack string 0+ null 0+ default null
    }
}
