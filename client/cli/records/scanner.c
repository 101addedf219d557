#include "client/cli/records/scanner.h"

#include "client/cli/core/lines.h"
#include "common/array.h"
#include "common/base64.h"
#include "common/bytes.h"
#include "common/hex.h"
#include "common/os/when.h"
#include "common/utf8.h"

#include <stdlib.h>

static bool refuse_field(struct scanner *it, char code, const char *reason)
{
    snprintf(it->problem, sizeof it->problem, "%%%c %s", code, reason);
    return false;
}

/* Returns whether one of the first `count` pieces has this code. */
static bool has_code_before(const struct scanner *it, size_t count, char code)
{
    for (size_t i = 0; i < count; i++)
        if (it->format.pieces[i].code == code)
            return true;
    return false;
}

bool scanner_has(const struct scanner *it, char code)
{
    return has_code_before(it, it->format.count, code);
}

static bool is_sized_field(const struct scanner *it, size_t index)
{
    char code = it->format.pieces[index].code;

    return code == 'R' || (code == 'k' && has_code_before(it, index, 'K')) ||
           (code == 's' && (has_code_before(it, index, 'S') || has_code_before(it, index, 'R')));
}

/* A format without a line end describes one line too, if it ends with a field. */
static void choose_framing(struct scanner *it)
{
    struct format_piece *last = &it->format.pieces[it->format.count - 1];
    size_t newlines = 0;

    if (scanner_has(it, 'K') || scanner_has(it, 'S') || scanner_has(it, 'R'))
        return;
    for (const struct format_piece *piece = it->format.pieces; piece <= last; piece++)
        for (size_t i = 0; i < piece->text.length; i++)
            newlines += piece->text.at[i] == '\n';
    it->by_line = last->code != '\0' ? newlines == 0 : newlines == 1 && str_ends_with(last->text, "\n");
    it->is_text = newlines > 1;
    if (it->by_line && last->code == '\0') {
        last->text.length -= str_ends_with(last->text, "\r\n") ? 2 : 1;
        it->format.count -= last->text.length == 0;
    }
}

static bool check_scanned_field(struct scanner *it, size_t index)
{
    const struct format_piece *piece = &it->format.pieces[index];
    char code = piece->code, measured = code == 'K' ? 'k' : 's';

    if (has_code_before(it, index, code))
        return refuse_field(it, code, "occurs twice");
    if (piece->style == FORMAT_STRFTIME)
        return refuse_field(it, code, "reads only milliseconds, or with {iso} a date");
    if (strchr("KSR", code) != NULL && (!scanner_has(it, measured) || has_code_before(it, index, measured)))
        return refuse_field(it, code, "must come before the key or value whose length it gives");
    if (!is_sized_field(it, index) && (index + 1 < it->format.count ? piece[1].code != '\0' : !it->by_line))
        return refuse_field(it, code, "needs text after it that marks its end, such as a space or \\n");
    return true;
}

bool scanner_open(struct scanner *it, const char *source)
{
    *it = (struct scanner){.problem = "out of memory"};
    if (!format_parse(&it->format, source))
        return false;
    if (!str_is_null(it->format.unknown)) {
        snprintf(it->problem, sizeof it->problem, "%.*s is not a format code",
                 STR_FORMAT(it->format.unknown));
        return false;
    }
    if (!scanner_has(it, 's'))
        return refuse_field(it, 's', "is missing, so the records would have no value");
    choose_framing(it);
    for (size_t i = 0; i < it->format.count; i++)
        if (it->format.pieces[i].code != '\0' && !check_scanned_field(it, i))
            return false;
    return true;
}

void scanner_free(struct scanner *it)
{
    format_free(&it->format);
    free(it->headers);
}

/* ---- finding the fields ---- */

static struct scanned_field *scanned_field_of(struct scanner *it, char code)
{
    return &it->fields[strcspn(SCANNER_CODES, (const char[]){code, '\0'})];
}

static enum scanner_result miss_literal(struct scanner *it, struct str literal)
{
    snprintf(it->problem, sizeof it->problem, "expected '%.*s', as the format of -f says",
             STR_FORMAT(literal));
    return SCANNER_INVALID;
}

