/* The service that serves the routes of all services. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service http_service;

/* Returns the server of penstock.http.listener, or NULL if that option is empty. */
struct http_server *http_server_of(const struct api_env *api);
/* Returns what the handlers get as call->admin. */
struct admin *admin_of(const struct api_env *api);

#endif
