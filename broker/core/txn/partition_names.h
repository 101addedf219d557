/* A list of partitions, sorted by topic name and index, without duplicates. Not thread-safe. */
#ifndef PENSTOCK_BROKER_CORE_TXN_PARTITION_NAMES_H
#define PENSTOCK_BROKER_CORE_TXN_PARTITION_NAMES_H

#include "common/arena.h"
#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

struct named_partition {
    struct str topic; /* allocated and owned by the list */
    int32_t index;
    bool is_requested;    /* its marker was requested but is not yet written (markers.c) */
    bool is_unverified;   /* this shard has added it, and its leader has not asked about it since */
    int64_t floor_offset; /* see partition_txn_floor; -1: unknown */
};

struct partition_names {
    struct named_partition *items;
    uint32_t count;
    size_t capacity;
};

bool partition_names_has(const struct partition_names *list, struct str topic, int32_t index);
/* After PST_NOMEM the list is unchanged. */
MUST_CHECK enum pst_status partition_names_add(struct partition_names *list, struct str topic, int32_t index);
/* Returns NULL if the partition is not in the list. */
struct named_partition *partition_names_find(const struct partition_names *list, struct str topic,
                                             int32_t index);
void partition_names_remove(struct partition_names *list, struct named_partition *partition);
void partition_names_clear(struct partition_names *list); /* frees all memory; the list stays usable */

/* The partitions of one topic, as messages list them. */
struct named_topic {
    struct str name;
    int32_t *partitions;
    int64_t *floor_offsets;
    int32_t count;
};

/* The result is allocated in the arena, but the names belong to the list. Returns NULL if the arena is
 * full. */
struct named_topic *partition_names_by_topic(const struct partition_names *list, struct arena *arena,
                                             int32_t *ret_count);

#endif
