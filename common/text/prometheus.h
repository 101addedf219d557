/* Writes the Prometheus text format, version 0.0.4. Thread: the buffer's owner. */
#ifndef PENSTOCK_COMMON_TEXT_PROMETHEUS_H
#define PENSTOCK_COMMON_TEXT_PROMETHEUS_H

#include "common/buf.h"
#include "common/meter/durations.h"

#include <stdint.h>

/* Writes the HELP and TYPE lines of a metric family. Its samples follow. */
void metric_family(struct buf *to, const char *name, const char *type, const char *help);

/* Starts a sample. Write its labels next, if any, and then its value. */
void metric_name(struct buf *to, const char *name);
/* `value` may hold any bytes. Invalid UTF-8, which would make Prometheus reject the whole scrape, is
 * written in the form \xff. */
void metric_label(struct buf *to, const char *label, struct str value);
void metric_label_number(struct buf *to, const char *label, int64_t value);
void metric_value(struct buf *to, int64_t value);
void metric_value_seconds(struct buf *to, int64_t us);

struct metric_tag {
    const char *label;
    struct str value;
};
/* Writes the samples of a histogram, each with these labels. */
void metric_durations(struct buf *to, const char *name, const struct metric_tag *tags, unsigned tag_count,
                      const struct duration_sums *sums);

/* Writes a family with a single sample. */
void metric_single(struct buf *to, const char *name, const char *type, const char *help, int64_t value);

#endif
