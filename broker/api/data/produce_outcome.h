/* What became of a batch, in the words of the protocol. */
#ifndef PENSTOCK_BROKER_API_DATA_PRODUCE_OUTCOME_H
#define PENSTOCK_BROKER_API_DATA_PRODUCE_OUTCOME_H

#include "broker/api/data/produce.h"

/* Fills the response; its texts live in the arena. */
void produce_set_outcome(struct arena *arena, const struct partition *partition,
                         const struct log_append *append, partition_produce_response *response);

/* Beside NOT_LEADER_OR_FOLLOWER, who leads and where that broker is: clients go there without asking for
 * metadata. */
void produce_name_leaders(struct call *call, struct produce_response *response);

#endif
