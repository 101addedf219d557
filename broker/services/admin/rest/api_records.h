/* GET /api/v1/topics/{}/records: searches for records, or reads the newest. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_RECORDS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_RECORDS_H

#include "broker/services/http/http_call.h"

void handle_get_records(struct http_call *call);

#endif
