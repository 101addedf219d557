/* A queue's job as JSON. Whatever queue_job_put writes, queue_job_read takes. Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_QUEUE_JOB_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_QUEUE_JOB_H

#include "common/arena.h"
#include "common/json/json_reader.h"
#include "protocol/ops/queue/job_fields.h"
#include "protocol/record_batch.h"

/* The strings point into the reader's input, and may be null. */
struct queue_job {
    struct str body;
    struct str id;
    struct str key;
    struct str idempotency_key;
    bool is_delayed;
    struct record_header *headers; /* of its record, with those for the id and the delay */
    int32_t header_count;
};

/* Reads an object; the reader reports a wrong one. Returns false if out of memory. */
MUST_CHECK bool queue_job_read(struct json_item object, struct arena *arena, struct queue_job *ret);

#endif
