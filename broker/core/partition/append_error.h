/* Kafka's error code for the outcome of an append. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_APPEND_ERROR_H
#define PENSTOCK_BROKER_CORE_PARTITION_APPEND_ERROR_H

#include "broker/core/log/log.h"
#include "protocol/error_codes.h"

enum kafka_error error_of_append(enum append_outcome outcome);

#endif
