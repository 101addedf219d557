/* Translates the outcome of an append into a Produce response. */
#ifndef PENSTOCK_BROKER_CORE_API_DATA_PRODUCE_OUTCOME_H
#define PENSTOCK_BROKER_CORE_API_DATA_PRODUCE_OUTCOME_H

#include "broker/core/api/data/produce.h"

/* Fills the response. Its strings are allocated in the arena. */
void produce_set_outcome(struct arena *arena, struct partition *partition, const struct log_append *append,
                         partition_produce_response *response);

/* Adds the current leader and its endpoint to each partition that has NOT_LEADER_OR_FOLLOWER, which saves
 * the client a Metadata request. */
void produce_name_leaders(struct call *call, struct produce_response *response);

/* Whether this broker's partition with this name and index belongs to a topic with another id. Any thread. */
bool produce_has_other_log(const struct call *call, struct str topic, const struct uuid *topic_id,
                           int32_t index);
/* The same, with the name that the metadata has for this id. The metadata is published before the partitions
 * follow it, so a deleted topic's log may still be here. Any thread. */
bool produce_has_stale_log(const struct call *call, const struct uuid *topic_id, int32_t index);

#endif
