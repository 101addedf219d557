/* Counts running requests of one kind, so that one user cannot take all that are allowed. Thread: any. */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_SLOTS_H
#define PENSTOCK_BROKER_HTTP_HTTP_SLOTS_H

#include "broker/http/http_call.h"
#include "common/list.h"

/* The owner keeps it alive until http_slot_release, which may follow the end of the call. */
struct http_slot {
    struct list link;
    const char *kind;
    struct principal *principal;
};

/* A user gets half of the `count_max` slots, rounded up. Anonymous requests may take all, because their
 * senders cannot be told apart. `kind` is a static text in the plural, such as "searches". Returns false, and
 * ends the call with status 429, if no slot is free. */
MUST_CHECK bool http_slot_take(struct http_call *call, const char *kind, unsigned count_max,
                               struct http_slot *ret);
void http_slot_release(struct http_slot *slot);

#endif
