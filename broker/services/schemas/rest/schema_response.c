#include "broker/services/schemas/rest/schema_response.h"

#include "broker/services/schemas/rest/schema_access.h"
#include "broker/services/schemas/schema_resolve.h"
#include "common/json/json_writer.h"

static enum schema_form requested_schema_form(const struct schema_call *call, enum schema_kind kind)
{
    struct str format = http_query_find(call->query, "format");

    if (kind == SCHEMA_PROTOBUF && str_equal_text(format, "serialized"))
        return SCHEMA_SERIALIZED;
    return kind == SCHEMA_AVRO && str_equal_text(format, "resolved") ? SCHEMA_RESOLVED : SCHEMA_CANONICAL;
}

/* The resolved form shows the referenced versions. */
static bool require_readable_references(struct schema_call *call, const struct schema_version *version)
{
    if (schema_require_references(call, version))
        return true;
    return call->error == SR_OK &&
           schema_fail(call, SR_BAD_SCHEMA, "The references of schema %d cannot be resolved.", version->id);
}

struct str schema_formatted_text(struct schema_call *call, const struct schema_version *version)
{
    enum schema_form form = requested_schema_form(call, version->kind);
    struct str text = str_null();
    struct parsed_schema parsed;
    struct arena *arena;
    struct buf reason;

    if (form == SCHEMA_CANONICAL)
        return version->text;
    if (form == SCHEMA_RESOLVED && !require_readable_references(call, version))
        return str_null();
    arena = arena_new(SCHEMA_BYTES_MAX);
    buf_init(&reason, SCHEMA_MESSAGE_BYTES);
    if (arena != NULL && schema_resolve(call->state, version, SCHEMA_AS_STORED, arena, &parsed, &reason))
        text = schema_text_in_form(&parsed, form, call->arena);
    if (reason.length > 0)
        schema_fail(call, SR_BAD_SCHEMA, "Schema %d cannot be parsed: %.*s", version->id,
                    STR_FORMAT(buf_view(&reason)));
    else if (str_is_null(text))
        schema_fail_for_memory(call);
    buf_free(&reason);
    arena_free(arena);
    return text;
}

/* Confluent's Java clients before 6.2 fail on unknown fields, and no version names itself. Those that use
 * GUIDs send `normalize` with every POST. After a GET, they compute a missing GUID from the response. */
bool schema_sends_new_fields(const struct schema_call *call, const struct schema_version *version)
{
    if (!call->http->takes_new_fields || !call->http->may_be_old_java)
        return call->http->takes_new_fields;
    if (call->method == HTTP_POST)
        return http_query_find(call->query, "normalize").length > 0;
    return requested_schema_form(call, version->kind) != SCHEMA_CANONICAL ||
           !uuid_equal(&version->guid, &version->text_guid) ||
           !schema_json_is_empty(version->contract[CONTRACT_METADATA]) ||
           !schema_json_is_empty(version->contract[CONTRACT_RULES]);
}

bool schema_put_fields(struct schema_call *call, const struct schema_version *version)
{
    struct str text = schema_formatted_text(call, version);

    if (str_is_null(text))
        return false;
    if (schema_sends_new_fields(call, version)) {
        schema_guid_put(&version->guid, call->response);
        if (version->kind == SCHEMA_AVRO)
            json_put_text(call->response, "schemaType", str_of(schema_kind_name(SCHEMA_AVRO)));
    }
    schema_version_put_content(version, text, call->response);
    return true;
}

bool schema_put_version(struct schema_call *call, const struct schema_version *version)
{
    json_open(call->response, NULL, '{');
    schema_version_put_place(version, call->response);
    if (!schema_put_fields(call, version))
        return false;
    if (schema_sends_new_fields(call, version))
        json_put_bool(call->response, "deleted", version->is_deleted);
    json_close(call->response, '}');
    return true;
}
