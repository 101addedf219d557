/* Maps append outcomes and statuses, which several handlers share, to Kafka error codes. Handlers choose
 * all other error codes themselves. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_ERROR_MAP_H
#define PENSTOCK_BROKER_CORE_REQUEST_ERROR_MAP_H

#include "broker/core/partition/append_error.h"
#include "protocol/error_codes.h"

enum kafka_error error_of_status(enum pst_status status);

#endif
