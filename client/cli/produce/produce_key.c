#include "client/cli/produce/produce_key.h"

#include "common/json/json_scan.h"
#include "protocol/decode/record_field.h"

#define KEY_PROBLEM_BYTES_MAX 4096u

int key_field_open(struct key_field *field, const struct cli *cli, bool gives_json)
{
    struct str rest = str_of(field->text);
    struct record_field parsed;
    const char *problem;

    if (field->text == NULL)
        return CLI_OK;
    problem = record_field_take(&rest, &parsed);
    if (problem == NULL && rest.length > 0)
        problem = "expected one field; write a name with spaces or signs as value['order id']";
    if (problem == NULL && (parsed.source != FIELD_OF_VALUE || parsed.path.count == 0))
        return cli_usage(cli,
                         "--key-field %s: as in --where, that is a part of the record; for a field with "
                         "this name, write value.%s",
                         field->text, field->text);
    for (unsigned i = 0; problem == NULL && i < parsed.path.count; i++) {
        const struct json_path_step *step = &parsed.path.steps[i];

        if (step->at_any_depth || (str_is_null(step->name) && step->index < 0))
            problem = "a path with * or .. can give several keys; name one field";
    }
    if (problem != NULL)
        return cli_usage(cli, "--key-field %s: %s", field->text, problem);
    field->path = parsed.path;
    field->gives_json = gives_json;
    buf_init(&field->problem, KEY_PROBLEM_BYTES_MAX);
    buf_init(&field->key, SIZE_MAX / 2);
    return CLI_OK;
}

void key_field_close(struct key_field *field)
{
    buf_free(&field->problem);
    buf_free(&field->key);
}

struct key_selection {
    struct str value;
    unsigned count;
};

static bool note_key_value(void *arg, struct str value)
{
    struct key_selection *found = arg;

    found->value = value;
    found->count++;
    return false;
}

/* json_unquote would replace half of a surrogate pair, so that different keys became one. */
static bool unquote_key(struct key_field *field, struct str quoted, struct str *ret)
{
    char *to;

    buf_reset(&field->key);
    to = (char *)buf_reserve(&field->key, quoted.length);
    if (to == NULL || json_unescape(quoted.at + 1, quoted.at + quoted.length, false, &to) == NULL)
        return false;
    *ret = str_of_bytes(field->key.at, (size_t)(to - (char *)field->key.at));
    return utf8_is_valid(*ret);
}

/* Returns what is wrong with the field, or NULL. */
static const char *take_selected_key(struct key_field *field, struct key_selection found, struct str *ret)
{
    char kind = json_kind(found.value);

    *ret = found.value;
    if (found.count != 1)
        return found.count == 0 ? "is missing" : "occurs more than once";
    if (kind == 'n')
        return "is null";
    if (field->gives_json)
        return NULL;
    if (kind == '{' || kind == '[')
        return kind == '{' ? "is an object; name one of its fields" : "is an array; name one of its items";
    return kind != '"' || unquote_key(field, found.value, ret) ? NULL : "is not valid Unicode";
}

bool key_field_read(struct key_field *field, struct str value, struct str *ret)
{
    struct key_selection found = {0};
    const char *problem;

    buf_reset(&field->problem);
    value = json_without_mark(value);
    if (json_select(value, &field->path, note_key_value, &found) == PST_INVALID) {
        struct json_mistake mistake = json_find_mistake(value);

        buf_printf(&field->problem, "--key-field needs JSON, one document for each record: %s at byte %zu",
                   mistake.detail, mistake.offset + 1);
    } else if ((problem = take_selected_key(field, found, ret)) != NULL) {
        buf_printf(&field->problem, "the key field %s %s", field->text, problem);
    } else {
        return true;
    }
    if (found.count == 0 && json_kind(value) == '[')
        buf_append_text(&field->problem,
                        "; to send each item of an array, pass it through mlr --ijson --ojsonl cat");
    return false;
}
