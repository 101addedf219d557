message UnregisterControllerRecord record 29 0 flexible 0+ {
    ControllerId int32 0+
}
