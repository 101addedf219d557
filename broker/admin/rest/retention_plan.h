/* How much a change of a topic's settings, or of the broker's, deletes at once.  Thread: the handler's. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_RETENTION_PLAN_H
#define PENSTOCK_BROKER_ADMIN_REST_RETENTION_PLAN_H

#include "broker/http/http_call.h"

/* Zeros: nothing changes. */
struct retention_plan {
    bool changes; /* something here is set */
    struct str retention_ms;
    struct str retention_bytes;
    struct str cleanup_policy;
    int64_t bytes;
};

/* A topic's setting, or the broker's option for it, is going to have this value; most have nothing to do with
 * it. */
void retention_plan_note(struct retention_plan *plan, struct str name, struct str value);
/* A null topic: the settings are the broker's, and count for topics that have none of their own. */
int64_t retention_plan_bytes(struct http_call *call, struct str topic, const struct retention_plan *plan);
/* An item of a list where anything is lost. */
void retention_plan_warn(const struct retention_plan *plan, struct buf *to);

#endif
