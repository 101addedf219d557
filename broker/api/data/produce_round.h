/* The Produce requests that came in one receive.  Batches of the same partition are appended together, which
 * saves locks and writes; then the requests are answered.
 *
 * Owner: a loop.  A round begins with the first request and ends when all frames have been offered; the
 * requests' bytes stay in place until then. */
#ifndef PENSTOCK_BROKER_API_DATA_PRODUCE_ROUND_H
#define PENSTOCK_BROKER_API_DATA_PRODUCE_ROUND_H

#include "broker/api/data/produce.h"

struct api_loop;
struct produce_round;

/* False: out of memory, and the request does not take part. */
bool produce_round_join(struct api_loop *api_loop, struct produce *produce);
/* Takes over the reference to the partition.  The outcome arrives by produce_take_outcome, at the end of the
 * round at the latest. */
void produce_round_add(struct api_loop *api_loop, struct produce *produce, struct partition *partition,
                       const struct log_append *append, partition_produce_response *response);
/* Ends the round, if there is one. */
void produce_round_end(struct api_loop *api_loop);

#endif
