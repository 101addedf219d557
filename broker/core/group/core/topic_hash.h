/* A hash of a group's topics: their ids, names, partition counts and racks. When it changes, the group
 * needs a new assignment. Kafka 4.3 computes the same hash, so a group does not rebalance when Kafka takes
 * over the directory. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CORE_TOPIC_HASH_H
#define PENSTOCK_BROKER_CORE_GROUP_CORE_TOPIC_HASH_H

#include <stdint.h>

struct metadata_image;
struct metadata_topic;

/* `topics` must be sorted by name. */
uint64_t topic_hash_all(const struct metadata_image *image, const struct metadata_topic *const *topics,
                        uint32_t count);

#endif
