/* Tells a container's clients apart.  Other containers on its network know its host name, while clients of a
 * published port know only localhost.
 *
 * The rule is a guess, which stays because existing compose files rely on it. Add no further case: such a
 * user needs advertised.listeners. */
#ifndef PENSTOCK_BROKER_CORE_NET_CONTAINER_NETWORK_H
#define PENSTOCK_BROKER_CORE_NET_CONTAINER_NETWORK_H

#include "common/subnet.h"

#include <stdbool.h>
#include <stdint.h>

#define CONTAINER_SUBNETS_MAX 64u

struct container_subnets {
    struct subnet at[CONTAINER_SUBNETS_MAX];
    unsigned count;
};

struct container_network {
    bool has_name; /* the host name resolves */
    bool has_ipv4_gateway;
    struct container_subnets attached;
    struct container_subnets forwarders; /* engines forward ports from the gateway or the own address */
};

/* Resolves the host name and reads the kernel's routes, so it may block.  Any thread. */
void container_network_read(struct container_network *ret);
/* Returns whether the client at `peer`, such as "172.18.0.3", can use the host name.  Any thread. */
bool container_network_knows_name(const struct container_network *network, struct str peer);

#endif
