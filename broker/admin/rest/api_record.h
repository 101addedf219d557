/* One record, and what may be done with records: /api/v1/topics/T/records. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_RECORD_H
#define PENSTOCK_BROKER_ADMIN_REST_API_RECORD_H

struct http_call;

void answer_record(struct http_call *call);
/* Its parts as they are, for download. */
void answer_record_key(struct http_call *call);
void answer_record_value(struct http_call *call);
void answer_record_header(struct http_call *call);

void answer_produce(struct http_call *call);
void answer_delete_records(struct http_call *call);

#endif
