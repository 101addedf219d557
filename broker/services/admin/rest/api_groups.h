/* /api/v1/groups: consumer groups with their members, lag and offsets. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_GROUPS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_GROUPS_H

struct http_call;

void handle_get_groups(struct http_call *call);
void handle_get_group(struct http_call *call);
void handle_get_group_offsets(struct http_call *call);
void handle_delete_group(struct http_call *call);

/* Defined in api_group_reset.c. */
void handle_reset_offsets(struct http_call *call);
void handle_delete_group_offsets(struct http_call *call);

/* Defined in api_group_skip.c. */
void handle_skip_record(struct http_call *call);

#endif
