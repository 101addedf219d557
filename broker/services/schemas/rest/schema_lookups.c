#include "broker/services/schemas/rest/schema_lookups.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/schemas/rest/schema_access.h"
#include "broker/services/schemas/rest/schema_response.h"
#include "broker/services/schemas/rest/schema_unsupported.h"
#include "common/json/json_scan.h"
#include "common/json/json_writer.h"

#include <stdlib.h>

/* ---- constants ---- */

bool schema_get_root(struct schema_call *call)
{
    buf_append_text(call->response, "{}");
    return true;
}

bool schema_get_types(struct schema_call *call)
{
    buf_append_text(call->response, "[\"JSON\",\"PROTOBUF\",\"AVRO\"]");
    return true;
}

bool schema_get_contexts(struct schema_call *call)
{
    buf_append_text(call->response, "[\".\"]");
    return true;
}

bool schema_get_cluster_id(struct schema_call *call)
{
    buf_append_text(call->response, "{\"scope\":{\"path\":[],\"clusters\":{");
    json_put_text(call->response, "kafka-cluster",
                  str_of(metadata_cluster_id(call->http->admin->api->metadata)));
    buf_append_text(call->response, ",\"schema-registry-cluster\":\"schema-registry\"}}}");
    return true;
}

/* ---- lists ---- */

struct listing {
    int64_t to_skip;
    int64_t room;
    bool shows_deleted;
    bool shows_live;
};

static int64_t listing_parameter(const struct schema_call *call, const char *name, int64_t initial)
{
    struct str text = http_query_find(call->query, name);
    int64_t number;

    return text.length > 0 && str_parse_i64(text, &number) && number > 0 ? number : initial;
}

static struct listing begin_schema_listing(struct schema_call *call)
{
    json_open(call->response, NULL, '[');
    return (struct listing){.to_skip = listing_parameter(call, "offset", 0),
                            .room = listing_parameter(call, "limit", INT64_MAX),
                            .shows_deleted = schema_flag(call, "deleted") || schema_flag(call, "deletedOnly"),
                            .shows_live = !schema_flag(call, "deletedOnly")};
}

static bool end_schema_listing(struct schema_call *call)
{
    json_close(call->response, ']');
    return true;
}

static bool listing_shows(const struct listing *listing, bool is_deleted)
{
    return is_deleted ? listing->shows_deleted : listing->shows_live;
}

/* Counts an item, and returns whether it is on the page. */
static bool listing_takes(struct listing *listing)
{
    return listing->to_skip-- <= 0 && listing->room-- > 0;
}

struct subject_choice {
    const struct schema_call *call;
    struct str prefix;
    struct str *names;
    size_t count;
};

static bool choose_subject(void *arg, void *list)
{
    struct subject_choice *choice = arg;
    struct str name = ((const struct version_list *)list)->key;

    if (str_has_prefix(name, choice->prefix) && schema_may(choice->call, ACL_DESCRIBE, name))
        choice->names[choice->count++] = name;
    return true;
}

/* Finds the subjects that have subjectPrefix and that the user may see, in order. */
static bool choose_subjects(struct schema_call *call, struct subject_choice *ret)
{
    const struct persistent_map *subjects = &call->state->lists[SCHEMAS_BY_SUBJECT];

    *ret = (struct subject_choice){
        .call = call, .prefix = schema_plain_subject(http_query_find(call->query, "subjectPrefix"))};
    str_take_prefix(&ret->prefix, ":*:"); /* any context */
    ret->names = arena_array(call->arena, subjects->count, sizeof *ret->names);
    if (ret->names == NULL)
        return schema_fail_for_memory(call);
    persistent_map_each(subjects, choose_subject, ret);
    qsort(ret->names, ret->count, sizeof *ret->names, str_compare_elements);
    return true;
}

bool schema_get_subjects(struct schema_call *call)
{
    struct listing listing = begin_schema_listing(call);
    struct subject_choice choice;

    if (!choose_subjects(call, &choice))
        return false;
    for (size_t i = 0; i < choice.count; i++) {
        bool is_deleted =
            version_list_latest(schemas_of_subject(call->state, choice.names[i]), false) == NULL;

        if (listing_shows(&listing, is_deleted) && listing_takes(&listing))
            json_put_text(call->response, NULL, choice.names[i]);
    }
    return end_schema_listing(call);
}

