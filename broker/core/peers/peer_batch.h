/* Combines the items that wait for one broker into one request of this broker's own: transaction markers,
 * and calls to transaction and share coordinators.
 *
 * The owner keeps its items in a list, and decides when to send and what to retry. A batch belongs to the
 * owner's thread, and to the peers thread from peer_batch_send until on_response. */
#ifndef PENSTOCK_BROKER_CORE_PEERS_PEER_BATCH_H
#define PENSTOCK_BROKER_CORE_PEERS_PEER_BATCH_H

#include "broker/core/peers/peers.h"
#include "common/arena.h"
#include "common/list.h"

/* The owner embeds this in each item. */
struct peer_item {
    struct list link; /* in the owner's list, then in a batch */
    int32_t broker_id;
};

struct peer_batch;

/* The parts that are specific to one API. */
struct peer_batch_kind {
    uint32_t items_max;
    size_t bytes_max; /* the arena's budget */
    /* Returns true if `item` may join a batch that has items for the same broker. NULL accepts all items. */
    bool (*fits)(const struct peer_batch *batch, const struct peer_item *item);
    /* Sets batch->request, and allocates its body in batch->arena. Returns false if that is full. */
    bool (*build)(struct peer_batch *batch);
};

/* The owner embeds it zeroed, may use it for one request after another, and finally frees `arena`. */
struct peer_batch {
    const struct peer_batch_kind *kind;
    int32_t broker_id;
    struct list items; /* in the order in which they waited */
    uint32_t count;
    struct arena *arena; /* NULL until the first peer_batch_send */
    struct peer_request request;
};

/* Starts a batch with the first item of `waiting`, and moves into it the later items for the same broker that
 * fit. Allocates nothing. Returns false if `waiting` is empty. */
bool peer_batch_take(struct peer_batch *batch, const struct peer_batch_kind *kind, struct list *waiting);
/* Builds and sends the request. Returns false, and never calls on_response, if memory runs out. */
MUST_CHECK bool peer_batch_send(struct peer_batch *batch, struct peers *peers);
/* Removes and returns the first item of a batch's or an owner's list. Returns NULL if there is none. */
struct peer_item *peer_items_pop(struct list *items);

#endif
