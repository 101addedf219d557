/* Lets the suspects of a queue take their last delivery one at a time, in all its partitions on this broker.
 * spans/in_flight.h says what a suspect is. Thread: the share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SUSPECTS_H
#define PENSTOCK_BROKER_CORE_SHARE_SUSPECTS_H

#include "broker/core/share/share_partition.h"

/* Makes one of the partition's suspects ready, unless another has the turn. Call it before an acquisition,
 * with the monotonic time. */
void suspects_admit(struct share_partition *share, int64_t now_ms);
/* Wakes the group's partitions whose suspects have waited for another suspect, or for a partition to load. */
void suspects_wake(struct share_partition *share);

#endif
