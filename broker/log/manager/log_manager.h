/* Every partition's log of every log directory: opening, finding, checkpoints, retention, deletion, clean
 * stop.
 *
 * Threads: new, load, create, delete, tick and close are the control thread's; log_manager_find and _each any
 * thread's.  Work that may block runs on log_env.workers.  Lock: one mutex (rank: above every log's locks)
 * that is never held across input/output.
 *
 * The order of a start: log_manager_new (locks, meta.properties, checkpoints, what the last stop left), then,
 * once the metadata is known, log_manager_load with a resolver that knows the topics. */
#ifndef PENSTOCK_BROKER_LOG_MANAGER_LOG_MANAGER_H
#define PENSTOCK_BROKER_LOG_MANAGER_LOG_MANAGER_H

#include "broker/log/files/log_dir.h"
#include "broker/log/files/sync_batch.h"
#include "broker/log/log.h"
#include "common/str.h"
#include "common/uuid.h"

struct log_manager;
struct cleaner_settings; /* broker/log/manager/cleaner.h */

struct log_manager_settings {
    const struct log_env *env; /* borrowed; env->trash is set by the manager in its own copy */
    const char *const *dirs;   /* log.dirs, used during log_manager_new only */
    unsigned dir_count;
    int32_t node_id;
    const char *cluster_id; /* NULL: what the directories say, or find_cluster_id, or a new random one */
    /* Asked during log_manager_new only, where no directory has an id.  False: it cannot be found out,
     * nothing starts.  There are other brokers then, and replicas (log_env).  NULL: a new random one. */
    bool (*find_cluster_id)(void *arg, char *ret, size_t size);
    void *find_cluster_id_arg;
    int64_t broker_epoch; /* for the marker of a clean stop, until it is known better; -1: unknown */
    int64_t retention_check_interval_ms;
    int64_t recovery_point_interval_ms;     /* log.flush.offset.checkpoint.interval.ms */
    int64_t start_offset_interval_ms;       /* log.flush.start.offset.checkpoint.interval.ms */
    int64_t high_watermark_interval_ms;     /* replica.high.watermark.checkpoint.interval.ms */
    int64_t reserve_bytes;                  /* free space that clients cannot use up; 0: none */
    sync_all_fn *sync_all;                  /* for a stop with many partitions; NULL: each syncs its files */
    const struct cleaner_settings *cleaner; /* used during log_manager_new only; NULL: nothing is compacted */
    /* A directory failed, or something was left behind or repaired: one line for people.  From any thread. */
    void (*report)(void *arg, struct log_dir *dir, const char *text);
    void *report_arg;
};

/* Opens and locks the directories.  One that cannot be used is offline while another can (reported); with
 * none left, or one that belongs to another cluster or node or is in use, nothing starts: *ret_text
 * (malloc'ed) says why. */
MUST_CHECK enum pst_status log_manager_new(const struct log_manager_settings *settings,
                                           struct log_manager **ret, char **ret_text);
/* There are no other brokers, whatever the settings say.  Before the first log is opened. */
void log_manager_stay_alone(struct log_manager *manager);
/* A stop has begun: long work on all logs ends early.  Any thread. */
void log_manager_hurry(struct log_manager *manager);
/* Closes all logs (in parallel), writes the checkpoints and, per directory where all went well, the marker of
 * a clean stop; then frees everything.  Where no log was ever opened, since the start has failed before, the
 * directories stay as they were.  Blocks.  PST_IO: some directory will have to recover. */
MUST_CHECK enum pst_status log_manager_close(struct log_manager *manager);

const char *log_manager_cluster_id(const struct log_manager *manager);
unsigned log_manager_dir_count(const struct log_manager *manager);
struct log_dir *log_manager_dir(const struct log_manager *manager, unsigned index);
bool log_manager_is_complete(const struct log_manager *manager); /* no directory is offline */
/* Whoever used the directories before closed them all: no record can be missing that somebody has seen. */
bool log_manager_was_closed(const struct log_manager *manager);
/* The broker epoch of the last stop, when it was clean in every directory and all say the same; else -1. */
int64_t log_manager_last_broker_epoch(const struct log_manager *manager);
/* What the marker of a clean stop will say.  Any thread before _close. */
void log_manager_set_broker_epoch(struct log_manager *manager, int64_t broker_epoch);
typedef void interrupted_move_fn(void *arg, struct str topic, int32_t partition, struct log_dir *dir);
/* Moves (broker/log/manager/log_move.h) to `dir` that the last stop has interrupted, each once.  Control
 * thread. */
void log_manager_each_interrupted_move(struct log_manager *manager, interrupted_move_fn *fn, void *arg);

/* ---- opening ---- */

enum log_resolution {
    LOG_RESOLVED,     /* open it */
    LOG_UNKNOWN,      /* leave the directory alone */
    LOG_STRAY,        /* not ours any more: rename to "….<32 hex>-stray" and leave it */
    LOG_DELETED_TOPIC /* the topic was deleted: delete the directory */
};

struct log_identity {
    struct str topic;
    int32_t partition;
    struct uuid topic_id; /* from partition.metadata; zero: not known */
};

/* What the metadata says of a partition. */
struct log_known {
    struct uuid topic_id;
    struct uuid directory; /* directory.id of the one that should hold it; zero: not known */
    int32_t leader_epoch;
    struct log_config config;
};

