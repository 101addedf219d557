/* PLAIN: name and password as they are.  The accounts stand in the settings, user_NAME="PASSWORD". */
#ifndef PENSTOCK_BROKER_SECURITY_SASL_SASL_PLAIN_H
#define PENSTOCK_BROKER_SECURITY_SASL_SASL_PLAIN_H

#include "broker/security/sasl/sasl.h"
#include "common/auth/jaas.h"

#include <stdbool.h>

MUST_CHECK enum pst_status sasl_plain_new(const struct jaas_module *accounts, struct sasl_mechanism **ret);
/* Whether `plain`, which sasl_plain_new has made, has this account.  Cheap, and takes as long for every
 * password. */
bool sasl_plain_check(const struct sasl_mechanism *plain, struct str user, struct str password);

#endif
