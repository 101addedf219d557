/* The task that copies one partition of a source topic into a partition of a filtered topic. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_COPY_H
#define PENSTOCK_BROKER_SERVICES_RELAY_COPY_H

#include "broker/services/relay/task.h"

extern const struct relay_task_kind relay_copy_kind;

#endif
