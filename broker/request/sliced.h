/* A request that changes the metadata of many things, a slice of them at a time, so that the control thread
 * serves others in between.
 *
 * Slices grow while they take little time: what one thing costs is only known once it was done. */
#ifndef PENSTOCK_BROKER_REQUEST_SLICED_H
#define PENSTOCK_BROKER_REQUEST_SLICED_H

#include "broker/metadata/metadata.h"
#include "broker/request/call.h"

struct sliced { /* embedded by its owner, in the call's arena */
    /* Sends `intent` with all things, to check what the request asks for as a whole.  NULL: no such check. */
    void (*check)(struct call *call, struct sliced *sliced);
    /* Sends `intent` with things [from, to).  False: there is nothing to send. */
    bool (*change)(struct call *call, struct sliced *sliced, uint32_t from, uint32_t to);
    /* They are changed, or have their errors: adds the results to the response.  False: out of memory, which
     * fails the call. */
    bool (*changed)(struct call *call, struct sliced *sliced, uint32_t from, uint32_t to);
    void (*end)(struct call *call, struct sliced *sliced); /* all are served: responds */
    uint32_t count;

    struct metadata_intent intent;

    /* private */
    struct call *call;
    uint32_t from;
    uint32_t to;
    uint32_t size;
    int64_t begun_us;
    uint64_t begun;   /* large topics before this slice */
    uint64_t awaited; /* that many must have ended before the answer */
};

/* Thread: control. */
void sliced_begin(struct call *call, struct sliced *sliced);

#endif
