/* One version of a subject, and its JSON, which is the same in requests, responses and stored records.
 *
 * Thread: any. A version does not change once others can see it. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_VERSION_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_VERSION_H

#include "broker/services/schemas/schema_contract.h"
#include "common/uuid.h"
#include "protocol/decode/base/schema.h"

#define SCHEMA_DIGEST_BYTES 32u

struct schema_reference {
    struct str name;
    struct str subject;
    int32_t version; /* in a request, -1 means the latest */
};

struct schema_version {
    struct str subject;
    int32_t number; /* this and the id are 0 if a request has none */
    int32_t id;
    struct uuid guid;
    struct uuid text_guid; /* also names the version; it hashes the contract as JSON text, as 0.4.0 did */
    enum schema_kind kind;
    bool is_deleted; /* softly */
    struct str text;
    struct schema_reference *references;
    size_t reference_count;
    struct str contract[CONTRACT_PARTS];                           /* JSON objects, or null */
    uint8_t contract_digests[CONTRACT_PARTS][SCHEMA_DIGEST_BYTES]; /* zeros for a part that says nothing */
    struct str other_fields; /* of the stored record, each as ,"name":value */
    struct str other_keys;   /* how other registries have spelled its key, each followed by a NUL */

    /* only in a copy */
    _Atomic unsigned holders;
    size_t size_bytes;
    uint8_t *_Atomic normal_digest;   /* malloc'ed when it is first needed; SCHEMA_DIGEST_BYTES long */
    uint8_t *_Atomic resolved_digest; /* the same, with the referenced Avro types */
    _Atomic size_t
        record_name_length; /* so many bytes at the end of the subject name its record; 0: unknown */
    _Atomic size_t other_name_length; /* so many do not */
};

/* Reads all but the subject and the keys from a value of json_checked. The result borrows from the value and
 * the arena, and its GUID is zero and its text null unless the JSON has them. Returns PST_INVALID with a
 * static text in *ret_problem, or PST_NOMEM. */
MUST_CHECK enum pst_status schema_version_read(struct str json, struct arena *arena,
                                               struct schema_version *ret, const char **ret_problem);
/* Writes the fields subject, version and id. */
void schema_version_put_place(const struct schema_version *version, struct buf *to);
/* Writes the fields schemaType, references, metadata, ruleSet and schema, except for empty ones and AVRO. */
void schema_version_put_content(const struct schema_version *version, struct str text, struct buf *to);

bool schema_guid_parse(struct str text, struct uuid *ret);
void schema_guid_put(const struct uuid *guid, struct buf *to); /* as the field guid */

/* With the number 0, any version of the subject counts. */
bool schema_version_refers_to(const struct schema_version *version, struct str subject, int32_t number);

/* Returns a copy with one holder, or NULL if out of memory. */
struct schema_version *schema_version_copy(const struct schema_version *version);
void schema_version_release(struct schema_version *version);
/* Returns a copy of the text at *room, which it advances. Null stays null. */
struct str schema_pack_text(char **room, struct str text);

/* Reads a JSON number, also in quotes. A missing value and null give 0. */
bool schema_json_number(struct str value, int32_t *ret);
/* Whether a JSON value is missing, null, "", [] or {}. */
bool schema_json_is_empty(struct str value);
/* Compares two JSON values, which may be missing, without their whitespace. */
bool schema_json_equal(struct str a, struct str b);
struct str schema_json_member(struct str object, const char *name);

#endif
