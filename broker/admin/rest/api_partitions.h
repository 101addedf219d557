/* /api/v1/topics/{}/partitions. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_PARTITIONS_H
#define PENSTOCK_BROKER_ADMIN_REST_API_PARTITIONS_H

#include "broker/http/http_call.h"

void answer_partitions(struct http_call *call);
void answer_more_partitions(struct http_call *call);
/* To another log directory; answered when the copying has begun. */
void answer_move_partition(struct http_call *call);

#endif
