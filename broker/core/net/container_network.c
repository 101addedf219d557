#include "broker/core/net/container_network.h"

#include <arpa/inet.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The columns of /proc/net/route after the interface's name. */
enum { ROUTE_DESTINATION = 0, ROUTE_GATEWAY = 1, ROUTE_MASK = 6, ROUTE_COLUMNS };

static void add_container_subnet(struct container_subnets *to, const void *address, uint8_t bytes,
                                 unsigned bits)
{
    if (to->count == CONTAINER_SUBNETS_MAX || bits > 8u * bytes)
        return;
    to->at[to->count] = (struct subnet){.address_bytes = bytes, .prefix_bits = (uint8_t)bits};
    memcpy(to->at[to->count++].address, address, bytes);
}

static void resolve_own_name(struct container_network *network)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    char name[HOST_NAME_MAX + 1];
    struct sockaddr_in address;
    struct addrinfo *found;

    if (gethostname(name, sizeof name) != 0 || getaddrinfo(name, NULL, &hints, &found) != 0)
        return;
    network->has_name = true;
    for (const struct addrinfo *one = found; one != NULL; one = one->ai_next) {
        if (one->ai_family == AF_INET) { /* the routes list the own IPv6 addresses */
            memcpy(&address, one->ai_addr, sizeof address);
            add_container_subnet(&network->forwarders, &address.sin_addr, 4, 32);
        }
    }
    freeaddrinfo(found);
}

/* The heading has neither a gateway nor a mask. */
static void add_ipv4_route(struct container_network *network, char *line)
{
    uint32_t route[ROUTE_COLUMNS];

    line += strcspn(line, "\t");
    for (unsigned i = 0; i < ROUTE_COLUMNS; i++)
        route[i] = (uint32_t)strtoul(line, &line, 16);
    if (route[ROUTE_MASK] == 0 && route[ROUTE_GATEWAY] != 0) {
        network->has_ipv4_gateway = true;
        add_container_subnet(&network->forwarders, &route[ROUTE_GATEWAY], 4, 32);
    }
    if (route[ROUTE_MASK] != 0 && route[ROUTE_GATEWAY] == 0)
        add_container_subnet(&network->attached, &route[ROUTE_DESTINATION], 4,
                             (unsigned)__builtin_popcount(route[ROUTE_MASK]));
}

static struct in6_addr ipv6_of_digits(const char digits[32])
{
    struct in6_addr address = {0};

    for (unsigned i = 0; i < sizeof address; i++)
        address.s6_addr[i] = (uint8_t)strtoul((char[]){digits[2 * i], digits[2 * i + 1], '\0'}, NULL, 16);
    return address;
}

static void add_ipv6_route(struct container_network *network, char *line)
{
    char to[33] = "", via[33] = "";
    struct in6_addr destination, gateway;
    unsigned bits;

    if (sscanf(line, "%32s %2x %*s %*s %32s", to, &bits, via) != 3)
        return;
    destination = ipv6_of_digits(to);
    gateway = ipv6_of_digits(via);
    if (!IN6_IS_ADDR_UNSPECIFIED(&gateway))
        add_container_subnet(&network->forwarders, &gateway, 16, 128);
    else if (bits > 0 && !IN6_IS_ADDR_LINKLOCAL(&destination))
        add_container_subnet(bits == 128 ? &network->forwarders : &network->attached, &destination, 16, bits);
}

static bool read_kernel_routes(struct container_network *network, const char *path,
                               void (*add)(struct container_network *network, char *line))
{
    FILE *routes = fopen(path, "re");
    char line[256];

    if (routes == NULL)
        return false;
    while (fgets(line, sizeof line, routes) != NULL)
        add(network, line);
    fclose(routes);
    return true;
}

void container_network_read(struct container_network *ret)
{
    *ret = (struct container_network){0};
    if (read_kernel_routes(ret, "/proc/net/route", add_ipv4_route))
        resolve_own_name(ret);
    (void)read_kernel_routes(ret, "/proc/net/ipv6_route", add_ipv6_route);
}

static bool is_in_any_subnet(const struct container_subnets *subnets, const struct subnet *address)
{
    for (unsigned i = 0; i < subnets->count; i++)
        if (subnet_contains(&subnets->at[i], address))
            return true;
    return false;
}

bool container_network_knows_name(const struct container_network *network, struct str peer)
{
    struct subnet address;

    if (!network->has_name || !subnet_of_address(peer, &address))
        return false;
    if (address.address_bytes == 4 && !network->has_ipv4_gateway) /* an internal network publishes no ports */
        return true;
    return is_in_any_subnet(&network->attached, &address) &&
           !is_in_any_subnet(&network->forwarders, &address);
}
