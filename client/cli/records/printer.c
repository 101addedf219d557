#include "client/cli/records/printer.h"
#include "client/cli/core/json_line.h"

#include "client/cli/core/escape.h"
#include "client/cli/records/deserializers.h"
#include "common/base64.h"
#include "common/json/emit.h"
#include "common/utf8.h"
#include "protocol/decode/decoded_line.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

bool printer_open(struct printer *printer, const struct cli *cli)
{
    bool has_delimiter = printer->key_delimiter != NULL || printer->delimiter != NULL;

    printer->json = cli->json;
    printer->after_key = escape_expand(printer->key_delimiter == NULL ? "" : printer->key_delimiter);
    printer->after_value = escape_expand(printer->delimiter == NULL ? "\n" : printer->delimiter);
    if (str_is_null(printer->after_key) || str_is_null(printer->after_value) ||
        (printer->format != NULL && !format_parse(&printer->parsed, printer->format))) {
        cli_error(cli, "out of memory");
        return false;
    }
    if (printer->json && (printer->format != NULL || has_delimiter || printer->show_null))
        cli_error(cli, "-f, -K, -D and -Z have no effect with -J");
    else if (printer->format != NULL &&
             (printer->key_delimiter != NULL || str_of(printer->delimiter).length > 0))
        cli_error(cli, "-K and -D have no effect with -f; put the delimiters into the format");
    if (!printer->json && !str_is_null(printer->parsed.unknown))
        cli_error(
            cli,
            "-f: %.*s is not a format code, and is printed as text; penstock consume --help lists the codes",
            STR_FORMAT(printer->parsed.unknown));
    return true;
}

void printer_close(struct printer *printer)
{
    format_free(&printer->parsed);
    free((char *)(uintptr_t)printer->after_key.at);
    free((char *)(uintptr_t)printer->after_value.at);
}

bool printer_decodes(const struct printer *printer, char code)
{
    if (printer->json || printer->format == NULL)
        return printer->json || code == 's' || printer->key_delimiter != NULL;
    for (size_t i = 0; i < printer->parsed.count; i++)
        if (printer->parsed.pieces[i].code == code && printer->parsed.pieces[i].style == FORMAT_PLAIN)
            return true;
    return false;
}

/* buf_append without its calls, which cost more than the copy of a small record. */
static inline void print_bytes(struct buf *out, struct str bytes)
{
    if (bytes.length == 0 ||
        (bytes.length > out->capacity - out->length && buf_reserve(out, bytes.length) == NULL))
        return;
    if (bytes.length == 1)
        out->at[out->length] = (uint8_t)bytes.at[0];
    else
        memcpy(out->at + out->length, bytes.at, bytes.length);
    out->length += bytes.length;
}

/* Line ends and tabs stay, because they do no harm. */
static void print_escaped_bytes(struct buf *out, struct str bytes)
{
    const unsigned char *at = (const unsigned char *)bytes.at;

    for (size_t i = 0, length; i < bytes.length; i += length) {
        length = utf8_length(at + i, bytes.length - i);
        if (at[i] == '\n' || at[i] == '\t' || utf8_is_printable(at + i, length)) {
            print_bytes(out, str_of_bytes(at + i, length));
        } else {
            buf_printf(out, "\\x%02x", at[i]);
            length = 1;
        }
    }
}

static inline void print_record_bytes(const struct printer *printer, struct buf *out, struct str bytes)
{
    if (printer->escapes)
        print_escaped_bytes(out, bytes);
    else
        print_bytes(out, bytes);
}

static void print_encoded(struct buf *out, struct str bytes, enum format_style style)
{
    static const char digits[] = "0123456789abcdef";
    const uint8_t *from = (const uint8_t *)bytes.at;

    if (style == FORMAT_BASE64)
        base64_append(out, bytes);
    for (size_t i = 0; style == FORMAT_HEX && i < bytes.length; i++)
        print_bytes(out, str_of_bytes((const char[]){digits[from[i] >> 4], digits[from[i] & 15]}, 2));
}

static inline void write_part(const struct printer *printer, struct str bytes, enum format_style style,
                              struct buf *out)
{
    if (str_is_null(bytes) && printer->show_null)
        buf_append_text(out, "NULL");
    else if (style == FORMAT_PLAIN)
        print_record_bytes(printer, out, bytes);
    else
        print_encoded(out, bytes, style);
}

/* `parts` is NULL without deserializers. */
static struct str key_or_value(const struct pst_message *message, const struct deserialized *parts,
                               enum record_part part)
{
    if (parts != NULL && !str_is_null(parts[part].text))
        return parts[part].text;
    return part == RECORD_KEY ? str_of_bytes(message->key, message->key_bytes)
                              : str_of_bytes(message->value, message->value_bytes);
}

static void write_headers(const struct printer *printer, const struct pst_message *message,
                          enum format_style style, struct buf *out)
{
    struct pst_header header;

    for (size_t i = 0; pst_message_header(message, i, &header); i++) {
        if (i > 0)
            buf_put_u8(out, ',');
        print_record_bytes(printer, out, str_of_bytes(header.key, header.key_bytes));
        buf_put_u8(out, '=');
        write_part(printer, str_of_bytes(header.value, header.value_bytes), style, out);
    }
}

