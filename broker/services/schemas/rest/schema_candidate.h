/* The schema in a request's body, and how it compares with the stored ones. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_CANDIDATE_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_CANDIDATE_H

#include "broker/services/schemas/rest/schema_call.h"

/* It lives in the call's arena, and keeps the results of slow work for a later run of the operation. */
struct candidate {
    struct schema_version sent;
    struct str canonical; /* this and the next are null before candidate_parse */
    struct str normal;

    /* private */
    struct parsed_schema parsed;
    const char *problem; /* why it is invalid as a new schema, or NULL */
    uint8_t digest[SCHEMA_DIGEST_BYTES];
    int32_t *referenced_ids;
    struct hashmap *passed; /* the GUID of each compatible version, with the level that it passed */
};

struct candidate *candidate_read(struct schema_call *call);
/* Checks that the references exist and that the user may read them, and parses the schema. The rules for new
 * schemas do not apply to one that the subject has, because another registry may have stored it. */
bool candidate_parse(struct schema_call *call);

/* The functions below set no error, except that candidate_fits_subject can time out. */

/* Returns the subject's newest version with the same text or, after candidate_parse, normal form; or NULL. */
const struct schema_version *candidate_find_in_subject(const struct schema_call *call, bool with_deleted);
/* Returns a version of any subject whose id `version` can share, or NULL. That is the parsed candidate as it
 * would be stored. */
const struct schema_version *candidate_find_twin(const struct schema_call *call,
                                                 const struct schema_version *version);
/* Compare the parsed candidate with one version, or with those that the level names. They append a line to
 * `lines` for each of the first reasons against it. */
bool candidate_fits_version(const struct schema_call *call, const struct schema_version *old,
                            struct buf *lines);
bool candidate_fits_subject(struct schema_call *call, struct buf *lines);

#endif
