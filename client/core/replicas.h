/* Which brokers have a topic's partitions, as the last metadata answer told.
 *
 * Thread: the reactor's. */
#ifndef PENSTOCK_CLIENT_CORE_REPLICAS_H
#define PENSTOCK_CLIENT_CORE_REPLICAS_H

#include "msg/metadata.h"

struct replicas {
    int32_t *brokers;        /* partition by partition */
    uint32_t *starts;        /* in it, one more than there are partitions; NULL: not told */
    int32_t partition_count; /* when it was told */
};

/* Replaces what was known; without memory that is nothing. */
void replicas_read(struct replicas *replicas, const struct metadata_response_topic *from,
                   int32_t partition_count);
void replicas_free(struct replicas *replicas);
/* *ret_count 0: not told. */
const int32_t *replicas_of(const struct replicas *replicas, int32_t partition, uint32_t *ret_count);

#endif
