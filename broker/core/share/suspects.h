/* Finds the job that crashes a queue's workers, among the jobs that such a worker has held. README.md has the
 * rules, and spans/in_flight.h the states. Thread: the share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SUSPECTS_H
#define PENSTOCK_BROKER_CORE_SHARE_SUSPECTS_H

#include "broker/core/share/share_partition.h"

/* Makes those of the partition's suspects ready that may run now. Call it before an acquisition. */
void suspects_admit(struct share_partition *share);
/* Notes whether the records that were just acquired run alone. */
void suspects_note_acquisition(struct served_group *group, bool has_last_delivery, bool has_suspect);
/* Wakes the group's partitions whose suspects have waited for another suspect, or for a partition to load. */
void suspects_wake(struct share_partition *share);

#endif
