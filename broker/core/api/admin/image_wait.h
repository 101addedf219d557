/* Holds a response back until this broker's metadata shows what another thread or node still has to store.
 * No thread is blocked meanwhile. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_IMAGE_WAIT_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_IMAGE_WAIT_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/call.h"

#define IMAGE_WAIT_MS 5000

/* It lives in the call's arena. The callbacks run on the caller's thread or on a user worker. */
struct image_wait {
    bool (*is_met)(struct image_wait *wait, const struct metadata_image *image);
    /* Runs once, when the condition is met, after IMAGE_WAIT_MS, or when the broker stops. It ends
     * the call. */
    void (*end)(struct image_wait *wait, const struct metadata_image *image);

    /* private */
    int64_t end_us;
};

/* Replaces call->state. Thread: the one that has the call. */
void image_wait_begin(struct call *call, struct image_wait *wait);

#endif
