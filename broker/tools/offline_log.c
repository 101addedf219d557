#include "broker/tools/offline_log.h"

const struct log_config offline_log_config = {
    .segment_bytes = 1 << 30,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10485760,
    .index_interval_bytes = 4096,
    .max_message_bytes = INT32_MAX,
    .retention_ms = -1,
    .retention_bytes = -1,
    .flush_messages = INT64_MAX,
    .flush_ms = INT64_MAX,
    .is_durable = true,
    .compression_codec = LOG_COMPRESSION_PRODUCER,
    .producer_id_expiration_ms = INT64_MAX / 2,
    .timestamp_before_max_ms = INT64_MAX,
    .timestamp_after_max_ms = INT64_MAX,
};
