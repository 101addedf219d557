/* One partition's log: segments of record batches on disk, exactly in Kafka's format.
 *
 * Threads: any loop appends and reads; workers flush, prepare, retain and delete.  An append holds the log's
 * append lock, never across a blocking call other than the landing write itself.  Readers find the segment
 * under a short lock and copy nothing: everything below the published end is complete and never changes.
 * Everything the log itself may not decide (leader epoch, high watermark) is handed in.  Formats and crash
 * states: README.md in this folder. */
#ifndef PENSTOCK_BROKER_LOG_LOG_H
#define PENSTOCK_BROKER_LOG_LOG_H

#include "broker/log/files/log_types.h"
#include "common/compress.h"
#include "common/os/clock.h"
#include "common/os/file_ops.h"
#include "common/os/mailbox.h"
#include "common/os/workers.h"
#include "common/status.h"
#include "common/uuid.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct log;
struct log_dir; /* broker/log/files/log_dir.h: one entry of log.dirs */
struct trash;   /* broker/log/files/trash.h: what waits to be unlinked */

/* What a log needs of the outside; borrowed for its life. */
struct log_env {
    const struct clock *clock;
    const struct file_ops *files;
    struct workers *workers;
    struct workers *syncers; /* for what waits until a disk has written: nothing else is to wait for that */
    struct trash
        *trash; /* takes renamed directories and segments to unlink later; NULL: they are removed at once */
    /* Called before a closed file is opened, to close others first; NULL: any number may be open.  Thread:
     * one that may block, without locks. */
    void (*make_room)(void *arg);
    /* A truncation has brought offsets down that checkpoints may have: they are written anew before it
     * returns. NULL: there are none.  Thread: a worker, without locks; blocks. */
    void (*checkpoint)(void *arg);
    void *arg;
    /* Other brokers have replicas: the high watermark begins where the last checkpoint had it, until
     * log_set_high_watermark says more.  false: it follows the end from the start on. */
    bool replicated;
    bool map_landing;         /* false: every append is written, none lands in a mapping */
    bool map_always;          /* with map_landing: also map where writing is cheaper */
    int64_t mapped_batch_max; /* with larger batches, on average, a log is written */
};

#define LOG_COMPRESSION_PRODUCER (-1) /* keep what the producer sent */

/* The topic's settings the log obeys; names and units are Kafka's topic configs. */
struct log_config {
    int64_t segment_bytes;
    int64_t segment_ms;
    int64_t segment_jitter_ms;
    int64_t segment_index_bytes;
    int64_t index_interval_bytes;
    int64_t max_message_bytes;
    int64_t retention_ms;    /* -1: for ever */
    int64_t retention_bytes; /* -1: without bound */
    int64_t flush_messages;  /* an append that brings the unsynced count to this waits for the disk */
    int64_t flush_ms;        /* INT64_MAX: never by time */
    int64_t file_delete_delay_ms;
    int64_t producer_id_expiration_ms;
    int64_t timestamp_before_max_ms;
    int64_t timestamp_after_max_ms;
    int64_t delete_retention_ms; /* how long a compaction keeps tombstones and markers */
    int64_t min_compaction_lag_ms;
    int64_t max_compaction_lag_ms;
    double min_cleanable_ratio; /* share of dirty bytes from which on a log is compacted */
    int compression_codec;      /* LOG_COMPRESSION_PRODUCER or enum compress_codec */
    int compression_level;
    bool log_append_time;
    bool compact;        /* cleanup.policy has "compact": records need keys */
    bool delete_expired; /* cleanup.policy has "delete" */
};

/* ---- life ---- */

/* What is known when a log is opened: from the checkpoints and the clean-shutdown marker. */
struct log_opening {
    const char *path;                  /* the partition's directory, "…/topic-0"; created when missing */
    struct uuid topic_id;              /* written to partition.metadata when that is missing */
    bool clean;                        /* the last stop was clean: trust indexes and producer snapshot */
    int64_t recovery_point;            /* everything below was synced */
    int64_t log_start_checkpoint;      /* -1: none */
    int64_t cleaner_checkpoint;        /* compacted below; -1: never */
    int64_t high_watermark_checkpoint; /* 0 or below: none */
    int32_t leader_epoch;              /* recorded in the epoch cache at the first append */
    _Atomic int64_t *verified_bytes;   /* a recovery counts there what it has read; NULL: nobody looks */
    int64_t *cut_bytes; /* a recovery adds what it cuts off the ends of segments; may be NULL */
};

/* Opens, recovers if the stop was not clean (cutting a torn tail durably), leaves the log ready to append.
 * Thread: any, blocks on the disk.  PST_IO/PST_NOSPACE; PST_CORRUPT: an old magic or files that contradict
 * each other, with *ret_text (malloc'ed, may be NULL) naming the file; PST_EXISTS: partition.metadata holds
 * another topic id. */
