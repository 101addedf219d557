/* Responses to requests that are rejected as a whole. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_REFUSALS_H
#define PENSTOCK_BROKER_CORE_REQUEST_REFUSALS_H

#include "broker/core/request/call.h"
#include "protocol/error_codes.h"

/* Like call_refuse, but also sets the error on each item of the response where Kafka does. Some responses
 * have no top-level error code. */
void refuse_request(struct call *call, enum kafka_error error);

#endif
