/* Soft and permanent deletion. schema_routes.c has the paths of the operations. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_DELETION_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_DELETION_H

#include "broker/services/schemas/rest/schema_call.h"

/* Whether any version refers to this one of the call's subject. With the number 0: whether another subject
 * refers to any. Sets no error. */
bool schema_is_referenced(const struct schema_call *call, int32_t number, bool by_deleted);

bool schema_delete_subject(struct schema_call *call);
bool schema_delete_version(struct schema_call *call);

#endif
