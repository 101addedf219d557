/* The task that delivers the records of a waiting partition when they are due. */
#ifndef PENSTOCK_BROKER_RELAY_DELIVERY_H
#define PENSTOCK_BROKER_RELAY_DELIVERY_H

#include "broker/relay/task.h"

extern const struct relay_task_kind relay_delivery_kind;

#endif
