#include "broker/core/options/listeners.h"
#include "common/text/properties.h"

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
    const char *scheme_end = memmem(entry.at, entry.length, "://", 3);
    struct str host;
    struct str port;
    const char *colon;
    int64_t number;
    size_t name_length;

    if (scheme_end == NULL || scheme_end == entry.at)
        return refuse_listener(entry, "no listener name", reason);
    name_length = (size_t)(scheme_end - entry.at);
    if (name_length >= sizeof ret->name)
        return refuse_listener(entry, "the listener name is too long", reason);
    for (size_t i = 0; i < name_length; i++)
        ret->name[i] = (char)toupper((unsigned char)entry.at[i]);
    ret->name[name_length] = '\0';
    host = str_of_bytes(scheme_end + 3, entry.length - name_length - 3);
    colon = memrchr(host.at, ':', host.length);
    if (colon == NULL)
        return refuse_listener(entry, "no port", reason);
    port = str_of_bytes(colon + 1, host.length - (size_t)(colon - host.at) - 1);
    host.length = (size_t)(colon - host.at);
    if (!str_parse_i64(port, &number) || number < 0 || number > UINT16_MAX)
        return refuse_listener(entry, "the port is not a number from 0 to 65535", reason);
    if (host.length >= 2 && host.at[0] == '[' && host.at[host.length - 1] == ']')
        host = str_of_bytes(host.at + 1, host.length - 2);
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

bool listener_host_is_loopback(const char *host)
{
    struct in_addr four;
    struct in6_addr six;

    return strcasecmp(host, "localhost") == 0 ||
           (inet_pton(AF_INET, host, &four) == 1 && ntohl(four.s_addr) >> 24 == IN_LOOPBACKNET) ||
           (inet_pton(AF_INET6, host, &six) == 1 && IN6_IS_ADDR_LOOPBACK(&six));
}
