/* The partitions that a group's members have been assigned.  Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_ASSIGNED_H
#define PENSTOCK_BROKER_CORE_GROUP_ASSIGNED_H

#include "broker/core/group/core/partition_set.h"

struct group;
struct metadata_image;

/* Sets *ret to the assigned partitions that exist in the image, sorted and allocated in the arena. The set
 * is empty if the group's members are not consumers, and a share group has all its initialized partitions.
 * Returns false if memory runs out. */
bool group_assigned_partitions(const struct group *group, const struct metadata_image *image,
                               struct arena *arena, struct partition_set *ret);

#endif
