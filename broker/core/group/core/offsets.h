/* The committed offsets of a group.
 *
 * Topics are sorted by name and partitions by index. The arrays are compact, allow binary search, and list
 * in order. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CORE_OFFSETS_H
#define PENSTOCK_BROKER_CORE_GROUP_CORE_OFFSETS_H

#include "common/status.h"
#include "common/str.h"
#include "common/uuid.h"

#include <stdbool.h>
#include <stdint.h>

struct committed {
    int64_t offset;
    int64_t commit_ms;
    int64_t expire_ms; /* -1: offsets.retention.minutes applies */
    int64_t order;     /* sequence number among the shard's commits */
    int32_t partition;
    int32_t leader_epoch;  /* -1: none */
    struct uuid topic_id;  /* the topic's id when the record was written; zero: unknown */
    struct str metadata;   /* the client's string; owned by this table */
    bool overrides_mirror; /* a client committed it while the topic was a mirror's copy */
};

struct offsets_topic {
    struct str name;
    struct committed *partitions;
    uint32_t count;
    size_t capacity;
    uint64_t advanced; /* total distance by which commits advanced the offsets; for metrics */
};

struct offsets {
    struct offsets_topic *topics;
    uint32_t count;
    size_t capacity;
};

void offsets_free(struct offsets *offsets);
/* Returns NULL if the group has no offset for this topic. */
struct offsets_topic *offsets_topic_find(const struct offsets *offsets, struct str topic);
/* Returns NULL if no offset is committed. */
const struct committed *offsets_find(const struct offsets *offsets, struct str topic, int32_t partition);
/* Adds or replaces an offset, copying its metadata. On PST_NOMEM, nothing has changed. */
MUST_CHECK enum pst_status offsets_put(struct offsets *offsets, struct str topic,
                                       const struct committed *committed);
void offsets_remove(struct offsets *offsets, struct str topic, int32_t partition); /* may be absent */
bool offsets_is_empty(const struct offsets *offsets);

#endif
