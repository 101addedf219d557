/* /api/v1/users: the users that have SCRAM passwords. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_USERS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_USERS_H

struct http_call;

void handle_get_users(struct http_call *call);
void handle_post_user(struct http_call *call);
void handle_patch_user(struct http_call *call);
void handle_delete_user(struct http_call *call);

#endif
