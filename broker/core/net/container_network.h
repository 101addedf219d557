/* Tells a container's clients apart.  Other containers on its network know its host name, while clients of a
 * published port know only localhost.  IPv4 only. */
#ifndef PENSTOCK_BROKER_CORE_NET_CONTAINER_NETWORK_H
#define PENSTOCK_BROKER_CORE_NET_CONTAINER_NETWORK_H

#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

#define CONTAINER_SUBNETS_MAX 32u

/* All addresses are in network byte order. */
struct container_network {
    uint32_t own;     /* 0 if the host name does not resolve */
    uint32_t gateway; /* 0 without a default route */
    struct container_subnet {
        uint32_t address, mask;
    } subnets[CONTAINER_SUBNETS_MAX];
    unsigned subnet_count;
};

/* Resolves the host name and reads the kernel's routes, so it may block.  Any thread. */
void container_network_read(struct container_network *ret);
/* Returns whether the client at `peer`, such as "172.18.0.3", can use the host name.  Any thread. */
bool container_network_knows_name(const struct container_network *network, struct str peer);

#endif
