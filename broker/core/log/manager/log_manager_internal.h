/* The internals of the log manager, for the files of this folder. */
#ifndef PENSTOCK_BROKER_CORE_LOG_MANAGER_LOG_MANAGER_INTERNAL_H
#define PENSTOCK_BROKER_CORE_LOG_MANAGER_LOG_MANAGER_INTERNAL_H

#include "broker/core/log/busy_logs.h"
#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/manager/limit_watch.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/log/verify.h"
#include "common/hashmap.h"

#include <pthread.h>
#include <semaphore.h>

enum checkpoint_kind {
    CHECKPOINT_RECOVERY_POINT,
    CHECKPOINT_START_OFFSET,
    CHECKPOINT_HIGH_WATERMARK,
    CHECKPOINT_CLEANED_OFFSET,
};
#define CHECKPOINT_KIND_COUNT 4

/* The content of a checkpoint file, kept so that the next write need not visit the idle logs. */
struct written_checkpoint {
    struct offset_checkpoint *lines; /* may be NULL */
    unsigned table_version;          /* of the manager, when all logs were visited */
    bool is_synced;                  /* the last write of the file succeeded */
};

/* A list of logs for work that takes long, and therefore holds only one of them at a time (log_visits.h).
 * Begins zeroed. */
struct log_queue {
    struct buf names; /* each ends in a NUL */
    size_t next;      /* the position of the first name that is left */
};

/* A log that was being moved to this directory at the last shutdown. */
struct interrupted_move {
    struct interrupted_move *next;
    char *path; /* of the partial copy */
};

#define LOG_NAME_BYTES_MAX 300

/* The scrub of one directory (scrub.c). Its job owns the plain fields. */
struct dir_scrub {
    bool is_loaded;                 /* the checkpoint has been read */
    char topic[LOG_NAME_BYTES_MAX]; /* of the log that the pass has reached; "" between passes */
    int32_t partition;
    struct log_scrub place;
    struct log_queue remaining; /* the logs that the pass has yet to finish */
    unsigned steps_to_listing;  /* until those are listed again */
    int64_t credit_bytes;       /* what the rate limit allows in this second */
    int64_t save_at_ms;         /* monotonic */
    _Atomic uint64_t read_bytes;
    _Atomic uint64_t damaged_count;
    _Atomic int64_t completed_ms;
};

enum periodic {
    PERIODIC_RECOVERY_POINT = CHECKPOINT_RECOVERY_POINT,
    PERIODIC_START_OFFSET = CHECKPOINT_START_OFFSET,
    PERIODIC_HIGH_WATERMARK = CHECKPOINT_HIGH_WATERMARK,
    PERIODIC_RETENTION,
    PERIODIC_SET_ASIDE,
    PERIODIC_TICK, /* flush.ms, the windows of quiet logs, and the trash */
    PERIODIC_SYNC_TIMES,
    PERIODIC_MANIFESTS,
    PERIODIC_FILE_CHECK,
    PERIODIC_SCRUB,
    PERIODIC_LIMIT,
    PERIODIC_COUNT,
};

/* What the passes of one directory's disk limit are doing. */
enum limit_state {
    LIMIT_IDLE,     /* the last pass has found no excess, or has deleted a part of it */
    LIMIT_DELETING, /* a pass runs after such a one */
    LIMIT_STUCK,    /* the last pass could not delete what it had chosen */
    LIMIT_WAITING,  /* the excess waits for a cleanup, for the object store, or for the operator */
    LIMIT_RETRYING, /* a pass runs after one of the last two states */
};

/* The check of one directory's disk limit (limit_watch.c); mutex. Times are monotonic. */
struct limit_watch {
    enum limit_state state;
    int64_t log_bytes;    /* the sum of manager_log.counted_bytes */
    int64_t other_bytes;  /* what else counts in this directory */
    int64_t used_bytes;   /* both, and the part of the other directories on its disk */
    int64_t lowest_bytes; /* the lowest used_bytes under this limit, but at least the limit */
    int64_t least_bytes;  /* the same since the passes could delete */
    int64_t reached_until_ms;
    /* A period lasts until the logs have grown by a quarter of the limit. */
    unsigned period;
    int64_t period_bytes;
    unsigned grown_logs;        /* in this period */
    unsigned grown_logs_before; /* in the previous one */
    int64_t pass_ms;            /* when the last pass was started */
    int64_t pass_bytes;         /* used_bytes at that time */
};

