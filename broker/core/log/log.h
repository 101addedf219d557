/* One partition's log: segments of record batches on disk, in exactly Kafka's format.
 *
 * Threads: any event loop appends and reads; workers flush, prepare windows, apply retention and delete.
 * An append holds the log's append lock, but never across a blocking call other than its own write. A
 * reader finds the segment under a short lock and copies nothing, because everything below the published
 * end is complete and never changes.
 *
 * The caller supplies what the log cannot decide: the leader epoch and the high watermark. README.md in
 * this folder describes the formats and the states after a crash. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOG_H
#define PENSTOCK_BROKER_CORE_LOG_LOG_H

#include "broker/core/log/end_decision.h"
#include "broker/core/log/files/log_types.h"
#include "common/codec/compress.h"
#include "common/os/clock.h"
#include "common/os/file_ops.h"
#include "common/os/mailbox.h"
#include "common/os/workers.h"
#include "common/status.h"
#include "common/uuid.h"
#include "protocol/record_check.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct log;
struct log_dir; /* broker/core/log/files/log_dir.h: one entry of log.dirs */
struct sync_batch;
struct trash; /* broker/core/log/files/trash.h: files waiting to be unlinked */

/* The services that a log uses. They must outlive the log. */
struct log_env {
    const struct clock *clock;
    const struct file_ops *files;
    struct workers *workers;
    /* run the jobs that wait for a sync, so that other jobs do not queue behind them */
    struct workers *syncers;
    struct trash
        *trash; /* Unlinks renamed directories and segments later. If NULL, segments are removed at once. */
    /* Called before a closed file is opened, to close other files first. If NULL, any number may be open.
     * Runs on a thread that may block and holds no locks. */
    void (*make_room)(void *arg);
    /* Rewrites the checkpoint files. Called before a truncation returns if it has lowered offsets that
     * they may hold, and before a repair. NULL if there are no checkpoints. Runs on a worker that holds no
     * locks; blocks. */
    void (*checkpoint)(void *arg);
    void *arg;
    struct busy_logs *busy_logs; /* may be NULL */
    /* If true, other brokers have replicas, and the high watermark stays at its checkpointed value until
     * log_set_high_watermark raises it. If false, the high watermark follows the log end. */
    bool replicated;
    bool map_appends;         /* if false, appends never use a mapping */
    bool map_always;          /* with map_appends: map even where writing is cheaper */
    bool verifies_every_read; /* except for the records of the last seconds */
    int64_t mapped_batch_max; /* a log with a larger average batch size is not mapped */
};

#define LOG_COMPRESSION_PRODUCER (-1) /* keep the producer's codec */

/* Who may append to a leader's log. The log checks it under the append lock (invariant 20). */
enum log_writer {
    LOG_WRITER_CLIENTS, /* producers and coordinators */
    LOG_WRITER_SOURCE,  /* the log is a copy: another cluster assigns its offsets and ends its transactions */
    LOG_WRITER_HANDOVER, /* the copy takes only the markers that end the source's producers */
};

/* Whether retention stops at the offset of log_keep_from. */
enum log_floor {
    LOG_FLOOR_NONE,
    LOG_FLOOR_WAITS, /* the floor rises when a reader has finished the records */
    /* The reader also appends old records again to raise the floor. So the log syncs before it deletes, saves
       a new start at once, and measures log_kept_bytes. */
    LOG_FLOOR_MOVES,
};

/* Why the disk limit spares a log whatever its retention is. */
enum limit_exemption { LIMIT_EXEMPTS_NOTHING, LIMIT_EXEMPTS_DEAD_LETTERS, LIMIT_EXEMPTS_OWN_STATE };

