#include "common/json/json_reader.h"

#include "common/base64.h"
#include "common/hex.h"

#define SKIPPED_DEPTH_MAX 16

struct json_reader json_reader_of(char *at, size_t length)
{
    return (struct json_reader){.at = at, .end = at + length};
}

bool json_fail(struct json_reader *reader, const char *problem)
{
    if (reader->problem == NULL)
        reader->problem = problem;
    reader->at = reader->end;
    return false;
}

/* Skips whitespace and returns the next character, or '\0' at the end. */
static char peek(struct json_reader *reader)
{
    while (reader->at < reader->end && strchr(" \t\r\n", *reader->at) != NULL && *reader->at != '\0')
        reader->at++;
    return reader->at < reader->end ? *reader->at : '\0';
}

static bool take_token(struct json_reader *reader, char c, const char *problem)
{
    if (peek(reader) != c)
        return json_fail(reader, problem);
    reader->at++;
    return true;
}

bool json_enter(struct json_reader *reader, char open)
{
    reader->after_open = true;
    return take_token(reader, open, open == '{' ? "expected an object" : "expected an array");
}

bool json_more(struct json_reader *reader, char close)
{
    bool first = reader->after_open;

    reader->after_open = false;
    if (reader->problem != NULL)
        return false;
    if (peek(reader) != close)
        return first || take_token(reader, ',', "expected a comma, or the end of the object or array");
    reader->at++;
    return false;
}

bool json_name(struct json_reader *reader, struct str *ret)
{
    if (!json_text(reader, ret))
        return false;
    reader->name = *ret;
    return ret->at != NULL ? take_token(reader, ':', "expected a colon")
                           : json_fail(reader, "expected a field name");
}

/* Reads a UTF-16 code unit of four hexadecimal digits. */
static bool read_unit(struct json_reader *reader, uint32_t *ret)
{
    *ret = 0;
    for (unsigned i = 0; i < 4; i++) {
        int digit = reader->at == reader->end ? -1 : hex_digit_value(*reader->at++);

        if (digit < 0)
            return json_fail(reader, "expected four hexadecimal digits after \\u");
        *ret = *ret << 4 | (uint32_t)digit;
    }
    return true;
}

/* Decodes the rest of a \u escape to UTF-8. A surrogate pair becomes one character. */
static bool read_character(struct json_reader *reader, char **to)
{
    uint32_t c, low;

    if (!read_unit(reader, &c))
        return false;
    if (c >= 0xd800 && c < 0xdc00 && reader->end - reader->at > 2 && reader->at[0] == '\\' &&
        reader->at[1] == 'u') {
        reader->at += 2;
        if (!read_unit(reader, &low))
            return false;
        if (low < 0xdc00 || low > 0xdfff)
            return json_fail(reader, "unpaired surrogate in a \\u escape");
        c = 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
    }
    if (c >= 0xd800 && c < 0xe000)
        return json_fail(reader, "unpaired surrogate in a \\u escape");
    if (c < 0x80) {
        *(*to)++ = (char)c;
        return true;
    }
    if (c >= 0x10000)
        *(*to)++ = (char)(0xf0 | c >> 18);
    if (c >= 0x800)
        *(*to)++ = (char)(c >= 0x10000 ? 0x80 | (c >> 12 & 63) : 0xe0 | c >> 12);
    *(*to)++ = (char)(c >= 0x800 ? 0x80 | (c >> 6 & 63) : 0xc0 | c >> 6);
    *(*to)++ = (char)(0x80 | (c & 63));
    return true;
}

static bool read_escape(struct json_reader *reader, char **to)
{
    static const char names[] = "\"\\/bfnrt", bytes[] = "\"\\/\b\f\n\r\t";
    const char *found;

    if (reader->at == reader->end)
        return json_fail(reader, "unexpected end of input in a string");
    if (*reader->at == 'u') {
        reader->at++;
        return read_character(reader, to);
    }
    found = memchr(names, *reader->at++, sizeof names - 1);
    if (found == NULL)
        return json_fail(reader, "invalid escape after a backslash");
    *(*to)++ = bytes[found - names];
    return true;
}

bool json_take_null(struct json_reader *reader)
{
    if (peek(reader) != 'n' || reader->end - reader->at < 4 || memcmp(reader->at, "null", 4) != 0)
        return false;
    reader->at += 4;
    return true;
}

bool json_text(struct json_reader *reader, struct str *ret)
{
    char *start, *to;

    *ret = str_null();
    if (json_take_null(reader))
        return true;
    if (!take_token(reader, '"', "expected a string"))
        return false;
    start = to = reader->at;
    while (reader->at < reader->end && *reader->at != '"') {
        if (*reader->at != '\\') {
            *to++ = *reader->at++;
            continue;
        }
        reader->at++;
        if (!read_escape(reader, &to))
            return false;
    }
    if (reader->at == reader->end)
        return json_fail(reader, "unexpected end of input in a string");
    reader->at++;
    *ret = str_of_bytes(start, (size_t)(to - start));
    return true;
}

bool json_bytes(struct json_reader *reader, struct str *ret)
{
    if (!json_text(reader, ret))
        return false;
    if (ret->at != NULL && !base64_decode((char *)(uintptr_t)ret->at, ret->length, &ret->length))
        return json_fail(reader, "expected base64");
    return true;
}

/* Reads a number or a literal, up to the next delimiter. */
static struct str read_json_word(struct json_reader *reader)
{
    const char *start;

    peek(reader);
    start = reader->at;
    while (reader->at < reader->end && *reader->at != '\0' && strchr(" \t\r\n,:{}[]\"", *reader->at) == NULL)
        reader->at++;
    return str_of_bytes(start, (size_t)(reader->at - start));
}

bool json_number(struct json_reader *reader, int64_t *ret)
{
    return str_parse_i64(read_json_word(reader), ret) || json_fail(reader, "expected a whole number");
}

bool json_double(struct json_reader *reader, double *ret)
{
    return str_parse_double(read_json_word(reader), ret) || json_fail(reader, "expected a number");
}

bool json_bool(struct json_reader *reader, bool *ret)
{
    struct str word = read_json_word(reader);

    *ret = str_equal_text(word, "true");
    return *ret || str_equal_text(word, "false") || json_fail(reader, "expected true or false");
}

static bool skip_nested_json(struct json_reader *reader, unsigned depth)
{
    char first = peek(reader);
    struct str text;

    if (first == '"')
        return json_text(reader, &text);
    if (first != '{' && first != '[')
        return read_json_word(reader).length > 0 || json_fail(reader, "expected a JSON value");
    if (depth == SKIPPED_DEPTH_MAX)
        return json_fail(reader, "a value is nested too deeply");
    json_enter(reader, first);
    while (json_more(reader, first == '{' ? '}' : ']'))
        if (first == '[' || json_name(reader, &text))
            skip_nested_json(reader, depth + 1);
    return reader->problem == NULL;
}

bool json_skip(struct json_reader *reader)
{
    return skip_nested_json(reader, 0);
}

bool json_end(struct json_reader *reader)
{
    if (reader->problem == NULL && (peek(reader) != '\0' || reader->at < reader->end))
        json_fail(reader, "unexpected data follows the document");
    return reader->problem == NULL;
}
