/* Committed offsets: their requests and their records.
 *
 *   offset_requests.c  OffsetCommit, OffsetFetch, replay
 *   offset_deletion.c  OffsetDelete, deleted topics, expiry
 *
 * Each topic of a commit or a fetch has its name. If it also has an id, and the name no longer belongs to
 * that id, its partitions get UNKNOWN_TOPIC_ID.
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CORE_OFFSET_REQUESTS_H
#define PENSTOCK_BROKER_CORE_GROUP_CORE_OFFSET_REQUESTS_H

#include "broker/core/group/core/table.h"
#include "protocol/wire.h"

struct group;

struct offset_commit_request;
struct offset_fetch_request_group;

/* Body: struct offset_commit_request. Responds with an offset_commit_response. */
void offset_commit(struct shard *shard, struct shard_request *request);
/* The same for the offsets that the mirror has read at its source. They do not get `overrides_mirror`. */
void offset_commit_mirrored(struct shard *shard, struct shard_request *request);

/* The body of offset_commit_in_txn, which also responds with an offset_commit_response. */
struct offset_commit_in_txn {
    const struct offset_commit_request *commit;
    int64_t producer_id;
    int16_t producer_epoch;
    /* log_txn_guard of the shard's log from before the verification; 0 if no marker can have arrived since */
    uint32_t txn_guard;
};

/* The offsets take effect when the producer's transaction commits. The transaction coordinator must
 * already know that the shard's partition is in the transaction. */
void offset_commit_in_txn(struct shard *shard, struct shard_request *request);
/* Body: struct txn_marker. Writes the marker, then applies or drops the transaction's offsets. Ends with
 * success or an error code, without a response struct. */
void offset_write_marker(struct shard *shard, struct shard_request *request);

/* The body of offset_fetch, for all versions. */
struct offsets_wanted {
    const struct offset_fetch_request_group *group;
    bool require_stable; /* fail offsets that an open transaction may change */
};

/* Responds with an offset_fetch_response_group. */
void offset_fetch(struct shard *shard, struct shard_request *request);

/* Replays an offset record. `key` is positioned after the record type. */
MUST_CHECK enum pst_status offset_replay(struct shard *shard, const struct record_batch_info *batch,
                                         struct wire_reader *key, struct str value);
/* Returns true if the partition exists, or if there is no image yet. Offsets are stored only for existing
 * partitions. */
bool offset_partition_exists(const struct shard *shard, struct str topic, int32_t partition);

/* Body: struct offset_delete_request. Responds with an offset_delete_response. */
void offset_delete(struct shard *shard, struct shard_request *request);
/* Deletes an empty group with all its offsets, in memory and in the log. */
void group_delete_with_offsets(struct shard *shard, struct group *group);
/* Call this with the first image after a load. Deletes the offsets of topics that were deleted while the
 * broker was down or the shard was loading, so that a new topic with the same name does not inherit them. */
void offset_delete_stale_topics(struct shard *shard);
/* Deletes every group's offsets for these topics. */
void offset_topics_deleted(struct shard *shard, const struct str *topics, uint32_t count);
/* The record_deletion callback of struct shard_kind. */
void offset_record_deletion(struct shard *shard, struct str topic, const struct uuid *topic_id,
                            struct buf *to);
/* Starts the timer that deletes expired offsets, and groups with nothing left, every
 * offsets.retention.check.interval.ms. */
void offset_expiry_start(struct shard *shard);

#endif
