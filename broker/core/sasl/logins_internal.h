/* Shared by the files that implement logins.h. */
#ifndef PENSTOCK_BROKER_CORE_SASL_LOGINS_INTERNAL_H
#define PENSTOCK_BROKER_CORE_SASL_LOGINS_INTERNAL_H

#include "broker/core/sasl/jwks_source.h"
#include "broker/core/sasl/login_throttle.h"
#include "broker/core/sasl/logins.h"
#include "broker/core/sasl/scram_accounts.h"

#define REASON_BYTES_MAX 4096

/* The key source of one listener's OAUTHBEARER mechanism. */
struct login_keys {
    struct jwks_source *source; /* owned by the mechanism; NULL for unsecured tokens */
    char *setting;              /* "key=value" */
};

/* One listener's GSSAPI mechanism. */
struct kerberos_login {
    struct login_mechanism *mechanism;
    char listener[LISTENER_NAME_MAX + 1];
};

struct logins {
    struct scram_accounts *scram;
    struct login_throttle *throttle;
    struct login_keys keys[LISTENERS_MAX];
    unsigned keys_count;
    struct kerberos_login kerberos[LISTENERS_MAX];
    unsigned kerberos_count;
    struct listener_logins listeners[LISTENERS_MAX];
    unsigned listener_count;
};

/* Fills `listeners`, `keys` and `kerberos`. After a failure, logins_free releases the partial result. On
 * PST_INVALID, `messages` names the setting. */
MUST_CHECK enum pst_status logins_set_up(struct logins *logins, const struct broker_options *options,
                                         const struct listener_addresses *listeners, struct buf *messages);

#endif
