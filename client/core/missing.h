/* Partitions that no longer exist.  A coordinator that does not know one may only not have heard of it yet,
 * and the same is true of the client's metadata.  If both agree, waiting does not help.
 *
 * Any thread. */
#ifndef PENSTOCK_CLIENT_CORE_MISSING_H
#define PENSTOCK_CLIENT_CORE_MISSING_H

#include "client/core/cluster.h"

/* Call it when a broker has answered UNKNOWN_TOPIC_OR_PARTITION.  False: not certain yet; newer metadata has
 * been asked for. */
bool partition_is_missing(struct cluster *cluster, const char *topic, int32_t partition);

#endif
