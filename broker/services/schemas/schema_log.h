/* Reads and appends to the topic _schemas, whichever broker leads it. README.md explains conditional appends.
 *
 * Results are Kafka's error codes. Thread: any that may block, except the control thread and a
 * log's workers. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_LOG_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_LOG_H

#include "broker/core/partition/partition.h"
#include "broker/core/request/env.h"
#include "broker/services/schemas/schema_records.h"
#include "protocol/error_codes.h"

struct schema_log {
    const struct api_env *api;
    pthread_mutex_t append_lock;  /* on the leader: makes a condition and its append one step */
    _Atomic int64_t contended_us; /* when a condition last failed here; monotonic */
};

struct schema_log_range {
    struct schema_leader leader;
    int64_t start;
    int64_t end; /* of the committed records */
};

/* Returns the deadline, for completion.h, of a wait for a thread that a stalled disk may hold. */
int64_t schema_stall_deadline_us(const struct api_env *api);

/* Asks the leader. If the topic does not exist, the range is all zero. */
enum kafka_error schema_log_find_range(const struct schema_log *log, struct schema_log_range *ret);
/* Replays the records from state->end_offset to `end`, and waits until state->leader has synced them.
 * *ret_count is their number. After an error the state can only be released. */
enum kafka_error schema_log_replay(struct schema_log *log, struct schema_state *state, int64_t end,
                                   int64_t *ret_count);
/* Appends the records if the log still ends where the state does, and waits until they are synced and
 * committed. Returns OFFSET_OUT_OF_RANGE if it has grown. After other errors the records may be in
 * the log. */
enum kafka_error schema_log_append(struct schema_log *log, const struct schema_state *state,
                                   struct schema_records *records);
/* The leader's side: partition_append_blocking for a batch that may have a condition. It leaves the batch
 * ready for a retry after APPEND_SUSPENDED. */
void schema_log_accept(struct schema_log *log, struct partition *partition, struct log_append *append);

#endif
