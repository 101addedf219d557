message ListTransactionsRequest request 66 0-2 flexible 0+ {
    StateFilters []string 0+
    ProducerIdFilters []int64 0+
    DurationFilter int64 1+ default -1
    TransactionalIdPattern string 2+ null 2+ default null
    OpenTxns []OpenTxn 0+ tag 1000 ignorable { # a Penstock extension, for brokers: transactions that are open in a partition, sorted by producer id
        ProducerId int64 0+
        ProducerEpoch int16 0+
        Topic string 0+
        TopicId uuid 0+
        Partition int32 0+
        LeaderEpoch int32 0+ # in which the sender leads the partition
        NeedsVerification bool 0+ # the coordinator knows the transaction only if it has verified the partition
        Fence bool 0+ # the sender is about to abort the transaction
    }
}

message ListTransactionsResponse response 66 0-2 flexible 0+ {
    ThrottleTimeMs int32 0+
    ErrorCode int16 0+
    UnknownStateFilters []string 0+
    TransactionStates []TransactionState 0+ {
        TransactionalId string 0+
        ProducerId int64 0+
        TransactionState string 0+
    }
    Verdicts []Verdict 0+ tag 1000 ignorable { # for each of OpenTxns
        Kind int8 0+
        FloorOffset int64 0+
        Coordinator int32 0+ # the partition of __transaction_state
    }
    CoordinatorEpochs []int32 0+ tag 1001 ignorable # for each partition of __transaction_state; -1: the verdicts do not cover it
}
