/* Deletes topics and their oldest records. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_DELETIONS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_DELETIONS_H

#include "broker/services/http/http_call.h"

void handle_get_topic_deletion(struct http_call *call);
void handle_delete_topic(struct http_call *call);
void handle_delete_topic_records(struct http_call *call);

#endif