/* The topic settings that the log applies. Names and units are those of Kafka's topic configs. */
struct log_config {
    int64_t segment_bytes;
    int64_t segment_ms;
    int64_t segment_jitter_ms;
    int64_t segment_index_bytes;
    int64_t index_interval_bytes;
    int64_t max_message_bytes;
    int64_t max_decompressed_bytes; /* of one record in a compressed batch; 0: no limit */
    int64_t retention_ms;           /* -1: unlimited */
    int64_t retention_bytes;        /* -1: unlimited */
    int64_t flush_messages; /* the append that brings the unsynced records to this count waits for a flush */
    int64_t flush_ms;       /* INT64_MAX: no flush by time */
    int64_t file_delete_delay_ms;
    int64_t producer_id_expiration_ms;
    int64_t timestamp_before_max_ms;
    int64_t timestamp_after_max_ms;
    int64_t delete_retention_ms; /* how long compaction keeps tombstones and markers */
    int64_t min_compaction_lag_ms;
    int64_t max_compaction_lag_ms;
    double min_cleanable_ratio; /* the share of dirty bytes at which a log is compacted */
    int compression_codec;      /* LOG_COMPRESSION_PRODUCER or enum compress_codec */
    int compression_level;
    bool is_durable; /* every append waits for a flush, whatever flush_messages says */
    bool log_append_time;
    bool compact;             /* cleanup.policy has "compact": records need keys */
    bool delete_expired;      /* cleanup.policy has "delete" */
    bool counts_from_arrival; /* nobody has set retention_ms, so a segment's file must be that old too */
    bool cleanup_paused;      /* no compaction, and no retention by time or size */
    bool has_disk_limit;      /* the broker has one; see log_limit.h */
    uint8_t limit_exemption;  /* an enum limit_exemption */
    /* Clients can neither read nor write, so that partition_install can fill the log. Markers still
     * arrive while it has an open transaction. */
    bool is_closed;
    bool is_being_filled; /* its writer sends lost records again, so a lost end leaves no gap */
    bool had_source;      /* the log was a copy, so a loss of its end may bring back the source's producers */
    /* Tiered storage. The first two are false on a broker without a store. */
    bool uploads;              /* sealed segments go to the store, for tiering or as a backup */
    bool is_tiered;            /* remote.storage.enable: local retention applies to uploaded segments */
    bool copy_disabled;        /* remote.log.copy.disable */
    bool deletes_on_disable;   /* remote.log.delete.on.disable */
    bool may_have_remote_part; /* even without `uploads`, as after a restore */
    enum log_writer writer;
    enum log_floor floor;
    const char *refusal;           /* static; the text for APPEND_CLOSED and APPEND_READ_ONLY */
    struct record_check check;     /* for the records of clients */
    int64_t ttl_ms;                /* penstock.ttl.ms; 0 or below: none */
    int64_t copy_lag_ms;           /* remote.copy.lag.ms; 0: segments do not wait; negative: no limit */
    int64_t copy_lag_bytes;        /* remote.copy.lag.bytes, likewise */
    int64_t local_retention_ms;    /* -1: unlimited; Kafka's -2 is resolved */
    int64_t local_retention_bytes; /* likewise */
};

/* Returns the number of unsynced records at which an append waits for a flush. 1 means that all do. */
static inline int64_t log_flush_messages(const struct log_config *config)
{
    return config->is_durable ? 1 : config->flush_messages;
}

/* ---- lifecycle ---- */

/* What the checkpoints and the clean-shutdown file say about a log that is being opened. */
struct log_opening {
    const char *path;     /* the partition's directory, "…/topic-0"; created when missing */
    struct uuid topic_id; /* written to partition.metadata if that file is missing */
    /* the last shutdown was clean: trust the indexes and the producer snapshot */
    bool clean;
    int64_t recovery_point;            /* everything below this offset was synced; -1: none */
    int64_t log_start_checkpoint;      /* -1: none */
    int64_t cleaner_checkpoint;        /* the log is compacted below this offset; -1: never compacted */
    int64_t high_watermark_checkpoint; /* 0 or below: none */
    int32_t leader_epoch;              /* recorded in the epoch cache at the first append */
    enum log_folder folder;
    bool is_only_replica;            /* with log_env.replicated: no other broker has the partition */
    bool is_being_restored;          /* the caller decides where the log ends, so it is never short */
    bool has_exact_end;              /* only an interrupted start has followed the clean stop */
    bool has_all_writes;             /* the process has ended, but the machine has kept its unsynced writes */
    bool is_copy;                    /* its files may have been copied while their broker ran */
    bool has_damaged_journal;        /* its replay may have left out acknowledged records */
    _Atomic int64_t *verified_bytes; /* recovery adds the bytes it has verified; may be NULL */
    /* May be NULL. Otherwise the caller must finish it before anything else sees or changes the log. */
    struct sync_batch *sync_batch;
};

