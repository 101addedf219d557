/* The limits of connections, from the options to the listeners.  Thread: control, or the one that starts. */
#ifndef PENSTOCK_BROKER_SERVER_NETWORK_LIMITS_H
#define PENSTOCK_BROKER_SERVER_NETWORK_LIMITS_H

#include "broker/net/admission.h"
#include "broker/options/options.h"

/* Those that listeners share.  Looks up the hosts of max.connections.per.ip.overrides, which may take a
 * while, when they are others than *overrides says, a copy of the option: NULL at first, freed by the caller
 * in the end.  PST_NOT_FOUND: one of them is unknown, the others hold; PST_NOMEM; `reason` says it. */
MUST_CHECK enum pst_status network_limits_apply(const struct broker_options *options,
                                                struct admission *admission, char **overrides,
                                                struct buf *reason);
/* One listener's. */
uint32_t network_connections_max(const struct broker_options *options, const char *listener);
uint32_t network_per_second_max(const struct broker_options *options, const char *listener);

#endif
