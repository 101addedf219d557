/* The interface of a SASL mechanism: an exchange of tokens that authenticates a client.
 *
 * Threads: any thread may use a mechanism. An exchange belongs to the event loop of its connection, so a
 * step must not block unless the mechanism has a sasl_worker. */
#ifndef PENSTOCK_BROKER_CORE_SASL_SASL_H
#define PENSTOCK_BROKER_CORE_SASL_SASL_H

#include "common/buf.h"
#include "common/status.h"
#include "common/str.h"

#include <stdint.h>

/* Kafka's error message. */
#define SASL_OTHER_USER                                                                                      \
    "Authentication failed: Client requested an authorization id that is different from username"

enum sasl_outcome {
    SASL_CONTINUE, /* the client must send another token */
    SASL_DONE,     /* the client has authenticated as `user` */
    SASL_REFUSED,
    SASL_RETRY, /* like SASL_REFUSED, but without a response, so that the client connects again */
    SASL_NOMEM, /* out of memory */
};

/* Identifies the stored password with which a client has logged in. */
struct password_stamp {
    uint64_t hash;       /* 0 if the credential cannot change while the broker runs */
    uint64_t checked_at; /* private to the mechanism */
};

struct sasl_step {
    /* The step appends its token for the client. With SASL_REFUSED it appends the error message, or
     * nothing for the default message. */
    struct buf *response;
    int64_t now_ms; /* wall-clock time */
    /* With SASL_DONE, the authenticated user. With SASL_REFUSED, the claimed name or null. Valid as long
     * as the exchange and the token. */
    struct str user;
    /* With SASL_REFUSED, the reason for the log only, valid until the exchange ends. NULL if the response
     * has the reason. */
    const char *reason;
    int64_t valid_to_ms;         /* with SASL_DONE, when the credential expires; 0 means never */
    bool has_no_token;           /* with SASL_DONE: the client expects no token, not even an empty one */
    struct password_stamp stamp; /* with SASL_DONE */
};

struct sasl_exchange {
    enum sasl_outcome (*step)(struct sasl_exchange *exchange, struct str token, struct sasl_step *step);
    void (*end)(struct sasl_exchange *exchange);
};

/* One listener's instance of a mechanism, with its credentials. */
struct sasl_mechanism {
    const char *name;                                                 /* "PLAIN" */
    struct sasl_exchange *(*begin)(struct sasl_mechanism *mechanism); /* NULL if out of memory */
    void (*free)(struct sasl_mechanism *mechanism);
    bool has_passwords; /* which a client could guess */
    /* Whether the user still has this password. Cheap enough for every request. NULL if the mechanism's
     * stamps have no hash. */
    bool (*is_current)(struct sasl_mechanism *mechanism, struct str user, struct password_stamp *stamp);
};

#endif
