/* Writes Prometheus' text format, version 0.0.4.  Thread: the buffer's. */
#ifndef PENSTOCK_COMMON_TEXT_PROMETHEUS_H
#define PENSTOCK_COMMON_TEXT_PROMETHEUS_H

#include "common/buf.h"
#include "common/meter/durations.h"

#include <stdint.h>

/* Begins a family: its samples follow. */
void metric_family(struct buf *to, const char *name, const char *type, const char *help);

/* A sample is its name, its labels if it has any, and its value. */
void metric_name(struct buf *to, const char *name);
/* Any text: bytes that are no UTF-8, which would make Prometheus refuse everything, are written as \xff. */
void metric_label(struct buf *to, const char *label, struct str value);
void metric_label_number(struct buf *to, const char *label, int64_t value);
void metric_value(struct buf *to, int64_t value);
void metric_value_seconds(struct buf *to, int64_t us);

struct metric_tag {
    const char *label;
    struct str value;
};
/* The samples of a histogram, each with these labels. */
void metric_durations(struct buf *to, const char *name, const struct metric_tag *tags, unsigned tag_count,
                      const struct duration_sums *sums);

/* A family with a single sample. */
void metric_single(struct buf *to, const char *name, const char *type, const char *help, int64_t value);

#endif
