#include "broker/services/schemas/schema_wait.h"

#include "broker/core/options/options.h"
#include "common/os/monotonic_cond.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

void *schema_wait_new(size_t size_bytes)
{
    struct schema_wait *wait = calloc(1, size_bytes);

    if (wait == NULL)
        return NULL;
    pthread_mutex_init(&wait->lock, NULL);
    monotonic_cond_init(&wait->ended);
    wait->sides = 2;
    return wait;
}

static void leave_schema_wait(struct schema_wait *wait)
{
    if (--wait->sides > 0)
        return;
    pthread_mutex_destroy(&wait->lock);
    pthread_cond_destroy(&wait->ended);
    free(wait);
}

void schema_wait_end(struct schema_wait *wait, enum kafka_error error, int64_t value)
{
    pthread_mutex_lock(&wait->lock);
    wait->has_ended = true;
    wait->error = error;
    wait->value = value;
    pthread_cond_signal(&wait->ended);
    pthread_mutex_unlock(&wait->lock);
    leave_schema_wait(wait);
}

enum kafka_error schema_wait_for(struct schema_wait *wait, const struct api_env *api, int64_t *ret_value)
{
    int64_t stall_ms = OPTION_NOW(api->options, log_dirs_stall_ms);
    int64_t until_us = stall_ms == 0 ? INT64_MAX : clock_monotonic_us(&real_clock) + stall_ms * 1000;
    enum kafka_error error;

    pthread_mutex_lock(&wait->lock);
    while (!wait->has_ended && clock_monotonic_us(&real_clock) < until_us)
        monotonic_cond_wait(&wait->ended, &wait->lock, until_us);
    error = wait->has_ended ? wait->error : KAFKA_REQUEST_TIMED_OUT;
    if (ret_value != NULL)
        *ret_value = wait->value;
    pthread_mutex_unlock(&wait->lock);
    leave_schema_wait(wait);
    return error;
}
