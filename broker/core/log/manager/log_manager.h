/* Manages the logs of all log directories: opening, lookup, checkpoints, retention, deletion and clean
 * shutdown.
 *
 * Startup has two steps. log_manager_new locks the directories and reads meta.properties, the checkpoints
 * and what the last shutdown left. Once the metadata is known, log_manager_load opens the logs with a
 * resolver that knows the topics.
 *
 * Threads: the control thread creates, loads, opens, deletes, ticks and closes; any thread may call
 * log_manager_find and log_manager_each. Blocking work runs on the pools in log_env. The manager's mutex
 * is taken before any log's locks, and is never held across I/O. */
#ifndef PENSTOCK_BROKER_CORE_LOG_MANAGER_LOG_MANAGER_H
#define PENSTOCK_BROKER_CORE_LOG_MANAGER_LOG_MANAGER_H

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/sync_batch.h"
#include "broker/core/log/log.h"
#include "common/str.h"
#include "common/uuid.h"

struct log_manager;
struct cleaner_settings; /* broker/core/log/manager/cleaner.h */

struct log_manager_settings {
    const struct log_env *env; /* borrowed; the manager sets `trash` in its own copy */
    const char *const *dirs;   /* log.dirs, used during log_manager_new only */
    unsigned dir_count;
    int32_t node_id;
    const char *cluster_id; /* NULL: take it from the directories or find_cluster_id, or generate one */
    /* Called by log_manager_new if no directory has a cluster id. If it returns false, the start fails.
     * Setting it implies a cluster, and so log_env.replicated. If NULL, a random id is generated. */
    bool (*find_cluster_id)(void *arg, char *ret, size_t size);
    void *find_cluster_id_arg;
    int64_t broker_epoch; /* initial value for the clean-shutdown file; -1: unknown */
    int64_t retention_check_interval_ms;
    int64_t recovery_point_interval_ms; /* log.flush.offset.checkpoint.interval.ms */
    int64_t start_offset_interval_ms;   /* log.flush.start.offset.checkpoint.interval.ms */
    int64_t high_watermark_interval_ms; /* replica.high.watermark.checkpoint.interval.ms */
    int64_t reserve_bytes;              /* free space that clients cannot use up; 0: none */
    int64_t set_aside_retention_ms;     /* see set_aside_sweep */
    int64_t scrub_bytes_per_second;     /* in each directory; 0: no scrub */
    int64_t scrub_interval_ms;          /* from the end of a pass to the next */
    /* syncs many partitions at once; NULL: each syncs its own files */
    sync_all_fn *sync_all;
    const struct cleaner_settings *cleaner; /* used during log_manager_new only; NULL disables compaction */
    /* Receives a line for the operator when a directory fails or something is left behind or repaired.
     * Called on any thread. */
    void (*report)(void *arg, struct log_dir *dir, const char *text);
    void *report_arg;
    /* Returns false if retention must skip the log this time. Called on a syncer; may be NULL. */
    bool (*may_retain)(void *arg, struct str topic, int32_t partition);
    void *may_retain_arg;
};

/* Opens and locks the directories. An unusable directory is reported and stays offline. The call fails,
 * with a malloc'ed *ret_text, if no directory is usable, or if one is in use or belongs to another cluster
 * or node. */
MUST_CHECK enum pst_status log_manager_new(const struct log_manager_settings *settings,
                                           struct log_manager **ret, char **ret_text);
/* Declares the broker standalone, whatever the settings say. Call it before the first log is opened. */
void log_manager_set_standalone(struct log_manager *manager);
/* Declares these fields of struct log_opening for all logs. Call it before the first log is opened. */
void log_manager_set_last_run(struct log_manager *manager, bool has_all_writes, bool is_copy,
                              bool has_exact_ends);
/* Whether that field of struct log_opening is set for any directory. */
bool log_manager_has_damaged_journal(const struct log_manager *manager);
/* Announces the shutdown, so that long work on all logs ends early. Any thread. */
void log_manager_begin_shutdown(struct log_manager *manager);
/* Closes all logs in parallel, writes the checkpoints and, in each directory without errors, the
 * clean-shutdown file. If the start failed before any log was opened, the
 * directories stay as they were. Blocks. Returns PST_IO if a directory will need recovery. */
