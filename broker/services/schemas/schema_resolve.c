#include "broker/services/schemas/schema_resolve.h"

#include <openssl/evp.h>
#include <stdatomic.h>
#include <stdlib.h>

struct gathering {
    const struct schema_state *state;
    struct buf *reason;
    struct str names[SCHEMA_REFERENCES_MAX]; /* of the references that were begun, which also ends a cycle */
    size_t name_count;
    struct schema_text texts[SCHEMA_REFERENCES_MAX + 1];
    size_t count;
};

static bool is_reference_gathered(const struct gathering *gathering, struct str name)
{
    for (size_t i = 0; i < gathering->name_count; i++) {
        if (str_equal(gathering->names[i], name))
            return true;
    }
    return false;
}

static bool gather_schema_texts(struct gathering *gathering, const struct schema_version *version,
                                struct str name)
{
    for (size_t i = 0; i < version->reference_count; i++) {
        const struct schema_reference *reference = &version->references[i];
        const struct schema_version *target =
            schema_state_find(gathering->state, reference->subject, reference->version);

        if (is_reference_gathered(gathering, reference->name))
            continue;
        if (target == NULL || target->kind != version->kind) {
            buf_printf(gathering->reason, "subject '%.*s' has no version %d of type %s",
                       STR_FORMAT(reference->subject), reference->version, schema_kind_name(version->kind));
            return false;
        }
        if (gathering->name_count == SCHEMA_REFERENCES_MAX) {
            buf_printf(gathering->reason, "it has more than %u direct and indirect references",
                       SCHEMA_REFERENCES_MAX);
            return false;
        }
        gathering->names[gathering->name_count++] = reference->name;
        if (!gather_schema_texts(gathering, target, reference->name))
            return false;
    }
    gathering->texts[gathering->count++] = (struct schema_text){name, version->text};
    return true;
}

bool schema_resolve(const struct schema_state *state, const struct schema_version *version,
                    enum schema_checks checks, struct arena *arena, struct parsed_schema *ret,
                    struct buf *reason)
{
    struct buf unused = {0};
    struct gathering gathering = {.state = state, .reason = reason == NULL ? &unused : reason};
    struct schema_source source = {.kind = version->kind,
                                   .texts = gathering.texts,
                                   .is_strict = checks != SCHEMA_AS_STORED,
                                   .allows_any_default = checks == SCHEMA_AS_NEW};
    bool is_parsed;

    buf_init(&unused, SCHEMA_BYTES_MAX);
    is_parsed = gather_schema_texts(&gathering, version, str_null());
    source.count = gathering.count;
    is_parsed = is_parsed && schema_parse(&source, arena, ret, gathering.reason);
    buf_free(&unused);
    return is_parsed;
}

struct str schema_text_in_form(const struct parsed_schema *schema, enum schema_form form, struct arena *arena)
{
    struct str text = str_null();
    struct buf printed;

    buf_init(&printed, SCHEMA_BYTES_MAX);
    schema_print(schema, form, &printed);
    if (printed.status == PST_OK)
        text.at = arena_str_dup(arena, buf_view(&printed));
    if (text.at != NULL)
        text.length = printed.length;
    buf_free(&printed);
    return text;
}

bool schema_digest_of(struct str text, uint8_t ret[SCHEMA_DIGEST_BYTES])
{
    return EVP_Digest(text.at, text.length, ret, NULL, EVP_sha256(), NULL) == 1;
}

/* The text of a schema that does not parse stands for its normal form. */
static void compute_normal_digest(const struct schema_state *state, struct schema_version *version)
{
    struct arena *arena = arena_new(2 * SCHEMA_BYTES_MAX);
    uint8_t *digest = malloc(SCHEMA_DIGEST_BYTES);
    struct str normal = str_null();
    struct parsed_schema parsed;
    uint8_t *none = NULL;
    bool is_computed;

    if (arena != NULL && schema_resolve(state, version, SCHEMA_AS_STORED, arena, &parsed, NULL))
        normal = schema_text_in_form(&parsed, SCHEMA_NORMAL, arena);
    is_computed = digest != NULL && schema_digest_of(str_is_null(normal) ? version->text : normal, digest);
    if (!is_computed || !atomic_compare_exchange_strong(&version->normal_digest, &none, digest))
        free(digest);
    arena_free(arena);
}

bool schema_has_normal_form(const struct schema_state *state, struct schema_version *version,
                            const uint8_t digest[SCHEMA_DIGEST_BYTES])
{
    if (version->normal_digest == NULL)
        compute_normal_digest(state, version);
    return version->normal_digest != NULL && memcmp(version->normal_digest, digest, SCHEMA_DIGEST_BYTES) == 0;
}
