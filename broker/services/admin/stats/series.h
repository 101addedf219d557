/* Time series of the last hour, for charts without Prometheus: one value every SERIES_STEP_S seconds, in
 * bounded memory.
 *
 * With charts, a dedicated thread samples the broker. Without them, a worker samples only the errors and the
 * disks, for the health checks. The functions may be called from any thread. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_SERIES_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_SERIES_H

#include "broker/services/admin/stats/series_steps.h"
#include "common/buf.h"
#include "common/uuid.h"

#include <stdint.h>

struct admin;
struct lag_series;
struct series;

enum series_id {
    SERIES_WRITTEN_BYTES, /* bytes received from clients; this and the next five are per second */
    SERIES_READ_BYTES,    /* bytes sent to clients */
    SERIES_RECORDS,
    SERIES_REQUESTS,
    SERIES_ERRORS,        /* responses with an error */
    SERIES_BROKER_ERRORS, /* the same, without errors that clients caused */
    SERIES_PRODUCE_P50,   /* this and the next two are in seconds */
    SERIES_PRODUCE_P99,
    SERIES_FLUSH_P99,
    SERIES_BUSY, /* the busy share of the event loops' time */
    SERIES_CONNECTIONS,
    SERIES_FREE_BYTES, /* summed over the disks of all log directories */
    SERIES_LOG_BYTES,  /* the size of all partitions on this broker; only one step a minute has a value */
    SERIES_COUNT,
};

/* `admin` is borrowed until series_stop has returned and the workers have finished. Returns NULL if out of
 * memory or threads. */
struct series *series_start(const struct admin *admin, bool has_charts);
/* Call it about once a second, always from the same thread. Never blocks; accepts NULL. */
void series_tick(struct series *series);
void series_stop(struct series *series); /* accepts NULL */
void series_free(struct series *series); /* after series_stop; accepts NULL */

/* Returns the enum series_id with this name, or -1 if there is none. */
int series_find(struct str name);
/* Returns the latest value, or NAN if it is unknown. */
double series_latest(struct series *series, enum series_id id);
/* Returns the records per second written to a topic, or NAN if that is not known yet. */
double series_topic_rate(struct series *series, const struct uuid *topic);

/* Returns the groups' lag series, which are sampled at the same times. Returns NULL if `series` is NULL. */
struct lag_series *series_lags(struct series *series);

/* Returns the time at which the broker started to serve. */
int64_t series_started_ms(const struct series *series);

/* How the disks of the log directories have filled in the last hour. The figures are NAN while there are too
 * few samples. */
struct disk_forecast {
    double used_bytes_per_s; /* the loss of free space; negative if space was freed */
    double log_bytes_per_s;  /* the growth of the partitions; likewise */
    double full_in_days;     /* at the average rate; also NAN if the disks are not filling */
    /* What has taken most of the space. It is NULL if full_in_days is NAN. */
    const struct disk_filler {
        const char *name;   /* for programs */
        const char *advice; /* a sentence without its full stop */
    } * filler;
};
struct disk_forecast series_disk_forecast(struct series *series);

/* The disk that will be full first among those to which the rule of disk_trend.h applies. */
struct filling_disk {
    const struct disk_filler *filler; /* NULL if there is no such disk */
    const char *path;                 /* of its first log directory; valid while the broker runs */
    double hours_left;
};
struct filling_disk series_filling_disk(struct series *series);

/* Copies up to `steps` of the latest values, oldest first. Returns their number, and the time of the first
 * in *ret_from_ms. */
unsigned series_read(struct series *series, enum series_id id, unsigned steps, double to[SERIES_STEPS],
                     int64_t *ret_from_ms);

#endif
