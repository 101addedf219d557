/* Who we are to brokers, and how we prove it to one of them (SASL): SaslHandshake names a mechanism,
 * SaslAuthenticate carries what both sides say in it.
 *
 * A mechanism is a struct signin_mechanism in a file of its own, signin_*.c. */
#ifndef PENSTOCK_PROTOCOL_LINK_SASL_H
#define PENSTOCK_PROTOCOL_LINK_SASL_H

#include "protocol/link/blocking_task.h"
#include "protocol/link/exchange.h"

/* ---- an account: for all connections of a client ---- */

struct account;

/* Where the tokens of OAUTHBEARER come from. */
struct token_source {
    /* Appends a token that is valid now; it may wait for files and servers.  refused: a broker would not have
     * the last one.  PST_DENIED: there will be none until something is changed, and `reason` says what; else
     * it is worth another try.  Threads: any, one at a time. */
    enum pst_status (*get)(struct token_source *source, bool refused, struct buf *token, struct buf *reason);
    void (*free)(struct token_source *source);
};

struct account_settings {
    const char *mechanism; /* PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER */
    const char *user;      /* not for OAUTHBEARER; both are copied */
    const char *password;
    struct token_source *tokens; /* for OAUTHBEARER; taken over, also on failure */
    const char *extensions;      /* likewise: NAME=VALUE, each followed by \001; copied.  NULL: none */
};

/* PST_UNSUPPORTED: no such mechanism; PST_NOMEM. */
MUST_CHECK enum pst_status account_new(const struct account_settings *settings, struct account **ret);
/* Any thread. */
struct account *account_ref(struct account *account);
void account_unref(struct account *account); /* NULL is fine */

/* ---- one login on one connection.  Thread: the reactor's ---- */

struct signin;

#define SIGNIN_NOT_WANTED                                                                                    \
    "the broker asks for no login on this port: set security.protocol=SSL, or PLAINTEXT if it is not "       \
    "encrypted"

/* The connection as its login sees it. */
struct signin_line {
    struct asides *asides;
    /* Sends this before all other requests, which wait from the first one on until the login has ended. */
    void (*send)(struct signin_line *line, struct exchange *exchange);
    /* Called once, last.  0: we are in, and have to log in again within lifetime_ms (0: never). */
    void (*ended)(struct signin_line *line, link_err_t code, const char *why, int64_t lifetime_ms);
};

/* NULL: out of memory. */
struct signin *signin_new(struct account *account, struct signin_line *line);
/* May call `ended` at once. */
void signin_begin(struct signin *signin);
/* After `ended`, or when the connection breaks.  NULL is fine. */
void signin_forget(struct signin *signin);

#endif
