/* The internals of a log, for this folder and its subfolders.
 *
 * README.md in this folder lists the locks and their order. The append path changes segments and indexes
 * under both append_lock and state_lock, so it may read them with only append_lock. "Both locks" below
 * means these two. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOG_INTERNAL_H
#define PENSTOCK_BROKER_CORE_LOG_LOG_INTERNAL_H

#include "broker/core/log/files/epoch_cache.h"
#include "broker/core/log/files/producer_state.h"
#include "broker/core/log/files/segment.h"
#include "broker/core/log/journal.h"
#include "broker/core/log/log.h"
#include "broker/core/log/log_state.h"
#include "broker/core/log/producer_checkpoints.h"
#include "broker/core/log/sizing/append_rate.h"
#include "broker/core/log/sizing/zero_credit.h"
#include "broker/core/log/ticket.h"
#include "broker/core/log/window.h"
#include "broker/core/log/writeback.h"
#include "common/list.h"

#include <pthread.h>

/* How many recent batch positions are cached, so that readers at the tail need not scan headers. */
#define LOG_TAIL_BATCHES  32u

/* For this many seconds after their append, records are sent without a check (verify.h). */
#define LOG_RECENT_TICKS  5u
#define LOG_TICKS_PER_DAY 86400u

struct tail_batch {
    int64_t base_offset;
    int64_t last_offset;
    int64_t segment_base_offset;
    int64_t position;
    uint32_t size_bytes; /* 0: unused entry */
};

/* Decides which appends log_append accepts. */
enum log_role {
    LOG_STANDALONE, /* no role was set: any epoch that is not below the log's latest */
    LOG_LEADER,     /* only appends in the current leader epoch */
    LOG_FOLLOWER,
};

/* How far the key indexes are built (lookup_build.c). Only the indexer's thread uses the plain fields. */
struct key_index_progress {
    _Atomic bool has_gaps;      /* an index was removed or found damaged, so all must be checked */
    _Atomic int64_t end_offset; /* everything below is indexed */
    int64_t target_offset;      /* where the current pass ends */
    int64_t segment_offset;     /* the segment in which it continues */
    int64_t retry_us;           /* monotonic; no step before this time */
    uint32_t fields_hash;       /* 0: no index */
    unsigned truncations;
};

/* The state of the manifest file (log_manifest.h). */
struct manifest_state {
    _Atomic bool is_stale; /* the file may lack something */
    bool exists;           /* files_lock */
    bool has_bad_summary;  /* the file of summaries has to be written anew; files_lock */
    bool has_wrong_epochs; /* the epochs that were loaded disagree with the summaries; constant */
    uint32_t crc;          /* of the file; files_lock */
    int64_t saved_start;   /* the log start in the file, or 0; files_lock */
    int64_t stopped_end;   /* the log end at the clean stop, by the active segment's summary; 0: unknown */
    int64_t checked_epochs_end; /* the summaries have confirmed the loaded epochs up to this offset */
};

/* The part of a log that is in the object store (log_start.h, log_tier.h). */
struct remote_part {
    _Atomic int64_t start; /* of the whole log; -1: it follows start_offset. Written under files_lock */
    _Atomic int64_t tiered_end;
    _Atomic int64_t deletable_end;
    _Atomic int64_t limit_end; /* the disk limit waits for the store to take the segments below this offset */
    bool has_file;             /* the remote checkpoint; files_lock */
    uint32_t file_crc;         /* files_lock */
};

/* What is known about offsets beyond the log's end (lost_end.h). The flags without _Atomic are constant. */
struct end_state {
    _Atomic bool awaits_backup;
    bool is_only_copy;           /* the log has no other replica */
    int32_t leader_epoch;        /* as in struct log_opening */
    struct end_evidence found;   /* constant */
    _Atomic int64_t read_offset; /* the highest that log_note_reached has got */
    int64_t first_lost_offset;   /* this and the next: of the gap that is being written, or 0 */
    _Atomic int64_t next_offset;
    struct uuid topic_id;   /* as in struct log_opening */
    int64_t stored_start;   /* constant: the log start on the disk, which may be above the end */
    int64_t checked_offset; /* the end at the last log_replace_removed_active */
};

