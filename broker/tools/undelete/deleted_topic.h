/* One topic as a bucket has it, with the positions of its groups. Main thread only. The functions block, and
 * return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_UNDELETE_DELETED_TOPIC_H
#define PENSTOCK_BROKER_TOOLS_UNDELETE_DELETED_TOPIC_H

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/share/spans/state_batch.h"
#include "broker/tools/backup/decided_txns.h"

#define ROUND_PAUSE_US   250000 /* between two looks at the bucket */
#define ROUND_PAUSES_MAX 240

/* A consumer group's committed offset, or a share group's start offset. */
struct old_position {
    bool is_share;
    bool has_ended;  /* the topic's deletion may have removed it, so later commits may be another topic's */
    bool is_deleted; /* by a user, alone or with its group */
    int32_t partition;
    int64_t ended_ms;     /* the timestamp of such a tombstone; -1 after a commit */
    int64_t ended_offset; /* of the first tombstone since the last commit; -1: there is none */
    int64_t old_offset;
    int64_t offset;               /* in the new topic; -1: there is none */
    struct state_batches batches; /* of a share group, from old_offset on */
    char *metadata;
    char group[];
};

/* The owner sets the first five fields, and zeroes the rest. It must not move. */
struct deleted_topic {
    struct store_flags flags;
    const struct pst_cluster *running; /* borrowed */
    bool accepts_loss;
    int64_t started_ms; /* of the command, by the wall clock; 0 if a round is known to have the topic */
    bool was_missing;   /* in an earlier search, so this one waits longer for a round */
    struct bucket_contents bucket;
    const struct bucket_topic *topic;
    struct bucket_histories histories;          /* also of the coordinators' topics */
    const struct partition_history *partitions; /* the topic's, in `histories` */
    struct decided_txns decided;
    struct hashmap *positions; /* struct old_position */
};

/* Chooses the rounds by the flags. For a deleted topic, it first waits until the running brokers have saved
 * the deletion. Leaves `topic` NULL if the rounds have no such topic. */
bool deleted_topic_find(struct deleted_topic *deleted, const struct cli *cli, const char *url,
                        const char *name);
/* Finds the records and the positions. */
bool deleted_topic_read(struct deleted_topic *deleted);
/* Adds to decided.unfinished the open transactions that commit a group's position in the topic. */
bool deleted_topic_find_open_commits(struct deleted_topic *deleted);
/* Reads the positions afresh, with the outcomes that `decided` has now. */
bool deleted_topic_read_positions(struct deleted_topic *deleted);
void deleted_topic_close(struct deleted_topic *deleted); /* leaves the first five fields */

/* Returns a setting of the topic or of the group with its name, or a null string. */
struct str deleted_topic_setting(const struct deleted_topic *deleted, const struct config_row *row);
/* Returns NULL if the group has no position in the partition. */
struct old_position *deleted_topic_position(const struct deleted_topic *deleted, bool is_share,
                                            struct str group, int32_t partition);

#endif
