/* The rule for whether a listener lets anonymous clients in, for the broker and the command line. */
#ifndef PENSTOCK_PROTOCOL_ACCESS_LISTENER_LOGIN_H
#define PENSTOCK_PROTOCOL_ACCESS_LISTENER_LOGIN_H

#include "common/str.h"

/* `protocol` is a name such as "SASL_SSL", in any case, and `client_auth` the value of ssl.client.auth that
 * applies to the listener. Either may be null. */
static inline bool listener_asks_for_login(struct str protocol, struct str client_auth)
{
    return str_is_word(protocol, "SASL_PLAINTEXT") || str_is_word(protocol, "SASL_SSL") ||
           (str_is_word(protocol, "SSL") && str_equal_text(client_auth, "required"));
}

#endif
