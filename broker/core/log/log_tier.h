/* What tiered storage needs from a log. The log itself never reaches the store.
 *
 * log_raise_start raises the start of the whole log, durably; raising it to the local start drops the remote
 * part. log_retain applies local retention. While a log has a remote part, only the caller knows the oldest
 * timestamps, and so has to apply retention.ms.
 *
 * Threads: any that may wait for the disk, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOG_TIER_H
#define PENSTOCK_BROKER_CORE_LOG_LOG_TIER_H

#include "broker/core/log/files/tier_object.h"
#include "broker/core/log/log.h"

/* ---- uploads ---- */

/* An object consists of the first object.log_bytes of `fd`, and then `encoded_tail`. */
struct log_upload {
    struct segment *segment; /* referenced, so the upload may outlive the log */
    int fd;
    struct tier_object object; /* complete after log_upload_verify, like all that follows */
    struct tier_tail tail;
    struct buf encoded_tail;
    uint32_t crc;           /* CRC-32C of the whole object */
    int64_t written_ms;     /* the segment's modification time */
    int64_t damaged_offset; /* after PST_CORRUPT from log_upload_verify */
};

/* Takes the segment that holds `offset`, or the local start if that is higher. Call log_upload_free whatever
 * the result. Errors:
 * - PST_NOT_FOUND: the segment is not yet sealed, synced and below the last stable offset
 * - PST_CORRUPT: it, or a segment with markers of its transactions, waits for a repair
 * - PST_OFFLINE, PST_IO, PST_NOMEM, PST_NOSPACE, PST_FULL */
MUST_CHECK enum pst_status log_next_upload(struct log *log, int64_t offset, int32_t uploader_epoch,
                                           struct log_upload *ret);
/* Reads the segment once, checks each batch, and builds the tail. A chunk exceeds chunk_bytes only if it has
 * a single batch. Does not use the log. After PST_CORRUPT, call log_upload_report_damage. */
MUST_CHECK enum pst_status log_upload_verify(struct log_upload *upload, int64_t chunk_bytes);
void log_upload_report_damage(struct log *log, const struct log_upload *upload); /* starts a repair */
void log_upload_free(struct log_upload *upload);                                 /* accepts a zeroed one */

/* The local segments that end above some offset. */
struct log_backlog {
    int64_t closed_bytes;
    int64_t active_offset; /* the base offset of the active segment */
    int64_t closed_ms; /* wall clock; when the first was closed, or the log was opened; -1: none is closed */
};
struct log_backlog log_backlog(struct log *log, int64_t offset); /* never blocks */
/* Returns whether the closed segment that holds `offset` must wait for remote.copy.lag.ms or .bytes before
 * its upload. May read the segment's time index. */
bool log_upload_lags(struct log *log, int64_t offset);
/* Closes the active segment if it has records below `offset`. Returns PST_AGAIN during a move or truncation,
 * or the disk's error. */
MUST_CHECK enum pst_status log_roll_below(struct log *log, int64_t offset);

/* ---- objects ---- */

/* Returns the leader epoch at `offset`, also in the remote part, or -1. Never blocks. */
int32_t log_epoch_at(struct log *log, int64_t offset);
/* Whether the object ends in (start, high watermark], and in the epoch that the log has there. With
 * `compares_batch`, its last batch must also match the local one, if that is readable; only then does the
 * call block. */
bool log_object_fits(struct log *log, const struct tier_object *object, bool compares_batch);
/* Whether all the object's records are local, and compaction has left other segments in their place. Never
 * blocks. */
bool log_has_compacted_object(struct log *log, const struct tier_object *object);
/* Whether the object's offsets are local, and take as many bytes as in the object, wherever the segments end.
 * Otherwise one of the two may be from before a compaction. Blocks. */
bool log_has_bytes_of_object(struct log *log, const struct tier_object *object);

/* Objects cover the log from its start up to the tiered end. Local retention deletes only up to the deletable
 * end. Both may be lowered, and are -1 after the log was opened or truncated below them. Never block. */
void log_set_tiered_end(struct log *log, int64_t offset);
int64_t log_tiered_end(const struct log *log);
void log_set_deletable_end(struct log *log, int64_t offset);
/* Returns the offset up to which local retention or the disk limit would delete closed segments if all were
 * uploaded, or -1. */
int64_t log_local_excess_end(struct log *log);

/* Returns the oldest timestamp that penstock.ttl.ms shows; 0 or less if it hides nothing. Never blocks. */
int64_t log_oldest_unexpired_ms(const struct log *log);

/* ---- beginning after an object ---- */

/* Replaces the log with one that begins at start_offset, ends with the object and has no local record. A
 * crash or failure leaves a prefix of the old log, an empty log at start_offset, or the new log. Fails like
 * log_truncate, or with PST_CORRUPT for a bad tail. start_offset is at most tail->next_offset. */
MUST_CHECK enum pst_status log_restart_from_tail(struct log *log, int64_t start_offset,
                                                 const struct tier_tail *tail);
/* Durably writes the files of such a log into an existing directory without segments. Needs no broker. */
MUST_CHECK enum pst_status log_create_from_tail(const struct file_ops *files, const char *dir_path,
                                                int64_t start_offset, const struct tier_tail *tail);

#endif
