#include "common/url.h"

#include "common/hex.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

/* ---- parts ---- */

/* Returns what precedes `separator`, and leaves what follows it. Takes nothing if `separator` is NULL. */
static struct str take_url_part(struct str *text, const char *separator, size_t separator_length)
{
    struct str part;

    if (separator == NULL)
        return str_null();
    part = str_of_bytes(text->at, (size_t)(separator - text->at));
    *text = str_of_bytes(separator + separator_length, text->length - part.length - separator_length);
    return part;
}

struct str url_take_scheme(struct str *text)
{
    return take_url_part(text, text->length == 0 ? NULL : memmem(text->at, text->length, "://", 3), 3);
}

struct str url_take_login(struct str *text)
{
    return take_url_part(text, text->length == 0 ? NULL : memrchr(text->at, '@', text->length), 1);
}

struct str url_take_authority(struct str *text)
{
    size_t length = 0;

    while (length < text->length && memchr("/?#", text->at[length], 3) == NULL)
        length++;
    return take_url_part(text, text->length == 0 ? text->at : text->at + length, 0);
}

bool url_split_address(struct str text, struct str *ret_host, struct str *ret_port)
{
    struct str rest = text;
    bool has_brackets = str_take_prefix(&rest, "[");
    const char *end = rest.length == 0 ? NULL : memrchr(rest.at, has_brackets ? ']' : ':', rest.length);
    struct str host = take_url_part(&rest, end, 1);
    bool has_port = end != NULL && (!has_brackets || str_take_prefix(&rest, ":"));
    bool is_split = has_port || (end != NULL && rest.length == 0);

    *ret_host = is_split ? host : text;
    *ret_port = has_port ? rest : str_null();
    return is_split || !has_brackets;
}

/* ---- escapes ---- */

void url_escape(struct buf *to, struct str text, const char *kept)
{
    for (size_t i = 0; i < text.length; i++) {
        unsigned char c = (unsigned char)text.at[i];

        if (c > 0 && c < 128 && (isalnum(c) || strchr("-._~", c) != NULL || strchr(kept, c) != NULL))
            buf_put_u8(to, c);
        else
            buf_printf(to, "%%%02X", c);
    }
}

bool url_take_byte(struct str *text, char *ret)
{
    const char *at = text->at;
    bool is_escape =
        at[0] == '%' && text->length >= 3 && hex_digit_value(at[1]) >= 0 && hex_digit_value(at[2]) >= 0;
    bool is_valid = is_escape || at[0] != '%';

    take_url_part(text, at, is_escape ? 3 : 1);
    *ret = is_escape ? (char)(hex_digit_value(at[1]) * 16 + hex_digit_value(at[2])) : at[0];
    return is_valid;
}

/* ---- http and https ---- */

static bool copy_url_part(char *to, size_t size, struct str part)
{
    return part.length > 0 && (size_t)snprintf(to, size, "%.*s", STR_FORMAT(part)) < size;
}

bool http_url_parse(const char *text, struct http_url *ret)
{
    struct str rest = str_of(text), authority, host, port;

    ret->encrypted = strncasecmp(text, "https://", 8) == 0;
    if ((!ret->encrypted && strncasecmp(text, "http://", 7) != 0) || strpbrk(text, " \t\r\n") != NULL)
        return false;
    url_take_scheme(&rest);
    authority = url_take_authority(&rest);
    if (!str_is_null(url_take_login(&authority)) || !url_split_address(authority, &host, &port))
        return false;
    if (str_is_null(port))
        port = str_of(ret->encrypted ? "443" : "80");
    return copy_url_part(ret->authority, sizeof ret->authority, authority) &&
           copy_url_part(ret->host, sizeof ret->host, host) &&
           copy_url_part(ret->port, sizeof ret->port, port) &&
           (size_t)snprintf(ret->target, sizeof ret->target, "%s%.*s", rest.at[0] == '/' ? "" : "/",
                            (int)strcspn(rest.at, "#"), rest.at) < sizeof ret->target;
}

bool http_url_format(struct http_url *ret, const char *format, ...)
{
    char text[URL_BYTES_MAX];
    va_list parts;
    int length;

    va_start(parts, format);
    length = vsnprintf(text, sizeof text, format, parts);
    va_end(parts);
    return (size_t)length < sizeof text && http_url_parse(text, ret);
}

bool http_url_resolve(const struct http_url *base, const char *location, struct http_url *ret)
{
    const char *scheme = base->encrypted ? "https" : "http";
    size_t kept = strcspn(base->target, "?"); /* how much of the base's target comes before the location */

    if (location[strcspn(location, ":/?#")] == ':')
        return http_url_parse(location, ret);
    if (text_starts_with(location, "//"))
        return http_url_format(ret, "%s:%s", scheme, location);
    while (location[0] != '?' && kept > 0 && (location[0] == '/' || base->target[kept - 1] != '/'))
        kept--;
    return http_url_format(ret, "%s://%s%.*s%s", scheme, base->authority, (int)kept, base->target, location);
}
