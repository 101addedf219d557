/* The inside of the log manager, for the files that make it: log_manager.c (the table of logs), log_dirs.c,
 * log_loading.c, log_housekeeping.c, log_closing.c and cleaner.c. */
#ifndef PENSTOCK_BROKER_LOG_MANAGER_LOG_MANAGER_INTERNAL_H
#define PENSTOCK_BROKER_LOG_MANAGER_LOG_MANAGER_INTERNAL_H

#include "broker/log/files/checkpoint.h"
#include "broker/log/manager/log_manager.h"
#include "common/hashmap.h"

#include <pthread.h>

enum checkpoint_kind {
    CHECKPOINT_RECOVERY_POINT,
    CHECKPOINT_START_OFFSET,
    CHECKPOINT_HIGH_WATERMARK,
    CHECKPOINT_CLEANED_OFFSET,
};

/* A log that was on its way to this directory at the last stop. */
struct interrupted_move {
    struct interrupted_move *next;
    char *path; /* of its copy */
};

struct manager_dir {
    struct log_dir *dir;
    bool clean;           /* the last stop was */
    int64_t broker_epoch; /* of the last stop, if it was clean; -1 */
    unsigned partitions;
    struct offset_checkpoint *recovery_points;
    struct offset_checkpoint *start_offsets;
    struct offset_checkpoint *cleaned_offsets;
    struct offset_checkpoint *high_watermarks;
    struct offset_checkpoint *sizes; /* of its logs at a clean stop, in bytes; NULL: not known */
    int64_t sizes_epoch;             /* in the name of their file */
    bool closed;                     /* all its logs, and everything is durable */
    struct interrupted_move *moves;
    bool syncs_singly; /* no sync of the whole file system counts; files_bound's mutex, or the end */
};

struct manager_log {
    struct log *log;
    bool aside; /* between two directories: no job may look at it; mutex */
    char *topic;
    size_t topic_length;
    int32_t partition;
    unsigned dir;
    enum log_loss loss; /* as found when it was opened */
    unsigned users;     /* jobs that look at it; mutex */
    bool cleaning;      /* or copied to another directory: one at a time; mutex */
    _Atomic int
        copied_to; /* index of that directory, whose checkpoints have the log too; -1: none; writer: mutex */
    _Atomic int64_t start_there; /* the log start that directory's checkpoint has at least */
    int64_t durable_end;      /* on disk below, though the recovery point may be lower; files_bound's mutex */
    int64_t unsynced_end;     /* the same: what it is once a sync has ended */
    _Atomic bool future_told; /* by the cleaner */
    bool uncleanable;         /* compacting it failed for good; mutex */
    _Atomic int64_t dirty_since_ms; /* it has asked for compaction since then, monotonic; 0: it does not */
};

