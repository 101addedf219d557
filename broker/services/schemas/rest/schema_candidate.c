#include "broker/services/schemas/rest/schema_candidate.h"

#include "broker/services/schemas/rest/schema_access.h"
#include "broker/services/schemas/rest/schema_settings.h"
#include "broker/services/schemas/schema_resolve.h"
#include "common/hashmap.h"
#include "common/os/clock.h"
#include "protocol/error_texts.h"

#include <stdio.h>

#define COMPARING_US_MAX 30000000 /* from the start of the request */

/* ---- reading and parsing ---- */

static void free_passed_versions(void *candidate)
{
    hashmap_free(((struct candidate *)candidate)->passed);
}

static bool borrow_latest_schema(const struct schema_call *call, struct candidate *candidate)
{
    const struct schema_version *latest =
        version_list_latest(schemas_of_subject(call->state, call->subject), false);
    struct schema_version *sent = &candidate->sent;

    if (latest == NULL ||
        (str_is_null(sent->contract[CONTRACT_METADATA]) && str_is_null(sent->contract[CONTRACT_RULES])))
        return false;
    candidate->amends_latest = true;
    sent->kind = latest->kind;
    sent->text = latest->text;
    sent->references = latest->references;
    sent->reference_count = latest->reference_count;
    return true;
}

/* Only Java's serializer sends the entries of maps as text. With normalize.schemas, it does not
 * count them. */
static bool skips_map_entries(const struct schema_call *call, const struct candidate *candidate)
{
    struct str text = candidate->sent.text;

    return candidate->sent.kind == SCHEMA_PROTOBUF && !candidate->amends_latest &&
           schema_flag(call, "normalize") &&
           memmem(text.at, text.length, "map_entry", strlen("map_entry")) != NULL;
}

static enum pst_status fill_candidate(struct schema_call *call, struct candidate *candidate,
                                      const char **ret_problem)
{
    enum pst_status status = schema_version_read(call->body, call->arena, &candidate->sent, ret_problem);

    if (status != PST_OK)
        return status;
    *ret_problem = "the field schema must be a string with the text of the schema";
    if (str_is_null(candidate->sent.text) && !borrow_latest_schema(call, candidate))
        return PST_INVALID;
    candidate->identity.sent = &candidate->sent;
    candidate->identity.skips_map_entries = skips_map_entries(call, candidate);
    candidate->sent.subject = call->subject;
    candidate->sent.is_deleted = false;
    candidate->sent.other_fields = str_null();
    candidate->referenced_ids = arena_array(call->arena, candidate->sent.reference_count, sizeof(int32_t));
    if (candidate->referenced_ids == NULL || !schema_identify(&candidate->sent) ||
        arena_on_clear(call->arena, free_passed_versions, candidate) != PST_OK)
        return PST_NOMEM;
    candidate->passed = hashmap_new();
    return candidate->passed == NULL ? PST_NOMEM : PST_OK;
}

struct candidate *candidate_read(struct schema_call *call)
{
    const char *problem = "";
    struct candidate *candidate;
    enum pst_status status;

    if (call->candidate != NULL && !call->candidate->amends_latest)
        return call->candidate;
    call->candidate = NULL;
    candidate = arena_alloc_zero(call->arena, sizeof *candidate);
    status = candidate == NULL ? PST_NOMEM : fill_candidate(call, candidate, &problem);
    if (status == PST_OK)
        call->candidate = candidate;
    else if (status == PST_INVALID)
        schema_fail(call, SR_BAD_SCHEMA, INVALID_SCHEMA_TEXT "%s.", problem);
    else
        schema_fail_for_memory(call);
    return call->candidate;
}

static bool bind_candidate_reference(struct schema_call *call, struct schema_reference *reference,
                                     int32_t *id)
{
    const struct schema_version *target;

    reference->subject = schema_plain_subject(reference->subject);
    if (!schema_require_readable(call, reference->subject, reference->version))
        return false;
    if (reference->version == -1)
        target = version_list_latest(schemas_of_subject(call->state, reference->subject), false);
    else
        target = schema_state_find(call->state, reference->subject, reference->version);
    if (target == NULL && reference->version == -1)
        return schema_fail(call, SR_BAD_SCHEMA,
                           INVALID_SCHEMA_TEXT
                           "it refers to subject '%.*s', which does not exist. Register that first.",
                           STR_FORMAT(reference->subject));
    /* between two runs, another schema may have taken the place of the one that was parsed */
    if (target == NULL || target->is_deleted || (*id != 0 && *id != target->id))
        return schema_fail(call, SR_BAD_SCHEMA,
                           INVALID_SCHEMA_TEXT
                           "it refers to version %d of subject '%.*s', which does not exist. "
                           "Register that first.",
                           reference->version, STR_FORMAT(reference->subject));
    reference->version = target->number;
    *id = target->id;
    return true;
}

