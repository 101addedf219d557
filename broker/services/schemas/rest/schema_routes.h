/* The paths of the registry's REST API. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_ROUTES_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_ROUTES_H

#include "broker/services/http/http_call.h"

const struct http_route *schema_routes(unsigned *ret_count); /* static */
/* Serves a GET of `target`, which is below the registry's root, for the user of another request. Replaces the
 * content of `body`, and returns the HTTP status. Thread: that request's handler, which it may block. */
int schema_routes_get(struct http_call *http, const char *target, struct buf *body);

#endif
