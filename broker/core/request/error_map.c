#include "broker/core/request/error_map.h"

#include "protocol/error_codes.h"

enum kafka_error error_of_status(enum pst_status status)
{
    switch (status) {
    case PST_OK:
        return KAFKA_NONE;
    case PST_OUT_OF_RANGE:
        return KAFKA_OFFSET_OUT_OF_RANGE;
    case PST_NOT_FOUND:
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    case PST_CORRUPT:
        return KAFKA_CORRUPT_MESSAGE;
    case PST_IO:
    case PST_NOSPACE:
    case PST_OFFLINE:
        return KAFKA_KAFKA_STORAGE_ERROR;
    case PST_INVALID:
        return KAFKA_INVALID_REQUEST;
    case PST_UNSUPPORTED:
        return KAFKA_UNSUPPORTED_VERSION;
    case PST_TIMEOUT:
        return KAFKA_REQUEST_TIMED_OUT;
    default:
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
}
