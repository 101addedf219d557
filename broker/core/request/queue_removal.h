/* What DeleteTopics hands to broker/core/server/queue_remover.h after it has deleted the topics of queues. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_QUEUE_REMOVAL_H
#define PENSTOCK_BROKER_CORE_REQUEST_QUEUE_REMOVAL_H

#include "common/os/workers.h"
#include "common/str.h"

struct call;

/* The call keeps it until `done`, which runs on the remover's thread. */
struct queue_removal {
    struct call *call;
    struct str *names;
    size_t count;
    void (*done)(struct queue_removal *removal);

    /* private */
    struct queue_remover *remover;
    struct worker_job job;
};

#endif
