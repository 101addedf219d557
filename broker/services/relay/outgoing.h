/* Builds the batches that the relay writes to a target. Thread: the owner. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_OUTGOING_H
#define PENSTOCK_BROKER_SERVICES_RELAY_OUTGOING_H

#include "broker/core/partition/batch_reader.h"
#include "broker/services/relay/due_queue.h"
#include "protocol/record_batch_builder.h"

#define OUTGOING_BYTES (1u << 20) /* the usual limit of a batch */

/* Where records come from, for their header penstock-origin. */
struct relay_origin {
    struct str topic;
    int32_t partition;
};

/* Returns the most by which a record grows in an outgoing batch. */
size_t relay_added_bytes(const struct relay_origin *origin);

/* Adds the record with a new penstock-origin. It loses the headers whose offsets mean nothing in another
 * partition, and with `is_delivery` also the headers that scheduled it. Fails
 * like record_batch_builder_add. */
MUST_CHECK enum pst_status relay_add_record(struct record_batch_builder *builder,
                                            const struct relay_origin *origin, const struct record *record,
                                            bool is_delivery);

/* The records of a delivery, while they are read from the log. */
struct gathering;

/* The entries and the reader are borrowed. Returns NULL if out of memory. */
struct gathering *gathering_new(const struct due_entry *entries, uint32_t count, struct batch_reader *reader);
void gathering_free(struct gathering *gathering); /* accepts NULL */
/* Reads the records that are still missing, and leaves out those that DeleteRecords has removed. Fails as the
 * reader does, and may then be called again. */
MUST_CHECK enum pst_status gathering_read(struct gathering *gathering);

/* What to make of the gathered records. */
struct gathered_batch {
    struct record_batch_settings settings; /* only the producer's fields count */
    struct relay_origin origin;
    struct uuid topic_id; /* of the origin */
    bool is_move;         /* the records are for the waiting partition itself */
    int64_t now_ms;       /* their timestamp */
};

/* Call it after gathering_read has succeeded. Builds a batch in the order of the entries, with the codec of
 * the oldest compressed record if that makes it smaller. *ret is valid until the builder is reset, and null
 * if no record is left. May fail with PST_NOMEM. */
MUST_CHECK enum pst_status gathering_build(struct gathering *gathering, const struct gathered_batch *batch,
                                           struct record_batch_builder *builder, struct str *ret);

#endif
