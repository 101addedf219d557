/* Blocking requests about many partitions that must go to their leaders.  Groups the partitions by leader,
 * sends the requests, and retries the partitions whose leader has moved.
 *
 * Thread: any except the reactor's. */
#ifndef PENSTOCK_CLIENT_CORE_LEADERS_H
#define PENSTOCK_CLIENT_CORE_LEADERS_H

#include "client/core/call.h"

struct leader_item {
    const char *topic;
    int32_t partition;
    struct pst_outcome *outcome;
    bool open; /* has no final outcome yet */
    int32_t leader_epoch;
    unsigned response_count; /* of its topic, when the call began */
};

/* The parts that are specific to one API.  `arg` is passed to the callbacks. */
struct leader_work {
    struct client_call call; /* leaders_do sets the target, the request, the deadline and is_sent_once */
    /* Builds the request in `arena` from the chosen items, which are indexes into `items`.  Returns NULL
     * if memory runs out. */
    void *(*build)(struct arena *arena, const struct leader_item *items, const size_t *chosen, size_t count,
                   void *arg);
    /* Sets the outcome and the results of the items in the response.  Uses leader_find to match them. */
    void (*take)(const void *response, int16_t version, struct leader_item *items, const size_t *chosen,
                 size_t count, void *arg);
    void *arg;
};

/* On success every item has an outcome.  After an error, such as no response from any broker before the
 * deadline, the outcomes of the open items are not meaningful. */
pst_err_t leaders_do(struct pst_client *client, struct leader_work *work, struct leader_item *items,
                     size_t count, int64_t timeout_ms, struct pst_error *error);

/* Returns the index of the chosen item for a partition in a response, or SIZE_MAX. */
size_t leader_find(const struct leader_item *items, const size_t *chosen, size_t count, struct str topic,
                   int32_t partition);

#endif
