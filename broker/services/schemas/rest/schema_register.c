#include "broker/services/schemas/rest/schema_register.h"

#include "broker/services/schemas/rest/schema_access.h"
#include "broker/services/schemas/rest/schema_candidate.h"
#include "broker/services/schemas/rest/schema_deletion.h"
#include "broker/services/schemas/rest/schema_response.h"
#include "broker/services/schemas/rest/schema_settings.h"
#include "broker/services/schemas/rest/schema_unsupported.h"
#include "common/json/json_scan.h"
#include "common/json/json_writer.h"
#include "protocol/error_texts.h"

#define VERSIONS_MAX 10000u /* of one subject */

/* ---- registering ---- */

static bool put_registered_version(struct schema_call *call, const struct schema_version *version)
{
    if (schema_sends_new_fields(call, version))
        return schema_put_version(call, version);
    buf_printf(call->response, "{\"id\":%d}", version->id);
    return true;
}

static bool store_new_version(struct schema_call *call, const struct schema_version *version)
{
    if (schemas_of_subject(call->state, call->subject)->count >= VERSIONS_MAX)
        return schema_fail(call, SR_NOT_PERMITTED,
                           "The subject has %u versions, which is the limit. Delete old ones permanently.",
                           VERSIONS_MAX);
    schema_records_put_version(&call->records, version, false);
    schema_note_change(call, "schema.registered", "version=%d id=%d type=%s", version->number, version->id,
                       schema_kind_name(version->kind));
    return schema_require_room(call) && put_registered_version(call, version);
}

static bool choose_version_number(struct schema_call *call, struct schema_version *version)
{
    const struct schema_version *last =
        version_list_latest(schemas_of_subject(call->state, call->subject), true);
    int32_t wanted = version->number;

    if (last != NULL && last->number == INT32_MAX)
        return schema_fail(call, SR_NOT_PERMITTED, "The subject has used up its version numbers.");
    version->number = last == NULL ? 1 : last->number + 1;
    if (wanted > 0 && wanted != version->number)
        return schema_fail(call, SR_BAD_SCHEMA, "The next version is %d, not %d.", version->number, wanted);
    return true;
}

/* All versions with one id have the same bytes, and so the same GUID. */
static void take_twin_content(struct schema_version *version, const struct schema_version *twin)
{
    version->id = twin->id;
    version->guid = twin->guid;
    version->text = twin->text;
    version->references = twin->references;
    version->text_guid = twin->text_guid;
    memcpy(version->contract, twin->contract, sizeof version->contract);
}

static bool stores_normal_form(const struct schema_call *call)
{
    return schema_normalizes(call) && schema_can_be_normalized(&call->candidate->identity);
}

/* Prefers a twin in the former spelling. Returns false if memory runs out. */
static bool find_candidate_twin(const struct schema_call *call, const struct schema_version *version,
                                const struct schema_version **ret)
{
    const struct candidate *candidate = call->candidate;
    struct schema_version former = *version;

    *ret = NULL;
    if (!candidate->amends_latest)
        former.text = stores_normal_form(call)
                          ? schema_former_text(&candidate->identity.parsed, SCHEMA_NORMAL, candidate->normal,
                                               call->arena)
                          : candidate->identity.former_canonical;
    if (!str_equal(former.text, version->text)) {
        former.guid = (struct uuid){0};
        if (str_is_null(former.text) || !schema_identify(&former))
            return false;
        *ret = schema_find_twin(call->state, &former);
    }
    if (*ret == NULL)
        *ret = schema_find_twin(call->state, version);
    return true;
}

static bool choose_schema_id(struct schema_call *call, struct schema_version *version)
{
    const struct schema_version *twin;

    version->guid = (struct uuid){0};
    if (!schema_identify(version) || !find_candidate_twin(call, version, &twin))
        return schema_fail_for_memory(call);
    if (schemas_with_guid(call->state, &version->guid)->count > 0) /* perhaps with another contract */
        version->guid = version->text_guid;
    if (twin != NULL)
        take_twin_content(version, twin);
    else if (call->state->last_id == INT32_MAX)
        return schema_fail(call, SR_NOT_PERMITTED, "The registry has used up its ids.");
    else
        version->id = call->state->last_id + 1;
    return true;
}

static bool require_compatible_candidate(struct schema_call *call)
{
    struct buf lines;
    bool fits;

    buf_init(&lines, SCHEMA_MESSAGE_BYTES);
    fits = candidate_fits_subject(call, &lines);
    if (str_ends_with(buf_view(&lines), "\n"))
        lines.length--;
    if (!fits && call->error == SR_OK)
        schema_fail(
            call, SR_INCOMPATIBLE,
            "The schema is incompatible with an earlier schema of subject '%.*s', whose level is %s%s:\n%.*s",
            STR_FORMAT(call->subject), schema_level_in_effect(call)->name,
            schema_flag(call, "force") ? " (force=true is not supported; set the level NONE instead)" : "",
            STR_FORMAT(buf_view(&lines)));
    buf_free(&lines);
    return fits;
}

