#include "broker/core/options/listeners.h"
#include "common/text/properties.h"
#include "common/url.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <strings.h>

static enum pst_status refuse_listener(struct str entry, const char *why, struct buf *reason)
{
    buf_printf(reason, "'%.*s': %s; expected NAME://host:port", STR_FORMAT(entry), why);
    return PST_INVALID;
}

static enum pst_status parse_one(struct str entry, struct listener_address *ret, struct buf *reason)
{
    struct str address = entry, name = url_take_scheme(&address), host, port;
    int64_t number;

    if (name.length == 0)
        return refuse_listener(entry, "no listener name", reason);
    if (name.length >= sizeof ret->name)
        return refuse_listener(entry, "the listener name is too long", reason);
    for (size_t i = 0; i < name.length; i++)
        ret->name[i] = (char)toupper((unsigned char)name.at[i]);
    ret->name[name.length] = '\0';
    if (!url_split_address(address, &host, &port))
        return refuse_listener(entry, "the brackets do not enclose the host", reason);
    if (str_is_null(port))
        return refuse_listener(entry, "no port", reason);
    if (!str_parse_i64(port, &number) || number < 0 || number > UINT16_MAX)
        return refuse_listener(entry, "the port is not a number from 0 to 65535", reason);
    if (host.length >= sizeof ret->host)
        return refuse_listener(entry, "the host is too long", reason);
    for (size_t i = 0; i < host.length; i++) {
        if (!isalnum((unsigned char)host.at[i]) && memchr("-%._:", host.at[i], 5) == NULL)
            return refuse_listener(entry, "the host has an invalid character", reason);
    }
    memcpy(ret->host, host.at, host.length);
    ret->host[host.length] = '\0';
    ret->port = (uint16_t)number;
    return PST_OK;
}

enum pst_status listeners_parse(const char *text, struct listener_addresses *ret, struct buf *reason)
{
    ret->count = 0;
    while (*text != '\0') {
        size_t length = strcspn(text, ",");
        struct str entry = properties_trim(str_of_bytes(text, length));
        enum pst_status status;

        if (ret->count == LISTENERS_MAX) {
            buf_printf(reason, "more than %u listeners", LISTENERS_MAX);
            return PST_INVALID;
        }
        status = parse_one(entry, &ret->at[ret->count], reason);
        if (status != PST_OK)
            return status;
        for (unsigned i = 0; i < ret->count; i++) {
            if (strcmp(ret->at[i].name, ret->at[ret->count].name) == 0)
                return refuse_listener(entry, "two listeners have the same name", reason);
        }
        ret->count++;
        text += length;
        if (*text == ',')
            text++;
    }
    if (ret->count == 0) {
        buf_append_text(reason, "no listener; expected NAME://host:port");
        return PST_INVALID;
    }
    return PST_OK;
}

bool listener_host_is_wildcard(const char *host)
{
    struct in_addr four;
    struct in6_addr six;

    return host[0] == '\0' || (inet_pton(AF_INET, host, &four) == 1 && four.s_addr == INADDR_ANY) ||
           (inet_pton(AF_INET6, host, &six) == 1 && IN6_IS_ADDR_UNSPECIFIED(&six));
}
