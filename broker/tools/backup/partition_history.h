/* The objects and the copy that make up one partition in a bucket. Any thread may read a finished history. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_PARTITION_HISTORY_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_PARTITION_HISTORY_H

#include "broker/core/log/files/epoch_cache.h"
#include "broker/tools/backup/bucket_reads.h"

enum history_depth {
    HISTORY_NAMES,  /* checks the objects by the listing */
    HISTORY_COPIES, /* also reads all bytes of the copy */
    HISTORY_ALL,    /* also all bytes of the objects */
};

/* What gives the end of the log. */
enum history_source { HISTORY_EMPTY, HISTORY_FROM_OBJECTS, HISTORY_FROM_COPY };

struct partition_history {
    const struct bucket_contents *bucket; /* borrowed, as is the topic */
    const struct bucket_topic *topic;
    int32_t index;
    enum history_source source;
    struct manifest_log log; /* its objects and its copy, without what is lost */
    struct tier_tail tail;   /* of the last object, with HISTORY_FROM_OBJECTS */
    struct epoch_cache *epochs;
    int64_t start;
    int64_t end;
    int64_t offset_after_gap; /* at which a restored broker continues; 0: at the end */
    bool has_gap;             /* between the objects; a broker can skip that only on its disk */
    bool is_legacy;
    int64_t generation; /* in which the copy was made */
    int64_t object_bytes;
    int64_t copy_bytes;
    size_t diverged_count; /* objects of another history */
    int64_t complete_ms;   /* it has all that was committed before this time; -1: unknown */
    bool is_final;         /* the broker stopped cleanly then */
    bool is_unfinished;    /* a broker has reported that it was never complete */
    struct buf problems;   /* texts with a NUL after each */
    /* whole_txns_plan sets these. */
    struct txn_index_found undone; /* the commits that must not count, in the order of their markers */
    int64_t unchanged_end;         /* the objects that end later may show the wrong outcomes; or INT64_MAX */
};

struct bucket_histories {
    struct partition_history *at; /* by topic and index */
    size_t count;
    size_t damaged_count; /* those with problems */
    size_t unfinished_count;
    int64_t object_bytes;
    int64_t copy_bytes;
};

struct tier_key history_legacy_key(const struct partition_history *history,
                                   const struct backup_object *object);
/* Returns a reader that only checks the bytes, until it gets a file or a callback. */
struct entry_reader history_reader(const struct partition_history *history, struct store_error *error);
/* Returns the offset below which the records are only in the objects. */
int64_t history_local_start(const struct partition_history *history);
/* Whether undone commits get abort markers. The groups are set back instead, so that each has a position. */
bool history_rewrites_markers(const struct partition_history *history);

void history_add_problem(struct partition_history *history, const char *text);
/* Notes damage as a problem, and then returns PST_OK. Returns any other status as it is. */
enum pst_status history_tolerate(struct partition_history *history, enum pst_status status,
                                 const struct store_error *error);

#endif
