/* The downloads that wait for a thread. Topics take turns, so that one user's replay of many partitions does
 * not delay the readers of other topics. Thread: not synchronized; the owner does the locking. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_REMOTE_DOWNLOAD_QUEUE_H
#define PENSTOCK_BROKER_SERVICES_TIER_REMOTE_DOWNLOAD_QUEUE_H

#include "common/hashmap.h"
#include "common/list.h"
#include "common/uuid.h"

struct download_queue {
    struct hashmap *by_topic;
    struct list turns;
    unsigned count;
};

/* Returns false if out of memory. The queue must be freed even then, and must not move. */
MUST_CHECK bool download_queue_init(struct download_queue *queue);
void download_queue_free(struct download_queue *queue); /* the queued links must still exist */
/* Returns false if out of memory, or if the queue is full and the topic already has a place in it. */
MUST_CHECK bool download_queue_push(struct download_queue *queue, const struct uuid *topic_id,
                                    struct list *link);
struct list *download_queue_pop(struct download_queue *queue); /* NULL if it is empty */

#endif
