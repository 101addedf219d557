/* SASL authentication: the mechanisms of each listener, and the credentials that they accept.
 *
 * Threads: logins_new and logins_free run on the thread that starts and stops the broker, and
 * logins_follow on the control thread. The rest runs on any thread. */
#ifndef PENSTOCK_BROKER_CORE_SASL_LOGINS_H
#define PENSTOCK_BROKER_CORE_SASL_LOGINS_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/listeners.h"
#include "broker/core/options/options.h"
#include "broker/core/sasl/sasl.h"
#include "common/arena.h"
#include "protocol/access/principal.h"

struct logins;

#define LOGIN_MECHANISMS_MAX 5

struct login_mechanism {
    struct sasl_mechanism *sasl;
    struct sasl_worker *worker; /* NULL if the steps run on the event loop */
    int64_t session_ms_max;     /* the client must re-authenticate after this time; 0 or less means never */
};

/* The SASL settings of one listener. */
struct listener_logins {
    bool needed; /* clients must authenticate before other requests */
    struct login_mechanism mechanisms[LOGIN_MECHANISMS_MAX];
    unsigned mechanism_count;
    int64_t failure_delay_ms; /* the delay before the response to a failed authentication */
};

/* Opens neither files nor sockets. Borrows `listeners` and `options` only during the call. On PST_INVALID,
 * `messages` names the setting. */
MUST_CHECK enum pst_status logins_new(const struct broker_options *options,
                                      const struct listener_addresses *listeners, struct logins **ret,
                                      struct buf *messages);
/* For a check of the settings, in place of logins_start. On PST_INVALID, `messages` names the listener. */
MUST_CHECK enum pst_status logins_open_keytabs(struct logins *logins, struct buf *messages);
/* Opens the keytabs and fetches the keys for signed tokens; call it before any client authenticates. May wait
 * for the network. On failure, `messages` has the reason. */
MUST_CHECK enum pst_status logins_start(struct logins *logins, struct buf *messages);
void logins_free(struct logins *logins); /* accepts NULL */
/* A metadata_subscriber. `delta` is NULL for the first image. */
void logins_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);

/* If `logins` is NULL, no listener uses SASL. */
const struct listener_logins *logins_of_listener(const struct logins *logins, unsigned listener);
/* Returns NULL if the listener has no mechanism with this name. */
const struct login_mechanism *logins_find(const struct listener_logins *logins, struct str name);

/* Whether this is a valid user name. "*" is not, because it is the wildcard in ACLs. */
static inline bool is_valid_user_name(struct str user)
{
    return !str_equal_text(user, "*");
}

/* Records the result for a password that a mechanism has checked. Returns the milliseconds for which the
 * answer must wait, which are 0 unless the address has failed too often. */
int64_t logins_note_password(struct logins *logins, struct str host, struct str user, bool is_right);

/* ---- for HTTP, which has no SASL exchange ---- */

/* Finds the index of the listener whose authentication HTTP uses. Returns PST_INVALID, with a `reason`, if
 * penstock.http.auth.listener names no listener. */
MUST_CHECK enum pst_status logins_http_listener(const struct broker_options *options,
                                                const struct listener_addresses *listeners, unsigned *ret,
                                                struct buf *reason);
/* Whether the listener's only mechanism is GSSAPI, which HTTP lacks. */
bool logins_only_kerberos(const struct broker_options *options, const struct listener_address *listener);
/* Checks a password with the listener's PLAIN and SCRAM mechanisms. Hashing takes milliseconds unless the
 * password is cached, so never call it on an event loop. Returns NULL on failure, and sets *ret_refusal to
 * the reason for the log, or to NULL if out of memory. Either answer must wait for *ret_wait_ms. */
struct principal *logins_check_password(struct logins *logins, unsigned listener, struct str user,
                                        struct str password, struct str host, const char **ret_refusal,
                                        int64_t *ret_wait_ms);
/* Whether logins_check_password would have to hash this password now. Takes microseconds. */
bool logins_must_hash(struct logins *logins, unsigned listener, struct str user, struct str password);
/* Whether the listener has a mechanism that logins_check_password can use. */
bool logins_takes_passwords(const struct logins *logins, unsigned listener);
/* Returns a value that changes when one of the user's SCRAM passwords is set or deleted. PLAIN passwords
 * cannot change while the broker runs. Hashes no password. */
uint64_t logins_password_stamp(struct logins *logins, struct str user);
/* Like logins_check_password, for a token and the listener's OAUTHBEARER. The reason may be allocated in
 * `texts`, and is NULL if out of memory. */
struct principal *logins_check_token(struct logins *logins, unsigned listener, struct str token,
                                     struct str host, struct arena *texts, const char **ret_refusal);

#endif