MUST_CHECK enum pst_status log_open(const struct log_env *env, struct log_dir *dir,
                                    const struct log_opening *opening, const struct log_config *config,
                                    struct log **ret, char **ret_text);
/* Clean close: sync, final time index entry, indexes trimmed, producer snapshot at the end offset.  Blocks.
 * A failure leaves the directory as after a crash.  The log is gone for all callers; slices in
 * flight stay readable. */
MUST_CHECK enum pst_status log_close(struct log *log);
/* Brings the files to what log_close leaves, so that a copy of them is the whole log, and refuses appends
 * with APPEND_MOVING; reading goes on.  Control thread; blocks.  After a failure the log goes on as before.
 */
MUST_CHECK enum pst_status log_pause(struct log *log);
/* A paused log takes appends again; or it has been replaced, and is only read until log_close, which leaves
 * its files alone. */
void log_resume(struct log *log);
void log_retire(struct log *log);
/* Renames the directory to "topic-N.<32 hex>-delete" and schedules its files for removal off-loop after
 * file.delete.delay.ms.  The log is gone for new callers; slices in flight stay readable.  Blocks. */
MUST_CHECK enum pst_status log_delete(struct log *log);
/* Any thread; takes effect from the next append on. */
void log_set_config(struct log *log, const struct log_config *config);
struct log_config log_config_of(struct log *log);
/* Whether appending a client's batch in this codec is work for a worker, not for a loop: it is compressed
 * anew (compression.type), or the log's file has to be opened first.  Any thread. */
bool log_append_blocks(const struct log *log, enum compress_codec codec);
/* To be called before such an append.  Blocks. */
void log_append_prepare(struct log *log);

/* ---- append ---- */

enum append_outcome {
    APPEND_OK,
    APPEND_DUPLICATE, /* a retry of one of the last five batches: offsets of the first time, nothing written
                       */
    APPEND_CORRUPT,   /* too short, or the CRC does not fit */
    APPEND_TOO_LARGE, /* over max.message.bytes */
    APPEND_LIST_TOO_LARGE,    /* over segment.bytes */
    APPEND_INVALID_RECORD,    /* see bad and text */
    APPEND_INVALID_TIMESTAMP, /* see bad and text */
    APPEND_OUT_OF_ORDER_SEQUENCE,
    APPEND_INVALID_PRODUCER_EPOCH,
    APPEND_COORDINATOR_FENCED, /* a marker of a transaction coordinator that is not in office any more */
    APPEND_INVALID_TXN_STATE,
    APPEND_STALE_LEADER, /* the log has records of a later leader epoch */
    APPEND_NO_SPACE,     /* disk full: nothing appended, may work again later */
    APPEND_OFFLINE,      /* input/output error, now or earlier */
    APPEND_MOVING,       /* the log is on its way to another directory: possible again in some milliseconds */
    APPEND_BLOCKS,       /* partition_append: this one is work for a worker */
    APPEND_NOMEM,
};

/* The records a batch was refused for. */
struct log_bad_records {
    int64_t earliest_ms; /* timestamps had to lie between these */
    int64_t latest_ms;
    unsigned count;
    struct {
        int32_t index; /* in the batch */
        int64_t timestamp_ms;
    } at[];
};

struct log_append {
    /* in */
    uint8_t *bytes;      /* one whole batch, magic 2; patched in place */
    uint32_t size_bytes; /* as the caller received it; must equal the batch's own length */
    enum append_origin origin;
    int32_t leader_epoch;
    /* A client's transactional batch opens a transaction only when the coordinator is known to have the
     * partition in it: otherwise nobody would ever end it. */
    bool txn_verified;
    /* What log_txn_guard said before the coordinator was asked.  Where a marker has come since, the batch is
     * refused with APPEND_INVALID_TXN_STATE instead of opening a transaction.  0: no marker can have. */
    uint32_t txn_guard;
    /* Of a marker: the transaction.version it was decided under; from 2 on its epoch must be above the
     * records'.  Of a client's transactional batch: the one the client works by; from 2 on its transactions
     * begin with sequence 0. */
    int16_t txn_version;
    /* out */
    enum append_outcome outcome;
    int64_t base_offset;    /* -1 unless APPEND_OK or APPEND_DUPLICATE */
    int64_t end_offset;     /* last offset + 1 */
    int64_t append_time_ms; /* -1 for CreateTime */
    int64_t log_start_offset;
    struct log_bad_records *bad; /* malloc'ed, the caller frees; NULL: no record in particular */
    const char *text;            /* static; NULL: the outcome says it */
    bool wait_for_flush;         /* flush.messages is reached: acknowledge after log_flush_wait() */
    bool wait_for_replicas;      /* set by partition_append: acks=all needs partition_wait_safe() */
};

