/* /api/v1/acls: lists, creates and deletes ACLs, and explains their decisions. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_ACLS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_ACLS_H

struct http_call;

void handle_get_acls(struct http_call *call);
void handle_post_acls(struct http_call *call);
void handle_delete_acls(struct http_call *call);
void handle_get_acl_check(struct http_call *call);

#endif