/* A broker may have 100,000 logs, so the small fields stand together and leave no padding. */
struct log {
    struct log_env env;
    struct log_dir *dir;
    char *path;
    uint64_t ordering_key; /* of its worker jobs, which run one at a time and in order */

    pthread_mutex_t append_lock;
    struct log_config config;                /* read under either lock, changed under both */
    struct producer_state *producers;        /* append_lock */
    struct producer_checkpoints checkpoints; /* append_lock */
    struct epoch_cache *epochs;              /* read under state_lock, changed under both locks */
    enum log_role role;                      /* append_lock */
    int32_t leader_epoch;                    /* append_lock */
    int64_t unflushed_records;               /* append_lock */
    int64_t no_space_until_us;               /* append_lock; monotonic; set when the disk refuses an append */
    /* append_lock; the end offset at which the files are in the clean-shutdown state, or -1 */
    int64_t closed_end;
    int64_t roll_bytes_min;                  /* append_lock; log_roll_bytes is at least this */
    int64_t roll_jitter_ms;                  /* append_lock */
    struct window *window;                   /* append_lock; NULL: every append is written */
    int64_t window_refused_until_us;         /* append_lock */
    struct zero_credit zero_credit;          /* used by the window jobs */
    struct append_rate rate;                 /* append_lock */
    int64_t rate_end_offset;                 /* append_lock; the end offset up to which `rate` has counted */
    struct writeback writeback;              /* append_lock */
    struct writeback_queue *writeback_queue; /* belongs to writeback_queue.c; may be NULL */
    pthread_mutex_t trim_lock; /* held while the active segment is trimmed; taken under append_lock */

    pthread_mutex_t state_lock;
    struct segment **segments; /* sorted by base offset; the last one is active */
    size_t segment_capacity;
    unsigned segment_count;
    unsigned tail_next;
    struct tail_batch *tail; /* LOG_TAIL_BATCHES entries; NULL while the log is idle */
    struct index_owner indexes;
    /* No abort marker lies in [plain_from, plain_until), so the search for aborted transactions skips
     * these segments. That stays true because markers are only added at the end, and compaction only
     * removes them. Guarded by state_lock. */
    int64_t plain_from;
    int64_t plain_until;
    uint64_t cut;     /* state_lock; the value of log_cuts at the last append */
    int64_t cut_end;  /* state_lock; the end before the first append with that value */
    int64_t consumed; /* state_lock; consumers may hold bytes of the records below this offset */