/* Checks, assigns offsets, patches, writes and publishes the batches in order, up to 16 of them under one
 * lock and, where they are of one producer, with one write.  Each gets its own outcome; a refused one does
 * not stop the others. */
void log_append(struct log *log, struct log_append *appends, unsigned count);

/* Whether batches are copied into the mapped tail now; else they are written.  Any thread. */
bool log_is_mapped(const struct log *log);

enum log_txn_state log_txn_of(struct log *log, int64_t producer_id, int16_t producer_epoch);
/* Another value after each marker of the producer; never 0.  To be taken before log_txn_of. */
uint32_t log_txn_guard(struct log *log, int64_t producer_id);

/* ---- replicas: a broker alone calls none of these ----
 *
 * Until log_lead or log_follow was called any append may come that does not name an earlier epoch than the
 * records have. */

/* This node leads from now on under `epoch`, which begins at the log's end: noted at once, durable with the
 * next flush.  log_append takes nothing but this epoch.  Returns the end.  Any thread. */
int64_t log_lead(struct log *log, int32_t epoch);
/* Another one does: log_append refuses with APPEND_STALE_LEADER.  Once this has returned, no append that was
 * under way lands any more.  Any thread. */
void log_follow(struct log *log);

/* What a leader has sent: batches one after the other.  The last one may be cut short, and is left out
 * then. */
struct log_replicated {
    const uint8_t *bytes;
    size_t size_bytes;
    int32_t leader_epoch; /* in the request: a batch above it is left out, with all that follow */
    /* out */
    enum append_outcome outcome; /* APPEND_OK also where nothing was left to append; else what was appended
                                    before stays.  APPEND_CORRUPT: damaged on the way, ask again.
                                    APPEND_INVALID_RECORD: does not follow our end.  APPEND_STALE_LEADER: we
                                    have records of a later epoch.  APPEND_MOVING: in some milliseconds */
    const char *text;            /* static; NULL: the outcome says it */
    int64_t end_offset;          /* of the log, afterwards */
};
/* Byte for byte, with their offsets and epochs, with as few writes as possible.  A first batch that begins
 * before an empty log and ends in it moves that log's start back.  Durable where flush.messages asks for it.
 * Thread: a worker, one call at a time. */
void log_append_replicated(struct log *log, struct log_replicated *append);

/* Below it all replicas have the records: consumers read up to here; transactions settle, retention,
 * compaction and DeleteRecords reach no further.  Never goes back, but by a truncation, and is never above
 * the end.  -1: follows the end, as it does at first.  Any thread. */
void log_set_high_watermark(struct log *log, int64_t offset);
/* What the last checkpoint before this start of the broker said, within the log; its start: nothing. */
int64_t log_last_high_watermark(const struct log *log);

/* Removes everything from `offset` on, a batch that contains it as a whole, and leader epochs without records
 * at the end.  Below the log's start: as log_restart.  Bytes that consumers may hold are not touched: they go
 * on living in a file without name.  Other replicas that read what is cut find an end of file or a wrong CRC.
 * Nothing may be appended meanwhile.  PST_AGAIN: the log is on its way to another directory; PST_NOSPACE,
 * PST_NOMEM: nothing has changed; PST_OFFLINE.  Thread: a worker; blocks. */
MUST_CHECK enum pst_status log_truncate(struct log *log, int64_t offset);
/* Drops everything: the log is empty, without producers and epochs, and begins there. */
MUST_CHECK enum pst_status log_restart(struct log *log, int64_t offset);

/* ---- durability ---- */

struct log_flush_waiter {
    int64_t end_offset; /* in: must be synced below this */
    void (*done)(struct log_flush_waiter *waiter,
                 enum pst_status status); /* thread: a worker, or the caller's */
    struct log_flush_waiter *next;        /* the log's */
};

/* Group commit: done() runs once everything below end_offset is on disk (one fdatasync serves all who wait),
 * or with PST_OFFLINE, or with PST_OUT_OF_RANGE when a truncation has removed the records.  Any thread, never
 * blocks. */
void log_flush_wait(struct log *log, struct log_flush_waiter *waiter);
/* To be called about once a second: starts the flush that flush.ms asks for and gives up the mapped tail of a
 * log that has gone quiet.  Any thread, never blocks. */
void log_tick(struct log *log);
/* Blocks until everything published is synced.  Thread: a worker or the control thread. */
MUST_CHECK enum pst_status log_flush(struct log *log);

/* ---- offsets ---- */

struct log_offsets {
    int64_t start;
    int64_t last_stable; /* first offset of the earliest open transaction that is still there, or
                            high_watermark */
    int64_t high_watermark;
    int64_t end;            /* of the next record */
    int64_t recovery_point; /* where a recovery would have to begin: synced and sealed below */
};