MUST_CHECK enum pst_status log_manager_shut_down(struct log_manager *manager);
/* Unlocks and frees the directories, which stay valid until then. Call it after log_manager_shut_down. */
void log_manager_free(struct log_manager *manager);

const char *log_manager_cluster_id(const struct log_manager *manager);
unsigned log_manager_dir_count(const struct log_manager *manager);
struct log_dir *log_manager_dir(const struct log_manager *manager, unsigned index);
struct trash *log_manager_trash(const struct log_manager *manager);
bool log_manager_is_complete(const struct log_manager *manager); /* no directory is offline */
/* Whether the last shutdown was clean in every directory, so that no record that a client has seen can be
 * missing. */
bool log_manager_was_closed(const struct log_manager *manager);
unsigned log_manager_closed_count(const struct log_manager *manager); /* of directories in which it was */
/* Returns the broker epoch of the last shutdown if that was clean and all directories agree, and -1
 * otherwise. */
int64_t log_manager_last_broker_epoch(const struct log_manager *manager);
/* Sets the epoch for the clean-shutdown file. Any thread, before log_manager_shut_down. */
void log_manager_set_broker_epoch(struct log_manager *manager, int64_t broker_epoch);
typedef void interrupted_move_fn(void *arg, struct str topic, int32_t partition, struct log_dir *dir);
/* Calls fn once for each move (log_move.h) that the last shutdown interrupted; `dir` is its destination.
 * Runs on the control thread. */
void log_manager_each_interrupted_move(struct log_manager *manager, interrupted_move_fn *fn, void *arg);

/* ---- opening ---- */

enum log_resolution {
    LOG_RESOLVED, /* open the log */
    LOG_UNKNOWN,  /* leave the directory untouched */
    LOG_STRAY,    /* no longer assigned here: rename it to "….<32 hex>-stray" */
};

struct log_identity {
    struct str topic;
    int32_t partition;
    struct uuid topic_id; /* from partition.metadata; zero: unknown */
};

/* What the metadata says about a partition. */
struct log_known {
    struct uuid topic_id;
    struct uuid directory; /* id of the assigned log directory; zero: unknown */
    int32_t leader_epoch;
    bool is_only_replica;
    struct log_config config;
};

struct log_progress {
    unsigned done; /* partitions opened, out of `total` */
    unsigned total;
    int64_t verified_bytes; /* verified after an unclean shutdown, out of `bytes` */
    int64_t bytes;
};

/* All functions are called on the thread that runs log_manager_load. */
struct log_resolver {
    /* Fills *ret for LOG_RESOLVED. The partitions of a topic are passed consecutively. */
    enum log_resolution (*resolve)(void *arg, const struct log_identity *identity, struct log_known *ret);
    /* Reports a log that could not be opened. `text`, which may be NULL, gives the reason. */
    void (*failed)(void *arg, const struct log_identity *identity, enum pst_status status, const char *text);
    /* Called about once a second during loading. */
    void (*progress)(void *arg, const struct log_progress *progress);
    void *arg;
};

/* Opens all logs in the directories that are not open yet, in parallel on the workers, and blocks until
 * that is done. A log that fails does not stop the others. Returns PST_NOMEM, or an error from writing the
 * high watermark checkpoint. */
MUST_CHECK enum pst_status log_manager_load(struct log_manager *manager, const struct log_resolver *resolver);

