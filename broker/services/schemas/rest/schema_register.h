/* The operations whose body is a schema. schema_routes.c has their paths. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_REGISTER_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_REGISTER_H

#include "broker/services/schemas/rest/schema_call.h"

bool schema_register(struct schema_call *call);
bool schema_look_up(struct schema_call *call);
bool schema_check_subject(struct schema_call *call);
bool schema_check_version(struct schema_call *call);

#endif
