/* Committed offsets: their requests and their records.
 *
 *   offset_requests.c  OffsetCommit, OffsetFetch, replay
 *   offset_deletion.c  OffsetDelete, deleted topics, and offsets that expire
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_GROUP_CORE_OFFSET_REQUESTS_H
#define PENSTOCK_BROKER_GROUP_CORE_OFFSET_REQUESTS_H

#include "broker/group/core/table.h"
#include "protocol/wire.h"

struct group;

struct offset_commit_request;
struct offset_fetch_request_group;

/* struct offset_commit_request; answers an offset_commit_response. */
void offset_commit(struct shard *shard, struct shard_request *request);

/* Body of offset_commit_in_txn, which answers an offset_commit_response too. */
struct offset_commit_in_txn {
    const struct offset_commit_request *commit;
    int64_t producer_id;
    int16_t producer_epoch;
    uint32_t txn_guard; /* log_txn_guard of the shard's log before the transaction's coordinator was asked; 0:
                           no marker can have come since */
};

/* The offsets come into force when the producer's transaction is committed.  The transaction coordinator must
 * know that the shard's partition is in it. */
void offset_commit_in_txn(struct shard *shard, struct shard_request *request);
/* Body: struct txn_marker.  Writes the marker, and brings the transaction's offsets into force or drops them.
 * Done, or refused. */
void offset_write_marker(struct shard *shard, struct shard_request *request);

/* Body of offset_fetch, whatever the version. */
struct offsets_wanted {
    const struct offset_fetch_request_group *group;
    bool require_stable; /* refuses offsets that an open transaction may change */
};

/* Answers an offset_fetch_response_group. */
void offset_fetch(struct shard *shard, struct shard_request *request);

/* A replayed record; `key` begins after the type. */
MUST_CHECK enum pst_status offset_replay(struct shard *shard, const struct record_batch_info *batch,
                                         struct wire_reader *key, struct str value);
/* Whether the partition exists: offsets are kept for no others.  True while there is no image. */
bool offset_partition_exists(const struct shard *shard, struct str topic, int32_t partition);

/* struct offset_delete_request; answers an offset_delete_response. */
void offset_delete(struct shard *shard, struct shard_request *request);
/* Forgets an offset, in memory and in the log. */
void offset_forget(struct shard *shard, struct group *group, struct str topic, int32_t partition);
/* Deletes an empty group with all its offsets, in memory and in the log. */
void group_forget(struct shard *shard, struct group *group);
/* To be called with the first image after a load.  Forgets the offsets of topics that were deleted meanwhile
 * (the daemon was down, the shard was loading): a new topic of the same name must not get them. */
void offset_topics_missed(struct shard *shard);
/* Forgets what every group committed for these topics. */
void offset_topics_deleted(struct shard *shard, const struct str *topics, uint32_t count);
/* Forgets expired offsets, and groups that have nothing left, every offsets.retention.check.interval.ms. */
void offset_expiry_start(struct shard *shard);

#endif
