/* A check that a topic adds to Kafka's for each produced record. A log runs it without knowing its rules.
 * Thread: any; each batch gets its own copy of the struct. */
#ifndef PENSTOCK_PROTOCOL_RECORD_CHECK_H
#define PENSTOCK_PROTOCOL_RECORD_CHECK_H

#include "common/status.h"
#include "common/uuid.h"

#define RECORD_CHECK_ADDED_BYTES_MAX 44 /* by which `rewrite` may lengthen a record */

struct record;
struct record_batch_builder;

struct record_check {
    /* Returns NULL, or a static text that says why the record is refused. `bytes` counts its key, its value
     * and its headers. If the function is NULL, the topic has no check. */
    const char *(*find_fault)(struct record_check *check, const struct record *record, size_t bytes);
    /* Adds the record to the builder as it is to be stored. It runs only for a batch with needs_rewrite. */
    enum pst_status (*rewrite)(const struct record_check *check, const struct record *record,
                               struct record_batch_builder *builder);

    /* The topic's settings, for the two functions. */
    struct uuid topic_id;
    int64_t bytes_max;    /* the largest batch that the records' target accepts */
    int64_t delay_max_ms; /* -1: unlimited */
    bool needs_keys;      /* the target is compacted */
    int32_t partition_count;

    /* find_fault sets these. */
    bool is_too_large; /* that is the kind of the fault */
    bool needs_rewrite;

    /* The log sets these for each batch. */
    bool is_from_broker;
    int32_t partition;
    int64_t now_ms;
};

#endif
