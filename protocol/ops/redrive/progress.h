/* The progress of redrives in one partition of a dead letter topic: a committed offset and its metadata.
 * Thread: the owner. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_PROGRESS_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_PROGRESS_H

#include "common/uuid.h"

#define PROGRESS_GROUPS_MAX 64
#define PROGRESS_TEXT_BYTES 5632
#define ALL_SHARE_GROUPS    0

/* A batch that may or may not have arrived. It has the dead letters from its group's position up to `end`. */
struct pending_batch {
    int64_t end; /* 0: there is no such batch */
    int64_t group;
    int64_t topic_key; /* from the id of the topic that it goes to */
    int64_t partition;
    int64_t lowest_offset; /* that it can have there */
    int64_t producer_id;
    int64_t producer_epoch;
    int64_t sequence;
};

/* All zero is the progress of a partition that has had no redrive. */
struct redrive_progress {
    int64_t offset;    /* the dead letters of all groups below it are dealt with */
    int64_t topic_key; /* from the id of the dead letter topic; 0: unknown */
    struct group_position {
        int64_t group;
        int64_t offset;
    } ahead[PROGRESS_GROUPS_MAX]; /* the groups that were dealt with on their own, beyond `offset` */
    unsigned ahead_count;
    struct letter_run {
        int64_t first;
        int64_t end;
    } * runs; /* owned and sorted; they touch neither each other nor `offset` */
    size_t run_count;
    struct pending_batch pending;

    /* private */
    size_t run_capacity;
    size_t run_bits; /* in the metadata */
    bool lacks_run;  /* for want of memory or room */
};

void progress_free(struct redrive_progress *progress);

/* Returns the positive number that stands for a group's name or a topic's id. It is stored, so it must never
 * change. */
int64_t progress_key_of(struct str name);
int64_t progress_key_of_topic(const struct uuid *id);

/* A run of chosen dead letters counts as a group whose position starts at the run's first offset. Its key is
 * even, and that of a name is odd. */
static inline int64_t progress_key_of_run(int64_t first)
{
    return 2 * (first + 1);
}

static inline int64_t progress_first_of_run(int64_t key)
{
    return key / 2 - 1;
}

static inline bool progress_key_is_run(int64_t key)
{
    return key != ALL_SHARE_GROUPS && key % 2 == 0;
}

/* Returns how many offsets from `first` on lie in runs. */
int64_t progress_count_runs(const struct redrive_progress *progress, int64_t first);

/* Returns the offset below which the dead letters of a group, or of ALL_SHARE_GROUPS, are dealt with. */
int64_t progress_position(const struct redrive_progress *progress, int64_t group);
/* Returns the highest position of any group. */
int64_t progress_furthest(const struct redrive_progress *progress);
/* Returns whether the metadata will fit into the default of offset.metadata.max.bytes after `group` has
 * advanced. */
bool progress_has_room(const struct redrive_progress *progress, int64_t group);
/* Raises the position of a group for which there is room. */
void progress_advance(struct redrive_progress *progress, int64_t group, int64_t offset);

/* Returns the metadata, which is in `text`, or a null string if memory has run out for a run. */
struct str progress_format(const struct redrive_progress *progress, char text[PROGRESS_TEXT_BYTES]);
/* Ignores the metadata of other programs, and metadata that was written with another offset. Returns false if
 * it is damaged or has a later format. The caller frees *ret in any case. */
bool progress_parse(int64_t offset, struct str metadata, struct redrive_progress *ret);

#endif
