message AlterReplicaLogDirsRequest request 34 0-2 flexible 2+ {
    Dirs []AlterReplicaLogDir 0+ {
        Path string 0+
        Topics []AlterReplicaLogDirTopic 0+ {
            Name string 0+
            Partitions []int32 0+
        }
    }
    DismissLosses []int64 2+ tag 1000 ignorable # a Penstock extension, in place of Dirs: ids from DescribeLogDirs
}

message AlterReplicaLogDirsResponse response 34 0-2 flexible 2+ {
    ThrottleTimeMs int32 0+
    Results []AlterReplicaLogDirTopicResult 0+ {
        TopicName string 0+
        Partitions []AlterReplicaLogDirPartitionResult 0+ {
            PartitionIndex int32 0+
            ErrorCode int16 0+
        }
    }
    Dismissed int32 2+ tag 1000 default -1 ignorable # how many of DismissLosses were still listed; -1: the request was refused
    IsDismissalIncomplete bool 2+ tag 1001 ignorable # a log directory with such a loss could not be written
}
