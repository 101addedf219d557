/* The partitions that a group's members have been assigned, under either protocol.  Thread: the shard's. */
#ifndef PENSTOCK_BROKER_GROUP_ASSIGNED_H
#define PENSTOCK_BROKER_GROUP_ASSIGNED_H

#include "broker/group/core/partition_set.h"

struct group;
struct metadata_image;

/* *ret gets the partitions that exist in the image, sorted, in the arena.  It is empty for a group whose
 * members are not consumers.  False: out of memory. */
bool group_assigned_partitions(const struct group *group, const struct metadata_image *image,
                               struct arena *arena, struct partition_set *ret);

#endif
