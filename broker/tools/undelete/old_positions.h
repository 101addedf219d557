/* The positions that the groups had in a deleted topic. README.md says where they come from. Main thread
 * only. The functions block, and those that return a bool return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_UNDELETE_OLD_POSITIONS_H
#define PENSTOCK_BROKER_TOOLS_UNDELETE_OLD_POSITIONS_H

#include "broker/core/share/spans/state_batch.h"
#include "broker/tools/undelete/deleted_topic.h"

struct record;

struct position_key {
    bool is_share;
    struct str group;
    int32_t partition;
};

/* A consumer group's committed offset, or a share group's start offset. */
struct old_position {
    struct position_key key;
    int64_t old_offset;           /* -1: there is none */
    int64_t offset;               /* in the new topic */
    struct state_batches batches; /* of a share group, from old_offset on */
    int32_t leader_epoch; /* that the client has committed with old_offset; at most 0 if there is none */
    char *metadata;
    /* Only inferred_state.c uses these four. */
    bool has_ended;   /* the topic's deletion may have removed it, so later commits may be another topic's */
    bool is_deleted;  /* by a user, alone or with its group */
    int64_t ended_ms; /* the timestamp of such a tombstone; 0 after a commit */
    int64_t ended_offset; /* of the first tombstone since the last commit; 0: there is none */
    char group[];
};

struct old_position *old_position_find(const struct deleted_topic *deleted,
                                       struct position_key key); /* or NULL */
/* Ignores a partition that the topic lacks. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status old_position_set(struct deleted_topic *deleted, struct position_key key,
                                            int64_t offset, int32_t leader_epoch, struct str metadata);

/* Reads one partition of a coordinator's topic. */
struct position_replay {
    struct deleted_topic *deleted;
    const struct partition_history *history;
    /* May be NULL. Otherwise it gets each record of a position in the topic, and returns whether
     * it counts. */
    bool (*admits)(struct position_replay *replay, const struct record *record, struct position_key key,
                   bool has_topic_id);
};

/* A history_record_reader for a struct position_replay. It clears deleted->scratch. */
enum pst_status position_replay_record(void *replay, const struct record *record, struct store_error *error);

/* Decides on deleted->origin, calls deleted_topic_read, and reads the positions. */
bool old_positions_gather(struct deleted_topic *deleted);
/* Reads the record, or infers the positions. Call it again when more transactions have their outcomes. */
bool old_positions_read(struct deleted_topic *deleted);
void old_positions_free(struct deleted_topic *deleted);

/* ---- inferred_state.c: only for the topics of releases up to 0.7.0 ---- */

bool inferred_positions_read(struct deleted_topic *deleted);
/* Adds to decided.unfinished the open transactions that commit a group's position in the topic. */
bool inferred_open_commits_find(struct deleted_topic *deleted);
/* Whether the coordinator's record is of an earlier transaction, which has its marker in the partition. */
bool inferred_txn_is_earlier(const struct deleted_topic *deleted, const struct unfinished_txn *txn,
                             const struct transaction_log_value *state);
/* Whether a log that is partly filled from this topic may have a gap before that offset. Any thread. */
bool inferred_gap_ends_at(const struct deleted_topic *deleted, int64_t offset);

#endif
