message DeleteGroupsRequest request 42 0-3 flexible 2+ {
    GroupsNames []string 0+
}

message DeleteGroupsResponse response 42 0-3 flexible 2+ {
    ThrottleTimeMs int32 0+
    Results []DeletableGroupResult 0+ {
        GroupId string 0+
        ErrorCode int16 0+
        ErrorMessage string 3+ null 3+ default null ignorable
        Refusal string 2 null 2 default null tag 1000 ignorable # a Penstock extension: ErrorMessage for version 2
    }
}
