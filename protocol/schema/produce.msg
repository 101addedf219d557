message ProduceRequest request 0 3-13 flexible 9+ {
    TransactionalId string 3+ null 3+ default null
    Acks int16 0+
    TimeoutMs int32 0+
    TopicData []TopicProduceData 0+ {
        Name string 0-12 ignorable
        TopicId uuid 13+ ignorable
        PartitionData []PartitionProduceData 0+ {
            Index int32 0+
            Records records 0+ null 0+
        }
    }
    Install Install 13+ tag 1000 ignorable { # a Penstock extension, in place of TopicData: see broker/core/api/data/produce_install.h
        TopicId uuid 13+
        Partition int32 13+
        StartOffset int64 13+
        KnownEndOffset int64 13+
        Batches bytes 13+ null 13+ default null
        LeaderEpoch int32 13+ tag 0
    }
}

message ProduceResponse response 0 3-13 flexible 9+ {
    Responses []TopicProduceResponse 0+ {
        Name string 0-12 ignorable
        TopicId uuid 13+ ignorable
        PartitionResponses []PartitionProduceResponse 0+ {
            Index int32 0+
            ErrorCode int16 0+
            BaseOffset int64 0+
            LogAppendTimeMs int64 2+ default -1 ignorable
            LogStartOffset int64 5+ default -1 ignorable
            RecordErrors []BatchIndexAndErrorMessage 8+ ignorable {
                BatchIndex int32 8+
                BatchIndexErrorMessage string 8+ null 8+ default null
            }
            ErrorMessage string 8+ null 8+ default null ignorable
            CurrentLeader LeaderIdAndEpoch 10+ tag 0 {
                LeaderId int32 10+ default -1
                LeaderEpoch int32 10+ default -1
            }
        }
    }
    ThrottleTimeMs int32 1+ default 0 ignorable
    NodeEndpoints []NodeEndpoint 10+ tag 0 {
        NodeId int32 10+
        Host string 10+
        Port int32 10+
        Rack string 10+ null 10+ default null
    }
}
