/* Applies the records of the topic _schemas, whichever registry wrote them. It parses no schema.
 * Thread: the state's. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_REPLAY_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_REPLAY_H

#include "broker/services/schemas/schema_state.h"
#include "protocol/record_batch.h"

/* The caller may clear `scratch` afterwards. Returns PST_INVALID with a static text in *ret_problem for a
 * record that was skipped. After PST_NOMEM the state can only be released. */
MUST_CHECK enum pst_status schema_replay(struct schema_state *state, const struct record *record,
                                         struct arena *scratch, const char **ret_problem);

#endif
