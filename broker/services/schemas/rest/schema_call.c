#include "broker/services/schemas/rest/schema_call.h"

#include "broker/services/http/api_read.h"
#include "common/json/json_writer.h"

#include <stdarg.h>
#include <stdio.h>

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
    vsnprintf(call->note.details, sizeof call->note.details, format, arguments);
    va_end(arguments);
    call->note.event = event;
    call->note.subject = call->subject;
}

bool schema_flag(const struct schema_call *call, const char *name)
{
    return str_is_word(http_query_find(call->query, name), "true");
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
    if (str_is_word(text, "latest") || str_equal_text(text, "-1"))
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