/* One partition to be opened. */
struct log_wanted {
    int32_t partition;
    int32_t leader_epoch;
    struct uuid directory; /* id of the assigned log directory; zero: unknown */
    bool is_new; /* the replica has just been assigned to this broker, so no folder has its records */
    bool is_only_replica;
    bool has_existed; /* before this start, so a missing folder is a loss */
    /* The metadata is too old to name directories, so the log may be on a disk that log.dirs leaves out. */
    bool may_be_elsewhere;
    /* out */
    enum pst_status status;
    char *text; /* malloc'ed or NULL */
};
/* Opens or creates partitions of a topic, several at a time on the workers so that they share the disk's
 * syncs. Blocks.
 *
 * An existing log is opened where it is. A new log goes to its assigned directory. If that is unknown or,
 * in a cluster, gone, it goes to the online directory with the fewest partitions, and to a cordoned one
 * only as a last resort. If the disk that was chosen for a new replica hangs, the replica goes to another
 * one.
 *
 * log_manager_find returns the logs whose status is PST_OK. The status is PST_OFFLINE if no suitable
 * directory is online, and otherwise that of log_open. */
void log_manager_open(struct log_manager *manager, struct str topic, const struct uuid *topic_id,
                      const struct log_config *config, struct log_wanted *wanted, unsigned count);
struct topic_wanted {
    struct str name;
    struct uuid id;
    struct log_config config;
    struct log_wanted *logs;
    unsigned count;
};
/* The same for several topics, which share the syncs. */
void log_manager_open_topics(struct log_manager *manager, const struct topic_wanted *topics, unsigned count);
/* Call it if the log's topic is deleted, but log_manager_delete has to wait. After a crash in between, the
 * next start then deletes the folder, provided that the metadata does not know it. Without the mark, as after
 * an error, it keeps the folder as a stray. Blocks. */
void log_manager_mark_deleted(struct log_manager *manager, const struct log *log);
/* Deletes and frees a log of this manager, because its topic was deleted or its replica has moved to
 * another broker. Waits for the log's retention and flush jobs. The files are removed after
 * file.delete.delay.ms. Blocks. */
MUST_CHECK enum pst_status log_manager_delete(struct log_manager *manager, struct log *log);
/* Deletes the folder of a deleted topic's partition whose log is not open. With has_backup, the folder
 * becomes a stray instead, unless its disk is full. Returns PST_NOT_FOUND if no directory that responds has
 * that folder; a later start then renames it to a stray. Thread: the one that opens logs. Blocks. */
MUST_CHECK enum pst_status log_manager_delete_unopened(struct log_manager *manager, struct str topic,
                                                       int32_t partition, const struct uuid *topic_id,
                                                       bool has_backup);
/* A replica whose log is not open has moved to another broker. Its folder may have records that the other
 * replicas lack, so this renames it to a stray, as the next start would. Thread: the one that opens logs.
 * Blocks. */
void log_manager_rename_unopened(struct log_manager *manager, struct str topic, int32_t partition);
/* Whether the log's disk hangs while the broker has other directories. The caller should then call
 * log_manager_delete later. Does not block. */
bool log_manager_deletion_would_hang(const struct log_manager *manager, const struct log *log);
/* Removes deleted and moved logs from the checkpoint files, where a new partition of the same name would find
 * their offsets after a crash. It skips the directories that hang. The manager does this every few seconds,
 * and before it creates a log of such a name, so a deletion need not wait for it. Blocks. */
void log_manager_forget_deleted(struct log_manager *manager);
/* Call this before the metadata records a new topic. After a crash, its partitions would otherwise count as
 * lost logs that had reached the offsets of a deleted topic of that name. Blocks if there was such
 * a topic. */
void log_manager_prepare_topic(struct log_manager *manager, struct str topic);

/* Notes whether the directory is stalled, or its disk has completed nothing for a few seconds, which is known
 * much earlier. New logs then avoid it. Any thread; does not block. */
void log_manager_set_silent(struct log_manager *manager, unsigned index, bool is_silent);
/* Whether at least one directory is online. */
bool log_manager_is_online(const struct log_manager *manager);
/* Whether a directory that accepts new partitions has space for the files of this many. Blocks. */
bool log_manager_has_room(const struct log_manager *manager, unsigned partition_count);

