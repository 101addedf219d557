/* Spreads the records of a queue's delay topic over the partitions of the queue, by their keys.
 *
 * A batch goes to one partition, which its first record chooses. Due records for other partitions are held
 * while the batch is filled, and then wait again in their old order. Thread: the relay's. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_SPREAD_H
#define PENSTOCK_BROKER_SERVICES_RELAY_SPREAD_H

#include "broker/services/relay/progress.h"
#include "broker/services/relay/waiting_records.h"

#define SPREAD_HELD_MAX 1024 /* for one batch */

/* Begins zeroed. */
struct spread {
    int32_t partition; /* of the batch */
    struct due_entry *held;
    size_t held_count, held_capacity;
    int32_t *sequences; /* the producer's next one in each partition, except in that of the last batch */
    size_t sequence_count, sequence_capacity;
};

/* Takes an entry that has left the due queue. Returns PST_OK if it belongs in the batch, and PST_AGAIN if it
 * is held. This and the next fail like the functions of `records`. */
MUST_CHECK enum pst_status spread_admit(struct spread *spread, struct waiting_records *records,
                                        const struct due_entry *entry, int32_t partition_count,
                                        bool is_first);
MUST_CHECK enum pst_status spread_release(struct spread *spread, struct waiting_records *records);

/* Moves `batch` to another partition, with its producer's next sequence there. A target keeps a producer for
 * a month, so one for each batch would be too many. Returns false if out of memory. */
MUST_CHECK bool spread_readdress(struct spread *spread, struct relay_progress *batch, int32_t partition);
void spread_free(struct spread *spread);

#endif
