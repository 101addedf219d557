/* The settings that mark a queue, and the state of an operation of queue.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_QUEUE_QUEUE_TYPES_H
#define PENSTOCK_PROTOCOL_OPS_QUEUE_QUEUE_TYPES_H

#include "protocol/ops/part_list.h"
#include "protocol/ops/sender.h"

#define QUEUE_GROUP_SETTING  "penstock.queue.state"  /* of its group: incomplete or ready */
#define QUEUE_PAUSED_SETTING "penstock.queue.paused" /* of its group */

struct queue_client {
    struct request_sender *sender; /* with `wait` */
    struct arena *arena;           /* for responses and results; only the caller clears it */
    int32_t timeout_ms;            /* that a request gives the controller, and for queue_wait_for_retry */

    /* UNKNOWN_TOPIC_OR_PARTITION: there is no such queue. TOPIC_ALREADY_EXISTS: something else has
     * its name. */
    enum kafka_error error;
    char problem[768];
};

#endif
