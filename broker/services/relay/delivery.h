/* The task that delivers the records of a waiting partition when they are due. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_DELIVERY_H
#define PENSTOCK_BROKER_SERVICES_RELAY_DELIVERY_H

#include "broker/services/relay/task.h"

struct relay_query;

extern const struct relay_task_kind relay_delivery_kind;

/* Does the first step of a query, between the steps of a task of this kind. Returns the query's status. */
MUST_CHECK enum pst_status relay_delivery_answer(struct relay_task *task, struct relay_query *query);

#endif
