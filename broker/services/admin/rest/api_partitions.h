/* /api/v1/topics/{}/partitions. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_PARTITIONS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_PARTITIONS_H

#include "broker/services/http/http_call.h"

void handle_get_partitions(struct http_call *call);
void handle_post_partitions(struct http_call *call);
/* Moves a partition to another log directory. Responds once the copy has started. */
void handle_move_partition(struct http_call *call);

#endif
