/* The gaps that lost records have left in a partition's offsets, which no count of records may include. The
 * offsets that compaction has removed count only where they look like such a gap. Pure functions;
 * any thread. */
#ifndef PENSTOCK_PROTOCOL_GROUPS_OFFSET_GAPS_H
#define PENSTOCK_PROTOCOL_GROUPS_OFFSET_GAPS_H

#include <stdbool.h>
#include <stdint.h>

#define OFFSET_GAPS_MAX 64

struct offset_gap {
    int64_t first;
    int64_t end; /* the offset at which the log continues */
};

struct offset_gaps {
    int32_t count;
    struct offset_gap at[OFFSET_GAPS_MAX]; /* the newest comes first */
    bool is_partial;                       /* the search has not finished, so there may be older gaps */
};

struct list_offsets_response_partition_response;

/* Adds a gap below all others. Does nothing if the list is full, or if the gap does not lie there. */
void offset_gaps_add(struct offset_gaps *gaps, struct offset_gap gap);
/* Returns the gaps in the response to a request with WantsGaps. Other brokers report none. */
struct offset_gaps offset_gaps_listed(const struct list_offsets_response_partition_response *listed);
/* Returns how many offsets of [first, end) lie in gaps. */
int64_t offset_gaps_within(const struct offset_gaps *gaps, int64_t first, int64_t end);
/* Returns how many offsets of [first, end) lie outside the gaps, and 0 if `end` is before `first`. */
int64_t offset_gaps_count_records(const struct offset_gaps *gaps, int64_t first, int64_t end);
/* Returns the offset that lies `count` offsets before `end`, without counting gaps. It may be negative. */
int64_t offset_gaps_step_back(const struct offset_gaps *gaps, int64_t end, int64_t count);

#endif