/* Opens the log for appending. After an unclean shutdown it recovers the log and durably truncates a torn
 * tail. Runs on any thread; blocks on the disk. Errors:
 * - PST_IO, PST_NOSPACE
 * - PST_CORRUPT: an old message format, or files that contradict each other
 * - PST_EXISTS: partition.metadata holds another topic id
 * *ret_text is NULL or a malloc'ed message that names the file. */
MUST_CHECK enum pst_status log_open(const struct log_env *env, struct log_dir *dir,
                                    const struct log_opening *opening, const struct log_config *config,
                                    struct log **ret, char **ret_text);
/* Closes the log cleanly and frees it: syncs it, trims the active segment, and writes the indexes with a
 * final time index entry and a producer snapshot at the end offset. Blocks. A failure leaves the directory
 * as a crash would. Slices in flight stay readable. */
MUST_CHECK enum pst_status log_close(struct log *log);
/* Leaves the files as log_close would, so that a copy of them is the whole log, and refuses appends with
 * APPEND_SUSPENDED. Reads continue. Runs on the control thread; blocks. After a failure the log is not
 * paused. */
MUST_CHECK enum pst_status log_pause(struct log *log);
/* Both end a pause. After log_resume the log accepts appends again. After log_retire the log has been
 * replaced: it only serves reads until log_close, which does not touch its files. */
void log_resume(struct log *log);
void log_retire(struct log *log);
/* Renames the directory to "topic-N.<32 hex>-delete", has it removed after file.delete.delay.ms,
 * and frees the log. Slices in flight stay readable. Blocks. */
MUST_CHECK enum pst_status log_delete(struct log *log);
/* Takes effect with the next append. Any thread. */
void log_set_config(struct log *log, const struct log_config *config);
struct log_config log_config_of(struct log *log);
/* Whether a batch must be appended on a worker instead of an event loop, because a file has to be opened
 * first, or the active segment is being trimmed. Any thread. */
bool log_append_blocks(const struct log *log);
/* Call this on the worker before such an append. Blocks. */
void log_append_prepare(struct log *log);

/* ---- append ---- */

enum append_outcome {
    APPEND_OK,
    APPEND_DUPLICATE,         /* a retry of one of the last five batches; has their original offsets */
    APPEND_CORRUPT,           /* too short, or the CRC does not match */
    APPEND_TOO_LARGE,         /* over max.message.bytes */
    APPEND_LIST_TOO_LARGE,    /* over segment.bytes */
    APPEND_INVALID_RECORD,    /* see `bad` and `text` */
    APPEND_INVALID_TIMESTAMP, /* see `bad` and `text` */
    APPEND_OUT_OF_ORDER_SEQUENCE,
    APPEND_INVALID_PRODUCER_EPOCH,
    APPEND_COORDINATOR_FENCED, /* a marker from an earlier coordinator epoch */
    APPEND_INVALID_TXN_STATE,
    APPEND_TXN_IN_DOUBT, /* see LOG_TXN_IN_DOUBT; retry shortly */
    APPEND_STALE_LEADER, /* this broker is not the leader in that epoch, or the log has a later epoch */
    APPEND_NO_SPACE,     /* the disk is full; nothing was appended, and a retry may succeed */
    APPEND_OFFLINE,      /* an I/O error, now or earlier */
    /* Retry later: the log is being moved, truncated or sealed before a gap, or is short. A partition also
     * reports a stalled log directory in this way. */
    APPEND_SUSPENDED,
    APPEND_BLOCKS, /* the append must run on a worker: it may block, or exceeds its budget */
    APPEND_NOMEM,
    APPEND_CLOSED,    /* see log_config.is_closed; retry */
    APPEND_READ_ONLY, /* see log_config.writer */
};

