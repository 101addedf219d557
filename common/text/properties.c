#include "common/text/properties.h"

#include "common/hex.h"
#include "common/utf8.h"

#include <stdlib.h>

#define UNIT_ESCAPE_BYTES 6 /* \uXXXX */

struct cursor {
    const char *at;
    const char *end;
    unsigned line;
    const char *stray; /* the first backslash that was dropped without being an escape */
};

static bool is_property_space(char c)
{
    return c == ' ' || c == '\t' || c == '\f';
}

static void skip_blanks(struct cursor *c)
{
    while (c->at < c->end && is_property_space(*c->at))
        c->at++;
}

static void skip_line(struct cursor *c)
{
    while (c->at < c->end && *c->at != '\n' && *c->at != '\r')
        c->at++;
}

/* Returns the UTF-16 unit of a \uXXXX at `at`, or 0 if there is none. */
static uint32_t unit_escape_at(const char *at, const char *end)
{
    uint32_t unit = 0;

    if (end - at < UNIT_ESCAPE_BYTES || at[0] != '\\' || at[1] != 'u')
        return 0;
    for (int i = 2; i < UNIT_ESCAPE_BYTES; i++) {
        if (hex_digit_value(at[i]) < 0)
            return 0;
        unit = unit << 4 | (uint32_t)hex_digit_value(at[i]);
    }
    return unit;
}

/* Decodes the escape at the cursor. Returns the number of bytes written. */
static size_t unescape(struct cursor *c, char *to)
{
    static const char letters[] = "tnrf\\\"' \t\f=:#!", meanings[] = "\t\n\r\f\\\"' \t\f=:#!";
    const char *backslash = c->at++;
    const char *letter = c->at < c->end ? memchr(letters, *c->at, sizeof letters - 1) : NULL;
    uint32_t unit = unit_escape_at(backslash, c->end);

    if (letter != NULL) {
        c->at++;
        *to = meanings[letter - letters];
        return 1;
    }
    if (unit != 0) {
        uint32_t joined = utf16_join(unit, unit_escape_at(backslash + UNIT_ESCAPE_BYTES, c->end));

        c->at = backslash + (joined != 0 ? 2 : 1) * UNIT_ESCAPE_BYTES;
        return utf8_write(joined != 0 ? joined : unit, to);
    }
    if (c->at < c->end && (*c->at == '\n' || *c->at == '\r')) { /* the line is continued */
        c->at += *c->at == '\r' && c->at + 1 < c->end && c->at[1] == '\n' ? 2 : 1;
        c->line++;
        skip_blanks(c);
        return 0;
    }
    if (str_starts_with(str_of_bytes(backslash, (size_t)(c->end - backslash)), "\\u0000"))
        c->at = backslash + UNIT_ESCAPE_BYTES; /* a NUL would end the string early */
    if (c->stray == NULL)
        c->stray = backslash;
    return 0;
}

static bool ends_key(char c)
{
    return c == '=' || c == ':' || is_property_space(c);
}

static void read_key(struct cursor *c, char *to)
{
    while (c->at < c->end && *c->at != '\n' && *c->at != '\r' && !ends_key(*c->at)) {
        if (*c->at == '\\')
            to += unescape(c, to);
        else
            *to++ = *c->at++;
    }
    *to = '\0';
    skip_blanks(c);
    if (c->at < c->end && (*c->at == '=' || *c->at == ':'))
        c->at++;
    skip_blanks(c);
}

static void read_value(struct cursor *c, char *to)
{
    while (c->at < c->end && *c->at != '\n' && *c->at != '\r') {
        if (*c->at == '\\')
            to += unescape(c, to);
        else
            *to++ = *c->at++;
    }
    *to = '\0';
}

const char *properties_unescape(struct str value, char *to)
{
    struct cursor c = {.at = value.at, .end = value.at + value.length};

    for (read_value(&c, to); c.at < c.end; read_value(&c, to)) {
        to += strlen(to);
        *to++ = *c.at++;
    }
    return c.stray;
}

enum pst_status properties_each(struct str text,
                                enum pst_status (*fn)(void *arg, const char *key, const char *value,
                                                      unsigned line),
                                void *arg)
{
    struct cursor c = {.at = text.at, .end = text.at + text.length, .line = 1};
    char *key = malloc(text.length + 1); /* unescaping never makes a string longer */
    char *value = malloc(text.length + 1);
    enum pst_status status = key == NULL || value == NULL ? PST_NOMEM : PST_OK;

    while (status == PST_OK && c.at < c.end) {
        unsigned line = c.line;

        skip_blanks(&c);
        if (c.at < c.end && (*c.at == '#' || *c.at == '!'))
            skip_line(&c);
        if (c.at == c.end)
            break;
        if (*c.at == '\n' || *c.at == '\r') {
            c.line += *c.at == '\n' || c.at + 1 == c.end || c.at[1] != '\n';
            c.at++;
            continue;
        }
        read_key(&c, key);
        read_value(&c, value);
        status = fn(arg, key, value, line);
    }
    free(key);
    free(value);
    return status;
}

struct str properties_trim(struct str value)
{
    while (value.length > 0 && (unsigned char)value.at[0] <= ' ')
        value = str_of_bytes(value.at + 1, value.length - 1);
    while (value.length > 0 && (unsigned char)value.at[value.length - 1] <= ' ')
        value.length--;
    return value;
}
