/* Answers to requests that are refused as a whole. */
#ifndef PENSTOCK_BROKER_REQUEST_REFUSALS_H
#define PENSTOCK_BROKER_REQUEST_REFUSALS_H

#include "broker/request/call.h"

/* As call_refuse, with the error also at each part of the answer where Kafka has it: some answers have no
 * other place for it. */
void refuse_request(struct call *call, int16_t error);

#endif