static void free_candidate_arena(void *arena)
{
    arena_free(arena);
}

static bool refuse_invalid_candidate(struct schema_call *call)
{
    return schema_fail(call, SR_BAD_SCHEMA, INVALID_SCHEMA_TEXT "%s", call->candidate->problem);
}

/* A subject that came from a more lenient registry must be able to evolve. */
static bool continues_invalid_names(const struct schema_call *call, struct arena *arena)
{
    const struct schema_version *latest =
        version_list_latest(schemas_of_subject(call->state, call->subject), false);
    struct parsed_schema parsed;

    arena_clear(arena);
    if (latest == NULL || latest->kind != SCHEMA_AVRO ||
        schema_resolve(call->state, latest, SCHEMA_AS_NEW, arena, &parsed, NULL))
        return false;
    arena_clear(arena);
    return schema_resolve(call->state, &call->candidate->sent, SCHEMA_WITH_ANY_NAMES, arena, &parsed, NULL);
}

/* The budget is that of every later reader of the schema. */
static bool parse_candidate_text(struct schema_call *call, struct candidate *candidate)
{
    enum schema_checks checks = schema_normalizes(call) ? SCHEMA_AS_NORMALIZED : SCHEMA_AS_NEW;
    struct arena *arena = arena_new(SCHEMA_BYTES_MAX);
    struct buf reason;
    bool is_parsed;

    if (arena == NULL || arena_on_clear(call->arena, free_candidate_arena, arena) != PST_OK) {
        arena_free(arena);
        return schema_fail_for_memory(call);
    }
    buf_init(&reason, SCHEMA_MESSAGE_BYTES);
    is_parsed =
        schema_resolve(call->state, &candidate->sent, checks, arena, &candidate->identity.parsed, &reason);
    candidate->problem = is_parsed ? NULL : arena_str_dup(call->arena, buf_view(&reason));
    buf_free(&reason);
    if (is_parsed)
        return true;
    if (candidate->problem == NULL || candidate->problem[0] == '\0')
        return schema_fail_for_memory(call);
    if (continues_invalid_names(call, arena))
        candidate->problem = NULL;
    arena_clear(arena);
    if (schema_resolve(call->state, &candidate->sent, SCHEMA_AS_STORED, arena, &candidate->identity.parsed,
                       NULL))
        return true;
    return candidate->problem == NULL ? schema_fail_for_memory(call) : refuse_invalid_candidate(call);
}

static bool print_candidate_forms(struct schema_call *call, struct candidate *candidate)
{
    candidate->identity.canonical =
        schema_text_in_form(&candidate->identity.parsed, SCHEMA_CANONICAL, call->arena);
    candidate->normal = schema_text_in_form(&candidate->identity.parsed, SCHEMA_NORMAL, call->arena);
    candidate->identity.former_canonical = schema_former_text(&candidate->identity.parsed, SCHEMA_CANONICAL,
                                                              candidate->identity.canonical, call->arena);
    if (str_is_null(candidate->identity.canonical) || str_is_null(candidate->identity.former_canonical) ||
        str_is_null(candidate->normal))
        return schema_fail(call, SR_TOO_LARGE, "The schema is too large. Move parts of it into references.");
    if (candidate->identity.canonical.length == 0 || candidate->normal.length == 0)
        return schema_fail(call, SR_BAD_SCHEMA, INVALID_SCHEMA_TEXT "it is empty.");
    return schema_digest_of(candidate->normal, candidate->identity.digest) || schema_fail_for_memory(call);
}

bool candidate_parse(struct schema_call *call)
{
    struct candidate *candidate = call->candidate;

    for (size_t i = 0; !candidate->amends_latest && i < candidate->sent.reference_count; i++) {
        if (!bind_candidate_reference(call, &candidate->sent.references[i], &candidate->referenced_ids[i]))
            return false;
    }
    if (str_is_null(candidate->normal) &&
        !(parse_candidate_text(call, candidate) && print_candidate_forms(call, candidate)))
        return false;
    if (candidate->problem != NULL && !candidate->amends_latest &&
        candidate_find_in_subject(call, true) == NULL)
        return refuse_invalid_candidate(call);
    return true;
}

