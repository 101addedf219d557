/* The inside of a log, for the files of this folder.
 *
 * Locks and their order: README.md in this folder.  The append side changes segments and indexes under both
 * append_lock and state_lock, so it may read them with the append_lock alone. */
#ifndef PENSTOCK_BROKER_LOG_LOG_INTERNAL_H
#define PENSTOCK_BROKER_LOG_LOG_INTERNAL_H

#include "broker/log/append_rate.h"
#include "broker/log/files/epoch_cache.h"
#include "broker/log/files/producer_state.h"
#include "broker/log/files/segment.h"
#include "broker/log/log.h"
#include "broker/log/producer_checkpoints.h"
#include "broker/log/window.h"
#include "broker/log/zero_credit.h"
#include "common/list.h"

#include <pthread.h>

/* Batches whose places are remembered for readers at the tail, so that they need no header scan. */
#define LOG_TAIL_BATCHES       32u

/* Sealed segments of one log whose indexes stay in memory; a segment of 1 GB has up to 5 MB of them, and
 * reading them again costs a millisecond or two on a worker. */
#define LOG_SEALED_INDEXES_MAX 4u

struct tail_batch {
    int64_t base_offset;
    int64_t last_offset;
    int64_t segment_base_offset;
    int64_t position;
    uint32_t size_bytes; /* 0: nothing remembered here yet */
};

/* Whose appends log_append takes. */
enum log_role {
    LOG_ALONE, /* nobody has said: any epoch that is not an earlier one */
    LOG_LEADS, /* those of lead_epoch */
    LOG_FOLLOWS,
};

struct log {
    struct log_env env;
    struct log_dir *dir;
    char *path;
    uint64_t lane; /* of its worker jobs: one at a time, in order */

    pthread_mutex_t append_lock;
    struct log_config config;         /* append_lock */
    struct producer_state *producers; /* append_lock */
    struct producer_marks marks;      /* append_lock */
    struct epoch_cache *epochs;       /* state_lock, changed under both */
    enum log_role role;               /* append_lock */
    int32_t lead_epoch;               /* append_lock */
    int64_t unflushed_records;        /* append_lock */
    bool
        epochs_unsaved; /* state_lock: the file does not have them all, the batches above recovery_point do */
    int64_t closed_end; /* append_lock: with this end all files are as a clean stop leaves them; -1: none */
    int64_t roll_jitter_ms;          /* append_lock */
    struct window *window;           /* append_lock; NULL: every append is written */
    int64_t window_refused_until_us; /* append_lock */
    bool window_closing;             /* append_lock: a worker is about to cut the active segment to its end */
    struct zero_credit zero_credit;  /* of its windows */
    struct append_rate rate;         /* append_lock */
    int64_t rate_end_offset;         /* append_lock: the end offset that `rate` has counted up to */
    pthread_mutex_t trim_lock;       /* held across that cut; taken under append_lock */
    _Atomic bool trimming;           /* set under both */

    pthread_mutex_t state_lock;
    struct segment **segments; /* by base offset; the last one is active */
    unsigned segment_count;
    unsigned segment_capacity;
    struct tail_batch tail[LOG_TAIL_BATCHES];
    unsigned tail_next;
    uint64_t index_uses;
    /* No abort marker lies in [plain_from, plain_until): segments that the search for aborted transactions
     * may skip.  Markers are only ever added at the end, and compaction only takes some away.  state_lock */
    int64_t plain_from;
    int64_t plain_until;
    int64_t consumed; /* consumers may hold bytes of the records below.  state_lock */

