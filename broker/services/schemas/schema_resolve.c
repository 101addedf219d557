#include "broker/services/schemas/schema_resolve.h"

#include "common/hashmap.h"

struct gathering {
    const struct schema_state *state;
    struct buf *reason;
    schema_reference_fn allows; /* may be NULL */
    void *arg;
    struct hashmap *names; /* of the references that were begun, which also ends a cycle */
    size_t name_count;
    struct schema_text texts[SCHEMA_REFERENCES_MAX + 1];
    size_t count;
};

static bool gather_schema_texts(struct gathering *gathering, const struct schema_version *version,
                                struct str name)
{
    for (size_t i = 0; i < version->reference_count; i++) {
        const struct schema_reference *reference = &version->references[i];
        const struct schema_version *target =
            schema_state_find(gathering->state, reference->subject, reference->version);

        if (hashmap_get(gathering->names, reference->name) != NULL)
            continue;
        if (gathering->allows != NULL && !gathering->allows(gathering->arg, reference))
            return false;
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
        gathering->name_count++;
        if (hashmap_put(gathering->names, reference->name, gathering) != PST_OK ||
            !gather_schema_texts(gathering, target, reference->name))
            return false;
    }
    gathering->texts[gathering->count++] = (struct schema_text){.name = name, .text = version->text};
    return true;
}

bool schema_resolve(const struct schema_state *state, const struct schema_version *version,
                    enum schema_checks checks, struct arena *arena, struct parsed_schema *ret,
                    struct buf *reason)
{
    struct buf unused = {0};
    struct gathering gathering = {
        .state = state, .reason = reason == NULL ? &unused : reason, .names = hashmap_new()};
    struct schema_source source = {.kind = version->kind,
                                   .texts = gathering.texts,
                                   .is_strict = checks != SCHEMA_AS_STORED,
                                   .allows_any_default = checks != SCHEMA_AS_NORMALIZED,
                                   .allows_any_name = checks == SCHEMA_WITH_ANY_NAMES};
    bool is_parsed;

    buf_init(&unused, SCHEMA_BYTES_MAX);
    is_parsed = gathering.names != NULL && gather_schema_texts(&gathering, version, str_null());
    hashmap_free(gathering.names);
    source.count = gathering.count;
    is_parsed = is_parsed && schema_parse(&source, arena, ret, gathering.reason);
    buf_free(&unused);
    return is_parsed;
}

bool schema_check_references(const struct schema_state *state, const struct schema_version *version,
                             schema_reference_fn allows, void *arg)
{
    struct buf unused = {0};
    struct gathering gathering = {
        .state = state, .reason = &unused, .allows = allows, .arg = arg, .names = hashmap_new()};
    bool are_allowed;

    buf_init(&unused, SCHEMA_BYTES_MAX);
    are_allowed = gathering.names != NULL && gather_schema_texts(&gathering, version, str_null());
    hashmap_free(gathering.names);
    buf_free(&unused);
    return are_allowed;
}

bool schema_is_named_after_record(const struct schema_state *state, struct schema_version *version,
                                  struct str name)
{
    struct parsed_schema parsed;
    struct arena *arena;
    bool is_named;

    if (name.length == 0 || name.length == version->other_name_length)
        return false;
    if (name.length == version->record_name_length)
        return true;
    arena = arena_new(SCHEMA_BYTES_MAX);
    if (arena == NULL)
        return false;
    is_named = schema_resolve(state, version, SCHEMA_AS_STORED, arena, &parsed, NULL) &&
               schema_has_record_name(&parsed, name);
    arena_free(arena);
    if (is_named)
        version->record_name_length = name.length;
    else
        version->other_name_length = name.length;
    return is_named;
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
