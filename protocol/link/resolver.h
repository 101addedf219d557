/* Resolves host names.
 *
 * Thread: the reactor's. */
#ifndef PENSTOCK_PROTOCOL_LINK_RESOLVER_H
#define PENSTOCK_PROTOCOL_LINK_RESOLVER_H

#include "protocol/link/blocking_task.h"

#include <netdb.h>
#include <stdint.h>

/* The text of every error that comes from a slow or failed lookup contains these words. */
#define RESOLVER_LOOKUP_TEXT "(DNS lookup)"

struct resolution {
    struct blocking_task task;
    char *host;
    char port[6];
    int gai_error;                               /* 0, or the error of getaddrinfo */
    struct addrinfo *addresses;                  /* a callback that takes them must free them */
    void (*done)(struct resolution *resolution); /* runs on the reactor's thread */
    void *user;
};

/* Returns true and sets *ret if the host is a numeric address. */
bool resolver_numeric(const char *host, uint16_t port, struct addrinfo **ret);
/* Starts a lookup, and calls done() on the reactor later unless *ret is cancelled first.  Returns
 * PST_NOMEM if there is no memory or no thread, and PST_CLOSED if the reactor has stopped. */
MUST_CHECK enum pst_status resolver_start(struct blocking_tasks *tasks, const char *host, uint16_t port,
                                          void (*done)(struct resolution *), void *user,
                                          struct resolution **ret);
/* Cancels a lookup.  Accepts NULL. */
void resolution_cancel(struct resolution *resolution);

#endif
