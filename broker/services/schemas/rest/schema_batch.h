/* POST /batch: runs several requests of the registry in order, and stores their changes with one sync. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_BATCH_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_BATCH_H

#include "broker/services/schemas/rest/schema_call.h"

bool schema_post_batch(struct schema_call *call);

#endif
