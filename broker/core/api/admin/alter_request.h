/* Builds the AlterConfigs or IncrementalAlterConfigs request that goes to the controller. Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_ALTER_REQUEST_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_ALTER_REQUEST_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/forward.h"

/* Sets the API, the version and the body of `forwarding`, for the resources that have no result yet. Returns
 * false if out of memory.
 *
 * An AlterConfigs request for the cluster-wide broker settings would erase all extra settings. If there are
 * any, it becomes an incremental request that deletes the other omitted settings. */
bool alter_request_fill(struct forwarding *forwarding, const struct metadata_altered_resource *resources,
                        size_t count, bool validate_only);

#endif
