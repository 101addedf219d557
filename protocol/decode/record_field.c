#include "protocol/decode/record_field.h"

#include "common/json/emit.h"
#include "common/json/json_scan.h"
#include "protocol/decode/header_value.h"

#include <inttypes.h>
#include <stdio.h>

#define FIELD_ENDS " \t\r\n=!<>(),&|"

static const char *const source_names[] = {
    [FIELD_OF_KEY] = "key",       [FIELD_OF_VALUE] = "value",         [FIELD_OF_HEADER] = "header",
    [FIELD_OF_OFFSET] = "offset", [FIELD_OF_PARTITION] = "partition", [FIELD_OF_TIMESTAMP] = "timestamp"};

const struct decoded *record_part_decoded(struct record_parts *parts, enum record_part part)
{
    if (!parts->is_decoded[part])
        decoder_run(parts->decoder, parts->record, part, parts->focus == NULL ? NULL : &parts->focus[part],
                    &parts->decoded[part]);
    parts->is_decoded[part] = true;
    return &parts->decoded[part];
}

/* ---- parsing ---- */

/* A name in brackets and quotes may contain any character. */
static size_t length_of_field(struct str text)
{
    size_t length = 0;
    char quote = 0;

    for (; length < text.length; length++) {
        char c = text.at[length];

        if (quote != 0)
            quote = c == quote ? '\0' : quote;
        else if ((c == '"' || c == '\'') && length > 0 && text.at[length - 1] == '[')
            quote = c;
        else if (strchr(FIELD_ENDS "\"'", c) != NULL)
            break;
    }
    return length;
}

const char *record_field_take(struct str *text, struct record_field *ret)
{
    struct str first = str_of_bytes(text->at, 0), steps;
    const char *problem;

    *ret = (struct record_field){.text = str_of_bytes(text->at, length_of_field(*text)),
                                 .source = FIELD_OF_VALUE};
    if (ret->text.length == 0)
        return "expected a field, such as value.customer.id";
    while (first.length < ret->text.length && first.at[first.length] != '.' && first.at[first.length] != '[')
        first.length++;
    steps = str_of_bytes(first.at + first.length, ret->text.length - first.length);
    for (size_t i = 0; i < sizeof source_names / sizeof source_names[0]; i++) {
        if (str_equal_text(first, source_names[i])) {
            ret->source = (enum field_source)i;
            first.length = 0;
        }
    }
    if (first.length > 0 && !str_equal_text(first, "$")) /* any other name is a field of the value */
        ret->path.steps[ret->path.count++] = (struct json_path_step){.name = first, .index = -1};
    if (ret->source == FIELD_OF_HEADER && steps.length > 1 &&
        steps.at[0] == '.') { /* names often have dots */
        ret->path.steps[ret->path.count++].name = str_of_bytes(steps.at + 1, steps.length - 1);
        steps.length = 0;
    }
    problem = json_path_add_steps(steps, &ret->path);
    if (problem == NULL && ret->source == FIELD_OF_HEADER &&
        (ret->path.count != 1 || str_is_null(ret->path.steps[0].name)))
        problem = "expected header.NAME; a field of the value with this name is value.header";
    if (problem == NULL && ret->source > FIELD_OF_HEADER && ret->path.count > 0)
        problem = "this is a number of the record; put value. before a field of the value with this name";
    if (problem == NULL)
        *text = str_of_bytes(text->at + ret->text.length, text->length - ret->text.length);
    return problem;
}

struct str record_field_outermost(const struct json_path *path)
{
    return path->count == 0 || path->steps[0].at_any_depth ? str_null() : path->steps[0].name;
}

/* ---- selecting ---- */

struct field_selection {
    record_field_fn fn;
    void *arg;
};

static bool pass_json_value(void *arg, struct str value)
{
    const struct field_selection *selection = arg;

    return selection->fn(selection->arg, value, true);
}

static bool pass_field_bytes(struct str bytes, record_field_fn fn, void *arg)
{
    return str_is_null(bytes) ? fn(arg, STR_LITERAL("null"), true) : fn(arg, bytes, false);
}

static bool pass_header_value(const struct record_header *header, record_field_fn fn, void *arg)
{
    char number[HEADER_NUMBER_BYTES];
    struct decoded decoded = decode_header(header, number);

    if (str_is_null(decoded.json) || decoded.is_guess)
        return pass_field_bytes(header->value, fn, arg);
    return fn(arg, decoded.json, true);
}

static enum pst_status select_in_part(const struct record_field *field, struct record_parts *parts,
                                      record_field_fn fn, void *arg)
{
    const struct decoded *decoded = record_part_decoded(parts, (enum record_part)field->source);
    struct str bytes = bytes_of_part(parts->record, (enum record_part)field->source);

    if (decoded->problem != NULL)
        return PST_INVALID;
    if (!str_is_null(decoded->json))
        bytes = decoded->json;
    else if (field->path.count == 0)
        return pass_field_bytes(bytes, fn, arg) ? PST_OK : PST_NOT_FOUND;
    else if (bytes.length == 0)
        return PST_NOT_FOUND;
    return json_select(json_without_mark(bytes), &field->path, pass_json_value,
                       &(struct field_selection){fn, arg});
}

enum pst_status record_field_select(const struct record_field *field, struct record_parts *parts,
                                    record_field_fn fn, void *arg)
{
    const struct record *record = parts->record;
    struct record_header header;
    char number[24];

    if (field->source < FIELD_OF_HEADER)
        return select_in_part(field, parts, fn, arg);
    if (field->source == FIELD_OF_HEADER) {
        for (struct str rest = record->raw_headers; record_header_next(&rest, &header);) {
            if (str_equal(header.key, field->path.steps[0].name) && pass_header_value(&header, fn, arg))
                return PST_OK;
        }
        return PST_NOT_FOUND;
    }
    snprintf(number, sizeof number, "%" PRId64,
             field->source == FIELD_OF_PARTITION ? parts->partition
             : field->source == FIELD_OF_OFFSET  ? record->offset
                                                 : record->timestamp_ms);
    return fn(arg, str_of(number), true) ? PST_OK : PST_NOT_FOUND;
}

struct field_writer {
    struct buf *to;
    size_t count;
    bool is_list;
};

static bool write_field_value(void *arg, struct str value, bool is_json)
{
    struct field_writer *writer = arg;

    if (writer->is_list)
        buf_put_u8(writer->to, writer->count == 0 ? '[' : ',');
    if (is_json)
        json_append_one_line(writer->to, value);
    else
        (decode_is_text(value) ? emit_text : emit_base64)(writer->to, value);
    writer->count++;
    return !writer->is_list || writer->to->status != PST_OK;
}

struct str record_field_json(const struct record_field *field, struct record_parts *parts,
                             struct buf *scratch)
{
    struct field_writer writer = {.to = scratch};

    for (unsigned i = 0; i < field->path.count; i++) {
        const struct json_path_step *step = &field->path.steps[i];

        writer.is_list = writer.is_list || step->at_any_depth || (str_is_null(step->name) && step->index < 0);
    }
    buf_reset(scratch);
    record_field_select(field, parts, write_field_value, &writer);
    if (writer.is_list)
        buf_put_u8(scratch, ']');
    return writer.count == 0 ? str_null() : buf_view(scratch);
}
