message DeleteRecordsRequest request 21 0-2 flexible 2+ {
    Topics []DeleteRecordsTopic 0+ {
        Name string 0+
        Partitions []DeleteRecordsPartition 0+ {
            PartitionIndex int32 0+
            Offset int64 0+
        }
    }
    TimeoutMs int32 0+
    # Tags from 1000 on are a Penstock extension. Other brokers ignore them.
    # Purges the waiting jobs of a queue in the one partition that the request names. Offset is 0, so that other brokers delete nothing.
    PurgesQueue bool 2+ tag 1000 ignorable
}

message DeleteRecordsResponse response 21 0-2 flexible 2+ {
    ThrottleTimeMs int32 0+
    Topics []DeleteRecordsTopicResult 0+ {
        Name string 0+
        Partitions []DeleteRecordsPartitionResult 0+ {
            PartitionIndex int32 0+
            LowWatermark int64 0+
            ErrorCode int16 0+
            Refusal string 2+ null 2+ default null tag 1000 ignorable # the reason for POLICY_VIOLATION
            IsPurged bool 2+ tag 1001 ignorable # the broker has understood PurgesQueue
        }
    }
}
