#include "client/cli/core/printer.h"
#include "client/cli/core/json_line.h"

#include "client/cli/core/escape.h"
#include "common/bytes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static void write_part(const struct printer *printer, const void *part, size_t length)
{
    if (part == NULL && printer->show_null)
        fputs("NULL", printer->out);
    else if (length > 0)
        fwrite(part, 1, length, printer->out);
}

/* `at` is a backslash. Returns the number of characters consumed. */
static size_t write_escape(const struct printer *printer, const char *at)
{
    char byte;
    size_t used = escape_read(at, &byte);

    putc(byte, printer->out);
    return used;
}

static void write_escaped(const struct printer *printer, const char *text)
{
    while (*text != '\0') {
        if (*text == '\\')
            text += write_escape(printer, text);
        else
            putc(*text++, printer->out);
    }
}

static void write_headers(const struct printer *printer, const struct pst_message *message)
{
    struct pst_header header;

    for (size_t i = 0; pst_message_header(message, i, &header); i++) {
        if (i > 0)
            putc(',', printer->out);
        fwrite(header.key, 1, header.key_bytes, printer->out);
        putc('=', printer->out);
        write_part(printer, header.value, header.value_bytes);
    }
}

static int64_t length_of(const void *part, size_t length)
{
    return part == NULL ? -1 : (int64_t)length;
}

static void write_directive(const struct printer *printer, const struct pst_message *message, char letter)
{
    uint8_t length[4];

    switch (letter) {
    case 't':
        fputs(message->topic, printer->out);
        break;
    case 'p':
        fprintf(printer->out, "%d", message->partition);
        break;
    case 'o':
        fprintf(printer->out, "%" PRId64, message->offset);
        break;
    case 'T':
        fprintf(printer->out, "%" PRId64, message->timestamp_ms);
        break;
    case 'k':
        write_part(printer, message->key, message->key_bytes);
        break;
    case 's':
        write_part(printer, message->value, message->value_bytes);
        break;
    case 'K':
        fprintf(printer->out, "%" PRId64, length_of(message->key, message->key_bytes));
        break;
    case 'S':
        fprintf(printer->out, "%" PRId64, length_of(message->value, message->value_bytes));
        break;
    case 'R':
        store_be32(length, (uint32_t)length_of(message->value, message->value_bytes));
        fwrite(length, 1, sizeof length, printer->out);
        break;
    case 'h':
        write_headers(printer, message);
        break;
    case '%':
        putc('%', printer->out);
        break;
    default:
        fprintf(printer->out, "%%%c", letter);
    }
}

static void write_formatted(const struct printer *printer, const struct pst_message *message)
{
    const char *at = printer->format;

    while (*at != '\0') {
        if (*at == '%' && at[1] != '\0') {
            write_directive(printer, message, at[1]);
            at += 2;
        } else if (*at == '\\') {
            at += write_escape(printer, at);
        } else {
            putc(*at++, printer->out);
        }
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
        is_text = is_text && json_is_lossless(key) && json_is_lossless(value);
    }
    json_close(json, ']');
    return is_text;
}

static void write_json(const struct printer *printer, const struct pst_message *message)
{
    struct buf *json = json_line_begin();

    json_put_text(json, "topic", str_of(message->topic));
    json_put_number(json, "partition", message->partition);
    json_put_number(json, "offset", message->offset);
    json_put_text(json, "tstype", str_of(message->log_append_time ? "logappend" : "create"));
    json_put_number(json, "ts", message->timestamp_ms);
    if (!print_record_headers(json, "headers", message, json_put_text))
        print_record_headers(json, "headers_base64", message, json_put_base64);
    json_put_lossless(json, "key", str_of_bytes(message->key, message->key_bytes));
    json_put_lossless(json, "payload", str_of_bytes(message->value, message->value_bytes));
    json_line_end(printer->out);
}

void printer_write(const struct printer *printer, const struct pst_message *message)
{
    if (printer->json) {
        write_json(printer, message);
    } else if (printer->format != NULL) {
        write_formatted(printer, message);
    } else {
        if (printer->key_delimiter != NULL) {
            write_part(printer, message->key, message->key_bytes);
            write_escaped(printer, printer->key_delimiter);
        }
        write_part(printer, message->value, message->value_bytes);
        write_escaped(printer, printer->delimiter);
    }
}