    /* Writer: the append side (release); readers: any (acquire).  end publishes the bytes below it. */
    _Atomic int64_t start_offset;
    _Atomic int64_t end_offset;
    _Atomic int64_t high_watermark; /* -1: follows end_offset; writer: under state_lock */
    int64_t last_high_watermark;    /* before this start; constant */
    _Atomic int64_t first_unstable; /* -1: none */
    _Atomic int64_t recovery_point; /* synced below */
    /* Base offset of the oldest segment that a roll left and no worker has sealed yet; INT64_MAX: none.  A
     * recovery must begin there: that file may end in zeros.  Writer: under state_lock. */
    _Atomic int64_t unsealed_from;
    struct list seals; /* jobs under way, in order; state_lock */
    /* Recovery drops the segments after a gap in the offsets unless the segment before the gap is sealed.  So
     * after log_roll_at has left a gap, appends are refused until the seal has ended. */
    _Atomic bool gap_sealing;
    _Atomic int64_t unsealed_gap_end; /* where that gap ends; 0 once the seal has succeeded */
    _Atomic int64_t size_bytes;
    _Atomic int codec;                  /* config.compression_codec, to be read without lock */
    _Atomic int64_t cleaned_offset;     /* compacted below; -1: never.  Writer: the compaction */
    _Atomic int64_t unflushed_since_ms; /* 0: nothing unsynced */
    _Atomic bool active_closed;         /* the file of the active segment may be; writer: under append_lock */
    _Atomic bool mapped; /* the last batch was copied into the window; writer: under append_lock */
    _Atomic bool offline;
    _Atomic bool paused;        /* takes no appends for some milliseconds; writer: under append_lock */
    _Atomic bool cutting;       /* the same, for a truncation */
    _Atomic unsigned cuts;      /* truncations so far: a long reader may have read what is gone */
    _Atomic uint64_t suspicion; /* of damage, encoded by repair.c; 0: none */
    _Atomic bool repaired;      /* since log_take_repaired */
    _Atomic bool deleted;
    _Atomic bool stopping; /* closed or deleted soon: long work ends early */

    pthread_mutex_t
        seal_lock; /* held by a seal, and by truncations: workers only, outside every other lock */
    pthread_mutex_t
        files_lock;            /* which files belong to which sealed segment; workers only, held across I/O */
    pthread_mutex_t sync_lock; /* one fdatasync at a time; workers only, outside every other lock */
    pthread_mutex_t flush_lock;
    pthread_cond_t flush_idle;
    struct log_flush_waiter *flush_waiters;
    struct worker_job flush_job;
    bool flush_busy;
    struct log_flush_waiter tick_waiter;
    bool tick_waiting; /* flush_lock: tick_waiter is queued */
    bool dir_dirty;    /* flush_lock: a segment was created, its name is not durable yet */
    unsigned jobs;     /* flush_lock: jobs under way other than the flush */
};

/* The last segment.  append_lock or state_lock. */
struct segment *log_active(const struct log *log);
/* Takes the log and its directory offline after an I/O error (law 6). */
void log_fail(struct log *log, const char *operation, enum pst_status status);
/* PST_OK, PST_NOMEM.  Both locks. */
MUST_CHECK enum pst_status log_add_segment(struct log *log, struct segment *segment);
/* Keeps the indexes of the few sealed segments used last.  state_lock. */
void log_bound_indexes(struct log *log);
/* Index of the segment that holds `offset`, or would.  Any of both locks. */
unsigned log_segment_index(const struct log *log, int64_t offset);
/* The last offset it may hold, + 1.  Any of both locks. */
int64_t log_end_of_segment(const struct log *log, unsigned index);
/* After how long a segment is rolled: a compacted log must let go of old values in time. */
static inline int64_t log_segment_ms(const struct log_config *config)
{
    bool sooner = config->compact && config->max_compaction_lag_ms > 0 &&
                  config->max_compaction_lag_ms < config->segment_ms;

    return sooner ? config->max_compaction_lag_ms : config->segment_ms;
}
/* Transactions whose marker lies below the high watermark hold nothing back any more.  append_lock. */
void log_settle_txns(struct log *log);
/* Takes over who leads and the high watermark from a paused log whose copy it is.  Before it is shared. */
void log_succeed(struct log *log, const struct log *before);
/* Closes the active segment and starts one at the end offset.  append_lock. */
MUST_CHECK enum pst_status log_roll(struct log *log);
/* The same, but the new segment starts at `base_offset`, and the end of the log moves up to it. */
MUST_CHECK enum pst_status log_roll_at(struct log *log, int64_t base_offset);
/* Seals under way of segments that end above `end` have nothing to do any more: a truncation has changed
 * these. Both locks, and the seal_lock. */
