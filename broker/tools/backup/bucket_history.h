/* Decides which objects of a bucket make up each partition, and finds what is missing or damaged.
 *
 * Main thread only. The functions block, and return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_HISTORY_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_HISTORY_H

#include "broker/core/log/files/epoch_cache.h"
#include "broker/tools/backup/bucket_contents.h"

enum history_depth {
    HISTORY_NAMES,  /* reads only the last object's tail, and the list of the copy */
    HISTORY_COPIES, /* also all bytes of the copy */
    HISTORY_ALL,    /* also all bytes of the objects */
};

enum history_source { HISTORY_EMPTY, HISTORY_FROM_OBJECTS, HISTORY_FROM_COPY };

struct partition_history {
    const struct bucket_topic *topic; /* borrowed */
    int32_t index;
    enum history_source source;
    const struct tier_object *last; /* borrowed; the object that `tail` belongs to, or NULL */
    struct tier_tail tail;
    struct stored_copy copy;
    struct epoch_cache *epochs;
    int64_t start; /* the last range of offsets that has no gap */
    int64_t end;
    int64_t object_bytes;
    int64_t copy_bytes;
    size_t diverged_count; /* objects of another history */
    int64_t complete_ms;   /* it has all that was committed before this time; -1: unknown */
    bool is_final;         /* the broker stopped cleanly then */
    bool is_unfinished;    /* a broker has reported that it was never complete */
    struct buf problems;   /* texts with a NUL after each */
};

struct bucket_histories {
    struct partition_history *at; /* by topic and index */
    size_t count;
    size_t damaged_count;    /* those with problems */
    size_t unfinished_count; /* of the others, those whose first backup has not finished */
    int64_t object_bytes;
    int64_t copy_bytes;
};

/* Reads the partitions of the topics that `is_wanted` accepts. Damage is no failure. Free *ret after a
 * failure too, and before the bucket's contents. */
bool bucket_histories_read(const struct bucket_contents *bucket, enum history_depth depth,
                           bool (*is_wanted)(const void *arg, const struct bucket_topic *topic),
                           const void *arg, struct bucket_histories *ret);
void bucket_histories_free(struct bucket_histories *histories);

/* Returns the offset from which the records were written after a restore that has ended this generation, or
 * INT64_MAX. What that generation says about higher offsets refers to other records. */
int64_t history_end_of_generation(const struct bucket_contents *bucket,
                                  const struct partition_history *history, int64_t generation);

#endif
