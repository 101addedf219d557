/* What the metadata says of replicas, in the words of Kafka's tools and metrics. */
#ifndef PENSTOCK_BROKER_ADMIN_STATS_REPLICA_FACTS_H
#define PENSTOCK_BROKER_ADMIN_STATS_REPLICA_FACTS_H

#include "broker/metadata/image/image.h"

/* Whether one is not in sync; those that a reassignment adds are not missed yet. */
static inline bool partition_is_under_replicated(const struct metadata_partition *partition)
{
    return partition->isr_count < partition->replica_count - partition->adding_count;
}

static inline bool partition_is_reassigned(const struct metadata_partition *partition)
{
    return partition->adding_count > 0 || partition->removing_count > 0;
}

#endif
