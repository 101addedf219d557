/* Checks what clients produce to an owned _schemas. Other registries, mirrors and restores write there, so it
 * refuses only what none of them would write. Thread: as for schema_store.h. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_GUARD_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_GUARD_H

#include "broker/services/schemas/schema_store.h"

/* Returns PST_INVALID with a static text and the index of the record, PST_NOMEM, or an error of
 * record_stream_next. */
MUST_CHECK enum pst_status schema_guard_check(const struct api_env *api, const struct log_append *append,
                                              const char **ret_problem, int32_t *ret_index);

#endif
