/* Builds the batches that the relay writes to a target. Thread: the owner; reading blocks. */
#ifndef PENSTOCK_BROKER_RELAY_OUTGOING_H
#define PENSTOCK_BROKER_RELAY_OUTGOING_H

#include "broker/relay/chunk.h"
#include "broker/relay/due_queue.h"
#include "protocol/record_batch_builder.h"

#define OUTGOING_BYTES (1u << 20) /* the usual limit of a batch */

/* Where records come from, for their header penstock-origin. */
struct relay_origin {
    struct str topic;
    int32_t partition;
};

/* Returns the most by which a record grows in an outgoing batch. */
size_t relay_added_bytes(const struct relay_origin *origin);

/* Adds the record with a new penstock-origin. It loses penstock-cancel, whose offset means nothing in another
 * partition, and with `is_delivery` also the headers that scheduled it. Fails like record_batch_builder_add.
 */
MUST_CHECK enum pst_status relay_add_record(struct record_batch_builder *builder,
                                            const struct relay_origin *origin, const struct record *record,
                                            bool is_delivery);

/* Reads the entries' records from the log and adds them, in this order and with the timestamp now_ms. Leaves
 * out those that DeleteRecords has removed. Fails like relay_fetch, or with PST_IO or PST_NOMEM. */
MUST_CHECK enum pst_status relay_add_due(struct record_batch_builder *builder,
                                         const struct relay_origin *origin, struct log *log,
                                         const struct due_entry *entries, uint32_t count, int64_t now_ms);

#endif
