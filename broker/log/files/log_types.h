/* What log.h offers its callers and the parts of a log need as well. */
#ifndef PENSTOCK_BROKER_LOG_FILES_LOG_TYPES_H
#define PENSTOCK_BROKER_LOG_FILES_LOG_TYPES_H

#include <stdint.h>

/* A compressed batch may inflate to this much before it counts as hostile: about 100 times the default
 * max.message.bytes, what zstd makes of a batch of equal records. */
#define BATCH_INFLATED_BYTES_MAX (256u << 20)

enum append_origin {
    APPEND_FROM_CLIENT,      /* a Produce request: everything is checked */
    APPEND_FROM_COORDINATOR, /* our own records and markers: control batches allowed, offsets assigned */
    APPEND_FROM_LEADER,      /* replication: offsets and epochs are kept and must follow the end */
};

enum log_txn_state {
    LOG_TXN_OPEN,   /* the producer's transaction has records here */
    LOG_TXN_NONE,   /* its next transactional batch needs txn_verified */
    LOG_TXN_FENCED, /* the producer id is used under a higher epoch by now */
};

/* What a log knows of a producer. */
struct log_producer {
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t last_sequence;
    int64_t last_offset; /* of its newest data batch, -1: only markers are known */
    int64_t last_timestamp_ms;
    int32_t coordinator_epoch;
    int64_t txn_first_offset; /* -1: none open */
};

/* A segment's files stay open and its bytes readable until the last reference is gone.  Any thread. */
struct segment;
void segment_ref(struct segment *segment);
void segment_unref(struct segment *segment);

#endif