/* The job that deletes for one directory's limit (limit_pass.c). It owns the fields that name no lock. */
struct limit_pass {
    struct worker_job job;
    struct log_manager *manager;
    unsigned dir;
    int64_t file_bytes;              /* as in the last plan; mutex */
    int64_t neighbor_kept_bytes;     /* likewise */
    int64_t report_from_ms;          /* monotonic; 0 while the limit can be met; mutex */
    char obstacle[LIMIT_TEXT_BYTES]; /* empty until that time; mutex */
    bool has_read_history;           /* the next two fields have been read from their file */
    int64_t deleted_until_ms;        /* wall clock; the newest record that the limit has deleted */
    int64_t saved_until_ms;          /* the value in the file */
    /* Identifies the first segment that waits for the object store. */
    uintptr_t waiting_log;
    int64_t waiting_offset;
    int64_t waiting_since_ms; /* monotonic */
};

struct manager_dir {
    struct log_dir *dir;
    bool clean;                        /* the last shutdown was clean */
    bool has_damaged_journal;          /* as in struct log_opening */
    int64_t broker_epoch;              /* of the last shutdown if it was clean, or -1 */
    int64_t next_saturation_report_ms; /* used by the tick */
    bool has_removal_job;              /* one of its own; mutex */
    unsigned partitions;
    bool has_failed_recovery; /* after a crash, a log could not be opened; the shutdown checks that again */
    bool was_empty; /* it had no partition's folder at the start, like a mount point without its disk */
    struct offset_checkpoint *recovery_points;
    struct offset_checkpoint *start_offsets;
    struct offset_checkpoint *cleaned_offsets;
    struct offset_checkpoint *high_watermarks;
    /* Serializes the writes of its checkpoints. Taken before any other lock, and in the
     * directories' order. */
    pthread_mutex_t checkpoint_lock;
    struct written_checkpoint written[CHECKPOINT_KIND_COUNT]; /* checkpoint_lock */
    /* The checkpoints may list any log that has left the directory while these two counts differ. */
    _Atomic unsigned departures;
    _Atomic unsigned saved_departures;
    /* Likewise for the deleted logs, whose topics are known; mutex. */
    uintptr_t deletions;
    uintptr_t saved_deletions;
    struct hashmap *deleted_topics;  /* name -> the value of `deletions` after the deletion; may be NULL */
    _Atomic bool lists_unknown_logs; /* the checkpoints that the start has found list more than its logs */
    struct dir_scrub scrub;
    struct limit_watch limit_watch;
    struct limit_pass limit_pass;
    size_t cursors[PERIODIC_COUNT]; /* see log_manager_hold */
    bool closed;                    /* all its logs are closed and durable */
    struct interrupted_move *moves;
    _Atomic bool is_silent;     /* see log_manager_set_silent */
    _Atomic bool has_abandoned; /* an abandoned creation of logs still runs; written under the mutex */
    bool syncs_singly;          /* syncfs cannot be trusted here; files_bound's mutex while logs are in use */
    struct sync_batch *load_batch; /* only while log_manager_load opens logs that share their syncs */
};

static inline bool manager_dir_hangs(const struct manager_dir *dir)
{
    return dir->is_silent || dir->has_abandoned || log_dir_is_stalled(dir->dir);
}

/* The caller holds the mutex. */
static inline bool limit_pass_is_running(const struct manager_dir *dir)
{
    return dir->limit_watch.state == LIMIT_DELETING || dir->limit_watch.state == LIMIT_RETRYING;
}

#define TOPIC_DELETED_FILE ".topic.deleted" /* in a partition's folder; see log_manager_mark_deleted */

