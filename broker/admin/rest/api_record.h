/* /api/v1/topics/{}/records: reads one record, produces a record, and deletes records. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_RECORD_H
#define PENSTOCK_BROKER_ADMIN_REST_API_RECORD_H

struct http_call;

void handle_get_record(struct http_call *call);
/* These three send the raw bytes as a download. */
void handle_get_record_key(struct http_call *call);
void handle_get_record_value(struct http_call *call);
void handle_get_record_header(struct http_call *call);

void handle_post_record(struct http_call *call);
void handle_delete_topic_records(struct http_call *call);

#endif