/* A consistent picture, without lock. */
struct log_offsets log_offsets(const struct log *log);
int64_t log_size_bytes(const struct log *log);
const char *log_path(const struct log *log);
struct log_dir *log_dir_of(const struct log *log);
bool log_is_offline(const struct log *log);
bool log_is_paused(const struct log *log);

/* ---- reading ---- */

struct log_slice {
    struct segment *segment; /* a reference: segment_unref when sent */
    int fd;
    int64_t position_bytes;
    uint32_t length_bytes;        /* 0: nothing to read yet */
    bool hot;                     /* near the tail: in the page cache for sure */
    _Atomic uint64_t *cold_bytes; /* of log_dir.h */
    int64_t segment_base_offset;
};

/* Whole batches from the one containing `offset`, below `end_offset` (high watermark or last stable offset),
 * at most length_max bytes; with `first_whole` the first batch is taken whatever its size.  PST_OUT_OF_RANGE:
 * offset outside [start, end]; PST_CORRUPT: damaged there; PST_OFFLINE; PST_AGAIN: an index or a header is
 * cold: call log_read_warm() on a worker and come back. offset == end_offset: PST_OK with length 0. */
MUST_CHECK enum pst_status log_read(struct log *log, int64_t offset, int64_t end_offset, uint32_t length_max,
                                    bool first_whole, struct log_slice *ret);
/* Thread: a worker; may block.  Brings what log_read needs for these offsets into the page cache. */
void log_read_warm(struct log *log, int64_t offset, int64_t end_offset);

struct log_aborted_txn {
    int64_t producer_id;
    int64_t first_offset;
};
/* Aborted transactions overlapping [offset, end_offset).  *ret malloc'ed (NULL when none).  Blocks on the
 * disk only for sealed segments with a transaction index. */
MUST_CHECK enum pst_status log_aborted_txns(struct log *log, int64_t offset, int64_t end_offset,
                                            struct log_aborted_txn **ret, unsigned *ret_count);

/* First record with timestamp >= timestamp_ms below end_offset: PST_NOT_FOUND when none.  Blocks; worker or
 * control. */
MUST_CHECK enum pst_status log_find_time(struct log *log, int64_t timestamp_ms, int64_t end_offset,
                                         int64_t *ret_offset, int64_t *ret_timestamp_ms, int32_t *ret_epoch);
/* The record with the largest timestamp.  Blocks. */
MUST_CHECK enum pst_status log_find_max_time(struct log *log, int64_t *ret_offset, int64_t *ret_timestamp_ms,
                                             int32_t *ret_epoch);

/* When the last record was written: its segment's largest timestamp, or the file's own time where records
 * have none; -1: there is no record.  Blocks for a moment. */
int64_t log_newest_time(struct log *log);

/* ---- leader epochs (LeaderEpochFileCache.endOffsetFor) ---- */

void log_epoch_end(struct log *log, int32_t epoch, int32_t current_epoch, int32_t *ret_epoch,
                   int64_t *ret_end_offset);
int32_t log_latest_epoch(const struct log *log); /* -1: none */
int32_t log_start_epoch(struct log *log);        /* of the first record; -1: there is none, or it has none */

/* ---- space ---- */

/* cleanup.policy is "compact" alone: records go by their keys, not by their age or on request. */
bool log_is_only_compacted(struct log *log);
/* Raises the log start offset (DeleteRecords); -1: to the high watermark.  PST_OUT_OF_RANGE above it.
 * Segments wholly below are removed off-loop. */
MUST_CHECK enum pst_status log_raise_start(struct log *log, int64_t offset, int64_t *ret_start);
/* Rolls a compacted log's active segment once its records are older than max.compaction.lag.ms, so that they
 * can be compacted though nothing more is appended.  Thread: a worker. */
void log_roll_overdue(struct log *log);
/* Applies retention.ms/.bytes, drops segments below the log start, forgets expired producers; returns the
 * number of segments given up.  Thread: a worker. */
unsigned log_retain(struct log *log);
/* How much it would give up now, were these the settings.  Blocks for a moment. */
int64_t log_expired_bytes(struct log *log, const struct log_config *config);

/* ---- producers ---- */

/* Forgets those that have been silent for producer.id.expiration.ms.  Any thread, a few microseconds under
 * the append lock at a time. */
void log_expire_producers(struct log *log);
/* A client's batch was refused for a moment before it came here, and will come again: later ones of the
 * same producer must not be taken first. */
void log_await(struct log *log, const struct log_append *append);

/* Active producers, for DescribeProducers.  *ret malloc'ed. */
MUST_CHECK enum pst_status log_producers(struct log *log, struct log_producer **ret, unsigned *ret_count);

#endif