/* A log's end offset at one moment.  It says nothing about records appended after a later truncation. */
struct end_sample {
    int64_t end;
    unsigned truncations; /* the log's count of truncations at that moment */
};

struct manager_log {
    struct log *log;
    char *topic;
    size_t topic_length;
    int32_t partition;
    unsigned dir;
    enum log_loss loss;              /* as found when the log was opened */
    unsigned users;                  /* jobs that hold this entry; mutex */
    bool cleaning;                   /* being compacted or moved, which exclude each other; mutex */
    bool hidden;                     /* switching directories, so jobs must skip it; mutex */
    _Atomic bool future_warned;      /* the cleaner has warned of timestamps in the future */
    _Atomic bool needs_download;     /* its remote part prevents the compaction that its settings ask for */
    _Atomic bool is_round_requested; /* see cleaner_request_round */
    bool is_counted;                 /* the disk limit has seen the log; mutex */
    bool uncleanable;                /* compaction failed, and a retry would too; mutex */
    /* Index of the move's destination, whose checkpoints also list the log, or -1. Written under
     * mutex. */
    _Atomic int copied_to;
    _Atomic int64_t start_there;  /* the destination's checkpoint has at least this log start */
    struct end_sample synced;     /* durable even if the recovery point is lower; files_bound's mutex */
    struct end_sample syncing;    /* becomes `synced` when the running sync ends; same mutex */
    char *compaction_failure;     /* why the last round failed; NULL if it did not; mutex */
    bool failed_when_full;        /* its directory was full then; mutex */
    unsigned failed_rounds;       /* in a row; mutex */
    _Atomic int64_t round_end;    /* where the last round would have ended with room for all keys */
    _Atomic int64_t declined_end; /* the end offset when a requested round last had nothing to do */
    int64_t next_round_ms;        /* monotonic time before which the cleaner skips the log; mutex */
    /* What each checkpoint of its directory has for the log, or -1, and on which line; checkpoint_lock. */
    _Atomic int64_t checkpointed[CHECKPOINT_KIND_COUNT];
    unsigned lines[CHECKPOINT_KIND_COUNT];
    unsigned last_tick;             /* this and the next belong to the tick's job */
    unsigned quiet_ticks;           /* in a row, while it counted as busy */
    int64_t counted_bytes;          /* its size at the last check of the disk limit; mutex */
    unsigned grown_period;          /* limit_watch.period + 1 when it last grew; mutex */
    int64_t counted_end;            /* see log_manager_take_growth */
    _Atomic int64_t dirty_since_ms; /* monotonic time since which it needs compaction; 0: it does not */
};

struct periodic_work {
    struct worker_job job;
    struct log_manager *manager;
    enum periodic kind;
    int64_t interval_ms;
    int64_t next_ms;
    bool running; /* mutex */
};

struct cleaner;

/* The state of the limit on open files (log_files.c). */
struct files_bound {
    pthread_mutex_t mutex;
    _Atomic unsigned tolerated; /* no file could be closed, so skip the search up to this count */
};

