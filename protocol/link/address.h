/* Parses broker addresses as users write them: "host:port, host, [v6]:port, PLAINTEXT://host:port".  The
 * functions are pure. */
#ifndef PENSTOCK_PROTOCOL_LINK_ADDRESS_H
#define PENSTOCK_PROTOCOL_LINK_ADDRESS_H

#include "common/str.h"

struct address {
    struct str text;     /* the whole address */
    struct str protocol; /* or a listener name, as in server.properties; null if absent */
    struct str host;
    uint16_t port; /* 9092 if absent; 0 if the address is invalid */
};

/* Parses the next address of a list.  Returns false at the end. */
bool address_next(const char **at, struct address *ret);
/* Returns "host:port", which the caller frees, or NULL if memory runs out. */
char *address_text(const char *host, uint16_t port);

#endif
