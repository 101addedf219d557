message UnregisterControllerRequest request 94 0 flexible 0+ {
    ControllerId int32 0+
}

message UnregisterControllerResponse response 94 0 flexible 0+ {
    ThrottleTimeMs int32 0+
    ErrorCode int16 0+
    ErrorMessage string 0+ null 0+
}