struct log_manager {
    struct log_env env;
    struct log_manager_settings settings;
    char cluster_id[CLUSTER_ID_LENGTH_MAX + 1];
    unsigned missing_checkpoints; /* the directories whose high watermarks the start could not read */
    _Atomic int64_t broker_epoch; /* for the clean-shutdown file */
    struct manager_dir *dirs;
    unsigned dir_count;
    pthread_mutex_t mutex;
    pthread_cond_t idle;
    sem_t creation_news;  /* wakes log_manager_open: a creation has ended, or a disk's silence has begun or
                             ended */
    struct hashmap *logs; /* "topic-N" -> struct manager_log */
    /* The names of the folders whose deletion this start has finished. A new topic of the same name has
     * waited for that, so it has not lost a folder. May be NULL; only for the thread that opens logs. */
    struct hashmap *late_deletions;
    /* "topic-N" -> its topic's tag, for checkpointed logs without other replicas that failed to
     * open; mutex */
    struct hashmap *unopened;
    _Atomic unsigned table_version; /* changes when a log is added, hidden or removed */
    struct busy_logs busy_logs;
    unsigned idle_per_turn; /* see log_visits.h; constant, except in tests */
    uint64_t visit_count;   /* of logs by jobs, for tests; mutex */
    size_t growth_cursor;   /* of log_manager_take_growth */
    _Atomic unsigned tick_count;
    struct periodic_work work[PERIODIC_COUNT];
    unsigned removal_jobs; /* that empty the trash, queued or running; mutex */
    struct files_bound files;
    struct disk_limit limit; /* mutex */
    _Atomic bool has_limit;
    struct worker_job limit_check; /* runs between the periodic checks, on env.workers */
    unsigned limit_table_version;  /* when the limit last counted all logs; mutex */
    size_t limit_cursor;           /* in `logs`; mutex */
    int64_t limit_growth_ms;       /* monotonic; when a check last found growth; mutex */
    _Atomic bool is_limit_urgent;  /* the limit needs checks more often than each second */
    _Atomic bool stopping;
    _Atomic bool has_full_dir; /* at the last tick */
    bool awaits_disk;          /* some logs are offline because an empty directory may lack its disk */
    _Atomic bool has_begun;    /* logs have been opened */
    struct cleaner *cleaner;   /* NULL: compaction is disabled */
    bool has_all_writes, is_copy, has_exact_ends; /* as in struct log_opening */
    _Atomic bool wants_recovery_points;           /* see log_manager_hasten_recovery_points */
};

/* The part of log_manager_new that opens, locks and reads the directories. */
MUST_CHECK enum pst_status log_manager_open_dirs(struct log_manager *manager, char **ret_text);
/* Call this before the first log is opened. It removes the clean-shutdown files, which only
 * log_manager_shut_down writes again. */
void log_manager_begin(struct log_manager *manager);
/* Writes the lists of losses whose files are missing or out of date, as after a write to a full
 * disk. Blocks. */
void log_manager_save_losses(const struct log_manager *manager);

/* Formats "topic-0". */
struct str log_name(struct str topic, int32_t partition, char to[LOG_NAME_BYTES_MAX]);
void log_manager_report(const struct log_manager *manager, struct log_dir *dir, const char *text);
/* Adds an open log to the table. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status log_manager_remember(struct log_manager *manager, struct str topic,
                                                int32_t partition, unsigned dir, struct log *log,
                                                enum log_loss loss);

/* Returns the log's key in the table, which is the name of its folder. */
struct str log_manager_key(const struct log *log);
/* Returns a log's entry. The caller holds the mutex. */
struct manager_log *log_manager_entry(struct log_manager *manager, const struct log *log);
void log_manager_entry_free(struct manager_log *entry); /* accepts NULL */
/* Between these two calls no job uses the log's entry. The second sets the entry's log and directory. */
struct manager_log *log_manager_hide(struct log_manager *manager, const struct log *log);
void log_manager_unhide(struct log_manager *manager, struct manager_log *entry, struct log *log,
                        unsigned dir);

/* Removes an abandoned copy. It is renamed first, so that no start resumes the move. */
void log_manager_discard_copy(struct log_manager *manager, struct log_dir *dir, const char *path);

/* Closes the least recently used files if too many are open. The caller holds no lock of a log. Blocks. */
void log_manager_bound_files(void *manager);
/* Syncs the directory's whole file system. Returns false if each file has to be synced separately. After
 * an error that is permanent, because only a sync of each file shows which one failed. */
bool log_manager_sync_dir(const struct log_manager *manager, struct manager_dir *dir);
/* Closes the files of a newly opened log if many files are open. Blocks. */
void log_close_files_if_crowded(struct log *log);

/* Returns all current logs in a malloc'ed array, each held against deletion; NULL if out of memory. */
struct manager_log **log_manager_hold_all(struct log_manager *manager, size_t *ret_count);
void log_manager_release(struct log_manager *manager, struct manager_log *entry);
/* Closes all logs and frees their entries; manager_dir.closed says which directories had no error. No
 * other thread or job may use a log any more. */
