/* Moves partitions between log directories (AlterReplicaLogDirs).
 *
 * Threads: the control thread, except for dir_moves_list. Copying runs on dedicated threads. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_DIR_MOVES_H
#define PENSTOCK_BROKER_CORE_PARTITION_DIR_MOVES_H

#include "common/os/workers.h"
#include "common/status.h"
#include "common/str.h"
#include "protocol/error_codes.h"

#include <stdint.h>

struct broker_options;
struct clock;
struct dir_moves;
struct partition_table;
struct log_manager;
struct log_dir;
struct metadata;
struct partition;

struct dir_moves_settings {
    struct partition_table *partition_table;
    struct log_manager *logs;
    struct metadata *metadata;
    /* Called on the control thread when the metadata names a directory that the replica did not move to. */
    void (*move_failed)(void *arg);
    void *arg;
    struct workers *control;
    const struct broker_options
        *options; /* replica.alter.log.dirs.io.max.bytes.per.second is reread while copying */
    const struct clock *clock;
};

/* Resumes the moves that the last shutdown interrupted. Fails with PST_NOMEM or PST_IO. */
MUST_CHECK enum pst_status dir_moves_start(const struct dir_moves_settings *settings, struct dir_moves **ret);
/* Stops the copies and waits for them. Call it while the control thread still runs. Accepts NULL. */
void dir_moves_stop(struct dir_moves *moves);
/* Call it after the control thread has ended. */
void dir_moves_free(struct dir_moves *moves);

/* Starts a move, and cancels a move of the partition to a different directory. Returns a Kafka error code. */
enum kafka_error dir_moves_begin(struct dir_moves *moves, struct str topic, int32_t partition,
                                 struct str path);
/* Cancels the moves of a deleted partition. Call it before deleting the log. `moves` is NULL early in
 * startup. */
void dir_moves_forget(struct dir_moves *moves, const struct partition *partition);

struct dir_move_state {
    struct str topic; /* borrowed for the call */
    int32_t partition;
    const struct log_dir *from;
    const struct log_dir *to;
    bool switching; /* the log is briefly in neither directory */
    int64_t copied_bytes;
    int64_t copied_offset;
};

/* Reports every partition of the partition table and then every move, as one consistent snapshot. A partition
 * that is switching directories may be missing from the partitions. Any thread. The callbacks must not
 * block or call the partition table. */
void dir_moves_list(struct dir_moves *moves, void (*partition_fn)(struct partition *partition, void *arg),
                    void (*move_fn)(const struct dir_move_state *state, void *arg), void *arg);

#endif
