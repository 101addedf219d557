/* Tells which batches of one fetch belong to aborted transactions, from the list that comes with the fetch.
 * Thread: the owner. */
#ifndef PENSTOCK_PROTOCOL_ABORTED_FILTER_H
#define PENSTOCK_PROTOCOL_ABORTED_FILTER_H

#include "protocol/record_batch.h"

struct fetch_response_partition_data;

/* A zeroed filter is empty, and hides nothing. */
struct aborted_filter {
    struct aborted_entry *entries;
    size_t count;
    bool is_sorted;
};

/* Empties the filter, and makes room for `count` calls of aborted_filter_add. Returns false if out
 * of memory. */
MUST_CHECK bool aborted_filter_reset(struct aborted_filter *filter, size_t count);
/* The transactions may come in any order. */
void aborted_filter_add(struct aborted_filter *filter, int64_t producer_id, int64_t first_offset);
/* Replaces the transactions with those of a Fetch response. Returns false if out of memory. */
MUST_CHECK bool aborted_filter_read(struct aborted_filter *filter,
                                    const struct fetch_response_partition_data *data);
/* Leaves the filter empty. */
void aborted_filter_free(struct aborted_filter *filter);

/* Returns whether the batch holds records of an aborted transaction, which is never so for a marker. The
 * caller passes the batches in the order of their offsets, and leaves out no marker. */
bool aborted_filter_hides(struct aborted_filter *filter, const struct record_batch_info *batch);

#endif
