/* /api/v1/groups: consumer groups with their members, lag and offsets. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_GROUPS_H
#define PENSTOCK_BROKER_ADMIN_REST_API_GROUPS_H

struct http_call;

void answer_groups(struct http_call *call);
void answer_group(struct http_call *call);
void answer_group_offsets(struct http_call *call);
void answer_delete_group(struct http_call *call);

/* Defined in api_group_reset.c. */
void answer_reset_offsets(struct http_call *call);
void answer_delete_offsets(struct http_call *call);

#endif
