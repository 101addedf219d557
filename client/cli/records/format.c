#include "client/cli/records/format.h"

#include "client/cli/core/escape.h"

#include <ctype.h>
#include <stdlib.h>

#define STRFTIME_OPENING "{strftime:"

struct format_parser {
    struct format *format;
    const char *at;
    char *to; /* the free part of format->bytes */
};

static void note_unknown_code(struct format_parser *parser, const char *at, size_t length)
{
    if (str_is_null(parser->format->unknown))
        parser->format->unknown = str_of_bytes(at, length);
}

/* Braces after a code are ordinary text, as in %t{partition=%p}, unless they hold a modifier. */
static void parse_format_modifier(struct format_parser *parser, struct format_piece *piece)
{
    const char *at = parser->at, *end = *at == '{' ? strchr(at, '}') : NULL;
    bool has_bytes = strchr("ksh", piece->code) != NULL;
    size_t word;

    if (end == NULL)
        return;
    word = strspn(at + 1, "abcdefghijklmnopqrstuvwxyz0123456789");
    if (has_bytes && text_starts_with(at, "{hex}")) {
        piece->style = FORMAT_HEX;
    } else if (has_bytes && text_starts_with(at, "{base64}")) {
        piece->style = FORMAT_BASE64;
    } else if (piece->code == 'T' && text_starts_with(at, "{iso}")) {
        piece->style = FORMAT_ISO;
    } else if (piece->code == 'T' && text_starts_with(at, STRFTIME_OPENING)) {
        at += strlen(STRFTIME_OPENING);
        piece->style = FORMAT_STRFTIME;
        piece->text = str_of_bytes(parser->to, (size_t)(end - at));
        memcpy(parser->to, at, piece->text.length);
        parser->to += piece->text.length + 1;
    } else if (word > 0 && strchr("}[", at[1 + word]) != NULL) {
        note_unknown_code(parser, at - 2, (size_t)(end - at) + 3);
    }
    if (piece->style != FORMAT_PLAIN)
        parser->at = end + 1;
}

static void parse_format_byte(struct format_parser *parser)
{
    struct format *format = parser->format;
    const char *at = parser->at++;

    if (format->count == 0 || format->pieces[format->count - 1].code != '\0')
        format->pieces[format->count++].text.at = parser->to;
    *parser->to = *at;
    if (at[0] == '\\' && at[1] != '%' && ispunct((unsigned char)at[1])) /* as in kcat */
        *parser->to = *parser->at++;
    else if (at[0] == '\\')
        parser->at = at + escape_read(at, parser->to);
    else if (at[0] == '%' && at[1] == '%')
        parser->at++;
    else if (at[0] == '%')
        note_unknown_code(parser, at, at[1] == '\0' ? 1 : 2);
    if (at[0] == '\\' && parser->at == at + 1 && isalnum((unsigned char)at[1]))
        note_unknown_code(parser, at, 2);
    parser->to++;
    format->pieces[format->count - 1].text.length++;
}

bool format_parse(struct format *format, const char *source)
{
    struct format_parser parser = {.format = format, .at = source};

    *format = (struct format){.pieces = calloc(strlen(source) + 1, sizeof *format->pieces),
                              .bytes = calloc(strlen(source) + 1, 1)};
    if (format->pieces == NULL || format->bytes == NULL)
        return false;
    parser.to = format->bytes;
    while (*parser.at != '\0') {
        char code = parser.at[1];

        if (*parser.at != '%' || code == '\0' || strchr("tpoTksvKSVRh", code) == NULL) {
            parse_format_byte(&parser);
            continue;
        }
        format->pieces[format->count].code = (char)(code == 'v' ? 's' : code == 'V' ? 'S' : code); /* rpk's */
        parser.at += 2;
        parse_format_modifier(&parser, &format->pieces[format->count++]);
    }
    return true;
}

void format_free(struct format *format)
{
    free(format->pieces);
    free(format->bytes);
}
