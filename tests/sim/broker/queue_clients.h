/* The senders, the workers and the operator of one queue. Workers lock jobs by receipt, as HTTP
 * workers do. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_QUEUE_CLIENTS_H
#define PENSTOCK_TESTS_SIM_BROKER_QUEUE_CLIENTS_H

#include "tests/sim/broker/client.h"

/* Creates the queue if necessary, and sends a batch of jobs with or without delays. */
bool send_jobs(struct client *client);
/* Fetches jobs, and accepts, releases, rejects or abandons each. */
bool work_on_jobs(struct client *client);
bool purge_jobs(struct client *client);
/* Accepts all jobs that are left, and reads the dead letters. A job that does not turn up is a finding. */
void drain_queue(struct client *client);

#endif
