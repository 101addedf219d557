#include "broker/services/schemas/rest/schema_call.h"

#include "broker/services/http/api_read.h"
#include "broker/services/schemas/rest/schema_access.h"
#include "broker/services/schemas/schema_resolve.h"
#include "common/json/json_writer.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

bool schema_fail(struct schema_call *call, enum schema_error error, const char *format, ...)
{
    char message[SCHEMA_MESSAGE_BYTES];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    call->error = error;
    buf_reset(call->response);
    json_open(call->response, NULL, '{');
    json_put_number(call->response, "error_code", error);
    json_put_text(call->response, "message", str_of(message));
    json_close(call->response, '}');
    return false;
}

bool schema_fail_for_memory(struct schema_call *call)
{
    return schema_fail(call, SR_STORE_FAILED, "The request needs too much memory.");
}

int schema_http_status(enum schema_error error)
{
    if (error == SR_OK)
        return 200;
    return error < 1000 ? (int)error : (int)error / 100;
}

void schema_note_change(struct schema_call *call, const char *event, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(call->details, sizeof call->details, format, arguments);
    va_end(arguments);
    call->event = event;
}

bool schema_flag(const struct schema_call *call, const char *name)
{
    struct str text = http_query_find(call->query, name);

    return text.length == 4 && strncasecmp(text.at, "true", 4) == 0;
}

struct str schema_plain_subject(struct str subject)
{
    str_take_prefix(&subject, ":.:");
    return subject;
}

/* ---- the path ---- */

const struct version_list *schema_path_subject(struct schema_call *call, bool with_deleted)
{
    const struct version_list *list = schemas_of_subject(call->state, call->subject);

    if (version_list_latest(list, with_deleted) != NULL)
        return list;
    schema_fail(call, SR_NO_SUBJECT, "Subject '%.*s' not found.", STR_FORMAT(call->subject));
    return NULL;
}

bool schema_path_number(struct schema_call *call, int32_t *ret)
{
    struct str text = call->values[1];
    int64_t number;

    *ret = -1;
    if ((text.length == 6 && strncasecmp(text.at, "latest", 6) == 0) || str_equal_text(text, "-1"))
        return true;
    if (!str_parse_i64(text, &number) || number < 1 || number > INT32_MAX)
        return schema_fail(call, SR_BAD_VERSION,
                           "'%.*s' is not a valid version. Give a number from 1 to 2147483647, or latest.",
                           STR_FORMAT(text));
    *ret = (int32_t)number;
    return true;
}

const struct schema_version *schema_path_version(struct schema_call *call, bool with_deleted)
{
    int32_t number;
    const struct version_list *list =
        schema_path_number(call, &number) ? schema_path_subject(call, with_deleted) : NULL;
    const struct schema_version *version;

    if (list == NULL)
        return NULL;
    if (number < 0) {
        version = version_list_latest(list, false);
        return version != NULL ? version : version_list_latest(list, true);
    }
    version = schema_state_find(call->state, call->subject, number);
    if (version != NULL && (with_deleted || !version->is_deleted))
        return version;
    schema_fail(call, SR_NO_VERSION, "Version %d not found.", number);
    return NULL;
}

/* ---- responses ---- */

static enum schema_form requested_schema_form(const struct schema_call *call, enum schema_kind kind)
{
    struct str format = http_query_find(call->query, "format");

    if (kind == SCHEMA_PROTOBUF && str_equal_text(format, "serialized"))
        return SCHEMA_SERIALIZED;
    return kind == SCHEMA_AVRO && str_equal_text(format, "resolved") ? SCHEMA_RESOLVED : SCHEMA_CANONICAL;
}

static bool require_readable_reference(void *call, const struct schema_reference *reference)
{
    return schema_require_readable(call, reference->subject, reference->version);
}

/* The resolved form shows the referenced versions. */
static bool require_readable_references(struct schema_call *call, const struct schema_version *version)
{
    if (schema_check_references(call->state, version, require_readable_reference, call))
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

bool schema_put_fields(struct schema_call *call, const struct schema_version *version)
{
    struct str text = schema_formatted_text(call, version);

    if (str_is_null(text))
        return false;
    if (call->http->takes_new_fields) {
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
    if (call->http->takes_new_fields)
        json_put_bool(call->response, "deleted", version->is_deleted);
    json_close(call->response, '}');
    return true;
}
