/* What the rest of the broker may ask of a partition's log, which it never gets itself. batch_reader.h reads
 * the records.
 *
 * Unless noted, a function fails with false or PST_OFFLINE if the log is unusable; partition_status then
 * gives the reason. Two calls may see different logs, because a move to another directory replaces the log by
 * a copy. Threads: any. An event loop may call only those that never block, and those under "producers". */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_LOG_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_LOG_H

#include "broker/core/partition/partition.h"

struct replica_log;
struct log_lookup;

/* ---- the log's state; these succeed for a log whose directory has failed too, because it is in
 * memory ---- */

struct log_summary {
    struct log_offsets offsets;
    int64_t size_bytes;
    struct log_dir *dir;
    bool is_offline;
    bool is_mapped;
};

MUST_CHECK bool partition_summarize_log(struct partition *partition,
                                        struct log_summary *ret); /* never blocks */
/* Waits for a stalled disk, so an event loop must check partition_is_stalled first. */
MUST_CHECK bool partition_log_config(struct partition *partition, struct log_config *ret);
int32_t partition_latest_epoch(struct partition *partition);             /* -1: none */
int32_t partition_epoch_at(struct partition *partition, int64_t offset); /* -1: unknown */
int64_t partition_newest_time(struct partition *partition);   /* as log_newest_time; -1 without a log */
int64_t partition_oldest_time(struct partition *partition);   /* as log_oldest_time; -1 without a log */
int64_t partition_deleted_bytes(struct partition *partition); /* as log_deleted_bytes; 0 without a log */

/* Keeps the log's folder in place, for a caller that has files of its own there. */
struct log_hold {
    const char *path; /* of the folder */
    struct log_dir *dir;
    struct log_offsets offsets; /* when the hold began */
    unsigned pin;               /* private */
};

/* Fails if the log is unusable. A move or a deletion cannot finish until the release. Neither call blocks. */
MUST_CHECK bool partition_hold_log(struct partition *partition, struct log_hold *ret);
void partition_release_log(struct partition *partition, const struct log_hold *hold);
/* Calls reserve_enter for an append that a full disk has refused, and that lets the broker free space later.
 * The caller repeats the append, and calls reserve_leave. Never blocks. */
void partition_enter_reserve(struct partition *partition);

/* ---- offsets and leader epochs; the first four never block ---- */

MUST_CHECK bool partition_offsets(struct partition *partition, struct log_offsets *ret);
/* Returns true if a reader with this view has read everything when it is at `offset`. */
bool partition_ends_at(struct partition *partition, enum partition_view view, int64_t offset);
/* Reads the offsets atomically with the role. Returns PST_AGAIN, and the offsets too, if this broker is not
 * the leader or the high watermark has not reached the start of its epoch. An earlier leader may then have
 * shown consumers more (OFFSET_NOT_AVAILABLE). */
MUST_CHECK enum pst_status partition_leader_offsets(struct partition *partition, struct log_offsets *ret);
MUST_CHECK bool partition_epoch_end(struct partition *partition, int32_t epoch, int32_t current_epoch,
                                    int32_t *ret_epoch, int64_t *ret_end_offset);
void partition_skip_lost_start(struct partition *partition, int64_t limit); /* as log_skip_lost_start */
/* Describes the end of the log for an election. Returns false if the log is unusable or its disk
 * is stalled. */
MUST_CHECK bool partition_describe_log(struct partition *partition, struct replica_log *ret);

/* Each field is -1 if it does not apply. */
struct listed_offset {
    int64_t offset;
    int64_t timestamp_ms;
    int32_t leader_epoch;
};

/* Finds what ListOffsets returns for a time, or for a value of protocol/offset_times.h. Returns PST_AGAIN if
 * the result depends on a high watermark that partition_leader_offsets does not trust. Blocks only for a time
 * and for TIME_MAX_TIMESTAMP, which also fail as partition_find_time does. */
MUST_CHECK enum pst_status partition_list_offset(struct partition *partition, int64_t timestamp,
                                                 enum partition_view view, struct listed_offset *ret);
/* Finds the first record below end_offset at or after this time, or returns PST_NOT_FOUND. Waits for
 * the disk, but not for the object store: PST_BUSY means that a download has begun; see chunk_wait.h. */
MUST_CHECK enum pst_status partition_find_time(struct partition *partition, int64_t timestamp_ms,
                                               int64_t end_offset, struct listed_offset *ret);

/* ---- records by key or header: log_lookup and log_index_step of broker/core/log/lookup/lookup.h ---- */

MUST_CHECK enum pst_status partition_lookup(struct partition *partition, struct log_lookup *lookup);
bool partition_index_step(struct partition *partition, struct str fields);

/* ---- deletion and damage ---- */

MUST_CHECK enum pst_status partition_flush(struct partition *partition); /* see log_flush */
/* Raises the log start as log_raise_start does, and wakes the waiters. A coordinator's topic is synced first,
 * because its later records replace the deleted ones. */
enum pst_status partition_raise_start(struct partition *partition, int64_t offset, int64_t *ret_start);
/* Blocks while partition_is_suspended, but for 10 ms at most. */
void partition_await_resume(struct partition *partition);
void partition_keep_from(struct partition *partition, int64_t offset); /* see log_keep_from */
int64_t partition_kept_from(struct partition *partition);              /* 0 if the log is unusable */
/* See log_confirm_floor. */
void partition_confirm_floor(struct partition *partition, int64_t stored_start, int64_t asked_us);
bool partition_starts_below_floor(struct partition *partition); /* see log_limit_floor; never blocks */
/* As log_kept_bytes. Both results are 0 if the log is unusable. */
int64_t partition_kept_bytes(struct partition *partition, int64_t *ret_end_offset);
/* Returns false if no check follows. */
bool partition_report_damage(struct partition *partition, int64_t offset, bool is_certain);

/* ---- producers; an event loop must check partition_is_stalled first ---- */

/* Calls log_txn_guard, unless ret_guard is NULL, and then log_txn_of. */
MUST_CHECK bool partition_txn_of(struct partition *partition, int64_t producer_id, int16_t producer_epoch,
                                 uint32_t *ret_guard, enum log_txn_state *ret);
/* Returns an offset between the producer's completed transactions and its next one, or -1 if a transaction is
 * open or the leader knows no such offset. */
int64_t partition_txn_floor(struct partition *partition, int64_t producer_id, int16_t producer_epoch);
/* As log_open_txns and log_doubt_txn. */
MUST_CHECK enum pst_status partition_open_txns(struct partition *partition, struct log_open_txn **ret,
                                               size_t *ret_count);
bool partition_doubt_txn(struct partition *partition, const struct log_open_txn *txn, bool is_in_doubt);
/* As log_has_keys; false without a log. */
bool partition_has_keys(struct partition *partition);
/* As log_producers. Succeeds for a log whose directory has failed too. */
MUST_CHECK enum pst_status partition_producers(struct partition *partition, struct log_producer **ret,
                                               unsigned *ret_count);
/* Keeps the log from accepting later batches of this producer before the retry of this one (log_await). */
void partition_await_retry(struct partition *partition, const struct log_append *append);

#endif
