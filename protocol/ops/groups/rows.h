/* A group's position and lag in each of its partitions. Pure functions; thread: the owner of the rows. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROUPS_ROWS_H
#define PENSTOCK_PROTOCOL_OPS_GROUPS_ROWS_H

#include "common/arena.h"
#include "protocol/error_codes.h"
#include "protocol/groups/consumer_lag.h"

struct group_reader;

struct partition_lag {
    struct str topic;
    int32_t partition;
    int32_t leader_epoch; /* of the committed offset; -1: unknown */
    struct consumer_offsets offsets;
    int64_t share_lag;                 /* -1: unknown */
    int64_t held;                      /* the unread offsets in or behind an open transaction */
    int64_t age_ms;                    /* see partition_lag_age_ms */
    const struct group_reader *member; /* one to which the partition is assigned, or NULL */
    int32_t member_count;
    int32_t leader;        /* that has reported the range */
    bool has_share_lag;    /* the start offset counts as committed, and later records may be finished too */
    bool has_next;         /* partition_lag_set_next has been called */
    bool has_only_markers; /* only transaction markers follow the committed offset */
    bool is_left;          /* the group no longer reads the topic, so the totals leave the row out */
};

struct group_lag {
    struct partition_lag *at; /* sorted by topic and partition */
    int32_t count, capacity;
    enum kafka_error error; /* why the committed offsets are unknown */
    struct lag_total total;
};

/* Returns NULL if there is no such row. */
const struct partition_lag *group_lag_find(const struct group_lag *lags, struct str topic, int32_t partition);
/* Returns the partition's row. A new one borrows `topic`, has no offsets, and moves the others. Returns NULL
 * if the arena is full. */
struct partition_lag *group_lag_add(struct group_lag *lags, struct arena *arena, struct str topic,
                                    int32_t partition);
/* Sets lags->total from the rows. */
void group_lag_total(struct group_lag *lags);

/* Sets a share group's position from the partition's result in DescribeShareGroupOffsets. */
void partition_lag_set_share(struct partition_lag *row, enum kafka_error error, int64_t start_offset,
                             int64_t lag);
/* Returns the lag in records, or -1 if it is unknown. */
int64_t partition_lag_records(const struct partition_lag *row);
/* Takes what follows the committed offset. The totals are then out of date. */
void partition_lag_set_next(struct partition_lag *row, struct next_record next);
/* Returns whether the row's lag is at most lag_max, and only its next record can tell its age. */
bool partition_lag_lacks_next(const struct partition_lag *row, int64_t lag_max);
/* Returns the age of the first unread record, 0 if there is none, or -1 if it is unknown. */
int64_t partition_lag_age_ms(const struct partition_lag *row);

struct group_age {
    int64_t oldest_ms; /* the maximum of the known ages; -1 if none is known */
    bool is_complete;  /* the age is known for every partition with unread records */
};

struct group_age group_lag_age(const struct group_lag *lags);
/* Returns the sum of the rows' `held`. */
int64_t group_lag_held(const struct group_lag *lags);

#endif