struct log_progress {
    unsigned done; /* partitions, of `total` */
    unsigned total;
    int64_t verified_bytes; /* after an unclean stop, of `bytes` */
    int64_t bytes;
};

/* All are called from the thread that loads. */
struct log_resolver {
    /* Fills *ret for LOG_RESOLVED.  The partitions of a topic come one after the other. */
    enum log_resolution (*resolve)(void *arg, const struct log_identity *identity, struct log_known *ret);
    /* One could not be opened; `text` (may be NULL) says why. */
    void (*failed)(void *arg, const struct log_identity *identity, enum pst_status status, const char *text);
    /* About once a second, as long as it takes. */
    void (*progress)(void *arg, const struct log_progress *progress);
    void *arg;
};

/* Opens what the directories hold and is not open yet, in parallel on the workers; blocks until all is done.
 * A log that fails does not stop the others.  PST_NOMEM, PST_IO (workers). */
MUST_CHECK enum pst_status log_manager_load(struct log_manager *manager, const struct log_resolver *resolver);

/* One partition to be opened. */
struct log_wanted {
    int32_t partition;
    int32_t leader_epoch;
    struct uuid directory; /* directory.id of the one that should hold it; zero: not known */
    /* out */
    enum pst_status status;
    char *text; /* malloc'ed or NULL */
};
/* Opens partitions of a topic, each where it lies, or makes it: in the directory it should be in, or where
 * that is not known, or in a cluster is gone, in the online one with the fewest partitions, a cordoned one
 * last; several at a time on the workers, so that they share the disk's syncs.  Blocks. log_manager_find has
 * those whose status is PST_OK. PST_OFFLINE: that directory, or all, are offline; else as log_open.
 */
void log_manager_open(struct log_manager *manager, struct str topic, const struct uuid *topic_id,
                      const struct log_config *config, struct log_wanted *wanted, unsigned count);
/* Deletes a log that this manager opened, of a deleted topic or because it has moved to another node; the
 * pointer is gone afterwards.  Waits for retention or flush of
 * this log to end.  Files go after file.delete.delay.ms.  Blocks. */
MUST_CHECK enum pst_status log_manager_delete(struct log_manager *manager, struct log *log);
/* To be called once after deletions: takes the deleted logs out of the checkpoint files, where a new
 * partition of the same name would find them after a crash.  Blocks. */
void log_manager_forget_deleted(struct log_manager *manager);

/* Whether any directory has not failed. */
bool log_manager_is_online(const struct log_manager *manager);
/* Whether some directory that new partitions may come into has space for the files of so many.  Blocks. */
bool log_manager_has_room(const struct log_manager *manager, unsigned partition_count);

/* What opening a log has shown about the records that it had at the last stop. */
enum log_loss {
    LOG_LOSS_NONE,    /* nothing is known to be missing */
    LOG_LOSS_UNKNOWN, /* the stop was clean, but left no checkpoint to compare this log with */
    LOG_LOSS_TAIL,    /* it ends below its checkpointed high watermark, or was cut after a clean stop */
    LOG_LOSS_GAPS,    /* its files are smaller than at a clean stop: records may be missing anywhere */
    LOG_LOSS_FOLDER,  /* no directory had its folder: it is new, or lost entirely */
};
/* Also of a log that is not open, which is LOG_LOSS_FOLDER or LOG_LOSS_NONE.  Blocks. */
enum log_loss log_manager_loss(struct log_manager *manager, struct str topic, int32_t partition);
/* The controllers know of all losses: a later start need not find them again.  Blocks. */
void log_manager_losses_reported(struct log_manager *manager);

/* ---- finding ---- */

/* NULL: not open.  Valid until log_manager_delete or _close. */
struct log *log_manager_find(struct log_manager *manager, struct str topic, int32_t partition);
unsigned log_manager_count(struct log_manager *manager);
/* Every open log, under the manager's mutex: fn must not block nor call the manager.  `topic` is borrowed. */
void log_manager_each(struct log_manager *manager,
                      void (*fn)(void *arg, struct str topic, int32_t partition, struct log *log), void *arg);

/* ---- periodic work ---- */

/* Hands what is due (checkpoints, retention, compaction, flush.ms, deletions) to the workers; never blocks.
 * Returns milliseconds until the next call makes sense, at most 1000.  Work of a kind is not started again
 * before it ended. */
int64_t log_manager_tick(struct log_manager *manager);
/* Takes other settings for the cleaner, if there is one.  Any thread before _close. */
void log_manager_set_cleaner(struct log_manager *manager, const struct cleaner_settings *settings);
/* No new log is made in the directories that `list` names ("*": in none), as long as there is another one.
 * Any thread before _close. */
void log_manager_cordon(struct log_manager *manager, struct str list);
/* Waits until the work handed out so far is done (tests, close). */
void log_manager_settle(struct log_manager *manager);
/* Writes all three checkpoints of every online directory now.  Blocks. */
MUST_CHECK enum pst_status log_manager_checkpoint(struct log_manager *manager);

/* Splits "topic-0" at the last '-'.  False: not of that form (no number, leading zero or sign, empty topic).
 */
bool log_dir_name_parse(struct str name, struct str *ret_topic, int32_t *ret_partition);

#endif