static void remove_deleted_twins(struct schema_call *call, const struct version_list *list, int32_t id)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct schema_version *old = list->at[i];

        if (old->is_deleted && old->id == id && !schema_is_referenced(call, old->number, true))
            schema_records_remove_version(&call->records, old);
    }
}

/* A new version keeps the metadata and rules of the last, so that a client that knows neither does not switch
 * off the encryption of a field. */
static bool choose_version_contract(struct schema_call *call, struct schema_version *version,
                                    const struct schema_version *latest)
{
    for (enum contract_part part = 0; part < CONTRACT_PARTS; part++) {
        bool inherits = latest != NULL && str_is_null(version->contract[part]);
        struct parsed_contract parsed;

        if (!schema_contract_parse(part, (inherits ? latest : version)->contract[part],
                                   inherits ? version->number : KEEP_VERSION_PROPERTY, call->arena, &parsed))
            return schema_fail_for_memory(call);
        if (parsed.problem != NULL && !inherits)
            return schema_fail(call, SR_BAD_SCHEMA, INVALID_SCHEMA_TEXT "%s.", parsed.problem);
        version->contract[part] = parsed.normal;
    }
    return true;
}

static struct str candidate_text_to_store(const struct schema_call *call)
{
    const struct candidate *candidate = call->candidate;

    if (candidate->amends_latest)
        return candidate->sent.text;
    return stores_normal_form(call) ? candidate->normal : candidate->identity.canonical;
}

static bool add_candidate_version(struct schema_call *call)
{
    const struct version_list *list = schemas_of_subject(call->state, call->subject);
    const struct schema_version *latest = version_list_latest(list, false);
    struct schema_version version = call->candidate->sent;

    if (!schema_require_writable(call) || !schema_require_known_config(call))
        return false;
    if (schema_mode_in_effect(call) == MODE_IMPORT)
        return schema_fail(call, SR_NOT_PERMITTED,
                           "The subject is in IMPORT mode. Give an id, or set the mode to READWRITE.");
    if (version.id > 0)
        return schema_fail(call, SR_NOT_PERMITTED,
                           "The subject is not in IMPORT mode, so the request cannot choose the id.");
    version.text = candidate_text_to_store(call);
    if (!choose_version_number(call, &version) || !choose_version_contract(call, &version, latest) ||
        !require_compatible_candidate(call) || !choose_schema_id(call, &version) ||
        !store_new_version(call, &version))
        return false;
    remove_deleted_twins(call, list, version.id);
    return true;
}

/* The text and the GUID are stored as they are, because records may carry the GUID. Ids are shared, so the
 * permission for one subject is not enough. */
static bool import_candidate(struct schema_call *call)
{
    struct schema_version version = call->candidate->sent;
    const struct version_list *same_id = schemas_with_id(call->state, version.id);
    const struct version_list *same_guid = schemas_with_guid(call->state, &version.guid);
    const struct schema_version *old = version.number > 0
                                           ? schema_state_find(call->state, call->subject, version.number)
                                           : candidate_find_in_subject(call, false);

    if (!schema_require(call, ACL_WRITE, GLOBAL_SUBJECT) || !schema_require(call, ACL_WRITE, call->subject))
        return false;
    if (same_id->count > 0 && !schema_versions_share_text(&version, same_id->at[0]))
        return schema_fail(call, SR_NOT_PERMITTED, "The id %d belongs to another schema.", version.id);
    if (old != NULL && old->id != version.id)
        return schema_fail(call, SR_OTHER_ID, "Version %d has the id %d, not %d.", old->number, old->id,
                           version.id);
    if (old != NULL && !old->is_deleted)
        return put_registered_version(call, old);
    if (version.number <= 0 && !choose_version_number(call, &version))
        return false;
    if (same_guid->count > 0 && !str_equal(version.text, same_guid->at[0]->text))
        return schema_fail(call, SR_NOT_PERMITTED, "The GUID belongs to the schema with the id %d.",
                           same_guid->at[0]->id);
    if (same_id->count > 0)
        take_twin_content(&version, same_id->at[0]);
    return store_new_version(call, &version);
}

/* Most clients send the stored text, which needs no parsing. *ret is NULL if the list lacks the schema. */
static bool find_or_parse_candidate(struct schema_call *call, const struct version_list *list,
                                    bool with_deleted, enum schema_likeness degree,
                                    const struct schema_version **ret)
{
    *ret = candidate_find_among(call, list, with_deleted, SAME_TEXT);
    if (*ret != NULL)
        return true;
    if (!candidate_parse(call))
        return false;
    *ret = candidate_find_among(call, list, with_deleted, degree);
    return true;
}

static bool must_become_latest(const struct candidate *candidate, const struct schema_version *latest)
{
    const struct schema_version *sent = &candidate->sent;

    for (enum contract_part part = 0; part < CONTRACT_PARTS; part++) {
        if (!str_is_null(sent->contract[part]) && !schema_has_contract(sent, part) &&
            schema_has_contract(latest, part))
            return true; /* the request removes this part */
    }
    return candidate->amends_latest || sent->number == -1 || sent->number > latest->number;
}

