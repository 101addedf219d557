/* What a delay topic asks of a produced record, and what it adds to one. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_OPS_SCHEDULED_CHECK_H
#define PENSTOCK_PROTOCOL_OPS_SCHEDULED_CHECK_H

#include "common/uuid.h"
#include "protocol/record_batch_builder.h"

/* The check of one batch. */
struct scheduled_check {
    /* in */
    struct uuid topic_id;
    bool needs_keys;      /* the target is compacted */
    int64_t bytes_max;    /* the largest batch that the target accepts */
    int64_t delay_max_ms; /* -1: unlimited */
    int64_t now_ms;
    bool is_from_relay;
    /* out */
    bool is_too_large;   /* that is the kind of the fault */
    bool needs_topic_id; /* the batch must be rebuilt with scheduled_record_keep */
};

/* Returns NULL, or a static text that says why the record is refused. `bytes` counts its key, its value and
 * its headers. */
const char *scheduled_record_fault(struct scheduled_check *check, const struct record *record, size_t bytes);
/* The same for the topic with a queue's due jobs. */
const char *due_job_fault(const struct scheduled_check *check, const struct record *record);
/* Like record_batch_builder_keep. A record that names another by its offset gets the id of the topic, so that
 * it changes nothing in a copy of the topic, where the offsets differ. */
MUST_CHECK enum pst_status scheduled_record_keep(struct record_batch_builder *builder,
                                                 const struct uuid *topic_id, const struct record *record);

#endif
