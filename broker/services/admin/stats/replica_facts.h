/* Replica states derived from the metadata, as Kafka's tools and metrics define them. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_REPLICA_FACTS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_REPLICA_FACTS_H

#include "broker/core/metadata/image/image.h"

/* Returns whether a replica is out of sync. Replicas that a reassignment is adding do not count. */
static inline bool partition_is_under_replicated(const struct metadata_partition *partition)
{
    return partition->isr_count < partition->replica_count - partition->adding_count;
}

static inline bool partition_is_reassigned(const struct metadata_partition *partition)
{
    return partition->adding_count > 0 || partition->removing_count > 0;
}

#endif
