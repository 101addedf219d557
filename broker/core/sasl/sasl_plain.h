/* SASL/PLAIN: the client sends its name and password in clear. The users are JAAS options,
 * user_NAME="PASSWORD". */
#ifndef PENSTOCK_BROKER_CORE_SASL_SASL_PLAIN_H
#define PENSTOCK_BROKER_CORE_SASL_SASL_PLAIN_H

#include "broker/core/sasl/sasl.h"
#include "common/auth/jaas.h"

#include <stdbool.h>

MUST_CHECK enum pst_status sasl_plain_new(const struct jaas_module *accounts, struct sasl_mechanism **ret);
/* Whether the password is correct. `plain` must come from sasl_plain_new. The check is cheap, and its
 * duration does not depend on the stored password. */
bool sasl_plain_check(const struct sasl_mechanism *plain, struct str user, struct str password);

#endif
