/* How clients log in: what each listener asks of them, and the accounts they may use (SASL).
 *
 * Threads: logins_new, logins_free: the one that starts and stops the broker; logins_follow: control; what
 * they made: any. */
#ifndef PENSTOCK_BROKER_SECURITY_SASL_LOGINS_H
#define PENSTOCK_BROKER_SECURITY_SASL_LOGINS_H

#include "broker/metadata/image/image.h"
#include "broker/options/listeners.h"
#include "broker/options/options.h"
#include "broker/security/principal.h"
#include "broker/security/sasl/sasl.h"
#include "common/arena.h"

struct logins;

#define LOGIN_MECHANISMS_MAX 4

struct login_mechanism {
    struct sasl_mechanism *sasl;
    int64_t session_ms_max; /* then the client has to log in again; 0 and below: never */
};

/* What one listener asks of its clients. */
struct listener_logins {
    bool needed; /* nothing is served before a login */
    struct login_mechanism mechanisms[LOGIN_MECHANISMS_MAX];
    unsigned mechanism_count;
    int64_t frame_bytes_max; /* before the login */
    int64_t refusal_ms;      /* a refusal waits so long for its answer */
};

/* Opens neither files nor sockets.  Listeners and options are borrowed during the call.  PST_INVALID:
 * *messages names the setting. */
MUST_CHECK enum pst_status logins_new(const struct broker_options *options,
                                      const struct listener_addresses *listeners, struct logins **ret,
                                      struct buf *messages);
/* Gets the keys that tokens are signed with, before anybody logs in; may wait for the network.  Any other
 * status than PST_OK: *messages says where they are not. */
MUST_CHECK enum pst_status logins_start(struct logins *logins, struct buf *messages);
void logins_free(struct logins *logins); /* NULL is fine */
/* A metadata_subscriber; `delta` NULL: the first image. */
void logins_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);

/* `logins` NULL: no listener asks for anything. */
const struct listener_logins *logins_of_listener(const struct logins *logins, unsigned listener);
/* NULL: the listener has no mechanism of this name. */
const struct login_mechanism *logins_find(const struct listener_logins *logins, struct str name);

/* Whether a user of this name can be served: permissions for "*" are for everybody. */
static inline bool login_may_be_called(struct str user)
{
    return !str_equal_text(user, "*");
}

/* ---- for HTTP, which has no SASL exchange ---- */

/* The index of the listener whose authentication HTTP uses.  PST_INVALID: penstock.http.auth.listener names
 * none, and `reason` says so. */
MUST_CHECK enum pst_status logins_http_listener(const struct broker_options *options,
                                                const struct listener_addresses *listeners, unsigned *ret,
                                                struct buf *reason);
/* Checks a password with the listener's PLAIN and SCRAM mechanisms.  Hashes for milliseconds unless the same
 * password was right before: never on an event loop.  NULL: refused, and *ret_refusal is the reason for the
 * log. */
struct principal *logins_check_password(struct logins *logins, unsigned listener, struct str user,
                                        struct str password, struct str host, const char **ret_refusal);
/* The same for a token and the listener's OAUTHBEARER.  The reason may be in `texts`; NULL: out of memory. */
struct principal *logins_check_token(struct logins *logins, unsigned listener, struct str token,
                                     struct str host, struct arena *texts, const char **ret_refusal);

#endif
