#include "broker/services/admin/search/record_export.h"

#include "common/json/emit.h"
#include "common/json/json_scan.h"
#include "common/json/json_writer.h"
#include "common/utf8.h"
#include "protocol/decode/decoded_line.h"
#include "protocol/decode/header_value.h"

#include <inttypes.h>
#include <stdio.h>

#define CSV_COLUMNS "partition,offset,time,key,value,headers,transaction,note"

static const struct {
    const char *name, *base64, *problem;
} part_names[] = {[RECORD_KEY] = {"key", "key_base64", "key_problem"},
                  [RECORD_VALUE] = {"value", "value_base64", "value_problem"}};

bool export_format_parse(struct str name, enum export_format *ret)
{
    *ret = str_equal_text(name, "jsonl") ? EXPORT_JSONL
           : str_equal_text(name, "csv") ? EXPORT_CSV
                                         : EXPORT_NONE;
    return *ret != EXPORT_NONE || name.length == 0;
}

static struct str transaction_word(const struct record_view *view)
{
    return str_of(view->state == BATCH_COMMITTED ? "" : view->state == BATCH_ABORTED ? "aborted" : "pending");
}

static bool are_headers_text(struct str rest)
{
    struct record_header header;

    while (record_header_next(&rest, &header)) {
        if (!decode_is_text(header.key) || !decode_is_text(header.value))
            return false;
    }
    return true;
}

/* Without the prefix, base64 would look like text, or to a spreadsheet like a formula. */
static void emit_marked_base64(struct buf *to, struct str bytes)
{
    size_t quote = to->length + strlen("\"base64");

    buf_append_text(to, "\"base64");
    emit_base64(to, bytes);
    if (to->status == PST_OK)
        to->at[quote] = ':';
}

static void emit_readable(struct buf *to, struct str bytes)
{
    (decode_is_text(bytes) ? emit_text : emit_marked_base64)(to, bytes);
}

/* Names and values alternate in one list, as `penstock produce -J` reads them. */
static void export_headers(struct buf *to, struct str rest, bool is_readable)
{
    void (*emit)(struct buf * to, struct str bytes) = is_readable ? emit_readable : emit_base64;
    struct record_header header;

    emit_char(to, '[');
    while (record_header_next(&rest, &header)) {
        char number[HEADER_NUMBER_BYTES];
        struct decoded decoded = decode_header(&header, number);

        emit(to, header.key);
        emit_char(to, ',');
        if (str_is_null(header.value))
            emit_json(to, STR_LITERAL("null"));
        else if (is_readable && !str_is_null(decoded.json) && !decoded.is_guess)
            emit_json(to, decoded.json);
        else
            emit(to, header.value);
        emit_char(to, ',');
    }
    emit_close(to, ']');
}

/* ---- JSON lines ---- */

/* Text stays a string, unless it is a JSON object or array. Whatever would not be produced as the same bytes
 * has them in base64 too. */
static void export_json_part(struct record_parts *parts, enum record_part part, struct buf *to)
{
    const struct decoded *decoded = record_part_decoded(parts, part);
    struct str bytes = bytes_of_part(parts->record, part), json = decoded->json;
    bool is_text = !str_is_null(json) || decode_is_text(bytes);

    if (str_is_null(json) && is_text && parts->decoder->formats[part] == DECODE_AUTO &&
        (json_kind(bytes) == '{' || json_kind(bytes) == '['))
        json = json_checked(bytes);
    if (!str_is_null(json)) {
        json_put_name(to, str_of(part_names[part].name));
        json_append_one_line(to, json);
    } else if (is_text) {
        json_put_text(to, part_names[part].name, bytes);
    }
    if (!is_text || decoded->has_schema || (!str_is_null(json) && !json_gives_bytes(json, bytes))) {
        json_put_name(to, str_of(part_names[part].base64));
        emit_base64(to, bytes);
    }
    decoded_put_origin(decoded, part, to);
    if (decoded->problem != NULL)
        json_put_text(to, part_names[part].problem, str_of(decoded->problem));
}

static void export_json_fields(struct record_display *display, struct record_parts *parts, struct buf *to)
{
    json_open(to, "fields", '{');
    for (unsigned i = 0; i < display->field_count; i++) {
        struct str json = record_field_json(&display->fields[i], parts, &display->scratch);

        if (str_is_null(json) || display->scratch.status != PST_OK)
            continue;
        json_put_name(to, display->fields[i].text);
        buf_append_str(to, json);
    }
    json_close(to, '}');
}

static void export_json_line(const struct record_view *view, struct record_parts *parts, struct buf *to)
{
    const struct record *record = view->record;

    json_open(to, NULL, '{');
    json_put_number(to, "partition", view->partition);
    json_put_number(to, "offset", record->offset);
    json_put_number(to, "ts", record->timestamp_ms);
    export_json_part(parts, RECORD_KEY, to);
    export_json_part(parts, RECORD_VALUE, to);
    json_put_name(to, STR_LITERAL("headers"));
    export_headers(to, record->raw_headers, true);
    if (!are_headers_text(record->raw_headers)) {
        json_put_name(to, STR_LITERAL("headers_base64"));
        export_headers(to, record->raw_headers, false);
    }
    if (view->state != BATCH_COMMITTED)
        json_put_text(to, "transaction", transaction_word(view));
    if (view->display->field_count > 0)
        export_json_fields(view->display, parts, to);
    buf_append_text(to, "}\n");
}

/* ---- CSV ---- */

