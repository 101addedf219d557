/* Asks a queue's leaders whether workers hold any of its jobs. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_RUNNING_JOBS_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_RUNNING_JOBS_H

#include "broker/core/server/network/broker_client.h"

/* Also returns true if a leader cannot tell. Unlike queue_status_read, it needs only a
 * worker's permissions. */
bool queue_may_have_running_jobs(const struct broker_client *client, struct str queue);

#endif