/* The records that caused a batch to be refused. */
struct log_bad_records {
    int64_t earliest_ms; /* the range of allowed timestamps */
    int64_t latest_ms;
    const char *text; /* static; what is wrong with them, or NULL for Kafka's own checks */
    unsigned count;
    struct {
        int32_t index; /* position in the batch */
        int64_t timestamp_ms;
    } at[];
};

/* The time that a thread which all users share may spend on checking one request's batches. It is estimated
 * from their sizes, which saves reading the clock. Owner: the thread that appends. */
struct check_budget {
    int64_t left_ns;
    int64_t *shared_ns; /* what is left for several requests together; may be NULL */
    bool counts_writes; /* the time for writing the batches counts too */
    bool is_exceeded;   /* a batch has got APPEND_BLOCKS for this reason */
};

struct log_append {
    /* in */
    uint8_t *bytes;      /* one whole batch, magic 2; the log may change its header */
    uint32_t size_bytes; /* as received; must equal the length in the batch header */
    enum append_origin origin;
    int32_t leader_epoch;
    int32_t partition; /* set by partition_append, for the topic's check */
    /* The coordinator has confirmed that the partition is part of the transaction. Without that, a
     * client's batch may not open a transaction, because no marker would ever end it. */
    bool txn_verified;
    bool is_progress; /* a dead letter: it may use the disk's margin, as a coordinator's batch may */
    bool is_paced;    /* a coordinator's batch: its round may wait for other writers, as a client's does */
    /* The value of log_txn_guard before the verification request. If a marker has arrived since, the batch
     * is refused with APPEND_INVALID_TXN_STATE instead of opening a transaction. 0 skips this check. */
    uint32_t txn_guard;
    /* For a marker: the transaction.version under which it was decided; from 2 on, its epoch must be above
     * that of the records. For a client's transactional batch: the version that the client uses; from 2
     * on, its transactions begin with sequence 0. */
    int16_t txn_version;
    /* NULL: no limit. A batch that needs more time, or recompression, stays unchanged and gets APPEND_BLOCKS,
     * as do the later ones of the call. */
    struct check_budget *budget;
    /* out */
    enum append_outcome outcome;
    int64_t base_offset;    /* -1 unless APPEND_OK or APPEND_DUPLICATE */
    int64_t end_offset;     /* last offset + 1 */
    int64_t append_time_ms; /* -1 for CreateTime */
    int64_t log_start_offset;
    struct log_bad_records *bad; /* malloc'ed, the caller frees; NULL if no single record is at fault */
    const char *text;            /* static string; NULL if the outcome says enough */
    bool wait_for_flush;         /* hidden by flush.messages: acknowledge after log_flush_wait() */
    bool wait_for_replicas;      /* set by partition_append: acks=all must wait for the ISR */
    int32_t pause_us;            /* with APPEND_OK: the disk is behind, so the writer should pause */
};

/* Checks the batches, assigns their offsets, and patches, writes and publishes them in order. Up to 16
 * batches share one hold of the lock and, if they come from one producer, one write. Each batch gets its
 * own outcome, and a refused batch does not stop the others. */
void log_append(struct log *log, struct log_append *appends, unsigned count);

/* Whether the last append was copied into the mapped window instead of being written. Any thread. */
bool log_is_mapped(const struct log *log);

enum log_txn_state log_txn_of(struct log *log, int64_t producer_id, int16_t producer_epoch);
/* Returns a value that changes with each marker of the producer and is never 0. Call it before log_txn_of. */
uint32_t log_txn_guard(struct log *log, int64_t producer_id);
/* Lists the open transactions. *ret is malloc'ed. Fails with PST_NOMEM. A copy lists none, because its
 * transactions belong to the coordinators of another cluster. */