static bool list_whole_versions(struct schema_call *call, struct listing *listing,
                                const struct version_list *list)
{
    const struct schema_version *only =
        schema_flag(call, "latestOnly") ? version_list_latest(list, listing->shows_deleted) : NULL;

    for (size_t i = 0; i < list->count; i++) {
        if ((only != NULL && list->at[i] != only) || !listing_shows(listing, list->at[i]->is_deleted))
            continue;
        if (listing_takes(listing) && !schema_put_version(call, list->at[i]))
            return false;
    }
    return true;
}

bool schema_get_all(struct schema_call *call)
{
    struct listing listing = begin_schema_listing(call);
    struct subject_choice choice;

    if (!choose_subjects(call, &choice))
        return false;
    for (size_t i = 0; i < choice.count; i++) {
        if (!list_whole_versions(call, &listing, schemas_of_subject(call->state, choice.names[i])))
            return false;
    }
    return end_schema_listing(call);
}

/* ---- by subject ---- */

bool schema_get_numbers(struct schema_call *call)
{
    struct listing listing = begin_schema_listing(call);
    const struct version_list *list = schema_path_subject(call, listing.shows_deleted);

    if (list == NULL)
        return false;
    for (size_t i = 0; i < list->count; i++) {
        if (listing_shows(&listing, list->at[i]->is_deleted) && listing_takes(&listing))
            json_put_number(call->response, NULL, list->at[i]->number);
    }
    return end_schema_listing(call);
}

bool schema_get_version(struct schema_call *call)
{
    const struct schema_version *version = schema_path_version(call, schema_flag(call, "deleted"));

    return version != NULL && schema_put_version(call, version);
}

static bool put_bare_schema(struct schema_call *call, const struct schema_version *version)
{
    struct str text = version == NULL ? str_null() : schema_formatted_text(call, version);

    buf_append_str(call->response, text);
    return !str_is_null(text);
}

bool schema_get_version_text(struct schema_call *call)
{
    return put_bare_schema(call, schema_path_version(call, schema_flag(call, "deleted")));
}

/* The nth parameter `key` goes with the nth parameter `value`. */
static bool has_wanted_properties(const struct schema_call *call, const struct schema_version *version)
{
    struct str properties = schema_json_member(version->contract[CONTRACT_METADATA], "properties");
    const struct http_parameter *end = call->query->at + call->query->count;
    const struct http_parameter *value = call->query->at;

    for (const struct http_parameter *key = call->query->at; key < end; key++) {
        if (!str_equal_text(key->name, "key"))
            continue;
        while (value < end && !str_equal_text(value->name, "value"))
            value++;
        if (value == end ||
            !str_equal(json_unquote(schema_json_member(properties, key->value.at), call->arena),
                       value->value))
            return false;
        value++;
    }
    return !str_is_null(properties);
}

bool schema_get_by_metadata(struct schema_call *call)
{
    bool with_deleted = schema_flag(call, "deleted");
    const struct version_list *list = schema_path_subject(call, with_deleted);

    if (list == NULL)
        return false;
    for (size_t i = list->count; i > 0; i--) {
        if ((with_deleted || !list->at[i - 1]->is_deleted) && has_wanted_properties(call, list->at[i - 1]))
            return schema_put_version(call, list->at[i - 1]);
    }
    return schema_fail(call, SR_NO_SCHEMA, "Schema not found");
}

struct referrer_ids {
    const struct schema_call *call;
    int32_t number;
    int32_t *at;
    size_t count;
};

/* A user who may delete the version sees all ids that prevent that. */
static bool note_referrer_id(void *arg, void *value)
{
    struct referrer_ids *ids = arg;
    const struct version_list *same_id = value;

    for (size_t i = 0; i < same_id->count; i++) {
        const struct schema_version *version = same_id->at[i];

        if (!version->is_deleted && schema_version_refers_to(version, ids->call->subject, ids->number) &&
            (schema_may(ids->call, ACL_DESCRIBE, version->subject) ||
             schema_may(ids->call, ACL_DELETE, ids->call->subject))) {
            ids->at[ids->count++] = version->id;
            break;
        }
    }
    return true;
}

static int compare_schema_ids(const void *a, const void *b)
{
    return *(const int32_t *)a - *(const int32_t *)b; /* neither is negative */
}

