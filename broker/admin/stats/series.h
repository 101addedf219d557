/* The numbers of the last hour, for charts without a Prometheus: one value each SERIES_STEP_S, in bounded
 * memory.
 *
 * A thread of its own looks at the parts of the broker and keeps what it saw.  All functions: any thread. */
#ifndef PENSTOCK_BROKER_ADMIN_STATS_SERIES_H
#define PENSTOCK_BROKER_ADMIN_STATS_SERIES_H

#include "broker/admin/stats/series_steps.h"
#include "common/buf.h"
#include "common/uuid.h"

#include <stdint.h>

struct admin;
struct lag_series;
struct series;

enum series_id {
    SERIES_WRITTEN_BYTES, /* that clients have sent; a second, as all that are no times */
    SERIES_READ_BYTES,    /* that they got */
    SERIES_RECORDS,
    SERIES_REQUESTS,
    SERIES_ERRORS,        /* answers that say one */
    SERIES_BROKER_ERRORS, /* the same without those of clients */
    SERIES_PRODUCE_P50,   /* seconds */
    SERIES_PRODUCE_P99,
    SERIES_FLUSH_P99,
    SERIES_BUSY, /* share of the loops' time */
    SERIES_CONNECTIONS,
    SERIES_FREE_BYTES, /* on the disks of all log directories */
    SERIES_COUNT,
};

/* `admin` is borrowed until series_stop.  NULL: out of memory or threads. */
struct series *series_start(const struct admin *admin);
void series_stop(struct series *series); /* NULL is fine */

/* -1: there is no such name. */
int series_find(struct str name);
/* The latest value; NAN: not known. */
double series_latest(struct series *series, enum series_id id);
/* Records a second that a topic has got; NAN: not known yet. */
double series_topic_rate(struct series *series, const struct uuid *topic);

/* The lags of groups, looked at as often; NULL: there are none. */
struct lag_series *series_lags(struct series *series);

/* When the daemon began to serve. */
int64_t series_started_ms(const struct series *series);
/* After how many days the disks are full if it goes on like this; NAN: never, or too little is known. */
double series_full_in_days(struct series *series);

/* The last `steps` values at most, oldest first; returns how many, and when the first was taken. */
unsigned series_read(struct series *series, enum series_id id, unsigned steps, double to[SERIES_STEPS],
                     int64_t *ret_from_ms);

#endif