MUST_CHECK enum pst_status log_open_txns(struct log *log, struct log_open_txn **ret, size_t *ret_count);
/* Begins or ends LOG_TXN_IN_DOUBT. Returns false if the transaction is no longer open. */
bool log_doubt_txn(struct log *log, const struct log_open_txn *txn, bool is_in_doubt);

/* ---- replication: a standalone broker calls none of these ----
 * Before the first call of log_become_leader or log_become_follower, the log accepts any append whose leader
 * epoch is not below that of its records. */

/* Makes this broker the leader in `epoch`, which begins at the log end. The epoch is recorded at once and
 * becomes durable with the next flush. log_append then accepts only this epoch. Returns the log end
 * offset. Any thread. */
int64_t log_become_leader(struct log *log, int32_t epoch);
/* Makes this broker a follower: log_append refuses with APPEND_STALE_LEADER. Once this returns, no append
 * that was in progress can still reach the log. Any thread. */
void log_become_follower(struct log *log);

/* Consecutive batches from the leader. The last one may be incomplete, and is then ignored. */
struct log_replicated {
    const uint8_t *bytes;
    size_t size_bytes;
    /* of the fetch request; a batch with a later epoch is ignored, as are all after it */
    int32_t leader_epoch;
    bool is_internal; /* the topic of a coordinator or of dead letters, which may use the margin */
    /* This broker fills a closed log or a copy as the leader in leader_epoch. Otherwise the outcome is
     * APPEND_STALE_LEADER. */
    bool is_own;
    enum log_writer writer; /* with is_own: it must be the log's */
    bool leaves_sync;       /* batches that need a sync stay hidden, and the caller calls log_flush_wait */
    /* out */
    /* Batches before the first problem stay appended.
     * - APPEND_OK: also if there was nothing to append
     * - APPEND_CORRUPT: a batch is damaged; fetch it again
     * - APPEND_INVALID_RECORD: the batches do not follow the log end
     * - APPEND_STALE_LEADER: the log has records of a later epoch
     * - APPEND_NO_SPACE: the directory is full
     * - APPEND_SUSPENDED: retry shortly, from end_offset */
    enum append_outcome outcome;
    const char *text;   /* static string; NULL if the outcome says enough */
    int64_t end_offset; /* the log end offset afterwards */
};
/* Appends the batches byte for byte, with their offsets and epochs, in as few writes as possible. If the
 * log is empty and begins inside the first batch, the log start moves back. Flushes if the batches
 * need it, unless leaves_sync is set. Runs on a worker, one call at a time. */
void log_append_replicated(struct log *log, struct log_replicated *append);

/* Returns PST_OK, PST_AGAIN, PST_NOSPACE, PST_NOMEM, PST_OFFLINE, or PST_INVALID for batches that do
 * not fit. */
MUST_CHECK enum pst_status append_outcome_status(enum append_outcome outcome);

/* Raises the high watermark, below which all in-sync replicas have the records. Consumers read up to it,
 * and it bounds the settling of transactions, retention, compaction and DeleteRecords. Only a truncation
 * lowers it, and it never exceeds the log end. -1 makes it follow the log end. Any thread. */
void log_set_high_watermark(struct log *log, int64_t offset);
/* Returns the high watermark that was checkpointed before the broker started, clamped to the log. Without
 * a checkpoint it is the log start offset. */
int64_t log_last_high_watermark(const struct log *log);

/* Removes everything from `offset` on, including the whole batch that contains it and trailing leader
 * epochs without records. An offset below the log start acts as log_restart. Bytes that consumers may hold
 * are not changed: they stay in an unlinked file. A replica that is reading truncated bytes gets an end of
 * file or a wrong CRC. The caller must not append meanwhile. Runs on a worker; blocks. Errors:
 * - PST_AGAIN: the log is being moved to another directory
 * - PST_NOSPACE, PST_NOMEM: nothing has changed
 * - PST_OFFLINE */
MUST_CHECK enum pst_status log_truncate(struct log *log, int64_t offset);
/* Removes all records, producers and epochs. The empty log begins at `offset`. */
MUST_CHECK enum pst_status log_restart(struct log *log, int64_t offset);

