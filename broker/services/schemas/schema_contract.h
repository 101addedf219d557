/* Parses the metadata and the rule set of a version, which Confluent calls a data contract. Only clients act
 * on them. Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_CONTRACT_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_CONTRACT_H

#include "common/arena.h"
#include "common/buf.h"

/* In this property, Confluent's registry repeats the number of the version. */
#define VERSION_PROPERTY "confluent:version"

enum contract_part { CONTRACT_METADATA, CONTRACT_RULES, CONTRACT_PARTS };
enum { KEEP_VERSION_PROPERTY = 0, DROP_VERSION_PROPERTY = -1 };

struct parsed_contract {
    struct str normal; /* sorted JSON with defaults and without empty members; null if nothing is left */
    struct str hashed; /* the bytes that go into Confluent's GUID */
    /* A static text that names a member of the wrong type, or NULL. Both strings are then the input. */
    const char *problem;
};

/* `json` is an object from json_checked, or null. A positive `number` replaces the value of VERSION_PROPERTY.
 * The result borrows from the input and the arena. Returns false if out of memory. */
MUST_CHECK bool schema_contract_parse(enum contract_part part, struct str json, int32_t number,
                                      struct arena *arena, struct parsed_contract *ret);

#endif
