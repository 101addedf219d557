/* The registry's part in Produce: it validates the schema ids of records, and applies the conditions of
 * appends to _schemas. Only partitions with has_append_check come here. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_GATE_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_GATE_H

#include "broker/core/partition/partition.h"
#include "broker/core/request/env.h"

struct metadata_image;
struct principal;

/* Returns the value for has_append_check. A delay topic also has the checks of its targets. Any thread. */
bool schema_gate_applies(const struct metadata_image *image, struct str topic);
/* Takes the place of partition_append_blocking. An append with a budget exceeds it and gets APPEND_BLOCKS, so
 * that it comes again on a user worker, which may wait for the leader of _schemas. */
void schema_gate_append(const struct api_env *api, const struct principal *sender,
                        struct partition *partition, struct log_append *append);

#endif
