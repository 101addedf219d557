/* Decides whether a partition and its copy hold the same records. It does no I/O.
 *
 * Batches must be equal byte for byte, except for their leader epochs. The two sides of a compacted topic are
 * compacted at different times, so a record may be missing on one side, but only if compaction may remove it:
 * a later record has its key, it is a tombstone, or its transaction was aborted. The comparison keeps the key
 * of each such record in memory until it has seen the reason.
 *
 * Thread: the owner. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_COMPARISON_H
#define PENSTOCK_CLIENT_CLI_MIRROR_COMPARISON_H

#include "protocol/record_batch.h"

enum mirror_side { SIDE_SOURCE, SIDE_COPY, SIDE_COUNT };

struct stored_batch {
    struct record_batch_info info;
    const uint8_t *bytes; /* all info.size_bytes */
};

/* Set `is_compacted`, and leave the rest zero. */
struct comparison {
    bool is_compacted;

    /* out */
    bool is_out_of_memory;
    const char *difference; /* the first one, as static text; NULL if there is none so far */
    int64_t difference_offset;

    /* private */
    struct hashmap *unmatched; /* by key */
    struct hashmap *producers; /* by id */
    struct arena *arena;
};

/* Takes the batches that begin at the next offset; one of them may be NULL. Returns false after a difference,
 * or if memory has run out. */
MUST_CHECK bool comparison_add(struct comparison *comparison, const struct stored_batch *batches[SIDE_COUNT]);
/* Returns whether a record is missing on one side, and no reason has been seen yet. */
bool comparison_needs_more(const struct comparison *comparison);
/* Looks for such reasons in a batch above the compared range. Returns false as comparison_add does. */
MUST_CHECK bool comparison_add_later(struct comparison *comparison, enum mirror_side side,
                                     const struct stored_batch *batch);
/* Makes the first record that is still missing the difference, unless an earlier one is known. */
void comparison_finish(struct comparison *comparison);
/* Forgets the batches so far, and frees all memory. The comparison can go on. */
void comparison_clear(struct comparison *comparison);

#endif
