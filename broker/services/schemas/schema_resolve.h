/* Parses versions together with what they refer to. Thread: any but an event loop. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_RESOLVE_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_RESOLVE_H

#include "broker/services/schemas/schema_state.h"

enum schema_checks {
    SCHEMA_AS_STORED,      /* accepts whatever has a clear meaning */
    SCHEMA_WITH_ANY_NAMES, /* like the next, but accepts any Avro name */
    SCHEMA_AS_NEW,         /* applies the format's rules, but accepts any Avro default, as Confluent does */
    SCHEMA_AS_NORMALIZED,  /* applies all of them */
};

/* The result lives in the arena. Returns false after appending to `reason`, which may be NULL. */
MUST_CHECK bool schema_resolve(const struct schema_state *state, const struct schema_version *version,
                               enum schema_checks checks, struct arena *arena, struct parsed_schema *ret,
                               struct buf *reason);

typedef bool (*schema_reference_fn)(void *arg, const struct schema_reference *reference);

/* Calls `allows` with each reference that schema_resolve follows. Returns false if it refuses one, or if they
 * cannot be followed. */
bool schema_check_references(const struct schema_state *state, const struct schema_version *version,
                             schema_reference_fn allows, void *arg);
/* `name` is the end of the version's subject. Its length is remembered, so only the first call parses. */
bool schema_is_named_after_record(const struct schema_state *state, struct schema_version *version,
                                  struct str name);
/* Returns the text in the arena, or a null string if it does not fit. */
struct str schema_text_in_form(const struct parsed_schema *schema, enum schema_form form,
                               struct arena *arena);

#endif
