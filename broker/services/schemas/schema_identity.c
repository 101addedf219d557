#include "broker/services/schemas/schema_identity.h"

#include "broker/services/schemas/schema_resolve.h"
#include "protocol/decode/protobuf/proto.h"

#include <openssl/evp.h>
#include <stdatomic.h>
#include <stdlib.h>

/* ---- hashes ---- */

bool schema_digest_of(struct str text, uint8_t ret[SCHEMA_DIGEST_BYTES])
{
    return EVP_Digest(text.at, text.length, ret, NULL, EVP_sha256(), NULL) == 1;
}

static bool compute_schema_guid(const struct schema_version *version, const struct str *contract,
                                struct uuid *ret)
{
    struct buf input;
    bool is_set;

    buf_init(&input, INT32_MAX);
    buf_append_str(&input, version->text);
    for (size_t i = 0; i < version->reference_count; i++) {
        buf_append_str(&input, version->references[i].name);
        buf_append_str(&input, version->references[i].subject);
        buf_put_be32(&input, (uint32_t)version->references[i].version);
    }
    for (enum contract_part part = 0; part < CONTRACT_PARTS; part++) {
        if (!str_is_null(contract[part]))
            buf_put_u8(&input, 1);
        buf_append_str(&input, contract[part]);
    }
    is_set =
        input.status == PST_OK && EVP_Digest(input.at, input.length, ret->bytes, NULL, EVP_md5(), NULL) == 1;
    buf_free(&input);
    return is_set;
}

static bool identify_in_arena(struct schema_version *version, struct arena *arena)
{
    struct str hashed[CONTRACT_PARTS], texts[CONTRACT_PARTS];

    memset(version->contract_digests, 0, sizeof version->contract_digests);
    for (enum contract_part part = 0; part < CONTRACT_PARTS; part++) {
        struct str json = version->contract[part];
        struct parsed_contract whole, compared;

        if (!schema_contract_parse(part, json, KEEP_VERSION_PROPERTY, arena, &whole) ||
            !schema_contract_parse(part, json, DROP_VERSION_PROPERTY, arena, &compared))
            return false;
        if (!str_is_null(compared.normal) &&
            !schema_digest_of(compared.normal, version->contract_digests[part]))
            return false;
        hashed[part] = whole.hashed;
        texts[part] = schema_json_is_empty(json) ? str_null() : json;
    }
    return compute_schema_guid(version, texts, &version->text_guid) &&
           (!uuid_is_zero(&version->guid) || compute_schema_guid(version, hashed, &version->guid));
}

bool schema_identify(struct schema_version *version)
{
    struct arena *arena = arena_new(INT32_MAX);
    bool is_done = arena != NULL && identify_in_arena(version, arena);

    arena_free(arena);
    return is_done;
}

/* ---- references ---- */

static int compare_schema_references(const void *left, const void *right)
{
    const struct schema_reference *a = *(const struct schema_reference *const *)left,
                                  *b = *(const struct schema_reference *const *)right;
    int order = str_compare(a->name, b->name);

    if (a->version != b->version)
        return a->version < b->version ? -1 : 1;
    return order != 0 ? order : str_compare(a->subject, b->subject);
}

static void sort_schema_references(const struct schema_version *version, const struct schema_reference **ret)
{
    for (size_t i = 0; i < version->reference_count; i++)
        ret[i] = &version->references[i];
    qsort(ret, version->reference_count, sizeof *ret, compare_schema_references);
}

static bool have_same_references(const struct schema_version *a, const struct schema_version *b)
{
    const struct schema_reference *of_a[SCHEMA_REFERENCES_MAX], *of_b[SCHEMA_REFERENCES_MAX];

    if (a->reference_count != b->reference_count)
        return false;
    sort_schema_references(a, of_a);
    sort_schema_references(b, of_b);
    for (size_t i = 0; i < a->reference_count; i++) {
        if (compare_schema_references(&of_a[i], &of_b[i]) != 0)
            return false;
    }
    return true;
}

bool schema_versions_share_text(const struct schema_version *a, const struct schema_version *b)
{
    return a->kind == b->kind && str_equal(a->text, b->text) && have_same_references(a, b);
}

/* ---- contracts ---- */

bool schema_has_contract(const struct schema_version *version, enum contract_part part)
{
    static const uint8_t nothing[SCHEMA_DIGEST_BYTES];

    return memcmp(version->contract_digests[part], nothing, sizeof nothing) != 0;
}

/* Returns `otherwise` unless the property is a positive number. */
static int32_t version_property_of(const struct schema_version *version, int32_t otherwise)
{
    struct str properties = schema_json_member(version->contract[CONTRACT_METADATA], "properties");
    int32_t number;

    return schema_json_number(schema_json_member(properties, VERSION_PROPERTY), &number) && number > 0
               ? number
               : otherwise;
}

static bool has_wanted_contract(const struct schema_version *sent, const struct schema_version *stored,
                                enum schema_likeness degree)
{
    int32_t number;

    for (enum contract_part part = 0; part < CONTRACT_PARTS; part++) {
        if (str_is_null(sent->contract[part]))
            continue;
        if (memcmp(sent->contract_digests[part], stored->contract_digests[part], SCHEMA_DIGEST_BYTES) != 0)
            return false;
        if (degree < SAME_IDENTITY && !schema_json_is_empty(sent->contract[part]) &&
            !schema_json_equal(sent->contract[part], stored->contract[part]))
            return false;
    }
    number = version_property_of(sent, 0);
    return number == 0 || number == version_property_of(stored, stored->number);
}

