/* Writes versions into a response. Errors and the thread are as in schema_call.h. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_RESPONSE_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_RESPONSE_H

#include "broker/services/schemas/rest/schema_call.h"

/* Returns the text as the parameter `format` asks, or a null string. */
struct str schema_formatted_text(struct schema_call *call, const struct schema_version *version);
/* Writes the fields of a version, except for its place. */
bool schema_put_fields(struct schema_call *call, const struct schema_version *version);
/* Writes a whole version as an object. */
bool schema_put_version(struct schema_call *call, const struct schema_version *version);
/* Whether the client gets fields such as guid. Sets no error. */
bool schema_sends_new_fields(const struct schema_call *call, const struct schema_version *version);

#endif
