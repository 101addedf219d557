/* Consumer lag, defined once for the command line, the JSON API and the metrics. Pure functions; any
 * thread. */
#ifndef PENSTOCK_PROTOCOL_GROUPS_CONSUMER_LAG_H
#define PENSTOCK_PROTOCOL_GROUPS_CONSUMER_LAG_H

#include "protocol/groups/offset_gaps.h"

#include <stdbool.h>
#include <stdint.h>

#define LAG_STALLED_S  60    /* time with unread records and no commit */
#define LAG_HEALTHY_MS 30000 /* several commit intervals of a typical client */

/* A group's committed offset in one partition, and the partition's range.  Each is -1 when not known. */
struct consumer_offsets {
    int64_t committed;
    int64_t start; /* log start offset */
    int64_t end;   /* high watermark */
    /* How many offsets from the commit on lie in gaps, below the start and above it; 0 when not known. */
    int64_t deleted_in_gaps;
    int64_t unread_in_gaps;
};

/* Sets the last two fields from the first three. */
void consumer_count_gaps(struct consumer_offsets *offsets, const struct offset_gaps *gaps);
/* Returns the offset at which the group resumes, skipping deleted records. */
int64_t consumer_first_unread(struct consumer_offsets offsets);
/* Returns the distance from the first unread offset to the end without the gaps, or -1 if nothing is
 * committed or the range is unknown. */
int64_t consumer_lag(struct consumer_offsets offsets);
/* Takes the gaps out of a share group's lag from DescribeShareGroupOffsets, where -1 means unknown. */
int64_t consumer_share_lag(struct consumer_offsets offsets, int64_t reported_lag);
/* Returns at most how many records were deleted before the group had read them. */
int64_t consumer_missed(struct consumer_offsets offsets);

#define MARKERS_SKIPPED_MAX 16 /* transaction markers in a row */

/* The first record that a group has not read. */
struct next_record {
    int64_t offset; /* the first one after the markers; the end if only markers follow */
    int64_t age_ms; /* by its timestamp; -1 if that is unknown, or there is no record */
    bool is_busy;   /* the age is unknown only until a download ends, or memory is free */
};

/* The sum over several partitions.  Start with LAG_TOTAL_INIT. */
struct lag_total {
    int64_t records;     /* lag of the partitions with a commit; -1: none of them is known */
    int64_t uncommitted; /* records in assigned partitions without a commit; the group may have read them */
    int64_t missed;      /* see consumer_missed */
    int32_t known;       /* partitions whose range is known */
    int32_t unknown;     /* the other partitions */
};
#define LAG_TOTAL_INIT ((struct lag_total){.records = -1})

void lag_total_add(struct lag_total *total, struct consumer_offsets offsets);

struct lag_evidence {
    struct lag_total total;
    bool has_members;
    int64_t oldest_ms; /* age of the oldest unread record of all partitions; -1: not known for some */
    int64_t waiting_s; /* for how long the group has had unread records and has not committed */
    bool lacks_topics; /* a streams group whose members get no tasks, because its topics are not ready */
    bool is_paused;    /* a queue that gives its workers no jobs */
    bool is_retrying;  /* a share group whose unfinished records all wait for their next attempt */
};

/* Returns a static string: "keeping up", "behind", "stalled", "stopped", "paused", "retrying", "missed
 * records", "no commits", "empty" or "unknown". */
const char *lag_verdict(const struct lag_evidence *evidence);

#endif
