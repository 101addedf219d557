/* /api/v1/connections: lists client connections and closes them. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_CONNECTIONS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_CONNECTIONS_H

struct http_call;

void handle_get_connections(struct http_call *call);
void handle_delete_connection(struct http_call *call);

#endif