static size_t sized_field_bytes(const struct scanner *it, const struct format_piece *piece)
{
    int64_t length = piece->code == 'R' ? 4 : it->lengths[piece->code == 's'];
    size_t bytes = length < 0 ? 0 : (size_t)length;

    return piece->style == FORMAT_HEX      ? bytes * 2
           : piece->style == FORMAT_BASE64 ? (bytes + 2) / 3 * 4
                                           : bytes;
}

/* Finds the size of the current piece, which begins at `rest`. */
static enum scanner_result measure_piece(struct scanner *it, struct str rest, size_t *ret_bytes)
{
    const struct format_piece *piece = &it->format.pieces[it->piece];
    struct str end = it->piece + 1 < it->format.count ? piece[1].text : str_null();
    const char *found;

    if (piece->code == '\0') {
        *ret_bytes = piece->text.length;
        if (rest.length < piece->text.length && !it->by_line)
            return SCANNER_INCOMPLETE;
        return str_has_prefix(rest, piece->text) ? SCANNER_DONE : miss_literal(it, piece->text);
    }
    if (is_sized_field(it, it->piece)) {
        *ret_bytes = sized_field_bytes(it, piece);
        return *ret_bytes <= rest.length ? SCANNER_DONE : SCANNER_INCOMPLETE;
    }
    if (it->by_line && it->piece + 2 >= it->format.count) { /* the last field takes the rest of the line */
        *ret_bytes = rest.length - end.length;
        return str_has_suffix(rest, end) ? SCANNER_DONE : miss_literal(it, end);
    }
    found = lines_find(str_of_bytes(rest.at + it->searched, rest.length - it->searched), piece[1].text);
    if (found != NULL) {
        *ret_bytes = (size_t)(found - rest.at);
        return SCANNER_DONE;
    }
    it->searched = rest.length < end.length ? 0 : rest.length - end.length;
    return it->by_line ? miss_literal(it, end) : SCANNER_INCOMPLETE;
}

static bool note_scanned_field(struct scanner *it, const struct format_piece *piece, struct str text)
{
    int64_t *length = &it->lengths[piece->code != 'K'];

    if (it->is_text && str_starts_with(piece[1].text, "\n") && str_ends_with(text, "\r"))
        text.length--;
    *scanned_field_of(it, piece->code) = (struct scanned_field){.start = it->at, .length = text.length};
    if (piece->code == 'R')
        *length = (int32_t)load_be32((const uint8_t *)text.at);
    else if (piece->code != 'K' && piece->code != 'S')
        return true;
    return ((piece->code == 'R' || str_parse_i64(text, length)) && *length >= -1 && *length <= INT32_MAX) ||
           refuse_field(it, piece->code, "is not a length in bytes, or -1 for null");
}

/* ---- decoding them ---- */

static bool decode_field_bytes(struct scanner *it, const struct format_piece *piece, char *at, size_t length,
                               size_t *ret_bytes)
{
    *ret_bytes = piece->style == FORMAT_HEX ? length / 2 : length;
    if (piece->style == FORMAT_BASE64)
        return base64_decode(at, length, ret_bytes) || refuse_field(it, piece->code, "is not base64");
    for (size_t i = 0; piece->style == FORMAT_HEX && i < length; i += 2) {
        int high = hex_digit_value(at[i]), low = i + 1 < length ? hex_digit_value(at[i + 1]) : -1;

        if (high < 0 || low < 0)
            return refuse_field(it, piece->code, "is not pairs of hexadecimal digits");
        at[i / 2] = (char)(high << 4 | low);
    }
    return true;
}

