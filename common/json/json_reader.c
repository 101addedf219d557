#include "common/json/json_reader.h"

#include "common/base64.h"
#include "common/json/json_value.h"

#include <stdio.h>

const char json_unknown_field[] = "it has an unknown field";

bool json_fail(struct json_item item, const char *problem)
{
    if (item.reader->problem == NULL) {
        item.reader->problem = problem;
        item.reader->name = item.name;
    }
    return false;
}

static bool is_json_readable(struct json_item item)
{
    return !str_is_null(item.json) && item.reader->problem == NULL;
}

struct json_item json_reader_open(struct json_reader *reader, char *text, size_t length)
{
    struct json_item document = {.reader = reader, .json = json_checked(str_of_bytes(text, length))};
    struct json_mistake mistake;

    if (json_kind(document.json) == '{')
        return document;
    if (!str_is_null(document.json) || length == 0 || memchr(text, '{', length) == NULL) {
        json_fail(document, "expected an object");
        return document;
    }
    mistake = json_find_mistake(str_of_bytes(text, length));
    snprintf(reader->syntax_problem, sizeof reader->syntax_problem, "at byte %zu: %s", mistake.offset + 1,
             mistake.detail);
    document.name = mistake.member;
    json_fail(document, reader->syntax_problem);
    return document;
}

/* ---- strings, numbers and booleans ---- */

static bool read_text_in_place(struct json_item item, bool is_lossy, struct str *ret)
{
    char *start, *to;

    if (!is_json_readable(item))
        return false;
    if (json_is_null(item)) {
        *ret = str_null();
        return true;
    }
    if (json_kind(item.json) != '"')
        return json_fail(item, "expected a string");
    start = (char *)(uintptr_t)item.json.at + 1;
    to = memchr(start, '\\', item.json.length - 2);
    if (to != NULL && json_unescape(to, item.json.at + item.json.length, is_lossy, &to) == NULL)
        return json_fail(item, "unpaired surrogate in a \\u escape");
    *ret = str_of_bytes(start, to == NULL ? item.json.length - 2 : (size_t)(to - start));
    return true;
}

bool json_text(struct json_item item, struct str *ret)
{
    return read_text_in_place(item, false, ret);
}

bool json_lossy_text(struct json_item item, struct str *ret)
{
    return read_text_in_place(item, true, ret);
}

bool json_text_or_json(struct json_item item, struct str *ret)
{
    if (!is_json_readable(item) || json_is_null(item) || json_kind(item.json) == '"')
        return json_text(item, ret);
    *ret = item.json;
    return true;
}

bool json_bytes(struct json_item item, struct str *ret)
{
    struct str text;

    if (!json_text(item, &text))
        return false;
    if (text.at != NULL && !base64_decode((char *)(uintptr_t)text.at, text.length, &text.length))
        return json_fail(item, "expected base64");
    *ret = text;
    return true;
}

bool json_number(struct json_item item, int64_t *ret)
{
    return is_json_readable(item) &&
           (json_value_integer(item.json, ret) || json_fail(item, "expected a whole number"));
}

bool json_number_in(struct json_item item, int64_t min, int64_t max, const char *problem, int64_t *ret)
{
    int64_t number;

    if (!json_number(item, &number))
        return false;
    if (number < min || number > max)
        return json_fail(item, problem);
    *ret = number;
    return true;
}

bool json_double(struct json_item item, double *ret)
{
    return is_json_readable(item) &&
           (str_parse_double(item.json, ret) || json_fail(item, "expected a number"));
}

bool json_bool(struct json_item item, bool *ret)
{
    if (!is_json_readable(item))
        return false;
    if (json_kind(item.json) != 't' && json_kind(item.json) != 'f')
        return json_fail(item, "expected true or false");
    *ret = json_kind(item.json) == 't';
    return true;
}

/* ---- objects and arrays ---- */

bool json_next(struct json_item *container, char kind, struct json_item *ret)
{
    struct json_item name = *container;

    if (!is_json_readable(*container))
        return false;
    if (container->count == 0 && json_kind(container->json) != kind)
        return json_fail(*container, kind == '{' ? "expected an object" : "expected an array");
    *ret = (struct json_item){.reader = container->reader, .name = container->name};
    if (!json_next_item(&container->json, &name.json, &ret->json))
        return false;
    container->count++;
    return kind == '[' || json_text(name, &ret->name);
}

bool json_next_up_to(struct json_item *container, char kind, size_t max, const char *problem,
                     struct json_item *ret)
{
    return json_next(container, kind, ret) && (container->count <= max || json_fail(*container, problem));
}

static void store_json_field(struct json_item item, const struct json_field *field)
{
    if (field->text != NULL)
        json_text(item, field->text);
    else if (field->number != NULL)
        json_number(item, field->number);
    else if (field->flag != NULL)
        json_bool(item, field->flag);
    else
        *field->item = item;
}

bool json_read_fields(struct json_item object, const struct json_field *fields, size_t count)
{
    struct json_item item;
    uint32_t seen = 0;

    for (size_t i = 0; i < count; i++) {
        if (fields[i].item != NULL)
            *fields[i].item = (struct json_item){.reader = object.reader};
    }
    while (json_next(&object, '{', &item)) {
        size_t i = 0;

        while (i < count && !str_equal_text(item.name, fields[i].name))
            i++;
        if (i < count ? json_is_null(item) && !fields[i].takes_null
                      : json_is_null(item) || object.reader->allows_unknown_fields)
            continue;
        if (i == count || (seen >> i & 1) != 0)
            return json_fail(item, i == count ? json_unknown_field : "the field appears twice; give it once");
        seen |= 1u << i;
        store_json_field(item, &fields[i]);
    }
    for (size_t i = 0; i < count && is_json_readable(object); i++) {
        if (fields[i].if_missing != NULL && (seen >> i & 1) == 0)
            json_fail(object, fields[i].if_missing);
    }
    return is_json_readable(object);
}
