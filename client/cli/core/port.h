/* What is behind an address: asked as clients begin, without settings of TLS or a password. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_PORT_H
#define PENSTOCK_CLIENT_CLI_CORE_PORT_H

#include <netdb.h>
#include <stdbool.h>

#define PORT_TIMEOUT_MS 5000 /* of connecting, and of each answer */

/* A connected socket that does not block; -1 and errno. */
int port_connect(const struct addrinfo *address);

enum port_login {
    PORT_LOGIN_UNKNOWN, /* it gives no answer before it knows us better */
    PORT_WITHOUT_LOGIN,
    PORT_WITH_LOGIN,
};

struct port_manners {
    bool speaks; /* encrypted: it speaks TLS; else: it answers a broker's client */
    enum port_login login;
    bool takes_mechanism;
    char mechanisms[160]; /* "SCRAM-SHA-256, PLAIN" */
};

/* Blocks.  Whether the port can be spoken to encrypted, or in plain text, and what it says then. */
void port_ask(const struct addrinfo *address, bool encrypted, const char *mechanism,
              struct port_manners *ret);

#endif
