/* How long answers by HTTP took, by path, method and status.
 *
 * The server's thread notes, any thread reads. */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_TIMES_H
#define PENSTOCK_BROKER_HTTP_HTTP_TIMES_H

#include "common/buf.h"
#include "common/meter/durations.h"

#define HTTP_TIMES_MAX 256u /* more combinations than there are; others would not be counted */

/* Zeros are none. */
struct http_times {
    _Atomic unsigned count; /* publishes those below it */
    struct http_timed {
        const char *path; /* constants, as the route has them; "": refused before one was found */
        const char *method;
        int status;
        struct durations took;
    } at[HTTP_TIMES_MAX];
};

void http_times_note(struct http_times *times, const char *path, const char *method, int status,
                     int64_t took_us);
/* A family of metrics. */
void http_times_write(const struct http_times *times, struct buf *to);

#endif
