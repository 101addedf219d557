#include "client/cli/records/json_record.h"

#include "common/array.h"
#include "common/json/json_reader.h"
#include "common/os/when.h"
#include "common/utf8.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

struct record_parser {
    struct json_record *it;
    bool has_value;
    bool has_header_bytes;
    bool has_offset;
};

static bool store_header(struct json_record *it, struct str name, struct str value)
{
    if (!ARRAY_RESERVE(it->headers, it->header_capacity, it->record.header_count + 1))
        return false;
    it->headers[it->record.header_count++] =
        (struct pst_header){name.at, name.length, value.at, value.length};
    it->record.headers = it->headers;
    return true;
}

/* Reads {"key": name, "value": value}, as rpk prints a header, or {"Key": base64, "Value": base64}, as kaf
 * does.  A plain name such as "type" is valid base64 too, but does not decode to text. */
static bool read_header_object(struct json_item header, struct str *ret_name, struct str *ret_value)
{
    bool has_text = false, has_base64 = false;
    struct json_item field;

    while (json_next(&header, '{', &field)) {
        if (str_equal_text(field.name, "key"))
            has_text |= json_text(field, ret_name);
        else if (str_equal_text(field.name, "value"))
            has_text |= json_text_or_json(field, ret_value);
        else if (str_equal_text(field.name, "Key"))
            has_base64 |= json_bytes(field, ret_name);
        else if (str_equal_text(field.name, "Value"))
            has_base64 |= json_bytes(field, ret_value);
        else
            json_fail(header, "a header has the fields key and value");
    }
    if (has_base64 && (has_text || !utf8_is_valid(*ret_name)))
        json_fail(header, "a header has the fields key and value, or both Key and Value in base64");
    return header.reader->problem == NULL;
}

/* `item` comes from the list, which also has the value if `item` is only a name. */
static bool read_listed_header(struct json_item *list, struct json_item item, bool in_base64,
                               struct str *ret_name, struct str *ret_value)
{
    if (in_base64)
        return json_bytes(item, ret_name) && json_next(list, '[', &item) && json_bytes(item, ret_value);
    if (json_kind(item.json) == '{')
        return read_header_object(item, ret_name, ret_value);
    return json_text(item, ret_name) && json_next(list, '[', &item) && json_text_or_json(item, ret_value);
}

/* Reads [name, value, ...] as strings or base64, a list of objects, {name: value, ...}, or null. */
static void read_headers(struct record_parser *parser, struct json_item list, bool in_base64)
{
    bool is_object = !in_base64 && json_kind(list.json) == '{';
    bool counts = in_base64 || !parser->has_header_bytes;
    struct json_item item;

    if (json_is_null(list))
        return;
    if (counts)
        parser->it->record.header_count = 0;
    parser->has_header_bytes |= in_base64;
    while (json_next(&list, is_object ? '{' : '[', &item)) {
        struct str name = is_object ? item.name : str_null(), value = str_null();
        bool is_read = is_object ? json_text_or_json(item, &value)
                                 : read_listed_header(&list, item, in_base64, &name, &value);

        if (!is_read || str_is_null(name))
            json_fail(list, "expected alternating names and values");
        else if (counts && !store_header(parser->it, name, value))
            json_fail(list, "out of memory");
    }
}

/* A base64 field overrides the plain field, whichever comes first. */
static void read_record_part(struct record_parser *parser, struct json_item field, bool is_value)
{
    struct pst_record *record = &parser->it->record;
    struct json_part *given = &parser->it->parts[is_value];
    struct str part = str_null();

    parser->has_value |= is_value;
    if (str_ends_with(field.name, "_base64")) {
        given->has_bytes = json_bytes(field, &part);
    } else {
        given->is_string = json_kind(field.json) == '"';
        json_text_or_json(field, &part);
        given->text = part;
        if (given->has_bytes)
            return;
    }
    *(is_value ? &record->value : &record->key) = part.at;
    *(is_value ? &record->value_bytes : &record->key_bytes) = part.length;
}

static void read_topic(struct json_item field, const char **ret)
{
    struct str topic = str_null();

    if (json_text(field, &topic) && topic.at != NULL)
        ((char *)(uintptr_t)topic.at)[topic.length] = '\0';
    *ret = topic.at;
}

/* Other tools print a date, or the number in quotes. */
static bool read_quoted_time(struct json_item field, int64_t *ret_ms)
{
    struct str text;

    if (!json_text(field, &text))
        return false;
    ((char *)(uintptr_t)text.at)[text.length] = '\0';
    return str_parse_i64(text, ret_ms) ||
           (isdigit((unsigned char)text.at[0]) && strlen(text.at) == text.length &&
            when_parse(text.at, ret_ms)) ||
           json_fail(field, "expected milliseconds since 1970, or a time such as 2024-05-01T13:00:00Z");
}

/* A "ts" of 0 was written on purpose, so a copied record keeps it. */
static void read_timestamp(struct json_item field, int64_t *ret_ms)
{
    bool is_read =
        json_kind(field.json) == '"' ? read_quoted_time(field, ret_ms) : json_number(field, ret_ms);

    if (is_read && *ret_ms == 0)
        *ret_ms = PST_TIMESTAMP_EPOCH;
}