/* Spreadsheets run a cell as a formula even in quotes, and some skip spaces first. */
static bool looks_like_formula(struct str text)
{
    size_t at = 0;

    while (at < text.length && text.at[at] == ' ')
        at++;
    return at < text.length && memchr("=+-@\t\r\n", text.at[at], 7) != NULL;
}

static void put_csv_text(struct buf *to, struct str text)
{
    if (str_is_null(text))
        return;
    buf_append_text(to, looks_like_formula(text) ? "\"'" : "\"");
    for (struct str part; str_take_until(&text, '"', &part);) {
        buf_append_str(to, part);
        buf_append_text(to, "\"\"");
    }
    buf_append_str(to, text);
    buf_put_u8(to, '"');
}

/* A string is written as its content, a number as a number, and null as an empty cell. */
static void put_csv_json(struct buf *to, struct str json)
{
    char kind = json_kind(json);
    struct buf copy;

    buf_init(&copy, json.length);
    buf_set_account(&copy, to->account);
    if (kind == '"')
        put_csv_text(to, json_unquote_into(json, &copy));
    else if (kind == '{' || kind == '[')
        put_csv_text(to, json);
    else if (kind != 'n')
        buf_append_str(to, json);
    buf_free(&copy);
}

static void add_csv_note(struct buf *note, const char *subject, const char *text)
{
    buf_printf(note, "%s%s: %s", note->length > 0 ? "; " : "", subject, text);
}

static void export_csv_part(struct record_parts *parts, enum record_part part, struct buf *note,
                            struct buf *to)
{
    const struct decoded *decoded = record_part_decoded(parts, part);
    struct str bytes = bytes_of_part(parts->record, part);

    buf_put_u8(to, ',');
    if (!str_is_null(decoded->json)) {
        put_csv_json(to, decoded->json);
    } else if (decode_is_text(bytes)) {
        put_csv_text(to, bytes);
    } else {
        emit_marked_base64(to, bytes);
    }
    if (decoded->is_guess) {
        add_csv_note(note, part_names[part].name, "guessed to be ");
        buf_append_text(note, decode_format_name(decoded->format));
    }
    if (decoded->problem != NULL)
        add_csv_note(note, part_names[part].name, decoded->problem);
}

static void export_csv_line(const struct record_view *view, struct record_parts *parts, struct buf *to)
{
    struct record_display *display = view->display;
    const struct record *record = view->record;
    struct buf note, headers;

    buf_init(&note, 4 * SCHEMA_PROBLEM_BYTES);
    buf_init(&headers, to->length_max);
    buf_set_account(&headers, to->account);
    buf_printf(to, "%" PRId32 ",%" PRId64 ",", view->partition, record->offset);
    if (record->timestamp_ms >= 0)
        emit_timestamp(to, record->timestamp_ms, 3, true);
    export_csv_part(parts, RECORD_KEY, &note, to);
    export_csv_part(parts, RECORD_VALUE, &note, to);
    buf_put_u8(to, ',');
    if (record->header_count > 0) {
        export_headers(&headers, record->raw_headers, true);
        put_csv_text(to, buf_view(&headers));
    }
    if (headers.status != PST_OK)
        add_csv_note(&note, "headers", "too large");
    buf_printf(to, ",%s,", transaction_word(view).at);
    if (note.length > 0)
        put_csv_text(to, buf_view(&note));
    for (unsigned i = 0; i < display->field_count; i++) {
        struct str json = record_field_json(&display->fields[i], parts, &display->scratch);

        buf_put_u8(to, ',');
        if (display->scratch.status == PST_OK)
            put_csv_json(to, json);
    }
    buf_append_text(to, "\r\n");
    buf_free(&note);
    buf_free(&headers);
}

/* ---- the file ---- */

void record_export_begin(enum export_format format, struct http_call *call, struct str topic,
                         const struct record_display *display)
{
    struct buf *to = &call->response_body;
    char disposition[320];

    /* the topic exists, so its name has only letters, digits, dots, hyphens and underscores */
    snprintf(disposition, sizeof disposition, "attachment; filename=\"%.*s.%s\"", STR_FORMAT(topic),
             format == EXPORT_CSV ? "csv" : "jsonl");
    http_header(call, "Content-Disposition", disposition);
    http_stream_begin(call, format == EXPORT_CSV ? "text/csv; charset=utf-8" : "application/x-ndjson");
    if (format != EXPORT_CSV)
        return;
    buf_append_text(to, UTF8_BYTE_ORDER_MARK CSV_COLUMNS); /* spreadsheets need the mark to read UTF-8 */
    for (unsigned i = 0; i < display->field_count; i++) {
        buf_put_u8(to, ',');
        put_csv_text(to, display->fields[i].text);
    }
    buf_append_text(to, "\r\n");
}

void record_export_put(enum export_format format, const struct record_view *view, struct buf *to)
{
    struct record_parts parts = {
        .decoder = &view->display->decoder, .partition = view->partition, .record = view->record};

    (format == EXPORT_CSV ? export_csv_line : export_json_line)(view, &parts, to);
}

void record_export_incomplete(enum export_format format, struct str text, struct buf *to)
{
    if (format == EXPORT_CSV) {
        buf_append_text(to, "incomplete,,,,,,,");
        put_csv_text(to, text);
        buf_append_text(to, "\r\n");
        return;
    }
    json_open(to, NULL, '{');
    json_put_text(to, "incomplete", text);
    buf_append_text(to, "}\n");
}
