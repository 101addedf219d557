/* The routes of health, metrics, the console and most of the JSON API. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_ROUTES_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_ROUTES_H

#include "broker/services/http/http_call.h"

const struct http_route *admin_routes(unsigned *ret_count);

#endif
