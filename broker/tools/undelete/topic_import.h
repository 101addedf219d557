/* Writes a topic from a bucket into a running cluster, through the Kafka protocol. Main thread only. The
 * functions block, and return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_UNDELETE_TOPIC_IMPORT_H
#define PENSTOCK_BROKER_TOOLS_UNDELETE_TOPIC_IMPORT_H

#include "broker/tools/backup/decided_txns.h"

struct imported_position {
    const char *group;
    const char *metadata;
    int32_t partition;
    int64_t old_offset;
    int64_t offset;
};

struct imported_partition {
    const struct partition_history *history;
    struct imported_position *positions; /* sorted by old_offset */
    size_t position_count;
    int64_t present_count; /* records that an earlier attempt has written */
    int64_t record_count;
    int64_t delivered_count; /* the client's thread writes it */
    bool has_new_offsets;
};

/* The owner sets the first four fields, and zeroes the rest. All of it is borrowed, or in the arena. */
struct topic_import {
    const struct cli *cli; /* connected */
    struct arena *arena;
    const char *name; /* in the cluster */
    const struct decided_txns *decided;
    struct imported_partition *partitions;
    int32_t partition_count;
    struct imported_position *positions; /* malloc'ed; the owner frees it */
    size_t position_count;
    size_t position_capacity;
    bool has_other_writers;   /* so the records have higher offsets than planned */
    bool inherits_size_limit; /* the brokers have log.retention.bytes */
};

/* `histories` has the topic, and may have __consumer_offsets. */
bool topic_import_plan(struct topic_import *import, const struct bucket_topic *topic,
                       const struct bucket_histories *histories);
/* Checks that each partition of the existing topic is empty, or ends with the record that this import puts
 * there. */
bool topic_import_resume(struct topic_import *import);
/* Sends the records, and translates the groups' positions. */
bool topic_import_send(struct topic_import *import);

#endif
