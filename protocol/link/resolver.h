/* Turns host names into addresses.
 *
 * Thread: the reactor's. */
#ifndef PENSTOCK_PROTOCOL_LINK_RESOLVER_H
#define PENSTOCK_PROTOCOL_LINK_RESOLVER_H

#include "protocol/link/blocking_task.h"

#include <netdb.h>
#include <stdint.h>

struct resolution {
    struct aside aside;
    char *host;
    char port[6];
    int gai_error;                               /* 0, or getaddrinfo's */
    struct addrinfo *addresses;                  /* free them if you take them */
    void (*done)(struct resolution *resolution); /* reactor's thread */
    void *user;
};

/* True: the host is a numeric address, and *ret is set. */
bool resolver_numeric(const char *host, uint16_t port, struct addrinfo **ret);
/* Calls done() on the reactor later, unless *ret is forgotten before.  PST_NOMEM: no memory, or no thread;
 * PST_CLOSED: the reactor has ended. */
MUST_CHECK enum pst_status resolver_ask(struct asides *asides, const char *host, uint16_t port,
                                        void (*done)(struct resolution *), void *user,
                                        struct resolution **ret);
/* The result is not wanted any more.  NULL is fine. */
void resolution_forget(struct resolution *resolution);

#endif
