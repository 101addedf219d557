/* POST /batch: runs several requests of the registry in order, and stores their changes with one sync. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_BATCH_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_BATCH_H

#include "broker/services/schemas/rest/schema_run.h"

/* Takes a path below the registry's root, with its query. Returns NULL if there is no such request. */
typedef const struct schema_operation *schema_route_finder(enum http_method method, struct str target,
                                                           struct arena *arena, struct str *ret_values,
                                                           struct http_query *ret_query);

bool schema_batch_run(struct schema_call *call, schema_route_finder *find_route);

#endif
