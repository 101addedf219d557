/* Detects partitions that no longer exist.  A coordinator that does not know a partition may just have
 * stale metadata, and so may the client.  If both agree, retrying does not help.
 *
 * Thread: any. */
#ifndef PENSTOCK_CLIENT_CORE_MISSING_H
#define PENSTOCK_CLIENT_CORE_MISSING_H

#include "client/core/cluster.h"

/* Call this after a broker has responded with UNKNOWN_TOPIC_OR_PARTITION.  If the client's metadata does
 * not confirm that yet, starts a refresh and returns false. */
bool partition_is_missing(struct cluster *cluster, const char *topic, int32_t partition);

#endif