void log_manager_close_logs(struct log_manager *manager);
/* Measures and expires the folders of set_aside.h: in all directories, or in those known to have some. */
void log_manager_sweep_set_aside(struct log_manager *manager, bool all);
/* Asks settings.may_retain. Blocks. */
bool log_manager_may_retain(const struct log_manager *manager, const struct manager_log *entry);
/* Plans the first run of each kind of periodic work. */
void log_manager_plan_work(struct log_manager *manager);
/* Takes the blocks of the lists of losses and of the reserves, before a disk can fill up. Blocks. */
void log_manager_hold_space(struct log_manager *manager);

/* ---- log_checkpoints.c ---- */

/* Writes one kind of checkpoint file in every online directory. Blocks. */
MUST_CHECK enum pst_status log_manager_write_checkpoints(struct log_manager *manager,
                                                         enum checkpoint_kind kind);
/* The same, but an idle log may keep the offset that the file has, which is never too high. */
MUST_CHECK enum pst_status log_manager_update_checkpoints(struct log_manager *manager,
                                                          enum checkpoint_kind kind);
/* Takes the offsets of a new entry for checkpointed, because the next write visits all logs anyway. */
void log_manager_assume_checkpointed(struct manager_log *entry);
/* Whether all checkpoints have the log's current offsets. */
bool log_manager_is_checkpointed(const struct manager_log *entry);
void log_manager_report_unwritten(struct log_manager *manager, enum pst_status status); /* ignores PST_OK */
/* log_manager_checkpoint in the form that log_env needs. */
void log_manager_rewrite_checkpoints(void *manager);
/* Records that the directory's checkpoints may list a deleted log of this topic. */
void log_manager_note_deletion(struct log_manager *manager, unsigned dir, struct str topic);
/* Removes the earlier logs of this topic from the checkpoints of the directories that do not hang. Blocks. */
void log_manager_forget_topic(struct log_manager *manager, struct str topic);
/* The same for one directory, and also for its departures. Waits even if it hangs. Reports a failure, and
 * returns it. */
enum pst_status log_manager_forget_topic_in(struct log_manager *manager, unsigned dir, struct str topic);

/* ---- limit_watch.c and limit_pass.c ---- */

/* Has a syncer remove the deleted files of this directory that are due, or with NULL those of all. Takes the
 * mutex. */
void log_manager_add_removal_job(struct log_manager *manager, struct manager_dir *owner);
/* Measures the directories, and starts the passes that are due. Never waits for the disk. */
void log_manager_check_limit(struct log_manager *manager);
/* How much of the other directories on the same disk counts toward a limit. */
struct neighbor_bytes {
    int64_t counted;
    int64_t kept;   /* the part that they cannot give up */
    bool is_shared; /* otherwise none of their bytes count, whatever they must keep */
};
/* kept_bytes is all that those directories must keep. Takes the mutex. */
struct neighbor_bytes log_manager_neighbor_bytes(struct log_manager *manager, unsigned dir,
                                                 int64_t limit_bytes, int64_t kept_bytes);
/* Returns how far the directory may exceed this limit while it waits for a cleanup that loses no record.
 * Takes the mutex, and blocks. */
int64_t log_manager_tolerated_bytes(struct log_manager *manager, unsigned dir, int64_t limit_bytes);
/* No pass may be running in this directory. The caller holds the mutex. */
void log_manager_start_limit_pass(struct log_manager *manager, unsigned dir);

/* ---- scrub.c ---- */

/* Returns the time from the start of the broker to the first step. */
int64_t log_manager_scrub_delay_ms(const struct log_manager *manager);
/* Whether a directory needs a step. Call it while no step is running. */
bool log_manager_scrub_is_due(const struct log_manager *manager);
/* Verifies one second's share of each directory. Blocks. */
void log_manager_scrub(struct log_manager *manager);
/* Saves how far the passes have come, at shutdown. Blocks. */
void log_manager_end_scrub(struct log_manager *manager);

#endif
