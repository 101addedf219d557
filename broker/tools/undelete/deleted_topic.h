/* One topic as a bucket has it, with the positions of its groups. Main thread only. The functions block, and
 * return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_UNDELETE_DELETED_TOPIC_H
#define PENSTOCK_BROKER_TOOLS_UNDELETE_DELETED_TOPIC_H

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/files/deletion_entry.h"
#include "broker/tools/backup/decided_txns.h"

#define ROUND_PAUSE_US   250000 /* between two looks at the bucket */
#define ROUND_PAUSES_MAX 240

/* Where the positions come from. */
enum position_origin { ORIGIN_ROUND, ORIGIN_RECORD, ORIGIN_LAST_ROUND, ORIGIN_INFERRED };

/* The owner sets the first five fields, and zeroes the rest. It must not move. */
struct deleted_topic {
    struct store_flags flags;
    const struct pst_cluster *running; /* borrowed */
    bool accepts_loss;
    int64_t started_ms; /* of the command, by the wall clock; 0 if a round is known to have the topic */
    bool was_missing;   /* in an earlier search, so this one waits longer for a round */
    struct bucket_contents bucket;
    const struct bucket_topic *topic;
    struct bucket_histories histories;          /* also of the coordinators' topics, if they are needed */
    const struct partition_history *partitions; /* the topic's, in `histories` */
    int32_t highest_epoch;                      /* of the leaders of those partitions */
    struct decided_txns decided;
    enum position_origin origin;
    struct buf record;         /* the entries of all brokers' deletion records */
    struct arena *scratch;     /* for one record of a coordinator */
    struct hashmap *positions; /* struct old_position; old_positions_free frees it */
};

/* Chooses the rounds by the flags. For a deleted topic, it first waits until the running brokers have saved
 * the deletion. Leaves `topic` NULL if the rounds have no such topic. */
bool deleted_topic_find(struct deleted_topic *deleted, const struct cli *cli, const char *url,
                        const char *name);
/* Finds the topic's records, and those of the coordinators if `origin` needs them. */
bool deleted_topic_read(struct deleted_topic *deleted);
void deleted_topic_close(struct deleted_topic *deleted); /* leaves the first five fields */

/* Returns a setting of the topic or of the group with its name, or a null string. */
struct str deleted_topic_setting(const struct deleted_topic *deleted, enum config_id id);

static inline struct wire_reader deleted_topic_entries(const struct deleted_topic *deleted)
{
    return wire_reader_of(buf_view(&deleted->record).at, deleted->record.length);
}

#endif
