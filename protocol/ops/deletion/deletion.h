/* Deletes topics or their oldest records, for the command line and the JSON API. Planning changes nothing,
 * and needs DESCRIBE on the topic. Thread: the sender's; the functions block. */
#ifndef PENSTOCK_PROTOCOL_OPS_DELETION_DELETION_H
#define PENSTOCK_PROTOCOL_OPS_DELETION_DELETION_H

#include "protocol/ops/records/ranges.h"

#include "msg/delete_topics.h"

struct topic_deletion {
    struct uuid id;
    int64_t record_count;  /* may be RECORDS_UNKNOWN */
    const char **warnings; /* about the topics and groups that depend on the topic */
    size_t warning_count;
    char digest[PLAN_DIGEST_BYTES]; /* also differs for a later topic of the same name */
};

MUST_CHECK enum kafka_error topic_deletion_plan(const struct records_client *client, struct str name,
                                                struct topic_deletion *ret);
/* Deletes the topics in one request, so that the parts of a queue can go together. Unless it is NULL, `id` is
 * that of the only topic, and a later topic of the same name stays. Without an error, *ret has a result for
 * each different name. */
MUST_CHECK enum kafka_error topics_delete(const struct records_client *client, struct str *names,
                                          int32_t count, const struct uuid *id,
                                          struct delete_topics_response *ret);

/* Where the records that stay begin in one partition. */
struct deletion_end {
    int32_t partition;
    int64_t offset;  /* -1: the high watermark */
    int64_t time_ms; /* unless it is negative, it replaces the offset */
};

/* Returns the ranges for ranges_delete, or NULL if out of memory. A range has an error if its end is beyond
 * the high watermark, or if its partition is named twice. */
struct record_range *record_deletion_plan(const struct records_client *client,
                                          const struct metadata_response_topic *topic,
                                          struct deletion_end *ends, size_t count);

#endif
