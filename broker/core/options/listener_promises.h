/* Refuses settings that promise TLS, a certificate or a login where a listener would serve clients without
 * it. A setting that nothing uses is harmless as long as the options name each listener's protocol, and many
 * files have such settings. Thread: any that may read the options. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_LISTENER_PROMISES_H
#define PENSTOCK_BROKER_CORE_OPTIONS_LISTENER_PROMISES_H

#include "broker/core/options/listeners.h"

/* `listeners` is from listeners_check. Returns PST_INVALID, with the setting and the choices appended to
 * `reason`. */
MUST_CHECK enum pst_status listener_promises_check(const struct broker_options *options,
                                                   const struct listener_addresses *listeners,
                                                   struct buf *reason);
/* Whether ssl.client.auth without a prefix applies to any listener, including HTTPS and the controllers'. */
bool listeners_take_client_auth(const struct broker_options *options);
/* Whether the setting has no effect, because it names no listener, or not in lower case. */
bool listener_setting_is_stray(const struct broker_options *options, const struct listener_setting *setting);

#endif
