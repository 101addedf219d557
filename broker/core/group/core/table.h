/* The state of one shard of __consumer_offsets: its groups, and the offsets of open transactions.
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CORE_TABLE_H
#define PENSTOCK_BROKER_CORE_GROUP_CORE_TABLE_H

#include "broker/core/coordinator/shard.h"
#include "common/hashmap.h"

#define OFFSETS_TOPIC "__consumer_offsets"

struct group_protocol;

struct group_table {
    const struct group_protocol *default_protocol; /* of a group without members */
    struct hashmap *groups;                        /* by id: struct group */
    struct list txns;                              /* struct txn_offsets */
    int64_t commits;                               /* commits so far; the `order` of the next one */
    struct shard_timer expiry;                     /* of committed offsets */
    bool knows_topics;                             /* the first metadata image has arrived */
    /* A bit for each hash of a group id that was created since unused_settings last looked and
     * cleared them. */
    uint8_t recent_ids[256];
};

static inline unsigned recent_id_bit(const struct group_table *table, struct str id)
{
    return (unsigned)(str_hash(id) % (8 * sizeof table->recent_ids));
}

static inline struct group_table *group_table(const struct shard *shard)
{
    return shard->state;
}

/* Key types of __consumer_offsets (the int16 in front of the key's fields). */
enum group_record {
    RECORD_OFFSET_COMMIT_0 = 0,
    RECORD_OFFSET_COMMIT = 1,
    RECORD_GROUP_METADATA = 2,
    RECORD_CONSUMER_GROUP = 3,
    RECORD_CONSUMER_PARTITIONS = 4,
    RECORD_CONSUMER_MEMBER = 5,
    RECORD_CONSUMER_TARGET = 6,
    RECORD_CONSUMER_TARGET_MEMBER = 7,
    RECORD_CONSUMER_CURRENT = 8,
    RECORD_SHARE_MEMBER = 10,
    RECORD_SHARE_GROUP = 11,
    RECORD_SHARE_TARGET = 12,
    RECORD_SHARE_TARGET_MEMBER = 13,
    RECORD_SHARE_CURRENT = 14,
    RECORD_SHARE_PARTITIONS = 15,
    RECORD_CONSUMER_REGEX = 16,
    RECORD_STREAMS_GROUP = 17,
    RECORD_STREAMS_MEMBER = 19,
    RECORD_STREAMS_TARGET = 20,
    RECORD_STREAMS_TARGET_MEMBER = 21,
    RECORD_STREAMS_CURRENT = 22,
    RECORD_STREAMS_TOPOLOGY = 23,
};

#endif
