/* A queue subscribes to a topic by making the topic of its jobs a filtered topic of that one.
 * Errors and threads are as in queue.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_QUEUE_SUBSCRIPTION_H
#define PENSTOCK_PROTOCOL_OPS_QUEUE_SUBSCRIPTION_H

#include "protocol/ops/queue/queue_types.h"
#include "protocol/ops/queue/rules.h"

/* Returns why the queue takes no records from rules->from, in the client's arena. Returns a null string if
 * it does, if it has no source, or if the broker does not tell. */
struct str subscription_problem(struct queue_client *client, struct str queue,
                                const struct queue_rules *rules);
/* Appends that as the JSON member "subscription_problem", unless it is null. */
void subscription_put_problem(struct queue_client *client, struct str queue, const struct queue_rules *rules,
                              struct buf *to);

/* ---- only for this folder ---- */

struct queue_parts;

/* The values of the two settings. A null one is deleted. */
struct subscription_change {
    bool is_needed;
    struct str source, filter;
    int32_t source_partitions; /* 0: unknown */
};

MUST_CHECK bool subscription_plan(struct queue_client *client, const struct queue_parts *parts,
                                  const struct queue_rules *given, struct subscription_change *ret);
bool subscription_is_shown(const struct queue_rules *given, const struct queue_rules *shown);

#endif
