/* What the tier service may ask of a partition's log; see broker/core/log/log_tier.h.
 * Threads: any that may wait for the disk. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_TIER_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_TIER_H

#include "broker/core/log/log_tier.h"
#include "broker/core/log/upload/log_capture.h"
#include "broker/core/partition/partition.h"

struct log_manager;

/* Returns whether the leader uploads the log's segments. Otherwise a backup makes a copy of the log. */
bool partition_uploads_segments(struct partition *partition, const struct log_config *config);
/* Takes and verifies the segment with this offset, and reports damage to the log. Returns PST_NOT_FOUND if
 * the segment is not ready, or this broker cannot upload it as the leader. Always call log_upload_free. */
MUST_CHECK enum pst_status partition_prepare_upload(struct partition *partition, int64_t offset,
                                                    int64_t chunk_bytes, struct log_upload *ret);
bool partition_upload_lags(struct partition *partition, int64_t offset); /* see log_upload_lags */
struct log_backlog partition_upload_backlog(struct partition *partition,
                                            int64_t offset); /* zeroed without a log */

bool partition_object_fits(struct partition *partition, const struct tier_object *object,
                           bool compares_batch);
/* As log_has_compacted_object; false without a log. */
bool partition_has_compacted_object(struct partition *partition, const struct tier_object *object);
/* As log_has_bytes_of_object; false without a log. */
bool partition_has_bytes_of_object(struct partition *partition, const struct tier_object *object);
/* The uploads have reached the end of `last`, which may be NULL. */
void partition_set_tiered_end(struct partition *partition, const struct tier_object *last,
                              int64_t deletable_end);
/* Returns how far local retention wants to delete, but at most `limit`; or -1. */
int64_t partition_local_retention_end(struct partition *partition, int64_t limit);

/* As log_capture. The result does not pin the log. */
MUST_CHECK enum pst_status partition_capture(struct partition *partition, int64_t from_offset, uint64_t cut,
                                             struct log_capture *ret);
int64_t partition_end_at_cut(struct partition *partition, uint64_t cut); /* -1 without a log */
int64_t partition_first_dirty(struct partition *partition);    /* as log_first_dirty; -1 without a log */
int64_t partition_cleaned_offset(struct partition *partition); /* as log_cleaned_offset; -1 without a log */
/* Writes TRASH_UNSAVED_FILE into the folder of a partition whose topic is being deleted, and calls
 * log_manager_mark_deleted. Returns PST_OFFLINE if the disk hangs, or the disk's error. Control thread. */
MUST_CHECK enum pst_status partition_mark_unsaved(struct partition *partition, struct log_manager *logs,
                                                  const struct file_ops *files, struct str content,
                                                  bool syncs);
/* As log_hold_history; partition_raise_start returns PST_AGAIN meanwhile. Never blocks. */
void partition_hold_history(struct partition *partition, bool is_held);
/* As log_await_disk. Returns PST_OFFLINE for a stalled disk. */
MUST_CHECK enum pst_status partition_await_disk(struct partition *partition, int64_t offset);

#endif