static bool decode_header_field(struct scanner *it, const struct format_piece *piece, char *at, size_t length)
{
    for (size_t start = 0, bytes; start < length; start += bytes + 1) {
        char *name = at + start, *equals;
        const char *comma = memchr(name, ',', length - start);
        struct pst_header *header;

        bytes = comma == NULL ? length - start : (size_t)(comma - name);
        equals = memchr(name, '=', bytes);
        if (equals == NULL)
            return refuse_field(it, 'h', "is not a list such as NAME=VALUE,NAME=VALUE");
        if (!ARRAY_RESERVE(it->headers, it->header_capacity, it->record.header_count + 1))
            return refuse_field(it, 'h', "does not fit into memory");
        it->record.headers = it->headers;
        header = &it->headers[it->record.header_count++];
        *header = (struct pst_header){name, (size_t)(equals - name), equals + 1, 0};
        if (!decode_field_bytes(it, piece, equals + 1, bytes - header->key_bytes - 1, &header->value_bytes))
            return false;
    }
    return true;
}

/* Returns false if the text is empty, too long or has a NUL. */
static bool copy_field_text(struct str text, char *to, size_t capacity)
{
    if (text.length == 0 || text.length >= capacity || memchr(text.at, '\0', text.length) != NULL)
        return false;
    memcpy(to, text.at, text.length);
    to[text.length] = '\0';
    return true;
}

static bool decode_time_field(struct scanner *it, struct str text)
{
    int64_t *ms = &it->record.timestamp_ms;
    char date[64];

    if (str_parse_i64(text, ms) ? *ms < -1
                                : !copy_field_text(text, date, sizeof date) || !when_parse(date, ms))
        return refuse_field(it, 'T',
                            "is not milliseconds since 1970, or a date such as 2024-05-01T13:00:00Z");
    if (*ms == 0)
        *ms = PST_TIMESTAMP_EPOCH;
    return true;
}

static bool decode_scanned_field(struct scanner *it, const struct format_piece *piece, char *bytes)
{
    const struct scanned_field *field = scanned_field_of(it, piece->code);
    struct pst_record *record = &it->record;
    char *at = bytes + field->start;
    struct str text = str_of_bytes(at, field->length);
    int64_t number;

    switch (piece->code) {
    case 't':
        record->topic = it->topic;
        return copy_field_text(text, it->topic, sizeof it->topic) ||
               refuse_field(it, 't', "is not a topic's name");
    case 'p':
        if (!str_parse_i64(text, &number) || number < PST_PARTITION_ANY || number > INT32_MAX)
            return refuse_field(it, 'p', "is not a partition's number, or -1 for any");
        record->partition = (int32_t)number;
        return true;
    case 'T':
        return decode_time_field(it, text);
    case 'k':
        record->key = it->lengths[0] < 0 ? NULL : at;
        return decode_field_bytes(it, piece, at, text.length, &record->key_bytes);
    case 's':
        record->value = it->lengths[1] < 0 ? NULL : at;
        return decode_field_bytes(it, piece, at, text.length, &record->value_bytes);
    case 'h':
        return decode_header_field(it, piece, at, text.length);
    default:
        return true;
    }
}

enum scanner_result scanner_read(struct scanner *it, char *bytes, size_t length, size_t *ret_used)
{
    struct str text = str_of_bytes(bytes, length);
    const char *fault = it->is_text && it->at == 0 ? utf8_take_mark(&text) : NULL;

    if (fault != NULL) {
        snprintf(it->problem, sizeof it->problem, "%s", fault);
        return SCANNER_INVALID;
    }
    if (text.length < length) {
        it->at = length - text.length;
        it->searched = 0;
    }
    for (; it->piece < it->format.count; it->piece++) {
        const struct format_piece *piece = &it->format.pieces[it->piece];
        size_t size = 0;
        enum scanner_result result = measure_piece(it, str_of_bytes(bytes + it->at, length - it->at), &size);

        if (result != SCANNER_DONE)
            return result;
        if (piece->code != '\0' && !note_scanned_field(it, piece, str_of_bytes(bytes + it->at, size)))
            return SCANNER_INVALID;
        it->at += size;
        it->searched = 0;
    }
    *ret_used = it->at;
    it->piece = it->at = 0;
    it->record = (struct pst_record)PST_RECORD_INIT;
    for (size_t i = 0; i < it->format.count; i++)
        if (it->format.pieces[i].code != '\0' && !decode_scanned_field(it, &it->format.pieces[i], bytes))
            return SCANNER_INVALID;
    return SCANNER_DONE;
}
