/* /api/v1/groups: who reads what, how far behind they are, and where they go on. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_GROUPS_H
#define PENSTOCK_BROKER_ADMIN_REST_API_GROUPS_H

struct http_call;

void answer_groups(struct http_call *call);
void answer_group(struct http_call *call);
void answer_group_offsets(struct http_call *call);
void answer_delete_group(struct http_call *call);

/* api_group_reset.c */
void answer_reset_offsets(struct http_call *call);
void answer_delete_offsets(struct http_call *call);

#endif
