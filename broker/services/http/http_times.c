#include "broker/services/http/http_times.h"

#include "common/text/prometheus.h"

#include <stdatomic.h>
#include <stdio.h>

void http_times_note(struct http_times *times, const char *path, const char *method, int status,
                     int64_t took_us)
{
    unsigned count = times->count;
    unsigned at = 0;

    while (at < count &&
           (times->at[at].path != path || times->at[at].method != method || times->at[at].status != status))
        at++;
    if (at == HTTP_TIMES_MAX)
        return;
    durations_note(&times->at[at].took, took_us);
    if (at < count)
        return;
    times->at[at].path = path;
    times->at[at].method = method;
    times->at[at].status = status;
    atomic_store_explicit(&times->count, count + 1, memory_order_release);
}

void http_times_write(const struct http_times *times, struct buf *to)
{
    unsigned count = atomic_load_explicit(&times->count, memory_order_acquire);

    metric_family(to, "penstock_http_request_seconds", "histogram",
                  "Time from an HTTP request to the end of its response. The route is empty if the request "
                  "was refused before routing.");
    for (unsigned i = 0; i < count; i++) {
        const struct http_timed *timed = &times->at[i];
        struct duration_sums sums = {0};
        char code[16];
        const struct metric_tag tags[] = {
            {"route", str_of(timed->path)},
            {"method", str_of(timed->method)},
            {"code", str_of_bytes(code, (size_t)snprintf(code, sizeof code, "%d", timed->status))}};

        duration_sums_add(&sums, &timed->took);
        metric_durations(to, "penstock_http_request_seconds", tags, 3, &sums);
    }
}
