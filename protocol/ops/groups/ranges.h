/* The partitions of the topics that groups read, and the offsets of those that are wanted. Only for this
 * folder; errors and threads are as in client.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROUPS_RANGES_H
#define PENSTOCK_PROTOCOL_OPS_GROUPS_RANGES_H

#include "common/uuid.h"
#include "protocol/groups/consumer_lag.h"
#include "protocol/ops/groups/client.h"
#include "protocol/ops/records/ranges.h"

struct topic_ranges {
    struct str name;
    enum kafka_error error; /* with an error, it has no partitions */
    struct uuid id;
    bool may_read;
    int32_t count;
    struct record_range *at;
};

/* It starts zeroed, and lives in the client's arena. */
struct ranges {
    struct topic_ranges *topics; /* sorted */
    size_t count, capacity;
    struct record_range *partitions; /* of all topics */
    size_t partition_count;
};

/* Borrows the name. */
MUST_CHECK bool ranges_add_topic(struct group_client *client, struct ranges *ranges, struct str name);
/* Then reads the partitions of all topics. */
MUST_CHECK bool ranges_describe(struct group_client *client, struct ranges *ranges);
/* Returns NULL if the topic has not been added. */
struct topic_ranges *ranges_topic(const struct ranges *ranges, struct str name);
/* Returns NULL if there is no such partition. */
struct record_range *ranges_find(const struct ranges *ranges, struct str topic, int32_t partition);
/* Has ranges_measure look the partition up, if it exists. Gaps below gaps_from do not matter. */
void ranges_want(const struct ranges *ranges, struct str topic, int32_t partition, int64_t gaps_from);
/* Also looks for time_ms, unless that is negative. Each partition gets its own error. */
void ranges_measure(struct group_client *client, struct ranges *ranges, int64_t time_ms);
/* Sets all fields of *offsets but `committed`, and returns the partition's gaps. `range` may be NULL. */
struct offset_gaps range_apply(const struct record_range *range, struct consumer_offsets *offsets);

#endif
