/* After a request has changed a filter or removed a filtered topic's link, waits until the partitions have
 * noted that in the metadata (replication/copy_notes.h). Thread: control, and then a user worker. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_FILTER_WAIT_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_FILTER_WAIT_H

#include "broker/core/api/admin/extra_changes.h"
#include "broker/core/api/admin/image_wait.h"

/* It lives in the call's arena, and is private. */
struct filter_wait {
    struct image_wait wait;
    struct extra_changes *changes;
    const struct extra_change *next; /* the first one that is not confirmed yet */
    void (*done)(struct extra_changes *changes);
};

/* Call it once the changes are stored. Each change that is not confirmed in time is logged, and in a
 * cluster its resource gets REQUEST_TIMED_OUT. Then `done` runs, perhaps before this function returns. */
void filter_wait_begin(struct filter_wait *wait, struct extra_changes *changes,
                       void (*done)(struct extra_changes *changes));

#endif