static bool find_registered_candidate(struct schema_call *call, const struct schema_version **ret)
{
    const struct version_list *list = schemas_of_subject(call->state, call->subject);
    struct schema_version *latest = version_list_latest(list, false);
    const struct version_list only_latest = {.at = &latest, .count = 1};

    if (latest != NULL && must_become_latest(call->candidate, latest))
        list = &only_latest;
    if (!find_or_parse_candidate(call, list, false, SAME_IDENTITY, ret))
        return false;
    /* a client that cannot add its own form of a Protobuf file gets what a lookup would find */
    if (*ret == NULL &&
        (schema_mode_in_effect(call) != MODE_READWRITE || !schema_may(call, ACL_WRITE, call->subject)))
        *ret = candidate_find_among(call, list, false, SAME_BUT_SHIFTED);
    return true;
}

static bool may_add_candidate(struct schema_call *call)
{
    bool is_allowed;

    call->offered = &call->candidate->identity.parsed;
    is_allowed = schema_require(call, ACL_WRITE, call->subject);
    call->offered = NULL;
    return is_allowed;
}

/* Serializers register every schema that they use, so only a new one needs the permission Write. */
bool schema_register(struct schema_call *call)
{
    const struct candidate *candidate = candidate_read(call);
    const struct schema_version *found;

    if (candidate == NULL)
        return false;
    if (candidate->sent.id > 0 && schema_mode_in_effect(call) == MODE_IMPORT)
        return import_candidate(call);
    if (!find_registered_candidate(call, &found))
        return false;
    if (found == NULL)
        return may_add_candidate(call) && add_candidate_version(call);
    if (candidate->sent.id > 0 && candidate->sent.id != found->id)
        return schema_fail(call, SR_OTHER_ID, "The schema has the id %d, not %d.", found->id,
                           candidate->sent.id);
    return put_registered_version(call, found);
}

/* A client that only looks up cannot add its own form of a Protobuf file. It gets the stored one, unless its
 * records could then be read as another message. No record has the id of an import, whose subject is its
 * file name. */
bool schema_look_up(struct schema_call *call)
{
    bool with_deleted = schema_flag(call, "deleted");
    const struct version_list *list = schema_path_subject(call, with_deleted);
    const struct schema_version *found;

    if (list == NULL || candidate_read(call) == NULL ||
        !find_or_parse_candidate(call, list, with_deleted, SAME_BUT_SHIFTED, &found))
        return false;
    if (found != NULL)
        return schema_put_version(call, found);
    found = candidate_find_among(call, list, with_deleted, SAME_BUT_CONFLICTING);
    if (found == NULL)
        return schema_fail(call, SR_NO_SCHEMA, "Schema not found");
    if (str_ends_with(call->subject, ".proto"))
        return schema_put_version(call, found);
    return schema_fail(
        call, SR_NO_SCHEMA,
        "Schema not found: version %d has this file, but numbers the messages that follow a map differently. "
        "Register the schema once with this client, or declare nested messages before maps.",
        found->number);
}

/* ---- checking ---- */

static void put_compatibility_verdict(struct schema_call *call, bool fits, struct str lines)
{
    struct str line;

    json_open(call->response, NULL, '{');
    json_put_bool(call->response, "is_compatible", fits);
    if (schema_flag(call, "verbose")) {
        json_open(call->response, "messages", '[');
        while (str_next_part(&lines, '\n', &line) && line.length > 0)
            json_put_text(call->response, NULL, line);
        json_close(call->response, ']');
    }
    json_close(call->response, '}');
}

static bool report_invalid_as_verdict(struct schema_call *call)
{
    struct str error;

    if (call->error != SR_BAD_SCHEMA || !schema_flag(call, "verbose"))
        return false;
    error = json_checked(str_of(arena_str_dup(call->arena, buf_view(call->response))));
    call->error = SR_OK;
    buf_reset(call->response);
    put_compatibility_verdict(call, false, json_unquote(schema_json_member(error, "message"), call->arena));
    return true;
}

/* With NULL, it checks as a registration would. */
static bool check_candidate_against(struct schema_call *call, const struct schema_version *old)
{
    struct buf lines;
    bool fits;

    if (candidate_read(call) == NULL || !candidate_parse(call))
        return report_invalid_as_verdict(call);
    buf_init(&lines, SCHEMA_MESSAGE_BYTES);
    fits = old == NULL ? candidate_fits_subject(call, &lines) : candidate_fits_version(call, old, &lines);
    if (call->error == SR_OK)
        put_compatibility_verdict(call, fits, buf_view(&lines));
    buf_free(&lines);
    return call->error == SR_OK;
}

bool schema_check_subject(struct schema_call *call)
{
    return check_candidate_against(call, NULL);
}

bool schema_check_version(struct schema_call *call)
{
    const struct schema_version *old;
    int32_t number;

    if (!schema_path_number(call, &number))
        return false;
    if (number < 0)
        return check_candidate_against(
            call, version_list_latest(schemas_of_subject(call->state, call->subject), false));
    old = schema_state_find(call->state, call->subject, number);
    if (old == NULL || old->is_deleted)
        return schema_fail(call, SR_NO_VERSION, "Version %d not found.", number);
    return check_candidate_against(call, old);
}
