/* The names of a queue's parts, and where a job goes. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_OPS_QUEUE_NAMES_H
#define PENSTOCK_PROTOCOL_OPS_QUEUE_NAMES_H

#include "protocol/ops/part_list.h"

#define QUEUE_NAME_BYTES_MAX 200
#define QUEUE_TOPIC_BYTES    (QUEUE_NAME_BYTES_MAX + 8)

/* The parts of a queue that are topics. */
enum queue_topic {
    QUEUE_JOBS = PART_QUEUE_JOBS,
    QUEUE_DELAYED = PART_QUEUE_DELAYED,
    QUEUE_DEAD = PART_QUEUE_DEAD,
    QUEUE_TOPIC_COUNT = PART_QUEUE_WORKERS
};

/* Returns NULL, or a static text that says why no queue can have this name. */
const char *queue_name_fault(struct str name);
/* Returns the name, which is written to `room` with a NUL. A longer name than a queue can have is cut. */
struct str queue_topic_name(struct str queue, enum queue_topic which, char room[QUEUE_TOPIC_BYTES]);
/* Returns the name of the queue that the topic would be part of. */
struct str queue_name_of_topic(struct str topic);
bool queue_topic_is_named(struct str queue, enum queue_topic which, struct str topic);

/* Returns the partition for a key as Java's producer does, or `turn` modulo the count for a null key. */
int32_t queue_partition_of(struct str key, int32_t partition_count, uint32_t turn);

#define QUEUE_NOT_REPLACED "the job is stored, but a delayed job with its id may still run too"

/* A job is a record with its key, its body as the value, and its id in the header penstock-id. */
struct job_route {
    enum queue_topic topic; /* for QUEUE_DELAYED, the record also gets a header with its time */
    int32_t partition;
    /* The job replaces a delayed one. That takes three writes, each after the success of the one before:
     * 1. Partition 0 of QUEUE_DELAYED gets a cancellation of the id below offset 0, which cancels nothing.
     * 2. The job is sent. If that fails, the delayed job stays.
     * 3. The id is cancelled below the first write's offset, which spares a job that a quick worker has
     *    delayed with the same id. */
    bool cancels_id;
};

/* `id` and `key` may be null. `partition_count` is that of QUEUE_JOBS. */
struct job_route queue_route_job(struct str id, struct str key, bool is_delayed, int32_t partition_count,
                                 uint32_t turn);

#endif
