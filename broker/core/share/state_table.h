/* The state of a shard of __share_group_state, and its records in Kafka's format. Owner: the shard. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_STATE_TABLE_H
#define PENSTOCK_BROKER_CORE_SHARE_STATE_TABLE_H

#include "broker/core/coordinator/shard.h"
#include "broker/core/share/spans/state_batch.h"
#include "broker/core/share/spans/unaccepted.h"
#include "common/hashmap.h"

#define SHARE_GROUP_ID_BYTES_MAX 32767 /* the most that the key of a record holds */
#define SHARE_KEY_EXTRA_BYTES    36    /* ":topic id:partition" and a NUL */

/* The two types of records have keys with the same fields. */
#define SHARE_SNAPSHOT_RECORD    0
#define SHARE_UPDATE_RECORD      1

/* The stored state of one share partition. */
struct stored_state {
    struct uuid topic_id;
    int32_t partition;
    int32_t snapshot_epoch;
    int32_t state_epoch;
    int32_t leader_epoch;   /* as in the latest record */
    int32_t fence_epoch;    /* the highest leader epoch in any record */
    int32_t writer_epoch;   /* see struct share_state_item */
    int32_t complete_count; /* Kafka's deliveryCompleteCount */
    int64_t start_offset;
    struct unaccepted unaccepted;
    uint32_t update_count; /* since the last snapshot */
    bool is_unread;        /* it is new, and no leader has read it; not stored, so false after a load */
    struct state_batches batches;
    int64_t charged_bytes; /* to the memory budget */
    struct str group_id;   /* the beginning of `key` */
    struct str key;
    char text[];
};

struct state_table {
    struct hashmap *states; /* struct stored_state, by key */
    /* Pruning. Every state has a snapshot at or above each of the two offsets; -1 means not yet. */
    struct shard_timer prune_timer;
    int64_t round_offset;   /* where the latest round of snapshots begins */
    int64_t earlier_offset; /* where the round before it begins */
    uint64_t round_turn;    /* the turn of the latest round, until its commit has been handled; then 0 */
    uint64_t record_count;  /* since the latest round */
};

static inline struct state_table *state_table_of(const struct shard *shard)
{
    return shard->state;
}

/* Writes "group:topicId:partition", which also selects the partition of the topic. `room` must have
 * SHARE_KEY_EXTRA_BYTES more than the group id. */
struct str share_key_format(struct str group_id, const struct uuid *topic_id, int32_t partition, char *room);

/* Adds a state without a start offset. Returns NULL if out of memory. */
struct stored_state *stored_state_add(struct state_table *table, struct str group_id,
                                      const struct uuid *topic_id, int32_t partition);
/* Like state_batches_merge, and charges the memory. */
MUST_CHECK enum pst_status stored_state_merge(struct stored_state *state, const struct state_batch *batches,
                                              uint32_t count, int64_t start_offset);
void stored_state_clear(struct stored_state *state); /* removes its batches */
void stored_state_free(struct stored_state *state);  /* leaves its entry in the table */
void stored_state_drop(struct state_table *table, struct stored_state *state);

/* The replay callback of struct shard_kind. */
enum pst_status state_table_replay(struct shard *shard, const struct record_batch_info *batch,
                                   const struct record *record);

/* These write one record each, after the state has changed. They fail the shard if memory runs out. */
void stored_state_write_snapshot(struct shard *shard, struct stored_state *state);
void stored_state_write_update(struct shard *shard, struct stored_state *state,
                               const struct state_batch *batches, uint32_t count);
void stored_state_write_tombstone(struct shard *shard, const struct stored_state *state);

#endif
