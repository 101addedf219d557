#include "common/subnet.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

/* Consumes the decimal number at the start of *text; leading zeros do not make it octal. Returns -1 if
 * there is no number or it exceeds `max`. */
static int take_decimal(struct str *text, int max)
{
    size_t digits = 0;
    int value = 0;

    for (; digits < text->length && text->at[digits] >= '0' && text->at[digits] <= '9'; digits++) {
        value = value * 10 + (text->at[digits] - '0');
        if (value > max)
            return -1;
    }
    *text = str_of_bytes(text->at + digits, text->length - digits);
    return digits == 0 ? -1 : value;
}

/* inet_pton refuses leading zeros, which Kafka accepts. */
static bool parse_ipv4(struct str text, uint8_t *ret)
{
    for (int i = 0; i < 4; i++) {
        int part = take_decimal(&text, UINT8_MAX);

        if (part < 0)
            return false;
        ret[i] = (uint8_t)part;
        if (i < 3 && text.length > 0 && text.at[0] == '.')
            text = str_of_bytes(text.at + 1, text.length - 1);
    }
    return text.length == 0;
}

/* Ignores brackets and a scope ("%eth0"). */
static bool parse_ipv6(struct str text, uint8_t *ret)
{
    char copy[INET6_ADDRSTRLEN];
    const char *scope;

    if (text.length > 2 && text.at[0] == '[' && text.at[text.length - 1] == ']')
        text = str_of_bytes(text.at + 1, text.length - 2);
    scope = memchr(text.at, '%', text.length);
    if (scope != NULL)
        text.length = (size_t)(scope - text.at);
    if (text.length >= sizeof copy || memchr(text.at, '\0', text.length) != NULL)
        return false;
    memcpy(copy, text.at, text.length);
    copy[text.length] = '\0';
    return inet_pton(AF_INET6, copy, ret) == 1;
}

bool subnet_of_address(struct str text, struct subnet *ret)
{
    bool is_ipv6 = text.length > 0 && memchr(text.at, ':', text.length) != NULL;

    *ret = (struct subnet){.address_bytes = is_ipv6 ? 16 : 4, .prefix_bits = is_ipv6 ? 128 : 32};
    return text.length > 0 && (is_ipv6 ? parse_ipv6(text, ret->address) : parse_ipv4(text, ret->address));
}

bool subnet_parse(struct str text, struct subnet *ret)
{
    struct str address;
    int bits;

    if (!str_take_until(&text, '/', &address) || !subnet_of_address(address, ret))
        return false;
    str_take_prefix(&text, "+"); /* Java's integer parser allows it */
    bits = take_decimal(&text, ret->prefix_bits);
    if (bits < 0 || text.length > 0)
        return false;
    ret->prefix_bits = (uint8_t)bits;
    return true;
}

bool subnet_contains(const struct subnet *subnet, const struct subnet *address)
{
    unsigned whole = subnet->prefix_bits / 8u, rest = subnet->prefix_bits % 8u;

    return subnet->address_bytes == address->address_bytes &&
           memcmp(subnet->address, address->address, whole) == 0 &&
           (rest == 0 || (subnet->address[whole] ^ address->address[whole]) >> (8 - rest) == 0);
}

bool host_is_loopback(const char *host)
{
    struct in_addr four;
    struct in6_addr six;

    return strcasecmp(host, "localhost") == 0 ||
           (inet_pton(AF_INET, host, &four) == 1 && ntohl(four.s_addr) >> 24 == IN_LOOPBACKNET) ||
           (inet_pton(AF_INET6, host, &six) == 1 && IN6_IS_ADDR_LOOPBACK(&six));
}
