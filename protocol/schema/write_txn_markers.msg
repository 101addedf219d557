message WriteTxnMarkersRequest request 27 1-2 flexible 1+ {
    Markers []WritableTxnMarker 0+ {
        ProducerId int64 0+
        ProducerEpoch int16 0+
        TransactionResult bool 0+
        Topics []WritableTxnMarkerTopic 0+ {
            Name string 0+
            PartitionIndexes []int32 0+
            SyncIndexes []int32 1+ tag 1000 ignorable # a Penstock extension: partitions that are synced, and get no marker
        }
        CoordinatorEpoch int32 0+
        TransactionVersion int8 2+ default 0 ignorable
        IsSynced bool 1+ tag 1000 ignorable # a Penstock extension: the leader syncs the marker, whatever flush.messages says
    }
}

message WriteTxnMarkersResponse response 27 1-2 flexible 1+ {
    Markers []WritableTxnMarkerResult 0+ {
        ProducerId int64 0+
        Topics []WritableTxnMarkerTopicResult 0+ {
            Name string 0+
            Partitions []WritableTxnMarkerPartitionResult 0+ {
                PartitionIndex int32 0+
                ErrorCode int16 0+
            }
        }
    }
}