/* What opening a log has shown about the records that it had at the last shutdown. */
enum log_loss {
    LOG_LOSS_NONE,    /* nothing is known to be missing */
    LOG_LOSS_UNKNOWN, /* the shutdown was clean, but the log has no checkpoint to compare with */
    /* The log ends below its checkpointed high watermark, its manifest, or its end at a clean shutdown.
     * Records that are missing before the end are damage instead; see log_has_damage. */
    LOG_LOSS_TAIL,
    LOG_LOSS_FOLDER, /* no log directory had the partition: it is new, or entirely lost */
};
/* Whether the start has found the high watermarks of every directory, which list the logs that it had. */
bool log_manager_had_checkpoints(const struct log_manager *manager);
/* Makes the deletions so far durable, because a folder that returns after a power cut is a stray. Blocks. */
void log_manager_sync_deletions(struct log_manager *manager);
/* For a log that is not open, returns LOG_LOSS_FOLDER or LOG_LOSS_NONE. Blocks. */
enum log_loss log_manager_loss(struct log_manager *manager, struct str topic, int32_t partition);

/* ---- lookup ---- */

/* Returns NULL if the log is not open. The log is valid until log_manager_delete or log_manager_shut_down. */
struct log *log_manager_find(struct log_manager *manager, struct str topic, int32_t partition);
unsigned log_manager_count(struct log_manager *manager);
/* Calls fn for every open log under the manager's mutex, so fn must not block or call the manager. `topic`
 * is borrowed. */
void log_manager_each(struct log_manager *manager,
                      void (*fn)(void *arg, struct str topic, int32_t partition, struct log *log), void *arg);

/* Calls fn for each log that has changed in the last seconds or has an open transaction, and for some others
 * in turns. *cursor begins at 0, and belongs to the caller. fn runs without locks, but must not block. */
void log_manager_each_busy(struct log_manager *manager, size_t *cursor,
                           void (*fn)(void *arg, struct str topic, int32_t partition), void *arg);
/* Calls fn likewise for each log whose end has risen since the last call, or since it was opened. One thread
 * may use this function, at least every 15 seconds; otherwise some growth is reported late. */
void log_manager_take_growth(struct log_manager *manager,
                             void (*fn)(void *arg, struct str topic, int64_t offset_count), void *arg);

/* ---- periodic work ---- */

/* Hands due work (checkpoints, retention, compaction, flush.ms, deletions) to the workers; never blocks.
 * Returns the milliseconds until the next call is due, at most 1000. Each kind of work runs only once at a
 * time. */
int64_t log_manager_tick(struct log_manager *manager);
/* Changes the cleaner's settings, if there is a cleaner. Any thread, before log_manager_shut_down. */
void log_manager_set_cleaner(struct log_manager *manager, const struct cleaner_settings *settings);
/* Changes set_aside_retention_ms. Any thread. */
void log_manager_keep_set_aside(struct log_manager *manager, int64_t retention_ms);
/* Cordons the directories in `list` ("*" means all). They get new logs only if no other directory is
 * available. Any thread, before log_manager_shut_down. */
void log_manager_cordon(struct log_manager *manager, struct str list);
/* What the scrub has done in one directory since the broker started. */
struct log_scrub_counts {
    uint64_t read_bytes;
    uint64_t damaged_segments;
    int64_t completed_ms; /* wall time at the end of the last pass; 0: unknown */
};
struct log_scrub_counts log_manager_scrub_counts(const struct log_manager *manager,
                                                 unsigned index); /* any thread */
/* Waits until the periodic work that is running has finished. */
void log_manager_settle(struct log_manager *manager);
/* Has the next tick write the checkpoint of the recovery points. Any thread; never blocks. */
void log_manager_hasten_recovery_points(struct log_manager *manager);
/* Writes all four offset checkpoints of every online directory now. Blocks. */
MUST_CHECK enum pst_status log_manager_checkpoint(struct log_manager *manager);

/* Splits "topic-0" at the last '-'. Returns false if the topic is empty, or the number is missing or has a
 * sign or a leading zero. */
bool log_dir_name_parse(struct str name, struct str *ret_topic, int32_t *ret_partition);

#endif
