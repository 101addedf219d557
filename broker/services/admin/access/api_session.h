/* /api/v1/session: the console's login and logout. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_SESSION_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_SESSION_H

struct http_call;

void handle_post_session(struct http_call *call);
void handle_delete_session(struct http_call *call);

/* Writes into an open JSON object how the caller has logged in, and what it may do on the cluster. */
void api_put_login(struct http_call *call);

#endif
