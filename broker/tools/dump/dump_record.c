/* One record: key, value and headers as text, or decoded when its topic is one of the broker's own.
 * The functions write to `json`, or print text if that is NULL. */
#include "broker/tools/dump/dump.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"

#include "common/arena.h"
#include "common/repeated.h"
#include "common/utf8.h"
#include "protocol/decode/internal_records.h"
#include "protocol/schemas.h"

#include <string.h>

#define DECODED_BYTES_MAX ((size_t)64 << 20)

/* ---- ordinary records ---- */

static void print_record_text(struct str text)
{
    cli_print_escaped(stdout, text.at == NULL ? STR_LITERAL("null") : text, "\\");
}

static void print_part(struct buf *json, const char *name, struct str text)
{
    if (json != NULL) {
        json_put_lossless(json, name, text);
        return;
    }
    printf("  %s ", name);
    print_record_text(text);
}

/* The headers of a record, and which of them have the same name. */
struct headers {
    struct str *names, *values;
    struct repeated *repeated;
    uint32_t *next; /* index of the next header with the same name; 0: none */
    uint32_t count;
};

static bool collect_headers(struct arena *arena, struct str rest, struct headers *ret)
{
    struct record_header header;
    struct str again = rest;
    uint32_t *last, at = 0;

    *ret = (struct headers){0};
    while (record_header_next(&again, &header))
        ret->count++;
    ret->names = arena_array(arena, ret->count + 1, sizeof *ret->names);
    ret->values = arena_array(arena, ret->count + 1, sizeof *ret->values);
    ret->next = arena_array(arena, ret->count + 1, sizeof *ret->next);
    last = arena_array(arena, ret->count + 1, sizeof *last);
    if (ret->names == NULL || ret->values == NULL || ret->next == NULL || last == NULL)
        return false;
    for (; record_header_next(&rest, &header); at++) {
        ret->names[at] = header.key;
        ret->values[at] = header.value;
    }
    ret->repeated = repeated_find(arena, ret->names, ret->count);
    if (ret->repeated == NULL)
        return false;
    for (uint32_t i = 0; i < ret->count; i++) {
        uint32_t first = ret->repeated[i].first;

        ret->next[i] = 0;
        if (first != i)
            ret->next[last[first]] = i;
        last[first] = i;
    }
    return true;
}

/* Writes the headers as an object. A repeated name gets a list of its values. */
static void print_json_headers(struct buf *json, struct str raw)
{
    struct arena *arena = arena_new(DECODED_BYTES_MAX);
    struct headers headers = {0};
    bool is_text = true;

    if (arena == NULL || !collect_headers(arena, raw, &headers))
        headers.count = 0;
    json_open(json, "headers", '{');
    for (uint32_t i = 0; i < headers.count; i++) {
        bool several = headers.repeated[i].count > 1;

        is_text = is_text && utf8_is_valid(headers.names[i]) && utf8_is_valid(headers.values[i]);
        if (headers.repeated[i].first != i)
            continue;
        json_put_name(json, headers.names[i]);
        if (several)
            json_open(json, NULL, '[');
        json_put_text(json, NULL, headers.values[i]);
        for (uint32_t k = headers.next[i]; k > 0; k = headers.next[k])
            json_put_text(json, NULL, headers.values[k]);
        if (several)
            json_close(json, ']');
    }
    json_close(json, '}');
    if (!is_text) {
        json_open(json, "headers_base64", '[');
        for (uint32_t i = 0; i < headers.count; i++) {
            json_put_base64(json, NULL, headers.names[i]);
            json_put_base64(json, NULL, headers.values[i]);
        }
        json_close(json, ']');
    }
    arena_free(arena);
}

static void print_plain(struct buf *json, const struct record *record)
{
    struct str rest = record->raw_headers;
    struct record_header header;

    print_part(json, "key", record->key);
    print_part(json, "value", record->value);
    if (json == NULL) {
        while (record_header_next(&rest, &header)) {
            fputs("  header ", stdout);
            print_record_text(header.key);
            putchar('=');
            print_record_text(header.value);
        }
        return;
    }
    print_json_headers(json, record->raw_headers);
}

/* ---- internal records ---- */

static const struct message_schema *schema_named(const char *name)
{
    size_t count;
    const struct schema_row *rows = schemas_all(&count);

    for (size_t i = 0; i < count; i++) {
        if (strcmp(rows[i].name, name) == 0)
            return rows[i].schema;
    }
    return NULL;
}

static const struct message_schema *schema_of_metadata(int16_t type)
{
    size_t count;
    const struct schema_row *rows = schemas_all(&count);

    for (size_t i = 0; i < count; i++) {
        if (rows[i].key == type && strcmp(rows[i].kind, "record") == 0)
            return rows[i].schema;
    }
    return NULL;
}

/* Prints `,"name":{"type":…,"version":…,"data":…}` or `  type vN {…}`. Returns false if the message cannot
 * be decoded. */
