/* A burst is the Produce requests that arrived in one receive. Their batches for the same partition are
 * appended together, which saves locking and writes; the responses follow.
 *
 * Owner: a loop. A burst starts with the first request and ends when all received frames have been
 * dispatched. The requests' bytes stay in place until then. */
#ifndef PENSTOCK_BROKER_CORE_API_DATA_PRODUCE_BURST_H
#define PENSTOCK_BROKER_CORE_API_DATA_PRODUCE_BURST_H

#include "broker/core/api/data/produce.h"

struct api_loop;
struct produce_burst;

/* Adds the request to the burst. Returns false if memory runs out. */
bool produce_burst_join(struct api_loop *api_loop, struct produce *produce);
/* Queues a batch and takes over the reference to the partition. produce_take_outcome receives the result,
 * at the latest when the burst ends. */
void produce_burst_add(struct api_loop *api_loop, struct produce *produce, struct partition *partition,
                       const struct log_append *append, partition_produce_response *response);
/* Ends the burst, if there is one. */
void produce_burst_end(struct api_loop *api_loop);

#endif
