#include "broker/services/admin/search/record_json.h"

#include "common/json/emit.h"
#include "common/json/json_writer.h"
#include "common/utf8.h"
#include "protocol/decode/decoded_line.h"
#include "protocol/decode/header_value.h"

#define SCHEMA_ID_BYTES 5u
#define FIELD_BYTES_MAX 1024u

/* JSON is sent as a string, because it may be cut, and because many JSON parsers round large numbers. */
static void put_json_as_text(struct buf *to, struct str json, size_t bytes_max, bool is_cut)
{
    size_t shown = utf8_cut_length(json, bytes_max);

    json_put_text(to, "json", str_of_bytes(json.at, shown));
    json_put_bool(to, "cut", is_cut || shown < json.length);
}

static void put_decoded(const struct record_view *view, struct buf *to, const struct decoded *decoded)
{
    char id_text[SCHEMA_ID_TEXT_BYTES];

    if (decoded->has_schema) {
        schema_id_format(&decoded->schema, id_text);
        json_put_text(to, "schema", str_of(id_text));
    }
    if (decoded->problem != NULL)
        json_put_text(to, "problem", str_of(decoded->problem));
    if (str_is_null(decoded->json))
        return;
    json_open(to, "decoded", '{');
    json_put_text(to, "format", str_of(decode_format_name(decoded->format)));
    if (decoded->is_guess)
        json_put_bool(to, "guessed", true);
    if (!str_is_null(decoded->type_name))
        json_put_text(to, "type", decoded->type_name);
    put_json_as_text(to, decoded->json, view->bytes_max, false);
    if (decoded->json.length <= view->bytes_max)
        decoded_put_branches(decoded, "branches", to);
    json_close(to, '}');
}

/* `decoded` may be NULL. */
static void put_bytes(const struct record_view *view, struct buf *to, const char *name, struct str bytes,
                      const struct decoded *decoded)
{
    size_t shown = utf8_cut_length(bytes, view->bytes_max);

    if (str_is_null(bytes)) {
        json_put_null(to, name);
        return;
    }
    json_open(to, name, '{');
    if (view->hidden) {
        shown = 0;
    } else if (decode_is_text(str_of_bytes(bytes.at, shown))) {
        json_put_text(to, "text", str_of_bytes(bytes.at, shown));
    } else {
        /* a multiple of 3 avoids base64 padding in a truncated value */
        shown = bytes.length <= view->bytes_max ? bytes.length : view->bytes_max - view->bytes_max % 3;
        json_put_name(to, STR_LITERAL("base64"));
        emit_base64(to, str_of_bytes(bytes.at, shown));
    }
    json_put_number(to, "bytes", (int64_t)bytes.length);
    json_put_bool(to, "cut", shown < bytes.length);
    if (decoded != NULL)
        put_decoded(view, to, decoded);
    json_close(to, '}');
}

static void put_chosen_fields(const struct record_view *view, struct record_parts *parts, struct buf *to)
{
    struct record_display *display = view->display;

    json_open(to, "fields", '[');
    for (unsigned i = 0; i < display->field_count; i++) {
        struct str json = record_field_json(&display->fields[i], parts, &display->scratch);

        if (str_is_null(json)) {
            json_put_null(to, NULL);
            continue;
        }
        json_open(to, NULL, '{');
        put_json_as_text(to, json, view->bytes_max < FIELD_BYTES_MAX ? view->bytes_max : FIELD_BYTES_MAX,
                         display->scratch.status != PST_OK);
        json_close(to, '}');
    }
    json_close(to, ']');
}

static void put_key_and_value(const struct record_view *view, struct buf *to)
{
    bool decodes = view->display != NULL && !view->hidden;
    struct record_parts parts = {.decoder = decodes ? &view->display->decoder : NULL,
                                 .partition = view->partition,
                                 .record = view->record};

    put_bytes(view, to, "key", view->record->key, decodes ? record_part_decoded(&parts, RECORD_KEY) : NULL);
    put_bytes(view, to, "value", view->record->value,
              decodes ? record_part_decoded(&parts, RECORD_VALUE) : NULL);
    if (decodes && view->display->field_count > 0)
        put_chosen_fields(view, &parts, to);
}

/* Schema registry serializers put a zero byte and the schema id before the value. Schema ids start at 1. */
static void put_schema(const struct record *record, struct buf *to)
{
    if (record->value.length >= SCHEMA_ID_BYTES && record->value.at[0] == 0 &&
        load_be32(record->value.at + 1) != 0)
        json_put_number(to, "schema_id", load_be32(record->value.at + 1));
}

static void put_record_headers(const struct record_view *view, struct buf *to)
{
    struct str rest = view->record->raw_headers;
    struct record_header header;

    json_open(to, "headers", '[');
    while (record_header_next(&rest, &header)) {
        char number[HEADER_NUMBER_BYTES];
        struct decoded decoded = decode_header(&header, number);

        json_open(to, NULL, '{');
        json_put_text(to, "name", header.key);
        put_bytes(view, to, "value", header.value, view->display == NULL || view->hidden ? NULL : &decoded);
        json_close(to, '}');
    }
    json_close(to, ']');
}

void record_json_put(const struct record_view *view, struct buf *to)
{
    static const char *const codecs[] = {"none", "gzip", "snappy", "lz4", "zstd"};
    const struct record *record = view->record;
    unsigned codec = view->batch->attributes & RECORD_BATCH_CODEC_MASK;

    json_put_number(to, "partition", view->partition);
    json_put_number(to, "offset", record->offset);
    json_put_known(to, "time_ms", record->timestamp_ms);
    json_put_text(to, "time_type",
                  (view->batch->attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0 ? STR_LITERAL("append")
                                                                                : STR_LITERAL("create"));
    json_put_text(to, "codec", str_of(codec < sizeof codecs / sizeof codecs[0] ? codecs[codec] : NULL));
    put_key_and_value(view, to);
    put_record_headers(view, to);
    json_put_number(to, "bytes",
                    (int64_t)(record->key.length + record->value.length + record->raw_headers.length));
    if (view->batch->producer_id != NO_PRODUCER_ID)
        json_put_number(to, "producer_id", view->batch->producer_id);
    json_put_bool(to, "transactional", (view->batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0);
    if (view->state != BATCH_COMMITTED)
        json_put_text(to, "transaction", str_of(view->state == BATCH_ABORTED ? "aborted" : "pending"));
    if (!view->hidden)
        put_schema(record, to);
}

enum pst_status record_json_open(const struct record_view *view, struct memory_claim *claim, struct buf *to)
{
    struct record_display *display = view->display;
    enum pst_status status;

    record_display_begin(display, claim);
    record_json_put(view, &display->text);
    status = record_display_check(display);
    if (status == PST_OK) {
        json_open(to, NULL, '{');
        buf_append_str(to, buf_view(&display->text));
    }
    record_display_end(display);
    return status;
}
