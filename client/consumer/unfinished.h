/* The records of one partition that poll has returned and that the application has not finished.  A commit
 * must not pass the first of them.  Consecutive offsets share one range, so the memory depends on the number
 * of gaps, not on the number of records.
 *
 * It has no I/O, clock or locks.  A zeroed struct is empty. */
#ifndef PENSTOCK_CLIENT_CONSUMER_UNFINISHED_H
#define PENSTOCK_CLIENT_CONSUMER_UNFINISHED_H

#include "client/include/penstock/penstock.h"
#include "common/status.h"

#define GENERATION_ANY        0u         /* of a message that the application has filled in itself */
#define GENERATION_NONE       UINT32_MAX /* of a message that holds no record */

/* Bounds the memory of an application that never marks.  Beyond it, the last range also covers gaps, which
 * only unfinished_remove_through can then remove.  The first unfinished_remove lifts the bound. */
#define UNFINISHED_RANGES_MAX ((size_t)1 << 18)

struct unfinished_range {
    int64_t first;
    int64_t last;
    int32_t epoch;       /* the records' leader epoch */
    uint32_t generation; /* the cursor's, when poll returned them */
};

struct unfinished {
    struct unfinished_range *ranges; /* [head, end) are in use, in the order of their offsets */
    size_t head;
    size_t end;
    size_t capacity;
    int64_t merged_end; /* the ranges below this offset may cover gaps */
    bool has_single_marks;
};

/* Adds records that follow all earlier ones.  Returns false, and adds nothing, if memory runs out. */
MUST_CHECK bool unfinished_add(struct unfinished *set, const struct pst_message *messages, size_t count);
/* Removes one record, if it was added in this generation.  Returns false if memory runs out. */
MUST_CHECK bool unfinished_remove(struct unfinished *set, int64_t offset, uint32_t generation);
/* Removes the records up to and including `offset`, except those of later generations. */
void unfinished_remove_through(struct unfinished *set, int64_t offset, uint32_t generation);
/* Removes the records from `offset` on, because they will be read again. */
void unfinished_remove_from(struct unfinished *set, int64_t offset);
int64_t unfinished_count(const struct unfinished *set);
void unfinished_free(struct unfinished *set);

/* Returns NULL if the set is empty. */
static inline const struct unfinished_range *unfinished_first(const struct unfinished *set)
{
    return set->head < set->end ? &set->ranges[set->head] : NULL;
}

static inline bool unfinished_covers_gaps(const struct unfinished *set)
{
    return set->head < set->end && set->ranges[set->head].first < set->merged_end;
}

static inline void unfinished_clear(struct unfinished *set)
{
    set->head = set->end = 0;
    set->merged_end = 0;
}

#endif
