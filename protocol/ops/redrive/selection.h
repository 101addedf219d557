/* Finds the dead letters of one partition that are not dealt with yet, and decides on the state of each.
 * Errors and threads are as in fetch_cursor.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_SELECTION_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_SELECTION_H

#include "protocol/ops/redrive/target.h"

#define DUPLICATE_DISTANCE                                                                                   \
    50000 /* in offsets; dead letters of one record that lie further apart may both be sent */

struct selection {
    /* in; all other fields begin as zero */
    struct fetch_cursor cursor; /* in the dead letter topic */
    struct redrive_target *target;
    const struct redrive_progress *progress;

    /* in or out */
    struct letter_filter *filter; /* selection_begin sets it to NULL */
    /* With a filter, an item that follows a dead letter which stays begins a run. `group` is then the key of
     * that run, and the progress of the former group may advance to `former_end`. */
    int64_t group;
    int64_t former_end;
    bool is_between_runs; /* `group` ends at `former_end`, and no item has followed */
    int64_t left_out;     /* for struct redrive_plan */

    /* private */
    int32_t partition;
    int64_t share_group; /* the `group` with which it began */
    int64_t counted_end; /* the result has the skipped records below it, although they may be read again */
    bool finds_duplicates;
    struct hashmap *seen[2]; /* by original; when the first is full, it replaces the second */
};

/* Begins at the position of the group, of a run, or of ALL_SHARE_GROUPS. */
void selection_begin(struct selection *selection, int32_t partition, int64_t group, int64_t end);
/* Reads the nearby dead letters that earlier runs have dealt with. Only after this are duplicates found. */
bool selection_recall(struct selection *selection);
/* Returns the same item until selection_pass. It is valid until the next call. */
MUST_CHECK enum pst_status selection_peek(struct selection *selection, struct redrive_item *ret);
/* Goes back to the position of a group that the selection has had since it began. */
void selection_rewind(struct selection *selection, int64_t group);
/* Moves past the item, and counts it in the result unless it is ready. */
bool selection_pass(struct selection *selection, const struct redrive_item *item);
void selection_free(struct selection *selection);

#endif
