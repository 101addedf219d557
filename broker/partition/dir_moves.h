/* Partitions on their way to another log directory: AlterReplicaLogDirs.
 *
 * Threads: control, except replica_moves_list.  The copying runs on threads of its own. */
#ifndef PENSTOCK_BROKER_PARTITION_DIR_MOVES_H
#define PENSTOCK_BROKER_PARTITION_DIR_MOVES_H

#include "common/os/workers.h"
#include "common/status.h"
#include "common/str.h"

#include <stdint.h>

struct broker_options;
struct clock;
struct replica_moves;
struct registry;
struct log_manager;
struct log_dir;
struct metadata;
struct partition;

struct replica_moves_settings {
    struct registry *registry;
    struct log_manager *logs;
    struct metadata *metadata;
    /* Called on the control thread when the metadata names a directory that the replica did not move to. */
    void (*move_failed)(void *arg);
    void *arg;
    struct workers *control;
    const struct broker_options
        *options; /* replica.alter.log.dirs.io.max.bytes.per.second, looked at all the time */
    const struct clock *clock;
};

/* Goes on with what the last stop has interrupted.  PST_NOMEM, PST_IO. */
MUST_CHECK enum pst_status replica_moves_start(const struct replica_moves_settings *settings,
                                               struct replica_moves **ret);
/* Lets the copies end; to be called while the control thread still runs.  NULL is fine. */
void replica_moves_stop(struct replica_moves *moves);
/* After the control thread has ended. */
void replica_moves_free(struct replica_moves *moves);

/* Begins a move; one that is under way to another directory is given up.  An error code of Kafka. */
int16_t replica_moves_begin(struct replica_moves *moves, struct str topic, int32_t partition,
                            struct str path);
/* The partition is deleted: to be called before its log is.  `moves` is NULL early in the start. */
void replica_moves_forget(struct replica_moves *moves, const struct partition *partition);

struct replica_move_state {
    struct str topic; /* borrowed for the call */
    int32_t partition;
    const struct log_dir *from;
    const struct log_dir *to;
    bool switching; /* its log is in neither for a moment */
    int64_t copied_bytes;
    int64_t copied_offset;
};

/* Every partition of the registry, then every move, as they are at one moment.  One that is switching may or
 * may not come with the partitions.  Any thread; the functions must not block nor call the registry. */
void replica_moves_list(struct replica_moves *moves,
                        void (*partition_fn)(struct partition *partition, void *arg),
                        void (*move_fn)(const struct replica_move_state *state, void *arg), void *arg);

#endif