    /* Written by the append path (release) and read by any thread (acquire). A store to end_offset
     * publishes the bytes below it. */
    _Atomic int64_t start_offset; /* the local start */
    _Atomic int64_t end_offset;
    _Atomic int64_t high_watermark; /* -1: follows end_offset; written under state_lock */
    int64_t last_high_watermark;    /* checkpointed before the broker started; constant */
    _Atomic int64_t first_unstable; /* -1: none */
    _Atomic int64_t recovery_point; /* everything below is synced */
    _Atomic int64_t hidden_from;    /* the first batch that waits for a sync, or INT64_MAX; see flusher.c */
    int64_t awaited_end;            /* the end of the last such batch; state_lock */
    /* Base offset of the oldest segment that was rolled but is not sealed yet, or INT64_MAX. Recovery must
     * begin there, because that file may end in zeros. Written under state_lock. */
    _Atomic int64_t unsealed_from;
    struct list seals;                /* queued seal jobs, in order; state_lock */
    _Atomic int64_t unsealed_gap_end; /* where the gap of LOG_SEALING_GAP ends; 0 after a good seal */
    _Atomic int64_t reported_start;   /* see reported_start.h; written under files_lock */
    _Atomic int64_t start_retry_us;   /* monotonic; before this time, no job of is_storing_start begins */
    _Atomic int64_t size_bytes;
    _Atomic int64_t ttl_ms;         /* a copy of config.ttl_ms that needs no lock */
    _Atomic int64_t unexpired_from; /* with a TTL: the first record that is young enough; see log_fetch.c */
    _Atomic int64_t unexpired_until_us; /* when that has to be searched again */
    _Atomic int64_t followers_start;    /* see log_note_followers_start */
    _Atomic int64_t kept_from;          /* see log_keep_from */
    _Atomic int64_t leader_floor;       /* see log_follow_floor */
    _Atomic int64_t floor_wait_end_us;  /* monotonic; see log_await_floor; 0: no wait has begun */
    _Atomic int64_t confirmed_floor;    /* see log_confirm_floor */
    _Atomic int64_t confirmed_until_us; /* monotonic */
    _Atomic int64_t confirm_by_us;      /* monotonic; see log_await_confirmation; 0: no wait has begun */
    _Atomic int64_t kept_bytes;         /* this and the next: see log_kept_bytes */
    _Atomic int64_t kept_end;
    _Atomic int64_t first_dirty;    /* see log_first_dirty */
    _Atomic int64_t cleaned_offset; /* see log_cleaned_offset */
    _Atomic int64_t cleaning_end;   /* the last compaction has used the records below it to remove others */
    _Atomic int64_t unflushed_since_ms; /* 0: nothing unsynced */
    _Atomic unsigned states;            /* a bit for each enum log_state */
    /* the active segment's file may be closed; written under append_lock */
    _Atomic bool active_closed;
    _Atomic bool mapped;          /* the last batch was copied into the window; written under append_lock */
    _Atomic bool is_closed;       /* as in `config` */
    _Atomic uint8_t writer;       /* likewise */
    _Atomic bool is_being_filled; /* likewise */
    _Atomic bool holds_history;   /* see log_hold_history */
    _Atomic bool all_in_sync;     /* see log_set_all_in_sync */
    _Atomic unsigned
        truncations;         /* counts truncations and repairs, so that a long reader notices stale data */
    _Atomic bool had_damage; /* some segment was marked as damaged since the log was opened */
    _Atomic bool has_damage_reports; /* a segment may have a report; written under state_lock */
    _Atomic bool repaired;           /* a repair has completed since log_take_repaired */
    _Atomic bool trimming;           /* set under append_lock and trim_lock */
    _Atomic bool is_busy;
    _Atomic bool has_cleaned_file;  /* without it, another release may have left a round unfinished */
    bool lacked_aborts;             /* a segment had lacks_aborts when the log was opened */
    _Atomic bool is_storing_start;  /* a job of reported_start.c is queued or running */
    _Atomic bool has_large_sync;    /* a timed sync is queued or running on the threads for writeback */
    _Atomic bool is_deleting_front; /* from log_take_front to the end of log_discard_front */
    bool window_closing;            /* append_lock; a worker is about to trim the active segment */
    bool epochs_unsaved; /* state_lock; the file lacks epochs that the batches above recovery_point have */
    bool has_leftover_segments; /* the folder has deleted segments below the first one; files_lock */

    pthread_mutex_t
        seal_lock; /* held by seals and truncations; never on an event loop; taken before all other locks */
    /* ties the file names to the sealed segments; held across I/O, never on an event loop */
    pthread_mutex_t files_lock;
    /* one fdatasync at a time; never on an event loop; only seal_lock comes before it */
    pthread_mutex_t sync_lock;
    pthread_mutex_t flush_lock;
    pthread_cond_t flush_idle;
    struct log_flush_waiter *flush_waiters;
    struct worker_job flush_job;
    struct log_flush_waiter tick_waiter;
    struct ticket ticket;
    struct journal_member journaled;
    bool flush_busy;   /* flush_lock; the journal or flush_job is serving the waiters */
    bool tick_waiting; /* flush_lock; tick_waiter is queued */
    bool dir_dirty;    /* flush_lock; the name of a new file is not durable yet */
    unsigned jobs;     /* flush_lock; unfinished jobs other than the flush */

    struct list busy_link; /* this and is_busy change under the lock of env.busy_logs */

    struct key_index_progress keys;
    struct manifest_state manifest;
    struct end_state end;
    struct remote_part remote;

    _Atomic int64_t recent_from;           /* the records from here on were appended moments ago */
    int64_t recent_ends[LOG_RECENT_TICKS]; /* the end offsets at the last calls of log_age_tail */
    unsigned tick_of_day;                  /* counts those calls */
};

/* Counts the calls of log_begin_cut, for all logs of the process. */
extern _Atomic uint64_t log_cuts;

