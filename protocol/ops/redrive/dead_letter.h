/* The record headers of a dead letter (KIP-1191). Their values are text. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_DEAD_LETTER_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_DEAD_LETTER_H

#include "common/uuid.h"
#include "protocol/access/redrive_group.h"
#include "protocol/record_batch.h"

#define DEAD_LETTER_PREFIX    "__dlq.errors."
#define DEAD_LETTER_TOPIC     DEAD_LETTER_PREFIX "topic"
#define DEAD_LETTER_TOPIC_ID  DEAD_LETTER_PREFIX "topic.id" /* Penstock's own; older dead letters lack it */
#define DEAD_LETTER_PARTITION DEAD_LETTER_PREFIX "partition"
#define DEAD_LETTER_OFFSET    DEAD_LETTER_PREFIX "offset"
#define DEAD_LETTER_GROUP     DEAD_LETTER_PREFIX "group"
#define DEAD_LETTER_COUNT     DEAD_LETTER_PREFIX "delivery.count"
#define DEAD_LETTER_MESSAGE   DEAD_LETTER_PREFIX "message"
#define DEAD_LETTER_REASON    DEAD_LETTER_PREFIX "reason" /* Penstock's own; only if a worker gave one */
/* Penstock's own, with the value "true"; only on the copy of a record that has neither a key nor a value */
#define DEAD_LETTER_COPY      DEAD_LETTER_PREFIX "copy"

/* Where a dead letter came from. The strings point into its record. */
struct dead_letter {
    struct str topic;
    struct uuid topic_id; /* zero: unknown */
    int32_t partition;
    int64_t offset;
    struct str group; /* empty: unknown */
    struct str message;
    struct str reason;      /* the worker's own words; null: none */
    int32_t delivery_count; /* -1: unknown */
    bool has_copy;          /* it has a key, a value or DEAD_LETTER_COPY */
};

/* Returns false if the record names no topic, partition or offset. The last header of a name counts. */
bool dead_letter_read(const struct record *record, struct dead_letter *ret);

static inline bool is_dead_letter_header(struct str key)
{
    return str_starts_with(key, DEAD_LETTER_PREFIX);
}

#endif
