/* Probes which protocol a port speaks, without needing TLS settings or a password. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_PORT_H
#define PENSTOCK_CLIENT_CLI_CORE_PORT_H

#include <netdb.h>
#include <stdbool.h>

#define PORT_TIMEOUT_MS 5000 /* for connecting, and for each response */

/* Returns a connected non-blocking socket, or -1 with errno set. */
int port_connect(const struct addrinfo *address);

enum port_sasl {
    PORT_SASL_UNKNOWN, /* the port did not respond; it may require a client certificate */
    PORT_WITHOUT_SASL,
    PORT_WITH_SASL,
};

struct port_traits {
    bool speaks; /* with `encrypted`, the port speaks TLS; without, it responds to Kafka requests */
    enum port_sasl sasl;
    bool takes_mechanism;
    char mechanisms[160]; /* "SCRAM-SHA-256, PLAIN" */
};

/* Probes the port with TLS or in plain text, and finds out whether it requires SASL. Blocks. */
void port_probe(const struct addrinfo *address, bool encrypted, const char *mechanism,
                struct port_traits *ret);

#endif
