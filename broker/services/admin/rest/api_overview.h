/* /api/v1/overview, /api/v1/series and /api/v1/dirs: the broker's health, charts and disks. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_OVERVIEW_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_OVERVIEW_H

#include "broker/services/http/http_call.h"

void handle_get_overview(struct http_call *call);
void handle_get_series(struct http_call *call);
void handle_get_dirs(struct http_call *call);

#endif
