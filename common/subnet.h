/* IP address ranges in CIDR notation, for the host of an ACL (Kafka 4.4) and for no_proxy. The functions are
 * pure. */
#ifndef PENSTOCK_COMMON_SUBNET_H
#define PENSTOCK_COMMON_SUBNET_H

#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

struct subnet {
    uint8_t address[16];
    uint8_t address_bytes; /* 4 or 16 */
    uint8_t prefix_bits;
};

/* Parses "10.0.0.0/8" or "2001:db8::/32", in every spelling that Kafka's controller accepts. Returns false
 * if `text` is not a subnet. */
bool subnet_parse(struct str text, struct subnet *ret);
/* Makes the subnet that contains only this address. Returns false if `text` is not an IP address. */
bool subnet_of_address(struct str text, struct subnet *ret);
/* An IPv4 subnet contains no IPv6 address, and vice versa. */
bool subnet_contains(const struct subnet *subnet, const struct subnet *address);

/* Returns true for localhost and the loopback addresses, without brackets. It resolves no name. */
bool host_is_loopback(const char *host);

#endif
