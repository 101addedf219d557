/* The client side of SASL authentication.  SaslHandshake selects a mechanism, and SaslAuthenticate carries
 * the mechanism's messages.
 *
 * Each mechanism is a struct sasl_client_mechanism in its own file, sasl_*.c. */
#ifndef PENSTOCK_PROTOCOL_LINK_SASL_H
#define PENSTOCK_PROTOCOL_LINK_SASL_H

#include "protocol/link/blocking_task.h"
#include "protocol/link/exchange.h"

/* ---- credentials, shared by all connections of a client ---- */

struct kerberos_login;
struct sasl_credentials;

/* A source of OAUTHBEARER tokens.  For the other mechanisms, a token is a user name and a password, each
 * followed by a NUL. */
struct token_source {
    /* Appends a valid token, and may block on files and servers.  `refused` is true if a broker rejected
     * the last token.  PST_DENIED means that no token is available until something is changed, and
     * `reason` says what.  Other errors are retriable.  Any thread may call it, one at a time. */
    enum pst_status (*get)(struct token_source *source, bool refused, struct buf *token, struct buf *reason);
    void (*free)(struct token_source *source);
    bool is_awaited; /* closing the reactor waits for get() */
};

struct sasl_credentials_settings {
    const char *mechanism; /* PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI */
    const char *user;      /* only without `tokens`; user and password are copied */
    const char *password;
    struct token_source *tokens; /* replaces user and password; owned by the callee, even on failure */
    /* for OAUTHBEARER: NAME=VALUE pairs, each ending in \001; copied; may be NULL */
    const char *extensions;
    struct kerberos_login *kerberos; /* for GSSAPI; owned by the callee, even on failure */
};

/* Returns PST_UNSUPPORTED for an unknown mechanism, or PST_NOMEM. */
MUST_CHECK enum pst_status sasl_credentials_new(const struct sasl_credentials_settings *settings,
                                                struct sasl_credentials **ret);
/* Any thread. */
struct sasl_credentials *sasl_credentials_ref(struct sasl_credentials *credentials);
void sasl_credentials_unref(struct sasl_credentials *credentials); /* accepts NULL */

/* ---- one authentication on one connection, on the reactor's thread ---- */

struct sasl_client;

#define SASL_NOT_ENABLED                                                                                     \
    "the broker does not use SASL on this port: set security.protocol=SSL, or PLAINTEXT if it does not use " \
    "TLS"

/* The interface through which an authentication uses its connection. */
struct sasl_link {
    struct blocking_tasks *tasks;
    /* Sends a SASL request.  From the first one until the authentication ends, all other requests wait. */
    void (*send)(struct sasl_link *link, struct exchange *exchange);
    /* Called once, at the end.  After a success (code 0), the connection must re-authenticate within
     * lifetime_ms, unless that is 0. */
    void (*ended)(struct sasl_link *link, link_err_t code, const char *why, int64_t lifetime_ms);
};

/* Copies the name of the broker's host.  Returns NULL if memory runs out. */
struct sasl_client *sasl_client_new(struct sasl_credentials *credentials, const char *host,
                                    struct sasl_link *link);
/* May call `ended` at once. */
void sasl_client_begin(struct sasl_client *sasl);
/* Drops the authentication after `ended`, or when the connection breaks.  Accepts NULL. */
void sasl_client_cancel(struct sasl_client *sasl);

#endif