bool schema_get_referrers(struct schema_call *call)
{
    struct listing listing = begin_schema_listing(call);
    const struct schema_version *version = schema_path_version(call, true);
    const struct persistent_map *all = &call->state->lists[SCHEMAS_BY_ID];
    struct referrer_ids ids = {.call = call, .at = arena_array(call->arena, all->count, sizeof *ids.at)};

    if (version == NULL)
        return false;
    if (ids.at == NULL)
        return schema_fail_for_memory(call);
    ids.number = version->number;
    persistent_map_each(all, note_referrer_id, &ids);
    qsort(ids.at, ids.count, sizeof *ids.at, compare_schema_ids);
    for (size_t i = 0; i < ids.count; i++) {
        if (listing_takes(&listing))
            json_put_number(call->response, NULL, ids.at[i]);
    }
    return end_schema_listing(call);
}

/* ---- by id or GUID ---- */

static const struct version_list *versions_with_path_id(const struct schema_call *call)
{
    struct uuid guid;
    int64_t id;

    if (schema_guid_parse(call->values[0], &guid))
        return schemas_with_guid(call->state, &guid);
    if (!str_parse_i64(call->values[0], &id) || id < 0 || id > INT32_MAX)
        id = -1;
    return schemas_with_id(call->state, (int32_t)id);
}

/* The error does not name the subjects, which the user may not know. */
static const struct schema_version *visible_version_with_id(struct schema_call *call)
{
    const struct version_list *list = versions_with_path_id(call);

    if (!schema_require_default_context(call, list))
        return NULL;
    if (list->count == 0) {
        schema_fail(call, SR_NO_SCHEMA, "Schema %.*s not found", STR_FORMAT(call->values[0]));
        return NULL;
    }
    for (size_t i = 0; i < list->count; i++) {
        if (schema_may(call, ACL_DESCRIBE, list->at[i]->subject))
            return list->at[i];
    }
    if (call->must_be_quick)
        return NULL;
    for (size_t i = 0; i < list->count; i++) {
        if (schema_is_needed(call, list->at[i]))
            return list->at[i];
    }
    api_audit_refusal(call->http, ACL_READ, ACL_TOPIC, STR_LITERAL(SCHEMAS_TOPIC));
    schema_fail(call, SR_DENIED,
                "%.*s needs the permission Describe for the topic of a subject that has schema %.*s.",
                STR_FORMAT(call->http->principal->name), STR_FORMAT(call->values[0]));
    return NULL;
}

bool schema_get_by_id(struct schema_call *call)
{
    const struct schema_version *version = visible_version_with_id(call);

    if (version == NULL)
        return false;
    json_open(call->response, NULL, '{');
    if (!schema_put_fields(call, version))
        return false;
    if (schema_flag(call, "fetchMaxId"))
        json_put_number(call->response, "maxId", call->state->last_id);
    json_close(call->response, '}');
    return true;
}

bool schema_get_id_text(struct schema_call *call)
{
    return put_bare_schema(call, visible_version_with_id(call));
}

static bool is_listed_use(const struct schema_call *call, const struct listing *listing,
                          const struct schema_version *version)
{
    return listing_shows(listing, version->is_deleted) && schema_may(call, ACL_DESCRIBE, version->subject);
}

bool schema_get_id_subjects(struct schema_call *call)
{
    struct listing listing = begin_schema_listing(call);
    const struct version_list *list = versions_with_path_id(call);
    struct str last = str_null();

    if (visible_version_with_id(call) == NULL)
        return false;
    for (size_t i = 0; i < list->count; i++) {
        if (!is_listed_use(call, &listing, list->at[i]) || str_equal(list->at[i]->subject, last))
            continue;
        last = list->at[i]->subject;
        if (listing_takes(&listing))
            json_put_text(call->response, NULL, last);
    }
    return end_schema_listing(call);
}

bool schema_get_id_versions(struct schema_call *call)
{
    struct listing listing = begin_schema_listing(call);
    const struct version_list *list = versions_with_path_id(call);

    if (visible_version_with_id(call) == NULL)
        return false;
    for (size_t i = 0; i < list->count; i++) {
        if (!is_listed_use(call, &listing, list->at[i]) || !listing_takes(&listing))
            continue;
        json_open(call->response, NULL, '{');
        json_put_text(call->response, "subject", list->at[i]->subject);
        json_put_number(call->response, "version", list->at[i]->number);
        json_close(call->response, '}');
    }
    return end_schema_listing(call);
}