/* ---- durability ---- */

struct log_flush_waiter {
    int64_t end_offset; /* in: everything below this offset must be synced */
    void (*done)(struct log_flush_waiter *waiter, enum pst_status status); /* runs on a syncer */
    struct log_flush_waiter *next;                                         /* used by the log */
    bool until_readable; /* in: it is enough that no batch below end_offset is hidden any more */
};

/* Group commit: calls done() once everything below end_offset is durable, in the synced segment
 * or in the directory's journal. One fdatasync serves all waiters. The status is PST_OFFLINE after an I/O
 * error, and PST_OUT_OF_RANGE if the records were truncated. Any thread; never blocks. */
void log_flush_wait(struct log *log, struct log_flush_waiter *waiter);
/* Call this about once a second. Starts a flush if flush.ms would pass before the next call, and releases
 * the mapped window of a log that has gone quiet. Any thread; never blocks. */
void log_tick(struct log *log);
/* Blocks until everything published is synced in its segment, and no closed segment has a ticket (ticket.h).
 * Runs on a worker or the control thread. */
MUST_CHECK enum pst_status log_flush(struct log *log);

/* ---- offsets ---- */

struct log_offsets {
    int64_t start;
    int64_t last_stable; /* first remaining offset of the earliest open transaction, or high_watermark */
    int64_t high_watermark;
    int64_t readable_end;   /* the batch here waits for a sync, so only a follower may read on */
    int64_t end;            /* offset of the next record */
    int64_t recovery_point; /* recovery begins here: everything below is synced and sealed */
    int64_t local_start;    /* the records from `start` up to here are only in the object store */
};

/* Returns a consistent snapshot without taking a lock. */
struct log_offsets log_offsets(const struct log *log);
int64_t log_size_bytes(const struct log *log);
const char *log_path(const struct log *log);
struct log_dir *log_dir_of(const struct log *log);
bool log_is_offline(const struct log *log);
bool log_is_paused(const struct log *log);
bool log_is_closed(const struct log *log);         /* log_config.is_closed, without a lock */
enum log_writer log_writer(const struct log *log); /* log_config.writer, likewise */

/* ---- reading ---- */

struct log_slice {
    struct segment *segment; /* referenced; call segment_unref after sending */
    int fd;
    int64_t position_bytes;
    uint32_t length_bytes;        /* 0: nothing to read yet */
    bool hot;                     /* near the log end, and so assumed to be in the page cache */
    _Atomic uint64_t *cold_bytes; /* the log directory's counter; see log_dir.h */
    int64_t segment_base_offset;
};

/* Finds a slice that begins with the batch containing `offset`, stays below `end_offset` (the high
 * watermark or last stable offset) and has at most length_max bytes. With `first_whole`, the first batch
 * is included whatever its size. If offset == end_offset, the slice is empty. Errors:
 * - PST_OUT_OF_RANGE: the offset is outside [start, end]
 * - PST_CORRUPT: the log is damaged there
 * - PST_AGAIN: the read would block; call log_read_warm() on a worker and retry
 * - PST_OFFLINE */
MUST_CHECK enum pst_status log_read(struct log *log, int64_t offset, int64_t end_offset, uint32_t length_max,
                                    bool first_whole, struct log_slice *ret);
/* Opens the segment and loads the index and pages that log_read needs for these offsets. Runs on a worker;
 * may block. */
void log_read_warm(struct log *log, int64_t offset, int64_t end_offset);
/* Frees the indexes of the sealed segments that were not read since the last call. Any thread. */
void log_expire_indexes(struct log *log);

struct log_aborted_txn {
    int64_t producer_id;
    int64_t first_offset;
};
/* Lists the aborted transactions that overlap [offset, end_offset). *ret is malloc'ed, or NULL if there
 * are none. Blocks on the disk only for sealed segments with a transaction index. */
MUST_CHECK enum pst_status log_aborted_txns(struct log *log, int64_t offset, int64_t end_offset,
                                            struct log_aborted_txn **ret, unsigned *ret_count);

