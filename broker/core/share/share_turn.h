/* The life of share partitions: their creation, what is done for them at the end of each turn, and their end.
 * Thread: the share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SHARE_TURN_H
#define PENSTOCK_BROKER_CORE_SHARE_SHARE_TURN_H

#include "broker/core/share/share_partition.h"

/* Returns a reference to the group's share partition for the current leader epoch of `source`. If there is
 * none and `may_load` is set, it begins to load one. Returns NULL if there is none or memory runs out. */
struct share_partition *share_partition_get(struct served_group *group, const struct partition *source,
                                            bool may_load);
/* Reads the topic's settings from the latest image, and discards the share partition if its leader epoch is
 * over. */
void share_partition_configure(struct share_partition *share);

/* For each share partition that has changed: serves waiting requests, begins writes and sets the timer.
 * Returns true if there is more to do without further mail. */
bool share_partitions_serve(struct shares *shares);

#endif