static void read_partition(struct json_item field, int32_t *ret)
{
    int64_t partition;

    if (json_number(field, &partition))
        *ret = partition < 0 || partition > INT32_MAX ? PST_PARTITION_ANY : (int32_t)partition;
}

/* Ignoring a misspelt "payload" would send a tombstone. */
static void refuse_record_field(struct json_item field)
{
    json_fail(field, "unknown field; the fields are topic, partition, ts, headers, key and payload");
}

/* Reads a field that says how a key or value was decoded. `name` lacks the prefix, such as key_. */
static void read_part_origin(struct json_item field, struct str name, struct json_part *part)
{
    int64_t id = 0;

    if (str_equal_text(name, "branches")) {
        json_text_or_json(field, &part->branches);
    } else if (str_equal_text(name, "type")) {
        json_text(field, &part->type);
    } else if (str_equal_text(name, "schema_id")) {
        part->has_schema = json_number_in(field, 1, INT32_MAX, "expected the ID of a schema", &id);
        part->schema_id = (int32_t)id;
    } else if (str_equal_text(name, "schema_guid")) {
        part->has_schema = true;
    } else if (str_equal_text(name, "problem") || str_equal_text(name, "error")) {
        part->is_undecoded |= !json_is_null(field);
    } else if (!str_equal_text(name, "guess")) {
        refuse_record_field(field);
    }
}

/* The broker assigns the first three. "fields" has the columns of an export, which repeat the record. */
static bool is_ignored_record_field(struct str name)
{
    return str_equal_text(name, "offset") || str_equal_text(name, "tstype") ||
           str_equal_text(name, "broker") || str_equal_text(name, "fields");
}

static void read_record_field(struct record_parser *parser, struct json_item field)
{
    struct pst_record *record = &parser->it->record;
    struct str name = field.name;

    if (str_equal_text(name, "payload") || str_equal_text(name, "value") ||
        str_equal_text(name, "payload_base64") || str_equal_text(name, "value_base64"))
        read_record_part(parser, field, true);
    else if (str_equal_text(name, "key") || str_equal_text(name, "key_base64"))
        read_record_part(parser, field, false);
    else if (str_equal_text(name, "headers") || str_equal_text(name, "headers_base64"))
        read_headers(parser, field, name.length > strlen("headers"));
    else if (str_equal_text(name, "topic"))
        read_topic(field, &record->topic);
    else if (str_equal_text(name, "partition"))
        read_partition(field, &record->partition);
    else if (str_equal_text(name, "ts") || str_equal_text(name, "timestamp"))
        read_timestamp(field, &record->timestamp_ms);
    else if (is_ignored_record_field(name))
        parser->has_offset |= str_equal_text(name, "offset");
    else if (str_take_prefix(&name, "key_"))
        read_part_origin(field, name, &parser->it->parts[0]);
    else if (str_take_prefix(&name, "value_") || str_take_prefix(&name, "payload_"))
        read_part_origin(field, name, &parser->it->parts[1]);
    else if (str_equal_text(name, "incomplete"))
        json_fail(field, "the export lacks records; this line says why");
    else if (str_equal_text(name, "transaction"))
        json_fail(field, "the record was not committed; remove this field to send it anyway");
    else
        refuse_record_field(field);
}

bool json_record_read(struct json_record *it, char *line, size_t length)
{
    struct record_parser parser = {.it = it};
    struct json_reader reader = {0};
    struct json_item object = json_reader_open(&reader, line, length), field;

    it->record = (struct pst_record)PST_RECORD_INIT;
    memset(it->parts, 0, sizeof it->parts);
    while (json_next(&object, '{', &field))
        read_record_field(&parser, field);
    it->lacks_value = !parser.has_value;
    if (it->parts[0].is_undecoded && it->record.key == NULL)
        json_fail(object, "the key could not be decoded, and the line lacks its bytes; export the record "
                          "without decoding it");
    if (it->parts[1].is_undecoded && it->record.value == NULL)
        json_fail(object, "the value could not be decoded, and the line lacks its bytes; export the record "
                          "without decoding it");
    if (it->lacks_value && !parser.has_offset)
        json_fail(object, "no payload; \"payload\":null sends a tombstone");
    if (reader.problem == NULL)
        return true;
    if (str_is_null(reader.name))
        snprintf(it->problem, sizeof it->problem, "%s", reader.problem);
    else
        snprintf(it->problem, sizeof it->problem, "\"%.*s\": %s",
                 (int)(reader.name.length < 40 ? reader.name.length : 40), reader.name.at, reader.problem);
    return false;
}

bool json_record_is_blank(const char *line, size_t length)
{
    for (size_t i = 0; i < length; i++)
        if (line[i] != ' ' && line[i] != '\t' && line[i] != '\r' && line[i] != '\n')
            return false;
    return true;
}

void json_record_free(struct json_record *it)
{
    free(it->headers);
}
