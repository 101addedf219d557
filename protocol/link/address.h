/* Addresses of brokers as people write them: "host:port, host, [v6]:port, PLAINTEXT://host:port".  Pure. */
#ifndef PENSTOCK_PROTOCOL_LINK_ADDRESS_H
#define PENSTOCK_PROTOCOL_LINK_ADDRESS_H

#include "common/str.h"

struct address {
    struct str text;     /* all of it */
    struct str protocol; /* or the listener's name, as in server.properties; null: none was written */
    struct str host;
    uint16_t port; /* without one: 9092; 0: the text is no address */
};

/* The next one of a list; false: there is none. */
bool address_next(const char **at, struct address *ret);
/* "host:port", for the caller to free; NULL: out of memory. */
char *address_text(const char *host, uint16_t port);

#endif