/* Whether some records are only in the object store. */
bool log_has_remote_part(const struct log *log);
/* Returns the last segment. The caller holds append_lock or state_lock. */
struct segment *log_active(const struct log *log);
/* Takes the log and its directory offline after an I/O error (invariant 6). */
void log_fail(struct log *log, const char *operation, enum pst_status status);
/* Returns PST_OK or PST_NOMEM. The caller holds both locks. */
MUST_CHECK enum pst_status log_add_segment(struct log *log, struct segment *segment);
/* Returns the index of the segment that holds or would hold `offset`. The caller holds either lock. */
unsigned log_segment_index(const struct log *log, int64_t offset);
/* Returns the last offset that the segment may hold, plus 1. The caller holds either lock. */
int64_t log_end_of_segment(const struct log *log, unsigned index);
/* Returns the segment of log_segment_index with a reference, and its end unless ret_end_offset is NULL. */
struct segment *log_hold_segment(struct log *log, int64_t offset, int64_t *ret_end_offset);
/* The age at which a segment is rolled. A compacted log may roll sooner, to remove old values in time. */
static inline int64_t log_segment_ms(const struct log_config *config)
{
    bool sooner = config->compact && config->max_compaction_lag_ms > 0 &&
                  config->max_compaction_lag_ms < config->segment_ms;

    return sooner ? config->max_compaction_lag_ms : config->segment_ms;
}
/* Returns the time after which unsynced records are flushed, or INT64_MAX. The caller holds either lock. */
int64_t log_flush_interval_ms(const struct log *log);
/* Lets the last stable offset pass the transactions whose marker is below the high watermark. The caller
 * holds append_lock. */
void log_settle_txns(struct log *log);
/* Copies the role, the high watermark and the transactions' guards from the paused log that this log
 * replaces. Call it before the log is shared. */
void log_inherit_role(struct log *log, struct log *before);
/* Starts a new segment at the end offset and has the old one sealed. Fails like log_permit, or with the
 * disk's error. The caller holds append_lock. */
MUST_CHECK enum pst_status log_roll(struct log *log);
/* Like log_roll, for a segment that is to be deleted or compacted. It may use the reserve. */
MUST_CHECK enum pst_status log_roll_for_cleanup(struct log *log);
/* Like log_roll, but the new segment starts at `base_offset`, and the log end moves up to it. It is a step of
 * an append or a truncation, which has checked the state. `next_bytes` is the size of the batch that waits
 * for the roll, or 0. */
MUST_CHECK enum pst_status log_roll_at(struct log *log, int64_t base_offset, int64_t next_bytes);
/* Cancels the queued seals of segments that end above `end`, which a truncation has changed. The caller
 * holds both locks and seal_lock. */
void log_cancel_seals(struct log *log, int64_t end);
/* Removes the first `count` segments from the log and returns them in a malloc'ed array; their slices stay
 * readable. Returns NULL if `count` is 0 or memory is short, and the segments then stay until the next
 * retention pass. The caller holds files_lock and append_lock. */
struct segment **log_take_front(struct log *log, unsigned count);
/* Renames the files of these segments, to be unlinked later, and frees the array, which may be NULL. The
 * caller has held files_lock since it took them, but does not hold append_lock, because the disk may be
 * slow. If the log fails, the remaining files stay, so that a truncation leaves no hole. */
void log_discard_segments(struct log *log, struct segment **taken, unsigned count);
/* Like log_discard_segments for the result of log_take_front, once the new log start is durable. */
void log_discard_front(struct log *log, struct segment **taken, unsigned count);
/* Calls trash_watch_readers for all segments of a log whose folder is deleted. */
void log_watch_readers(struct log *log);
/* Tries again to delete the segments that have stayed below the first one. The caller holds files_lock. */
void log_discard_leftovers(struct log *log);
/* Renames one file of a segment to "….deleted" and hands it to the trash. A missing file is not an error.
 * Returns false if the file stays. That fails the log, unless the file can only take up space. */
bool log_discard_file(struct log *log, int64_t base_offset, const char *suffix);
/* Writes the producer state as the snapshot for `offset`. The caller holds append_lock or is the only user
 * of the log. */
MUST_CHECK enum pst_status log_write_snapshot(struct log *log, int64_t offset);
/* Appends to the segment's transaction index. The next flush makes a new file's name durable. Returns
 * PST_INVALID if the transaction does not come after the last entry. The caller holds append_lock. */
