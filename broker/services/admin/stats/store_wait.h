/* Lets an HTTP handler wait briefly for a download from the object store. Only a few handlers wait at a time,
 * so that a slow store leaves threads for all other requests. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_STORE_WAIT_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_STORE_WAIT_H

#include <stdbool.h>
#include <stdint.h>

#define STORE_WAIT_US 5000000 /* suitable for a whole request */

/* Sleeps until the next attempt, and takes that time from *left_us. Returns false if the caller must
 * give up. */
bool store_wait(int64_t *left_us);

#endif
