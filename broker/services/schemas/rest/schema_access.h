/* Who may do what with a subject. It has the ACLs of its topic, and permissions for _schemas apply to all
 * subjects. A deny for the topic wins over every other way. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_ACCESS_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_ACCESS_H

#include "broker/services/schemas/rest/schema_call.h"

/* All need call->state. These three set no error. */
bool schema_may(const struct schema_call *call, enum acl_operation operation, struct str subject);
/* Whether the user needs the version to decode records: a readable version refers to it, or the broker moves
 * records of its topic into a readable one. The first call for a state visits all subjects. */
bool schema_is_needed(struct schema_call *call, const struct schema_version *version);
/* Call it before call->state changes. */
void schema_forget_needed(struct schema_call *call);

/* Applies these rules to a subject of another registry. `schema` is one of its versions, or NULL. */
bool schema_may_read_elsewhere(struct http_call *http, struct str subject,
                               const struct parsed_schema *schema);

/* Sets the error for a missing permission, and writes an audit line. Always returns false. */
bool schema_refuse(struct schema_call *call, enum acl_operation operation, struct str subject);
bool schema_require(struct schema_call *call, enum acl_operation operation, struct str subject);
/* For one version, which may not exist; -1 is the latest. */
bool schema_require_readable(struct schema_call *call, struct str subject, int32_t number);
/* For all that the version refers to, also indirectly. Returns false without an error if one is missing. */
bool schema_require_references(struct schema_call *call, const struct schema_version *version);

#endif
