/* Refuses the features of Confluent's registry that this one lacks, where ignoring them would give a wrong
 * result. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_UNSUPPORTED_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_UNSUPPORTED_H

#include "broker/services/schemas/rest/schema_call.h"

/* Checks the parameters and the fields of the body. */
bool schema_require_supported(struct schema_call *call);
/* Fails if another registry has stored a setting for the subject that this one would not obey. */
bool schema_require_known_config(struct schema_call *call);
/* Fails if the parameter `subject` shows that the path's id belongs to a context. `same_id` has that
 * id here. */
bool schema_require_default_context(struct schema_call *call, const struct version_list *same_id);
/* The operation with which an import records such an id. */
bool schema_put_context_id(struct schema_call *call);

#endif
