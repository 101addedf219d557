message TransactionLogKey key 0 0 flexible none {
    TransactionalId string 0
}

message TransactionLogValue value 0 0-1 flexible 1+ {
    ProducerId int64 0+
    PreviousProducerId int64 1+ tag 0 default -1
    NextProducerId int64 1+ tag 1 default -1
    ProducerEpoch int16 0+
    NextProducerEpoch int16 1+ tag 3 default -1
    TransactionTimeoutMs int32 0+
    TransactionStatus int8 0+
    TransactionPartitions []PartitionsSchema 0+ null 0+ {
        Topic string 0+
        PartitionIds []int32 0+
        FloorOffsets []int64 1+ tag 1000 ignorable # a Penstock extension: for each partition, as in AddPartitionsToTxn
    }
    TransactionLastUpdateTimestampMs int64 0+
    TransactionStartTimestampMs int64 0+
    ClientTransactionVersion int16 1+ tag 2 default 0
}
