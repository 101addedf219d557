/* /api/v1/openapi.json: the OpenAPI description of the JSON API. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_OPENAPI_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_OPENAPI_H

struct http_call;

void handle_get_openapi(struct http_call *call);

#endif