/* Finds the first record below end_offset with a timestamp >= timestamp_ms. Returns PST_NOT_FOUND if there
 * is none. Runs on a worker or the control thread; blocks. */
MUST_CHECK enum pst_status log_find_time(struct log *log, int64_t timestamp_ms, int64_t end_offset,
                                         int64_t *ret_offset, int64_t *ret_timestamp_ms, int32_t *ret_epoch);
/* Finds the record with the largest timestamp. Blocks. */
MUST_CHECK enum pst_status log_find_max_time(struct log *log, int64_t *ret_offset, int64_t *ret_timestamp_ms,
                                             int32_t *ret_epoch);

/* Returns the largest timestamp of the last non-empty segment, or the file's modification time if its
 * records have no timestamps. Returns -1 if there is no record. Blocks briefly. */
int64_t log_newest_time(struct log *log);
int64_t log_oldest_time(struct log *log); /* the same for the first such local segment */

/* ---- leader epochs (LeaderEpochFileCache.endOffsetFor) ---- */

void log_epoch_end(struct log *log, int32_t epoch, int32_t current_epoch, int32_t *ret_epoch,
                   int64_t *ret_end_offset);
int32_t log_latest_epoch(const struct log *log); /* -1: none */
/* epoch of the first record; -1 if there is no record or it has no epoch */
int32_t log_start_epoch(struct log *log);
/* Lists the last epochs that have records, newest first, and returns their number. */
struct epoch_entry;
unsigned log_last_epochs(struct log *log, struct epoch_entry *ret, unsigned count_max);

/* ---- retention ---- */

/* Raises the log start offset (DeleteRecords); -1 means the high watermark. Returns PST_OUT_OF_RANGE for
 * an offset above the high watermark. Segments entirely below the new start are unlinked in the
 * background. Blocks.
 *
 * Success means that the start is durable, except on most followers. If it could not be stored, the result is
 * PST_NOSPACE, PST_IO, or PST_OFFLINE, also for a paused log. The records may be gone all the same, and a
 * repeated call tries again to store the start. */
MUST_CHECK enum pst_status log_raise_start(struct log *log, int64_t offset, int64_t *ret_start);
/* With config.floor: lets retention delete the segments that end at or below this offset.
 * It is 0 when the log is opened, so a follower's retention deletes only what its leader has deleted. Any
 * thread. */
void log_keep_from(struct log *log, int64_t offset);
int64_t log_kept_from(const struct log *log); /* never blocks */
/* Returns the bytes that the last pass of retention has left only because of log_keep_from, and the offset at
 * which they end. The two may be from different passes. Never blocks. */
int64_t log_kept_bytes(const struct log *log, int64_t *ret_end_offset);
/* The files of a roll could take more space than the cleanup of a smaller segment frees. */
#define LOG_CLEANUP_BYTES_MIN 32768
/* Rolls a compacted log's active segment once its records are older than max.compaction.lag.ms, so that
 * they are compacted even if nothing more is appended, or if their space is needed. Runs on a worker. */
void log_roll_overdue(struct log *log, bool needs_space);
/* Applies retention.ms and retention.bytes, deletes segments below the log start, and removes expired
 * producers. Returns the number of deleted segments. Runs on a worker. */
unsigned log_retain(struct log *log);

/* ---- producers ---- */

/* Removes the producers that have been idle for producer.id.expiration.ms. Any thread; holds the append
 * lock for a few microseconds at a time. */
void log_expire_producers(struct log *log);
/* Records that a client's batch was refused with a retriable error before it reached the log. The client
 * will send it again, and later batches of the same producer must not be accepted first. */
void log_await(struct log *log, const struct log_append *append);

/* As producer_state_has_keys. */
bool log_has_keys(struct log *log);
/* Lists the active producers, for DescribeProducers. *ret is malloc'ed. */
MUST_CHECK enum pst_status log_producers(struct log *log, struct log_producer **ret, unsigned *ret_count);

#endif
