message DeleteGroupsRequest request 42 0-2 flexible 2+ {
    GroupsNames []string 0+
}

message DeleteGroupsResponse response 42 0-2 flexible 2+ {
    ThrottleTimeMs int32 0+
    Results []DeletableGroupResult 0+ {
        GroupId string 0+
        ErrorCode int16 0+
        Refusal string 2+ null 2+ default null tag 1000 ignorable # a Penstock extension: the reason for POLICY_VIOLATION
    }
}
