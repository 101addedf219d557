/* Probes which protocol a port speaks, without needing TLS settings or a password. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_PORT_H
#define PENSTOCK_CLIENT_CLI_CORE_PORT_H

#include <netdb.h>
#include <stdbool.h>

#define PORT_TIMEOUT_MS 5000 /* for connecting, and for each response */

/* Returns a connected non-blocking socket, or -1 with errno set. */
int port_connect(const struct addrinfo *address);

enum port_login {
    PORT_LOGIN_UNKNOWN, /* the port did not respond; it may require a client certificate */
    PORT_WITHOUT_LOGIN,
    PORT_WITH_LOGIN,
};

struct port_manners {
    bool speaks; /* with `encrypted`, the port speaks TLS; without, it responds to Kafka requests */
    enum port_login login;
    bool takes_mechanism;
    char mechanisms[160]; /* "SCRAM-SHA-256, PLAIN" */
};

/* Probes the port with TLS or in plain text, and finds out whether it requires SASL. Blocks. */
void port_ask(const struct addrinfo *address, bool encrypted, const char *mechanism,
              struct port_manners *ret);

#endif
