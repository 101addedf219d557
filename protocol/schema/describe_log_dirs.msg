message DescribeLogDirsRequest request 35 0-5 flexible 2+ {
    Topics []DescribableLogDirTopic 0+ null 0+ {
        Topic string 0+
        Partitions []int32 0+
    }
}

message DescribeLogDirsResponse response 35 0-5 flexible 2+ {
    ThrottleTimeMs int32 0+
    ErrorCode int16 3+ ignorable
    Results []DescribeLogDirsResult 0+ {
        ErrorCode int16 0+
        LogDir string 0+
        Topics []DescribeLogDirsTopic 0+ {
            Name string 0+
            Partitions []DescribeLogDirsPartition 0+ {
                PartitionIndex int32 0+
                PartitionSize int64 0+
                OffsetLag int64 0+
                IsFutureKey bool 0+
                IsMapped bool 2+ tag 1000 ignorable # a Penstock extension; other clients ignore it
                RemoteBytes int64 2+ tag 1001 ignorable # in the object store; only the leader reports it; -1: not known yet
                BacklogBytes int64 2+ tag 1002 ignorable # of sealed segments that the leader has not uploaded yet
            }
        }
        TotalBytes int64 4+ default -1 ignorable
        UsableBytes int64 4+ default -1 ignorable
        IsCordoned bool 5+ default false ignorable
        IsFull bool 2+ tag 1001 ignorable # the broker refuses producers for lack of space
        IsStalled bool 2+ tag 1002 ignorable # the disk does not respond
        SetAsideBytes int64 2+ tag 1003 ignorable # of committed records that replicas had to give up
        Losses []DescribeLogDirsLoss 2+ tag 1004 ignorable { # that the operator has not dismissed, oldest first
            Id int64 2+
            TimeMs int64 2+ # when the broker found it
            Cause string 2+ # a name from broker/core/log/files/loss_list.c
            Reason string 2+ # the cause in words
            Partition string 2+ # "TOPIC-N"; empty if the partitions are not known
            FirstOffset int64 2+ # -1: not known
            EndOffset int64 2+ # the last lost offset + 1; -1: not known
        }
    }
    ReportsHealth bool 2+ tag 1001 ignorable # the broker fills the tags from 1001 to 1019
    HasController bool 2+ tag 1002 ignorable # an active controller has responded to the broker lately
    ReplicaProblems []DescribeLogDirsProblem 2+ tag 1003 ignorable { # of all replicas, whatever the request names
        Check string 2+ # a name from protocol/health_report.c
        Topic string 2+
        PartitionIndex int32 2+
    }
    IsCleanupPaused bool 2+ tag 1004 ignorable # penstock.log.cleanup.paused
    IsNotVoting bool 2+ tag 1005 ignorable # the node runs a controller that has not joined the quorum
    StoreProblems []DescribeLogDirsStoreProblem 2+ tag 1006 ignorable { # at most one for each check
        Check string 2+
        Detail string 2+
    }
    HasBackup bool 2+ tag 1007 ignorable # penstock.tier.backup
    BackupAgeMs int64 2+ tag 1008 ignorable # of the oldest record that is not in the bucket; -1: not known yet
    NodeProblems []DescribeLogDirsNodeProblem 2+ tag 1009 ignorable { # at most one for each check
        Check string 2+
        Detail string 2+
    }
    StrayBytes int64 2+ tag 1010 ignorable # of the records in folders whose partition the broker does not have
}