/* Different schemas can have one GUID, because its input has no separators. */
static const struct schema_version *find_twin_among(const struct version_list *list,
                                                    const struct schema_version *version)
{
    for (size_t i = 0; i < list->count; i++) {
        if (memcmp(version->contract_digests, list->at[i]->contract_digests,
                   sizeof version->contract_digests) == 0 &&
            schema_versions_share_text(version, list->at[i]))
            return list->at[i];
    }
    return NULL;
}

const struct schema_version *schema_find_twin(const struct schema_state *state,
                                              const struct schema_version *version)
{
    const struct schema_version *twin =
        find_twin_among(schemas_with_text_guid(state, &version->text_guid), version);

    return twin != NULL ? twin : find_twin_among(schemas_with_guid(state, &version->guid), version);
}

/* ---- forms and positions ---- */

struct str schema_former_text(const struct parsed_schema *schema, enum schema_form form, struct str text,
                              struct arena *arena)
{
    struct buf printed;

    if (schema->proto == NULL)
        return text;
    buf_init(&printed, SCHEMA_BYTES_MAX);
    proto_print_with_plus_signs(schema->proto, form, &printed);
    if (printed.status != PST_OK)
        text = str_null();
    else if (!str_equal(buf_view(&printed), text))
        text = str_of(arena_str_dup(arena, buf_view(&printed)));
    buf_free(&printed);
    return text;
}

/* The text of a schema that does not parse stands for its form. */
static void compute_form_digest(const struct schema_state *state, const struct schema_version *version,
                                enum schema_form form, uint8_t *_Atomic *slot)
{
    struct arena *arena = arena_new(2 * SCHEMA_BYTES_MAX);
    uint8_t *digest = malloc(SCHEMA_DIGEST_BYTES);
    struct str text = str_null();
    struct parsed_schema parsed;
    uint8_t *none = NULL;
    bool is_computed;

    if (arena != NULL && schema_resolve(state, version, SCHEMA_AS_STORED, arena, &parsed, NULL))
        text = schema_text_in_form(&parsed, form, arena);
    is_computed = digest != NULL && schema_digest_of(str_is_null(text) ? version->text : text, digest);
    if (!is_computed || !atomic_compare_exchange_strong(slot, &none, digest))
        free(digest);
    arena_free(arena);
}

static bool has_wanted_form(const struct schema_state *state, const struct schema_identity *wanted,
                            struct schema_version *stored, enum schema_form form)
{
    uint8_t *_Atomic *slot = form == SCHEMA_NORMAL ? &stored->normal_digest : &stored->resolved_digest;

    if (*slot == NULL)
        compute_form_digest(state, stored, form, slot);
    return *slot != NULL && memcmp(*slot, wanted->digest, SCHEMA_DIGEST_BYTES) == 0;
}

static bool has_wanted_positions(const struct schema_state *state, const struct schema_identity *wanted,
                                 const struct schema_version *stored, enum schema_likeness degree)
{
    enum proto_positions positions = PROTO_POSITIONS_CONFLICT;
    struct parsed_schema parsed;
    struct arena *arena;

    if (stored->kind != SCHEMA_PROTOBUF || degree == SAME_BUT_CONFLICTING)
        return true;
    arena = arena_new(SCHEMA_BYTES_MAX);
    if (arena != NULL && schema_resolve(state, stored, SCHEMA_AS_STORED, arena, &parsed, NULL))
        positions = proto_compare_positions(parsed.proto, wanted->parsed.proto, wanted->skips_map_entries);
    arena_free(arena);
    return positions == PROTO_POSITIONS_EQUAL ||
           (positions == PROTO_POSITIONS_SHIFTED && degree == SAME_BUT_SHIFTED);
}

bool schema_can_be_normalized(const struct schema_identity *wanted)
{
    const struct proto_schema *proto = wanted->parsed.proto;

    return proto == NULL || wanted->skips_map_entries ||
           proto_compare_positions(proto, proto, true) == PROTO_POSITIONS_EQUAL;
}

bool schema_is_alike(const struct schema_state *state, const struct schema_identity *wanted,
                     struct schema_version *stored, enum schema_likeness degree)
{
    const struct schema_version *sent = wanted->sent;

    if (sent->kind != stored->kind || !has_wanted_contract(sent, stored, degree))
        return false;
    if (!have_same_references(sent, stored)) /* a generated Avro class has its schema in one piece */
        return degree >= SAME_IDENTITY && sent->kind == SCHEMA_AVRO && sent->reference_count == 0 &&
               has_wanted_form(state, wanted, stored, SCHEMA_RESOLVED_NORMAL);
    if (!wanted->skips_map_entries &&
        (str_equal(stored->text, sent->text) || str_equal(stored->text, wanted->canonical) ||
         str_equal(stored->text, wanted->former_canonical)))
        return true;
    return degree >= SAME_FORM && has_wanted_form(state, wanted, stored, SCHEMA_NORMAL) &&
           has_wanted_positions(state, wanted, stored, degree);
}
