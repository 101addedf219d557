/* Fits the groups' state to the restored partitions, which were backed up at other moments. A position beyond
 * a partition's end would skip the records that get those offsets next. Main thread only; blocks. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_RESTORED_GROUPS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_RESTORED_GROUPS_H

#include "broker/core/log/files/txn_index.h"
#include "broker/core/metadata/image/image.h"
#include "broker/tools/backup/restored_log.h"
#include "common/hashmap.h"

/* All pointers are borrowed. */
struct restored_groups {
    const struct metadata_image *image; /* has the restored topics */
    int64_t complete_ms;                /* a transaction that has ended later may have lost its records */
    /* Returns the first offset of an existing partition. */
    int64_t (*start_of)(void *arg, const struct metadata_topic *topic, int32_t partition);
    /* Returns the highest position that a group may have in an existing partition. */
    int64_t (*end_of)(void *arg, const struct metadata_topic *topic, int32_t partition);
    /* Reports a position that was lowered to `offset`, or removed if that is -1. */
    void (*moved)(void *arg, struct str group, struct str topic, int32_t partition, int64_t offset);
    /* Reports that the group should go back to `first`, but the records from there to `last` are deleted. */
    void (*lacks_input)(void *arg, struct str group, struct str topic, int32_t partition, int64_t first,
                        int64_t last);
    void *arg;
    struct hashmap *share_keys; /* empty at first; collects the share partitions that have a state */
};

/* Both append corrections to one partition of a coordinator's topic. All partitions of __share_group_state
 * must come before those of __consumer_offsets. They fail with PST_CORRUPT, or as
 * restored_log_append does. The transactions in `undone` count as having lost their records. */
MUST_CHECK enum pst_status restored_groups_fit_shares(struct restored_groups *groups,
                                                      const struct restored_log *log);
MUST_CHECK enum pst_status restored_groups_fit_offsets(struct restored_groups *groups,
                                                       const struct restored_log *log, int64_t cleaned_offset,
                                                       const struct txn_index_found *undone);

#endif