/* ---- equal schemas ---- */

/* A subject can have several versions with one identity, and each of their clients keeps its id. */
const struct schema_version *candidate_find_among(const struct schema_call *call,
                                                  const struct version_list *list, bool with_deleted,
                                                  enum schema_likeness degree)
{
    if (str_is_null(call->candidate->normal))
        degree = SAME_TEXT;
    for (enum schema_likeness tried = SAME_TEXT; tried <= degree; tried++) {
        for (size_t i = list->count; i > 0; i--) {
            struct schema_version *stored = list->at[i - 1];

            if ((with_deleted || !stored->is_deleted) &&
                schema_is_alike(call->state, &call->candidate->identity, stored, tried))
                return stored;
        }
    }
    return NULL;
}

const struct schema_version *candidate_find_in_subject(const struct schema_call *call, bool with_deleted)
{
    return candidate_find_among(call, schemas_of_subject(call->state, call->subject), with_deleted,
                                SAME_IDENTITY);
}

/* ---- compatibility ---- */

static bool compare_with_parsed(const struct schema_call *call, const struct parsed_schema *old,
                                int32_t number, struct buf *lines)
{
    const struct compatibility *level = schema_level_in_effect(call);
    char name[32];
    struct schema_reasons backward = {
        .lines = lines, .reader = "the new schema", .writer = name, .is_lenient = schema_is_lenient(call)};
    struct schema_reasons forward = {
        .lines = lines, .reader = name, .writer = "the new schema", .is_lenient = backward.is_lenient};
    bool fits = true;

    snprintf(name, sizeof name, "version %d", number);
    if (level->is_backward)
        fits = schema_reads(&call->candidate->identity.parsed, old, &backward);
    if (level->is_forward)
        fits &= schema_reads(old, &call->candidate->identity.parsed, &forward);
    return fits;
}

static bool compare_with_stored(const struct schema_call *call, const struct schema_version *old,
                                struct buf *lines)
{
    struct arena *arena = arena_new(SCHEMA_BYTES_MAX);
    struct parsed_schema parsed;
    struct buf reason;
    bool fits = false;

    buf_init(&reason, SCHEMA_MESSAGE_BYTES);
    if (arena != NULL && schema_resolve(call->state, old, SCHEMA_AS_STORED, arena, &parsed, &reason))
        fits = compare_with_parsed(call, &parsed, old->number, lines);
    else
        buf_printf(lines, "INVALID_VERSION: version %d cannot be parsed: %.*s\n", old->number,
                   STR_FORMAT(buf_view(&reason)));
    buf_free(&reason);
    arena_free(arena);
    return fits;
}

bool candidate_fits_version(struct schema_call *call, const struct schema_version *old, struct buf *lines)
{
    const struct compatibility *level = schema_level_in_effect(call);
    struct str key = str_of_bytes(&old->guid, sizeof old->guid);
    enum pst_status remembered;

    if ((!level->is_backward && !level->is_forward) || hashmap_get(call->candidate->passed, key) == level)
        return true;
    if (!compare_with_stored(call, old, lines)) {
        /* the reasons name the fields of referenced versions, so a refusal may replace them */
        if (schema_require_references(call, old))
            schema_require_references(call, &call->candidate->sent);
        return false;
    }
    if (schema_is_lenient(call)) /* the policy may be strict in a later run */
        return true;
    remembered = hashmap_put(call->candidate->passed, key, (void *)(uintptr_t)level);
    (void)remembered; /* otherwise a later run compares again */
    return true;
}

bool candidate_fits_subject(struct schema_call *call, struct buf *lines)
{
    const struct version_list *list = schemas_of_subject(call->state, call->subject);

    for (size_t i = list->count; i > 0; i--) {
        if (list->at[i - 1]->is_deleted)
            continue;
        if (!candidate_fits_version(call, list->at[i - 1], lines))
            return false;
        if (!schema_level_in_effect(call)->is_transitive)
            break;
        if (clock_monotonic_us(&real_clock) - call->begun_us > COMPARING_US_MAX)
            return schema_fail(call, SR_TIMED_OUT,
                               "Comparing with all versions takes too long. Delete old ones, or use a level "
                               "that is not transitive.");
    }
    return true;
}
