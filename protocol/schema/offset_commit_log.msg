message OffsetCommitKey key 1 0 flexible none {
    group string 0
    topic string 0
    partition int32 0
}

message OffsetCommitValue value 1 0-4 flexible 4+ {
    offset int64 0+
    leaderEpoch int32 3+ default -1 ignorable
    metadata string 0+
    commitTimestamp int64 0+
    expireTimestamp int64 1 default -1 ignorable
    topicId uuid 4+ tag 0 ignorable
    # A Penstock extension: the partition's log on this broker had reached the offset when it was committed.
    wasReached bool 4+ tag 1000 ignorable
    # A Penstock extension: a client committed it while the topic was a mirror's copy.
    overridesMirror bool 4+ tag 1001 ignorable
    # A Penstock extension: the expireTimestamp of a commit that has overridesMirror.
    overrideExpireTimestamp int64 4+ default -1 tag 1002 ignorable
}
