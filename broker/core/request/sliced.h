/* Serves a request that changes the metadata of many items one slice at a time, so that the control thread
 * can serve other requests in between.
 *
 * Slices grow as long as they finish quickly, because the cost of an item is not known in advance. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_SLICED_H
#define PENSTOCK_BROKER_CORE_REQUEST_SLICED_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/call.h"

struct sliced { /* embedded by its owner, in the call's arena */
    /* Submits the metadata operation with all items, to validate the request as a whole. May be NULL. */
    void (*check)(struct call *call, struct sliced *sliced);
    /* Submits the metadata operation with the items [from, to). Returns false if there is nothing to
     * submit. */
    bool (*change)(struct call *call, struct sliced *sliced, uint32_t from, uint32_t to);
    /* Called when those items have succeeded or failed; adds their results to the response. Returns false
     * if memory runs out, which fails the call. */
    bool (*changed)(struct call *call, struct sliced *sliced, uint32_t from, uint32_t to);
    void (*end)(struct call *call, struct sliced *sliced); /* after the last slice; sends the response */
    uint32_t count;

    struct metadata_op op;

    /* private */
    struct call *call;
    uint32_t from;
    uint32_t to;
    uint32_t size;
    int64_t begun_us;
    uint64_t begun;   /* large topics whose creation began before this slice */
    uint64_t awaited; /* the response waits until this many large topics are complete */
};

/* Thread: control. */
void sliced_begin(struct call *call, struct sliced *sliced);

/* A loop over the items of a request that changes nothing, or nothing yet. It lets the control thread serve
 * other requests every few milliseconds, so the metadata may change between two items. */
struct stepped { /* embedded by its owner, in the call's arena */
    /* Returns false if memory runs out, which fails the call. */
    bool (*visit)(struct call *call, struct stepped *stepped, uint32_t index);
    void (*end)(struct call *call, struct stepped *stepped);
    uint32_t count;
    bool may_grow; /* the result can be far larger than the request */

    /* private; all begins as 0 */
    uint32_t next;
    struct call *call;
    size_t arena_bytes; /* at the beginning */
    bool is_large;
    struct list link; /* among the large ones */
};

/* Both functions use call->state. Thread: control. */
void stepped_begin(struct call *call, struct stepped *stepped);

#endif
