/* The rule for whether a listener lets anonymous clients in, for the broker and the command line. */
#ifndef PENSTOCK_PROTOCOL_ACCESS_LISTENER_LOGIN_H
#define PENSTOCK_PROTOCOL_ACCESS_LISTENER_LOGIN_H

#include "common/str.h"

#include <strings.h>

static inline bool is_security_protocol(struct str protocol, const char *name)
{
    return protocol.length == strlen(name) && strncasecmp(protocol.at, name, protocol.length) == 0;
}

/* `protocol` is a name such as "SASL_SSL", in any case, and `client_auth` the value of ssl.client.auth that
 * applies to the listener. Either may be null. */
static inline bool listener_asks_for_login(struct str protocol, struct str client_auth)
{
    return is_security_protocol(protocol, "SASL_PLAINTEXT") || is_security_protocol(protocol, "SASL_SSL") ||
           (is_security_protocol(protocol, "SSL") && str_equal_text(client_auth, "required"));
}

#endif
