/* Latency histograms of HTTP requests, by route, method and status.
 *
 * The server's thread records; any thread may read. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_TIMES_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_TIMES_H

#include "common/buf.h"
#include "common/meter/durations.h"

#define HTTP_TIMES_MAX 512u /* more combinations than exist; further ones would not be counted */

/* A zeroed struct is empty. */
struct http_times {
    _Atomic unsigned count; /* publishes the entries below this index */
    struct http_timed {
        const char *path; /* the route's constant string; "" if the request was refused before routing */
        const char *method;
        int status;
        struct durations took;
    } at[HTTP_TIMES_MAX];
};

void http_times_note(struct http_times *times, const char *path, const char *method, int status,
                     int64_t took_us);
/* Appends the histograms as one metric family. */
void http_times_write(const struct http_times *times, struct buf *to);

#endif