MUST_CHECK enum pst_status log_note_aborted(struct log *log, struct segment *segment,
                                            const struct aborted_txn *txn);
/* Records that `epoch` begins at `offset`; a negative epoch is ignored. The next flush saves it, and until
 * then recovery finds it in the batches. The caller holds append_lock. */
MUST_CHECK enum pst_status log_note_epoch(struct log *log, int32_t epoch, int64_t offset);
/* Writes leader-epoch-checkpoint if it is out of date. The file must have the epochs of everything below
 * the recovery point. The caller holds sync_lock. */
MUST_CHECK enum pst_status log_save_epochs(struct log *log);
/* Drops the epochs that have no records, because the leader may not know them. The caller holds
 * append_lock. */
void log_forget_empty_epochs(struct log *log);
/* Syncs everything below `end`, the end of a sealed segment, so that recovery need not read it. During a
 * large timed sync it does nothing, and log_refresh_manifest calls it again. The caller holds no lock.
 * Blocks. */
void log_flush_sealed(struct log *log, int64_t end);
/* Syncs what may have been waiting for a sync when the process ended. Call it before the log is shared.
 * `batch` is as in struct log_opening; a damaged log does not use it. */
MUST_CHECK enum pst_status log_flush_recovered(struct log *log, struct sync_batch *batch);
/* Bracket a job that uses the log. log_close and log_delete wait for such jobs. */
void log_job_started(struct log *log);
void log_job_ended(struct log *log);
/* Finds the aborted transactions that overlap [offset, end_offset). The caller frees found->txns, even
 * after a failure. */
MUST_CHECK enum pst_status log_find_aborted(struct log *log, int64_t offset, int64_t end_offset,
                                            struct txn_index_found *found);
/* Returns log_claimed_timestamp, or the file's modification time if there is none. Blocks. */
int64_t log_largest_timestamp(struct log *log, struct segment *segment);

/* Records that reads fail from `offset` up to last_offset, and asks for a repair unless `offset` is -1.
 * Returns false if the segment is no longer in the log. The caller does not hold state_lock. */
bool log_mark_damage(struct log *log, struct segment *segment, int64_t offset, int64_t last_offset);
void log_set_has_reports(struct log *log, bool has_reports);
/* Returns false, and marks the segment as damaged, if its file is missing or too short. The caller holds
 * files_lock. */
bool log_check_file(struct log *log, struct segment *segment);
/* Says why there is no good batch at `position`, as a static string. Blocks. */
const char *log_unreadable_reason(const struct segment *segment, int64_t position);

/* Call this before opening files: it closes others if too many are open. The caller holds no lock. Blocks. */
void log_make_room(const struct log *log);
/* Stores the time of last use (open_files_clock) of at most `count_max` open segments, and returns their
 * number. */
unsigned log_list_files(struct log *log, uint64_t *to, unsigned count_max);
/* Closes the files of up to 32 unreferenced segments that were not used after `used_until`, and returns their
 * number. They must end at or below the recovery point, or at `synced_end` if the log still has that count of
 * truncations. *ret_has_unsynced tells whether a flush would let it close more. Blocks. */
unsigned log_close_synced_files(struct log *log, uint64_t used_until, int64_t synced_end,
                                unsigned truncations, bool *ret_has_unsynced);
/* Closes the files of all unreferenced segments, after a flush if necessary. Blocks. */
void log_close_files(struct log *log);

/* Whether the disk has room for a commit, a marker, a job state or a dead letter. A single node may use the
 * whole reserve, because it leaves no room for a controller. Any thread; does not block. */
bool log_has_room_for_progress(const struct log *log);

/* Loads segments, epochs, producers and offsets from the directory (recovery.c). Call it before the log is
 * shared. */
MUST_CHECK enum pst_status log_recover(struct log *log, const struct log_opening *opening, char **ret_text);

/* Call these only if ASSERTIONS_ENABLED, with append_lock and state_lock held or during
 * recovery. The second includes the first, and is for changes to the list of segments. */
void log_assert_offsets(const struct log *log);
void log_assert_segments(const struct log *log);

#endif
