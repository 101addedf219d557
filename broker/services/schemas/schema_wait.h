/* Waits for work that another thread does for a request, and gives up if a stalled disk holds that thread.
 *
 * The work then goes on without the request, so it keeps all its data in one allocation, which begins with
 * this struct. The side that ends last frees it. Thread: one for each side. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_WAIT_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_WAIT_H

#include "broker/core/request/env.h"
#include "protocol/error_codes.h"

#include <pthread.h>

struct schema_wait { /* private */
    pthread_mutex_t lock;
    pthread_cond_t ended;
    bool has_ended;
    enum kafka_error error;
    int64_t value;
    _Atomic unsigned sides;
};

/* Returns zeroed memory that begins with a struct schema_wait, or NULL. Each of the next two functions must
 * then be called once, and its caller must not use the memory afterwards. */
void *schema_wait_new(size_t size_bytes);
/* Reports the result of the work: a Kafka error code and a number. Never blocks. */
void schema_wait_end(struct schema_wait *wait, enum kafka_error error, int64_t value);
/* Returns that result, or REQUEST_TIMED_OUT and 0 after penstock.log.dirs.stall.ms. ret_value may be NULL. */
enum kafka_error schema_wait_for(struct schema_wait *wait, const struct api_env *api, int64_t *ret_value);

#endif
