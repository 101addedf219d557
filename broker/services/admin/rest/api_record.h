/* /api/v1/topics/{}/records: reads one record, produces a record, and deletes records. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_RECORD_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_RECORD_H

#include "protocol/record_batch.h"

struct http_call;
struct metadata_topic;

struct new_record {
    int64_t partition; /* -1 lets the broker choose */
    int64_t time_ms;
    struct str key;
    struct str value;
    struct record_header *headers;
    int32_t header_count;
    struct new_record *next; /* a further record for the same partition, or NULL */
};

/* Produces a record to the topic in the call's path, for its user and with acks=all, and sets its partition
 * and its time. Further records share its batch if they fit, and *ret_offset is that of the last. Returns
 * false if it has ended the call with an error. Blocks. */
MUST_CHECK bool api_produce_record(struct http_call *call, const struct metadata_topic *topic,
                                   struct new_record *record, int64_t *ret_offset);

void handle_get_record(struct http_call *call);
/* These three send the raw bytes as a download. */
void handle_get_record_key(struct http_call *call);
void handle_get_record_value(struct http_call *call);
void handle_get_record_header(struct http_call *call);

void handle_get_examples(struct http_call *call);
void handle_post_record(struct http_call *call);

#endif