/* Dates are in UTC.  A record without a timestamp has -1 in every style. */
static void print_record_time(struct buf *out, int64_t ms, const struct format_piece *piece)
{
    const char *pattern = piece->style == FORMAT_ISO ? "%Y-%m-%dT%H:%M:%S" : piece->text.at;
    size_t room = 64 + 16 * piece->text.length;
    time_t seconds = (time_t)(ms / 1000);
    struct tm date;

    if (piece->style == FORMAT_PLAIN || ms < 0 || gmtime_r(&seconds, &date) == NULL) {
        emit_signed(out, ms);
        return;
    }
    if (buf_reserve(out, room) == NULL)
        return;
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* strftime reads no arguments */
    out->length += strftime((char *)out->at + out->length, room, pattern, &date);
#pragma GCC diagnostic pop
    if (piece->style == FORMAT_ISO)
        buf_printf(out, ".%03dZ", (int)(ms % 1000));
}

static int64_t length_of(const void *part, size_t length)
{
    return part == NULL ? -1 : (int64_t)length;
}

static void write_format_piece(const struct printer *printer, const struct pst_message *message,
                               const struct deserialized *parts, const struct format_piece *piece,
                               struct buf *out)
{
    switch (piece->code) {
    case 't':
        buf_append_text(out, message->topic);
        break;
    case 'p':
        emit_signed(out, message->partition);
        break;
    case 'o':
        emit_signed(out, message->offset);
        break;
    case 'T':
        print_record_time(out, message->timestamp_ms, piece);
        break;
    case 'k':
    case 's':
        write_part(printer,
                   key_or_value(message, piece->style == FORMAT_PLAIN ? parts : NULL,
                                piece->code == 'k' ? RECORD_KEY : RECORD_VALUE),
                   piece->style, out);
        break;
    case 'K':
        emit_signed(out, length_of(message->key, message->key_bytes));
        break;
    case 'S':
        emit_signed(out, length_of(message->value, message->value_bytes));
        break;
    case 'R':
        buf_put_be32(out, (uint32_t)length_of(message->value, message->value_bytes));
        break;
    case 'h':
        write_headers(printer, message, piece->style, out);
        break;
    default:
        print_bytes(out, piece->text);
    }
}

/* Names and values alternate in one list. Returns false if any of them is not UTF-8. */
static bool print_record_headers(struct buf *json, const char *name, const struct pst_message *message,
                                 void (*put)(struct buf *to, const char *name, struct str bytes))
{
    struct pst_header header;
    bool is_text = true;

    json_open(json, name, '[');
    for (size_t i = 0; pst_message_header(message, i, &header); i++) {
        struct str key = str_of_bytes(header.key, header.key_bytes),
                   value = str_of_bytes(header.value, header.value_bytes);

        put(json, NULL, key);
        put(json, NULL, value);
        is_text = is_text && utf8_is_valid(key) && utf8_is_valid(value);
    }
    json_close(json, ']');
    return is_text;
}

/* The names are kcat's, which calls the value "payload" except in the name of its schema. */
static void put_json_part(struct buf *json, struct str bytes, const struct deserialized *parts,
                          enum record_part part)
{
    static const char *const names[][3] = {{"key", "key_error", "key_base64"},
                                           {"payload", "payload_error", "payload_base64"}};
    static const struct deserialized raw;
    const struct deserialized *it = parts == NULL ? &raw : &parts[part];

    decoded_put_origin(&it->decoded, part, json);
    if (it->is_json && !str_is_null(it->text)) {
        json_put_name(json, str_of(names[part][0]));
        buf_append_str(json, it->text);
        if (!it->decoded.has_schema && !json_gives_bytes(it->text, bytes)) /* nothing could encode it again */
            json_put_base64(json, names[part][2], bytes);
    } else {
        json_put_lossless(json, names[part][0], str_is_null(it->text) ? bytes : it->text);
    }
    if (it->decoded.problem != NULL)
        json_put_text(json, names[part][1], str_of(it->decoded.problem));
}

static void write_json(const struct pst_message *message, const struct deserialized *parts, struct buf *out)
{
    struct buf *json = json_line_begin();

    json_put_text(json, "topic", str_of(message->topic));
    json_put_number(json, "partition", message->partition);
    json_put_number(json, "offset", message->offset);
    json_put_text(json, "tstype", str_of(message->log_append_time ? "logappend" : "create"));
    json_put_number(json, "ts", message->timestamp_ms);
    if (!print_record_headers(json, "headers", message, json_put_text))
        print_record_headers(json, "headers_base64", message, json_put_base64);
    put_json_part(json, str_of_bytes(message->key, message->key_bytes), parts, RECORD_KEY);
    put_json_part(json, str_of_bytes(message->value, message->value_bytes), parts, RECORD_VALUE);
    print_bytes(out, json_line_finish());
}

void printer_write(const struct printer *printer, const struct pst_message *message, struct buf *out)
{
    struct deserialized decoded[2], *parts = printer->deserializers == NULL ? NULL : decoded;

    if (parts != NULL)
        deserializers_run(printer->deserializers, message, parts);
    if (printer->write != NULL) {
        printer->write(printer, message, out);
    } else if (printer->json) {
        write_json(message, parts, out);
    } else if (printer->format != NULL) {
        for (size_t i = 0; i < printer->parsed.count; i++)
            write_format_piece(printer, message, parts, &printer->parsed.pieces[i], out);
    } else {
        if (printer->key_delimiter != NULL) {
            write_part(printer, key_or_value(message, parts, RECORD_KEY), FORMAT_PLAIN, out);
            print_bytes(out, printer->after_key);
        }
        write_part(printer, key_or_value(message, parts, RECORD_VALUE), FORMAT_PLAIN, out);
        print_bytes(out, printer->after_value);
    }
}
