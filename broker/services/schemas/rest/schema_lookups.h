/* The operations that find and list stored schemas. schema_routes.c has their paths. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_LOOKUPS_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_LOOKUPS_H

#include "broker/services/schemas/rest/schema_call.h"

bool schema_get_root(struct schema_call *call);
bool schema_get_types(struct schema_call *call);
bool schema_get_cluster_id(struct schema_call *call);
bool schema_get_contexts(struct schema_call *call);
bool schema_get_subjects(struct schema_call *call);
bool schema_get_all(struct schema_call *call);
bool schema_get_numbers(struct schema_call *call);
bool schema_get_version(struct schema_call *call);
bool schema_get_version_text(struct schema_call *call);
bool schema_get_by_metadata(struct schema_call *call);
bool schema_get_referrers(struct schema_call *call);
bool schema_get_by_id(struct schema_call *call);
bool schema_get_id_text(struct schema_call *call);
bool schema_get_id_subjects(struct schema_call *call);
bool schema_get_id_versions(struct schema_call *call);

#endif
