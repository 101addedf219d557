/* Decides when two schemas are the same. A schema's identity has three parts:
 *
 * - its normal form and its references, or for Avro the normal form with the references resolved;
 * - for Protobuf, the positions of its messages, by which records name them;
 * - its parsed contract.
 *
 * Thread: any but an event loop. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_IDENTITY_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_IDENTITY_H

#include "broker/services/schemas/schema_state.h"

/* Hashes a text in normal form. Returns false if out of memory. */
MUST_CHECK bool schema_digest_of(struct str text, uint8_t ret[SCHEMA_DIGEST_BYTES]);
/* Computes the contract's digests, the text GUID, and the GUID if it is zero. Returns false if out of memory,
 * or if OpenSSL has no MD5. */
MUST_CHECK bool schema_identify(struct schema_version *version);

/* Whether the types, the texts and the references, in any order, are equal. */
bool schema_versions_share_text(const struct schema_version *a, const struct schema_version *b);

/* `text` is the schema in that form. Returns it as releases up to 0.8.0 have spelled it, so that their
 * schemas keep their ids. The result is `text` or lives in the arena, and is null if it does not fit. */
struct str schema_former_text(const struct parsed_schema *schema, enum schema_form form, struct str text,
                              struct arena *arena);

/* The functions below need schema_identify. */

bool schema_has_contract(const struct schema_version *version, enum contract_part part);
/* Returns a version of any subject with the same text and contract, whose id `version` can share; or NULL. */
const struct schema_version *schema_find_twin(const struct schema_state *state,
                                              const struct schema_version *version);

/* What a client asks for. A part of the contract that it leaves out matches any. */
struct schema_identity {
    const struct schema_version *sent;
    bool skips_map_entries; /* in message indexes, although its text declares them */
    /* zero until the schema is parsed */
    struct parsed_schema parsed;
    struct str canonical;
    struct str former_canonical;         /* see schema_former_text */
    uint8_t digest[SCHEMA_DIGEST_BYTES]; /* of the normal form */
};

/* Each degree includes those before it. */
enum schema_likeness {
    SAME_TEXT, /* with the same JSON as its contract; only this degree needs no parsing */
    SAME_FORM, /* the same normal form and positions */
    SAME_IDENTITY,
    SAME_BUT_SHIFTED, /* positions differ, but no index means another message */
    SAME_BUT_CONFLICTING,
};

/* `stored` belongs to the state. It keeps its digests, so most calls need not parse it. */
bool schema_is_alike(const struct schema_state *state, const struct schema_identity *wanted,
                     struct schema_version *stored, enum schema_likeness degree);
/* Whether the client's message indexes are also those of the normal form. */
bool schema_can_be_normalized(const struct schema_identity *wanted);

#endif
