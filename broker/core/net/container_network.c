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

static uint32_t resolve_own_name(void)
{
    const struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    char name[HOST_NAME_MAX + 1];
    struct sockaddr_in address;
    struct addrinfo *found;

    if (gethostname(name, sizeof name) != 0 || getaddrinfo(name, NULL, &hints, &found) != 0)
        return 0;
    memcpy(&address, found->ai_addr, sizeof address);
    freeaddrinfo(found);
    return address.sin_addr.s_addr;
}

/* The heading has neither a gateway nor a mask. */
static void add_kernel_route(struct container_network *network, char *line)
{
    uint32_t route[ROUTE_COLUMNS];

    line += strcspn(line, "\t");
    for (unsigned i = 0; i < ROUTE_COLUMNS; i++)
        route[i] = (uint32_t)strtoul(line, &line, 16);
    if (route[ROUTE_MASK] == 0 && network->gateway == 0)
        network->gateway = route[ROUTE_GATEWAY];
    if (route[ROUTE_MASK] != 0 && route[ROUTE_GATEWAY] == 0 && network->subnet_count < CONTAINER_SUBNETS_MAX)
        network->subnets[network->subnet_count++] =
            (struct container_subnet){route[ROUTE_DESTINATION], route[ROUTE_MASK]};
}

void container_network_read(struct container_network *ret)
{
    FILE *routes = fopen("/proc/net/route", "re");
    char line[256];

    *ret = (struct container_network){0};
    if (routes == NULL)
        return;
    ret->own = resolve_own_name();
    while (fgets(line, sizeof line, routes) != NULL)
        add_kernel_route(ret, line);
    fclose(routes);
}

bool container_network_knows_name(const struct container_network *network, struct str peer)
{
    char host[INET_ADDRSTRLEN];
    uint32_t address;

    snprintf(host, sizeof host, "%.*s", STR_FORMAT(peer));
    if (network->own == 0 || inet_pton(AF_INET, host, &address) != 1)
        return false;
    if (network->gateway == 0) /* an internal network has no published ports */
        return true;
    if (address == network->gateway || address == network->own) /* engines forward ports from these */
        return false;
    for (unsigned i = 0; i < network->subnet_count; i++)
        if ((address & network->subnets[i].mask) == network->subnets[i].address)
            return true;
    return false;
}