enum periodic {
    PERIODIC_RECOVERY_POINT = CHECKPOINT_RECOVERY_POINT,
    PERIODIC_START_OFFSET = CHECKPOINT_START_OFFSET,
    PERIODIC_HIGH_WATERMARK = CHECKPOINT_HIGH_WATERMARK,
    PERIODIC_RETENTION,
    PERIODIC_TICK, /* flush.ms, windows of logs gone quiet */
    PERIODIC_TRASH,
    PERIODIC_SYNC_TIMES,
    PERIODIC_COUNT,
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

/* The bound on open files: broker/log/manager/log_files.c. */
struct files_bound {
    pthread_mutex_t mutex;
    _Atomic unsigned tolerated; /* no look at all logs up to that many: none of them could be closed */
};

struct log_manager {
    struct log_env env;
    struct log_manager_settings settings;
    char cluster_id[CLUSTER_ID_LENGTH_MAX + 1];
    _Atomic bool high_watermarks_fell; /* a log that was opened ends below its one in the checkpoint */
    _Atomic int64_t broker_epoch;      /* for the marker of a clean stop */
    struct manager_dir *dirs;
    unsigned dir_count;
    pthread_mutex_t checkpoint_lock; /* one writer of the checkpoint files; taken before any other lock */
    pthread_mutex_t mutex;
    pthread_cond_t idle;
    struct hashmap *logs; /* "topic-N" -> struct manager_log */
    struct periodic_work work[PERIODIC_COUNT];
    struct files_bound files;
    _Atomic bool stopping;
    bool has_begun;          /* logs are open, or were */
    struct cleaner *cleaner; /* NULL: nothing is compacted */
};

#define LOG_NAME_BYTES_MAX 300

/* The part of log_manager_new that opens, locks and reads the directories. */
MUST_CHECK enum pst_status log_manager_open_dirs(struct log_manager *manager, char **ret_text);
/* Before the first log is opened: from then on a stop is unclean until log_manager_close says otherwise. */
void log_manager_begin(struct log_manager *manager);

/* "topic-0" */
struct str log_name(struct str topic, int32_t partition, char to[LOG_NAME_BYTES_MAX]);
void log_manager_report(const struct log_manager *manager, struct log_dir *dir, const char *text);
/* Puts an open log into the table.  PST_NOMEM. */
MUST_CHECK enum pst_status log_manager_remember(struct log_manager *manager, struct str topic,
                                                int32_t partition, unsigned dir, struct log *log,
                                                enum log_loss loss);

/* The entry of a log.  Mutex. */
struct manager_log *log_manager_entry(struct log_manager *manager, const struct log *log);
/* Takes it out of the table, once no job looks at it any more. */
struct manager_log *log_manager_take(struct log_manager *manager, struct log *log);
void log_manager_entry_free(struct manager_log *entry); /* NULL is fine */
/* Between the two no job looks at the log's entry, which names another log and directory afterwards. */
struct manager_log *log_manager_set_aside(struct log_manager *manager, const struct log *log);
void log_manager_put_back(struct log_manager *manager, struct manager_log *entry, struct log *log,
                          unsigned dir);

/* Removes a copy that does not become a log, under a name by which no start takes it up again. */
void log_manager_discard_copy(struct log_manager *manager, struct log_dir *dir, const char *path);

/* Closes the files used least recently, when there are too many.  Blocks; no lock of a log is held. */
void log_manager_bound_files(void *manager);
/* As log_manager_forget_deleted, for a log_env. */
void log_manager_renew_checkpoints(void *manager);
/* Makes everything in the directory durable.  False: each file has to be synced by itself, after an error for
 * good: whose it was is only told there. */
bool log_manager_sync_dir(const struct log_manager *manager, struct manager_dir *dir);
/* A log that was just opened keeps its files only while there is room.  Blocks. */
void log_rest(struct log *log);

/* All logs at this moment, each held against deletion; malloc'ed, NULL: out of memory. */
struct manager_log **log_manager_hold_all(struct log_manager *manager, size_t *ret_count);
void log_manager_release(struct log_manager *manager, struct manager_log *entry);
/* Closes all logs and frees their entries; manager_dir.closed says where all went well.  Nobody else looks at
 * a log any more, and no job does. */
void log_manager_close_logs(struct log_manager *manager);
/* Sets when each kind of periodic work is due first. */
void log_manager_plan_work(struct log_manager *manager);

/* One checkpoint file of every online directory.  Blocks. */
MUST_CHECK enum pst_status log_manager_write_checkpoints(struct log_manager *manager,
                                                         enum checkpoint_kind kind);

/* ---- log_sizes.c.  All block ---- */

void log_sizes_load(struct manager_dir *dir); /* once its broker_epoch is known */
/* Before the marker of the clean stop is removed: keeps the file for a start that follows a kill. */
void log_sizes_keep(const struct log_manager *manager, struct manager_dir *dir);
void log_sizes_remove(const struct log_manager *manager,
                      const struct manager_dir *dir); /* the file that was loaded */
/* Under the present broker epoch.  A failure, or NULL for `sizes`, is reported. */
void log_sizes_save(const struct log_manager *manager, const struct manager_dir *dir,
                    const struct offset_checkpoint *sizes);
/* Saves the sizes of all open logs.  At a stop, when no other thread uses the manager. */
void log_sizes_record(struct log_manager *manager);

#endif
