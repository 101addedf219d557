message DescribeLogDirsRequest request 35 0-5 flexible 2+ {
    Topics []DescribableLogDirTopic 0+ null 0+ {
        Topic string 0+
        Partitions []int32 0+
    }
    # Tags from 1000 on are a Penstock extension. Other brokers ignore them.
    WantsMirror bool 2+ tag 1000 ignorable # asks for the state of the mirror instead of the log directories
    RefreshesMirror bool 2+ tag 1001 ignorable # the broker copies the groups' offsets now; the response does not wait for that
    WantsSourceAccess bool 2+ tag 1002 ignorable # with WantsMirror: asks for the source's ACLs and users
    OnlyMirrorPartitions bool 2+ tag 1003 ignorable # with WantsMirror: asks only for the states and offsets of MirrorPartitions
    WantsAttachable bool 2+ tag 1004 ignorable # with WantsMirror: asks for MirrorAttachable
    WantsSettings bool 2+ tag 1005 ignorable # with WantsMirror: asks for what only a promotion's plan needs, such as MirrorSettings
    WantsCuts bool 2+ tag 1006 ignorable # with WantsMirror: asks for MirrorCuts
    PlannedLimit string 2+ null 2+ tag 1007 default null ignorable # a value of penstock.log.dir.retention.bytes: asks what it would delete now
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
                DeletedBytes int64 2+ tag 1003 ignorable # at least this part of PartitionSize is below the log start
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
        LimitBytes int64 2+ tag 1005 ignorable # the disk limit; 0: none
        HistoryFromMs int64 2+ tag 1006 ignorable # the topics that the limit may shorten reach back to this time; 0: not known
        PlannedLimitBytes int64 2+ tag 1007 ignorable # PlannedLimit on this disk; 0: there is no plan
        PlannedObstacle string 2+ null 2+ tag 1008 default null ignorable # what would keep the directory above that limit; empty: nothing
        PlannedDeletions []DescribeLogDirsDeletion 2+ tag 1009 ignorable { # one for each topic, the largest first
            Topic string 2+
            SizeBytes int64 2+
            IsTiered bool 2+ # the records stay in the object store
            LosesRemotePart bool 2+ # older records that only the object store has go too, and SizeBytes lacks them
            LaterBytes int64 2+ tag 0 ignorable # with an obstacle: what else may go once the limit can be met
        }
        LimitUsedBytes int64 2+ tag 1010 ignorable # all that counts toward LimitBytes
        LimitSparedBytes int64 2+ tag 1011 ignorable # the part that the limit cannot delete
        LimitOtherBytes int64 2+ tag 1012 ignorable # the part of LimitUsedBytes that is not this directory's records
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
    BackupRoundMs int64 2+ tag 1011 ignorable # when the newest finished round was cut; 0: there was none since the start
    Hint string 2+ tag 1012 ignorable # advice that is no problem; empty: none

    # For WantsMirror. An age counts from the moment at which the broker asked the source, and is -1 if it has no response.
    ReportsMirror bool 2+ tag 1020 ignorable # the broker has understood WantsMirror
    MirrorSource string 2+ tag 1021 ignorable # the source's bootstrap servers; empty without penstock.mirror.source
    MirrorSourceProblem string 2+ tag 1022 ignorable # why the source cannot be read; empty: no problem
    MirrorPartitions []DescribeLogDirsMirrorPartition 2+ tag 1023 ignorable { # the copies that this broker leads
        Topic string 2+
        PartitionIndex int32 2+
        State int8 2+ # enum mirror_partition_state of protocol/mirror_state.h
        HighWatermark int64 2+
        EndOffset int64 2+
        SourceHighWatermark int64 2+ default -1 # the last one known; -1: none
        SourceAgeMs int64 2+ default -1 # of SourceHighWatermark
        LagMs int64 2+ default -1 # -1: not known
        IsUnchecked bool 2+ # the source no longer had the last batch, so the position could not be compared
        Problem string 2+ # why the copy has stopped or waits, with the remedy; empty: no problem
        StopCause string 2+ # a word for programs, such as "diverged"; empty unless the copy has stopped
        IsAtRisk bool 2+ # a compacted copy is behind by half of delete.retention.ms, or more
        SourcePartitionCount int32 2+ default -1 # of the topic; -1: not known
        CutOffset int64 2+ default -1 # the log's end when this leader began the promotion; -1: it has not
        AbortedCount int32 2+ # of the transactions that this leader has aborted since
        OpenTransactions []DescribeLogDirsMirrorTransaction 2+ {
            ProducerId int64 2+
            FirstOffset int64 2+
        }
        # The last range of offsets that the source had deleted before this leader could copy it.
        SkippedFirstOffset int64 2+ tag 0 ignorable
        SkippedEndOffset int64 2+ tag 1 ignorable # the last such offset + 1; 0: there is no such range
        NeedsReset bool 2+ tag 2 ignorable # a promotion may append the record that makes the log forget its producers
        LacksCopyPosition bool 2+ tag 3 ignorable # records were deleted, and no producer has the position of a filtered topic
        LacksTiering bool 2+ tag 4 ignorable # the source is tiered, and the copy is not
        MaySkipCopies bool 2+ tag 5 ignorable # a filtered topic would go on at the cut, because its position is unknown
    }
    MirrorRefusedTopics []DescribeLogDirsMirrorRefusedTopic 2+ tag 1024 ignorable { # they match the pattern, but are not copied
        Name string 2+
        Reason string 2+
        Kind int8 2+ tag 0 ignorable # enum mirror_refusal of protocol/mirror_state.h
        DeliversTo string 2+ tag 1 ignorable # the target of a delay topic
    }
    # Each broker copies the offsets of the groups that it coordinates.
    MirrorGroupsAgeMs int64 2+ tag 1025 default -1 ignorable # of the last round in which nothing failed
    MirrorGroupsProblem string 2+ tag 1026 ignorable # why the last round failed; a first failure only with RefreshesMirror
    MirrorGroupsListed int32 2+ tag 1027 ignorable # how many groups the source shows, with those of other brokers
    MirrorGroupsMayBeHidden bool 2+ tag 1028 ignorable # the source shows no group, and the mirror's user may lack the permission
    MirrorGroups []DescribeLogDirsMirrorGroup 2+ tag 1029 ignorable { # one for each group and copy in which it has offsets at the source
        GroupId string 2+
        Topic string 2+
        HasSourceMembers bool 2+
        HasMoved bool 2+ # it has members or later offsets here, and keeps those offsets
        IsBehind bool 2+ # an offset is not copied yet, because the copy lacks records or a transaction is open
        RepeatsRecords bool 2+ # it has moved, and an offset here is below the source's
    }
    MirrorGroupsEpoch int64 2+ tag 1034 ignorable # of that round; equal on two brokers if they saw the same coordinators
    MirrorAttachable []DescribeLogDirsMirrorAttachable 2+ tag 1035 ignorable { # topics of both clusters that are no copies; one broker lists them
        Name string 2+
        Setting string 2+ # the value of penstock.mirror that makes it a copy
        IsRelated bool 2+ # one of the two topics was promoted as a copy of the other, and there is no objection
        Objection string 2+ tag 0 ignorable # why the topic here may have records that the source lacks
        IsMissing bool 2+ tag 1 ignorable # the topic was deleted here, and must be created first
    }
    MirrorSettings []DescribeLogDirsMirrorSetting 2+ tag 1037 ignorable { # the source's that differ here; those of one resource are adjacent
        ResourceType int8 2+
        ResourceName string 2+ # empty: all groups
        Name string 2+
        Value string 2+
        Problem string 2+ # why a promotion does not carry it over; empty: it does
    }
    MirrorCuts []DescribeLogDirsMirrorCut 2+ tag 1038 ignorable { # of the promoted topics
        TopicId uuid 2+
        Offsets []int64 2+ # for each partition, the end of the copy when its promotion began; -1: not known
    }
    MirrorDefaults []DescribeLogDirsMirrorDefault 2+ tag 1039 ignorable { # this broker's, for the settings that a copy follows
        Name string 2+
        Value string 2+
    }
    MirrorInherited []DescribeLogDirsMirrorInherited 2+ tag 1040 ignorable {
        Topic string 2+
        Values []string 2+ # the copy's own, in the order of MirrorDefaults; empty unless the source's topic uses a default
    }
    KnowsSourceTopics bool 2+ tag 1041 ignorable # the source has listed its topics since this broker's start
    MirrorOwnTopics []string 2+ tag 1042 ignorable # those here that the source's last list lacks
    MirrorTopicsAgeMs int64 2+ tag 1036 default -1 ignorable # of the last list of the source's topics that was worked through; one broker has it
    # For WantsSourceAccess. The codes are the source's.
    SourceAclsErrorCode int16 2+ tag 1030 ignorable
    SourceAcls []DescribeLogDirsSourceAcl 2+ tag 1031 ignorable {
        ResourceType int8 2+
        ResourceName string 2+
        PatternType int8 2+
        Principal string 2+
        Host string 2+
        Operation int8 2+
        PermissionType int8 2+
    }
    SourceUsersErrorCode int16 2+ tag 1032 ignorable
    SourceUsers []string 2+ tag 1033 ignorable
}
