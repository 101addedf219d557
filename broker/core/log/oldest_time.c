#include "broker/core/log/oldest_time.h"

#include "broker/core/log/log_internal.h"

int64_t log_oldest_time(struct log *log)
{
    struct segment *segment = NULL;
    int64_t time_ms;

    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = 0; i < log->segment_count && segment == NULL; i++) {
        if (log->segments[i]->size_bytes > 0)
            segment = log->segments[i];
    }
    if (segment != NULL)
        segment_ref(segment);
    pthread_mutex_unlock(&log->state_lock);
    if (segment == NULL)
        return -1;
    time_ms = log_largest_timestamp(log, segment);
    segment_unref(segment);
    return time_ms == INT64_MAX ? -1 : time_ms;
}
