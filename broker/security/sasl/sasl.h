/* How clients prove who they are: an exchange of tokens by one of the mechanisms.
 *
 * Threads: a mechanism may be used by any; an exchange belongs to the loop of its connection, so a step must
 * not block. */
#ifndef PENSTOCK_BROKER_SECURITY_SASL_SASL_H
#define PENSTOCK_BROKER_SECURITY_SASL_SASL_H

#include "common/buf.h"
#include "common/status.h"
#include "common/str.h"

#include <stdint.h>

/* Kafka's text. */
#define SASL_OTHER_USER                                                                                      \
    "Authentication failed: Client requested an authorization id that is different from username"

enum sasl_outcome {
    SASL_GOES_ON, /* the client has to say more */
    SASL_DONE,    /* it is `user` */
    SASL_REFUSED,
    SASL_BROKEN, /* out of memory */
};

struct sasl_step {
    struct buf *answer; /* to append to: for the client.  With SASL_REFUSED why, or nothing: the usual text */
    int64_t now_ms;     /* of the wall clock */
    /* With SASL_DONE who the client is; with SASL_REFUSED who it claimed to be, or null.  Lives as long as
     * exchange and token. */
    struct str user;
    const char *reason;  /* with SASL_REFUSED: for the log alone, valid until the exchange ends.  NULL: the
                            answer says it */
    int64_t valid_to_ms; /* with SASL_DONE: when what it has shown expires; 0: never */
};

struct sasl_exchange {
    enum sasl_outcome (*step)(struct sasl_exchange *exchange, struct str token, struct sasl_step *step);
    void (*end)(struct sasl_exchange *exchange);
};

/* Of one listener, with its accounts. */
struct sasl_mechanism {
    const char *name;                                                 /* "PLAIN" */
    struct sasl_exchange *(*begin)(struct sasl_mechanism *mechanism); /* NULL: out of memory */
    void (*free)(struct sasl_mechanism *mechanism);
};

#endif
