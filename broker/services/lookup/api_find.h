/* /api/v1/topics/{}/find: the records with a given key or header, through the topic's index. */
#ifndef PENSTOCK_BROKER_SERVICES_LOOKUP_API_FIND_H
#define PENSTOCK_BROKER_SERVICES_LOOKUP_API_FIND_H

struct http_call;

void handle_get_find(struct http_call *call);

#endif
