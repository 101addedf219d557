/* Writes the jobs of a fetch as the response to a receive. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_JOB_JSON_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_JOB_JSON_H

#include "broker/services/queue/job_receive.h"

/* Writes the response body, and sets the outcome of each job. Jobs that do not fit stay unsent. Fails with
 * PST_IO, or because memory is short; all jobs are then unsent. A receive with is_brief neither waits for the
 * disk nor decompresses a batch, and fails with PST_AGAIN instead. */
MUST_CHECK enum pst_status job_json_write(const struct job_receive *receive);

#endif