void log_cancel_seals(struct log *log, int64_t end);
/* Takes the first `count` segments out of the log; their slices stay readable.  malloc'ed; NULL: none, or out
 * of memory, and they stay until the next retention.  files_lock and append_lock. */
struct segment **log_take_front(struct log *log, unsigned count);
/* Renames their files, which are unlinked later, and frees the list (NULL is fine).  files_lock, held since
 * they were taken; not append_lock: the disk may take its time.  After an error the files of the rest stay: a
 * truncation must not leave a hole. */
void log_discard_segments(struct log *log, struct segment **taken, unsigned count);
/* Renames one file of a segment to "….deleted" and leaves it to the trash; a missing one is fine. */
void log_discard_file(struct log *log, int64_t base_offset, const char *suffix);
/* Writes the producers' state as that of everything below `offset`.  append_lock, or nobody else has the log.
 */
MUST_CHECK enum pst_status log_write_snapshot(struct log *log, int64_t offset);
/* Reads the indexes of a sealed segment, or makes them from the segment, whose file is open.  files_lock. */
MUST_CHECK enum pst_status log_load_indexes(struct log *log, struct segment *segment);
/* Adds to the segment's transaction index, and sees to it that a new file's name is synced with the next
 * flush. PST_INVALID: not after the last entry.  append_lock. */
MUST_CHECK enum pst_status log_note_aborted(struct log *log, struct segment *segment,
                                            const struct aborted_txn *txn);
/* Records from `offset` on are of this leader epoch, below 0: of none.  The next flush saves it; until then a
 * recovery finds it in the batches.  append_lock. */
MUST_CHECK enum pst_status log_note_epoch(struct log *log, int32_t epoch, int64_t offset);
/* Writes their file, unless it has them: what lies below the recovery point has its epochs there.  sync_lock.
 */
MUST_CHECK enum pst_status log_save_epochs(struct log *log);
/* Those that begin at the end have no record: whoever leads may not know them.  append_lock. */
void log_forget_empty_epochs(struct log *log);
/* Everything below `end`, where a sealed segment ends, is on disk, and a recovery need not read it.  No lock;
 * blocks. */
void log_flush_sealed(struct log *log, int64_t end);
/* Starts a flush nobody waits for, unless one is queued.  Any lock but flush_lock may be held. */
void log_flush_soon(struct log *log);
/* A job that uses the log begins and ends: close and delete wait for it. */
void log_job_started(struct log *log);
void log_job_ended(struct log *log);
/* Aborted transactions that overlap [offset, end_offset); found->txns is the caller's, also after a failure.
 */
MUST_CHECK enum pst_status log_find_aborted(struct log *log, int64_t offset, int64_t end_offset,
                                            struct txn_index_found *found);
/* When the last record of a segment was written, in ms: its largest timestamp, or where it has none the
 * file's own time.  Blocks. */
int64_t log_largest_timestamp(struct log *log, const struct segment *segment);

/* To be called before files are opened: others are closed when there are too many.  Blocks; no lock is held.
 */
void log_make_room(const struct log *log);
/* When each open segment was used last (open_files_clock), at most `count_max` of them; returns how many. */
unsigned log_list_files(struct log *log, uint64_t *to, unsigned count_max);
/* Closes files that were not used after `used_until` and that nobody is using now, at most `count_max`
 * segments' of them; returns how many.  What is not on disk yet is brought there first.  Blocks. */
unsigned log_close_files(struct log *log, uint64_t used_until, unsigned count_max);

/* recovery.c: fills segments, epochs, producers and offsets from the directory.  Before the log is shared. */
MUST_CHECK enum pst_status log_recover(struct log *log, const struct log_opening *opening, char **ret_text);

#endif
