/* The SASL mechanisms SCRAM-SHA-256 and SCRAM-SHA-512, which never send the password. */
#ifndef PENSTOCK_BROKER_CORE_SASL_SASL_SCRAM_H
#define PENSTOCK_BROKER_CORE_SASL_SASL_SCRAM_H

#include "broker/core/sasl/sasl.h"
#include "broker/core/sasl/scram_accounts.h"

/* `accounts` must outlive the mechanism. */
MUST_CHECK enum pst_status sasl_scram_new(enum scram_mechanism kind, struct scram_accounts *accounts,
                                          struct sasl_mechanism **ret);

#endif
