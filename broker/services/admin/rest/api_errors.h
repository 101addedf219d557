/* /api/v1/errors: which requests of which clients this broker has failed. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_ERRORS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_ERRORS_H

struct http_call;

void handle_get_errors(struct http_call *call);

#endif
