/* The committed offsets of a group.
 *
 * Topics ascending by name, partitions ascending by number: small, found by binary search, and listed in
 * order. */
#ifndef PENSTOCK_BROKER_GROUP_CORE_OFFSETS_H
#define PENSTOCK_BROKER_GROUP_CORE_OFFSETS_H

#include "common/status.h"
#include "common/str.h"
#include "common/uuid.h"

#include <stdbool.h>
#include <stdint.h>

struct committed {
    int64_t offset;
    int64_t commit_ms;
    int64_t expire_ms; /* -1: by offsets.retention.minutes */
    int64_t order;     /* a later commit of the shard has a higher one */
    int32_t partition;
    int32_t leader_epoch; /* -1: none */
    struct uuid topic_id; /* of the topic that had the name when this was written; zero: unknown */
    struct str metadata;  /* text from the client; owned by this table */
};

struct offsets_topic {
    struct str name;
    struct committed *partitions;
    uint32_t count;
    uint32_t capacity;
    uint64_t advanced; /* by how much later commits were above earlier ones; for metrics */
};

struct offsets {
    struct offsets_topic *topics;
    uint32_t count;
    uint32_t capacity;
};

void offsets_free(struct offsets *offsets);
/* NULL: no offset of this topic. */
struct offsets_topic *offsets_topic_find(const struct offsets *offsets, struct str topic);
/* NULL: none committed. */
const struct committed *offsets_find(const struct offsets *offsets, struct str topic, int32_t partition);
/* Adds or replaces; metadata is copied.  PST_NOMEM: unchanged. */
MUST_CHECK enum pst_status offsets_put(struct offsets *offsets, struct str topic,
                                       const struct committed *committed);
void offsets_remove(struct offsets *offsets, struct str topic, int32_t partition); /* harmless when absent */
bool offsets_is_empty(const struct offsets *offsets);

#endif
