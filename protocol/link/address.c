#include "protocol/link/address.h"

#include <stdio.h>

#define DEFAULT_PORT 9092

/* Removes and returns a prefix such as "PLAINTEXT://". */
static struct str parse_protocol(struct str *text)
{
    const char *end = memmem(text->at, text->length, "://", 3);
    struct str protocol;

    if (end == NULL)
        return str_null();
    protocol = str_of_bytes(text->at, (size_t)(end - text->at));
    *text = str_of_bytes(end + 3, text->length - protocol.length - 3);
    return protocol;
}

static bool parse(struct address *address)
{
    struct str text = address->text;
    const char *end = text.at + text.length, *colon;
    int64_t port = DEFAULT_PORT;

    address->protocol = parse_protocol(&text);
    colon = memrchr(text.at, ':', text.length);
    if (text.length > 0 && text.at[0] == '[') {
        const char *close = memchr(text.at, ']', text.length);

        if (close == NULL)
            return false;
        address->host = str_of_bytes(text.at + 1, (size_t)(close - text.at - 1));
        colon = close + 1 < end && close[1] == ':' ? close + 1 : NULL;
        if (colon == NULL && close + 1 != end)
            return false;
    } else {
        address->host = str_of_bytes(text.at, (size_t)((colon == NULL ? end : colon) - text.at));
    }
    if (colon != NULL && !str_parse_i64(str_of_bytes(colon + 1, (size_t)(end - colon - 1)), &port))
        return false;
    address->port = (uint16_t)port;
    return address->host.length > 0 && port > 0 && port <= UINT16_MAX;
}

bool address_next(const char **at, struct address *ret)
{
    size_t length;

    *at += strspn(*at, ", ");
    length = strcspn(*at, ",");
    ret->text = str_of_bytes(*at, length);
    *at += length;
    while (ret->text.length > 0 && ret->text.at[ret->text.length - 1] == ' ')
        ret->text.length--;
    if (ret->text.length == 0)
        return false;
    if (!parse(ret))
        ret->port = 0;
    return true;
}

char *address_text(const char *host, uint16_t port)
{
    char *text;

    return asprintf(&text, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, (unsigned)port) < 0 ? NULL
                                                                                                      : text;
}
