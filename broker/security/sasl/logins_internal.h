/* What the sources of logins.h share. */
#ifndef PENSTOCK_BROKER_SECURITY_SASL_LOGINS_INTERNAL_H
#define PENSTOCK_BROKER_SECURITY_SASL_LOGINS_INTERNAL_H

#include "broker/security/sasl/jwks_source.h"
#include "broker/security/sasl/logins.h"
#include "broker/security/sasl/scram_accounts.h"

#define REASON_BYTES_MAX 4096

/* Of one OAUTHBEARER. */
struct login_keys {
    struct jwks_source *source; /* its mechanism's; NULL: nothing checks the tokens */
    char *setting;              /* "key=value" */
};

struct logins {
    struct scram_accounts *scram;
    struct login_keys keys[LISTENERS_MAX];
    unsigned keys_count;
    struct listener_logins listeners[LISTENERS_MAX];
    unsigned listener_count;
};

/* Fills logins->listeners and logins->keys; what is there when this fails can be freed.  PST_INVALID:
 * *messages names the setting. */
MUST_CHECK enum pst_status logins_set_up(struct logins *logins, const struct broker_options *options,
                                         const struct listener_addresses *listeners, struct buf *messages);

#endif
