#include "protocol/link/address.h"

#include "common/url.h"

#include <stdio.h>

#define DEFAULT_PORT 9092

static bool parse(struct address *address)
{
    struct str text = address->text, digits;
    int64_t port = DEFAULT_PORT;

    address->protocol = url_take_scheme(&text);
    if (!url_split_address(text, &address->host, &digits) ||
        (!str_is_null(digits) && !str_parse_i64(digits, &port)))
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
