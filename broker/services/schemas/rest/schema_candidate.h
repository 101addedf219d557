/* The schema in a request's body, and how it compares with the stored ones. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_CANDIDATE_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_CANDIDATE_H

#include "broker/services/schemas/rest/schema_call.h"
#include "broker/services/schemas/schema_identity.h"

/* It lives in the call's arena, and keeps the results of slow work for a later run of the operation. */
struct candidate {
    struct schema_version sent;
    struct schema_identity identity;
    struct str normal;  /* null before candidate_parse */
    bool amends_latest; /* the request has no schema, so `sent` borrows that of the state's latest version */

    /* private */
    const char *problem; /* why it is invalid as a new schema, or NULL */
    int32_t *referenced_ids;
    struct hashmap *passed; /* the GUID of each compatible version, with the level that it passed */
};

struct candidate *candidate_read(struct schema_call *call);
/* Checks that the references exist and that the user may read them, and parses the schema. The rules for new
 * schemas do not apply to one that the subject has, because another registry may have stored it. */
bool candidate_parse(struct schema_call *call);

/* The functions below set no error, except that candidate_fits_subject can time out. */

/* Returns the version that is most alike, and among those the newest; or NULL if none reaches `degree`.
 * Before candidate_parse, it finds only the same text. */
const struct schema_version *candidate_find_among(const struct schema_call *call,
                                                  const struct version_list *list, bool with_deleted,
                                                  enum schema_likeness degree);
/* The same among the subject's versions, with SAME_IDENTITY. */
const struct schema_version *candidate_find_in_subject(const struct schema_call *call, bool with_deleted);
/* Compare the parsed candidate with one version, or with those that the level names. They append a line to
 * `lines` for each of the first reasons against it. */
bool candidate_fits_version(struct schema_call *call, const struct schema_version *old, struct buf *lines);
bool candidate_fits_subject(struct schema_call *call, struct buf *lines);

#endif
