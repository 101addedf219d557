/* The replicas of a topic's partitions, from the last Metadata response.
 *
 * Thread: the reactor's. */
#ifndef PENSTOCK_CLIENT_CORE_REPLICAS_H
#define PENSTOCK_CLIENT_CORE_REPLICAS_H

#include "msg/metadata.h"

struct replicas {
    int32_t *brokers;        /* broker ids of all partitions, concatenated */
    uint32_t *starts;        /* partition_count + 1 indexes into `brokers`; NULL if unknown */
    int32_t partition_count; /* at the time of the response */
};

/* Replaces the replicas.  If memory runs out, they become unknown. */
void replicas_read(struct replicas *replicas, const struct metadata_response_topic *from,
                   int32_t partition_count);
void replicas_free(struct replicas *replicas);
/* *ret_count is 0 if the replicas are unknown. */
const int32_t *replicas_of(const struct replicas *replicas, int32_t partition, uint32_t *ret_count);

#endif