static bool print_decoded(struct buf *json, const char *name, const struct message_schema *schema,
                          int16_t version, struct wire_reader *reader)
{
    struct arena *arena = arena_new(DECODED_BYTES_MAX);
    struct buf text;
    void *message = NULL;
    bool decoded;

    buf_init(&text, DECODED_BYTES_MAX);
    if (schema != NULL && arena != NULL)
        message = arena_alloc(arena, message_struct_size(schema));
    decoded = message != NULL && message_decode(schema, version, reader, arena, message) == PST_OK &&
              wire_left(reader) == 0;
    if (decoded)
        message_format_json(schema, version, message, &text);
    decoded = decoded && text.status == PST_OK;
    if (decoded && json != NULL) {
        json_open(json, name, '{');
        json_put_text(json, "type", str_of(message_name(schema)));
        json_put_number(json, "version", version);
        json_put_name(json, str_of("data"));
        buf_append_str(json, buf_view(&text));
        json_close(json, '}');
    } else if (decoded) {
        cli_printf(stdout, "  %s v%d %.*s", message_name(schema), version, (int)text.length,
                   (const char *)text.at);
    }
    buf_free(&text);
    arena_free(arena);
    return decoded;
}

/* The version is the value's first field, except in an EndTxnMarker, where it precedes the message. */
static bool print_control(struct buf *json, const struct record *record)
{
    static const char *const names[] = {"abort",           "commit",          "leader-change",
                                        "snapshot-header", "snapshot-footer", "kraft-version",
                                        "voters",          "producer-reset"};
    static const char *const schemas[] = {
        "EndTxnMarker",         "EndTxnMarker",       "LeaderChangeMessage", "SnapshotHeaderRecord",
        "SnapshotFooterRecord", "KRaftVersionRecord", "VotersRecord",        NULL};
    struct wire_reader key = wire_reader_of(record->key.at, record->key.length);
    struct wire_reader value = wire_reader_of(record->value.at, record->value.length);
    struct wire_reader peek = value;
    int16_t version = (int16_t)wire_read_u16(&peek);
    uint16_t type;

    wire_read_u16(&key);
    type = wire_read_u16(&key);
    if (key.status != PST_OK || peek.status != PST_OK || type >= sizeof names / sizeof names[0])
        return false;
    if (json != NULL)
        json_put_text(json, "control", str_of(names[type]));
    else
        printf("  control %s", names[type]);
    return schemas[type] == NULL ||
           print_decoded(json, "decoded", schema_named(schemas[type]), version, type <= 1 ? &peek : &value);
}

/* The value consists of the frame version, the type, the version and the message. */
static bool print_metadata(struct buf *json, const struct record *record)
{
    struct wire_reader value = wire_reader_of(record->value.at, record->value.length);
    uint32_t frame = wire_read_uvarint(&value);
    uint32_t type = wire_read_uvarint(&value);
    uint32_t version = wire_read_uvarint(&value);

    return value.status == PST_OK && frame == 1 && type <= INT16_MAX && version <= INT16_MAX &&
           print_decoded(json, "decoded", schema_of_metadata((int16_t)type), (int16_t)version, &value);
}

/* The key consists of a type and a message. The value consists of a version and a message, or is null for
 * a tombstone. */
static bool print_coordinator(struct buf *json, const struct record *record, enum internal_topic topic)
{
    struct wire_reader key = wire_reader_of(record->key.at, record->key.length);
    struct wire_reader value = wire_reader_of(record->value.at, record->value.length);
    int16_t type = (int16_t)wire_read_u16(&key);
    const struct message_schema *schema;
    int16_t version;

    schema = internal_record_schema(topic, "key", type);
    if (key.status != PST_OK || schema == NULL ||
        !print_decoded(json, "key", schema, message_version_min(schema), &key))
        return false;
    if (record->value.at == NULL) {
        if (json != NULL)
            json_put_null(json, "value");
        else
            fputs("  deleted", stdout);
        return true;
    }
    version = (int16_t)wire_read_u16(&value);
    if (value.status != PST_OK ||
        !print_decoded(json, "value", internal_record_schema(topic, "value", type), version, &value))
        print_part(json, "value", record->value);
    return true;
}

/* The file's directory is named TOPIC-PARTITION, and no internal topic has a hyphen in its name. */
static struct str topic_of_dumped_file(const char *path)
{
    const char *end = strrchr(path, '/');
    const char *start = end;

    if (end == NULL)
        return str_null();
    while (start > path && start[-1] != '/')
        start--;
    end = memchr(start, '-', (size_t)(end - start));
    return end == NULL ? str_null() : str_of_bytes(start, (size_t)(end - start));
}

static bool print_known(struct buf *json, const char *path, const struct record_batch_info *batch,
                        const struct record *record)
{
    struct str topic = topic_of_dumped_file(path);

    if (batch->attributes & RECORD_BATCH_CONTROL)
        return print_control(json, record);
    if (str_equal_text(topic, "__cluster_metadata"))
        return print_metadata(json, record);
    return internal_topic_named(topic) != INTERNAL_NONE &&
           print_coordinator(json, record, internal_topic_named(topic));
}

void dump_record(const struct dump *dump, const struct record_batch_info *batch, const struct record *record)
{
    struct buf *json = dump->cli.json ? json_line_begin() : NULL;

    if (json != NULL) {
        json_put_number(json, "offset", record->offset);
        json_put_number(json, "timestamp", record->timestamp_ms);
    } else {
        printf("  offset %lld  time %lld", (long long)record->offset, (long long)record->timestamp_ms);
    }
    if (!print_known(json, dump->path, batch, record))
        print_plain(json, record);
    if (json != NULL)
        json_line_end(stdout);
    else
        putchar('\n');
}
