/* Client metrics subscriptions (KIP-714): the CLIENT_METRICS resource of DescribeConfigs and
 * IncrementalAlterConfigs. They are stored and described but never sent to clients, as in Apache Kafka
 * without a plug-in that receives metrics. Any thread. */
#ifndef PENSTOCK_BROKER_RECONFIG_CLIENT_METRICS_H
#define PENSTOCK_BROKER_RECONFIG_CLIENT_METRICS_H

#include "broker/metadata/image/image.h"
#include "common/arena.h"
#include "common/buf.h"

#include <stdint.h>

#define CLIENT_METRICS_CONFIG_COUNT 3

struct client_metrics_row {
    const char *name;
    const char *value; /* the default */
    const char *text;
    bool list;
};

extern const struct client_metrics_row client_metrics_rows[CLIENT_METRICS_CONFIG_COUNT]; /* sorted by name */

/* Returns a Kafka error code and appends the reason. */
int16_t client_metrics_check(struct str name, struct str value, struct buf *reason);
/* Returns the effective value; a list has no spaces or duplicates. Returns a null string if out of memory. */
struct str client_metrics_value(const struct client_metrics_row *row, const struct metadata_configs *own,
                                struct arena *arena);

#endif
