/* From the settings security.protocol, ssl.* and sasl.* to what connections need. */
#ifndef PENSTOCK_CLIENT_CORE_SECURITY_H
#define PENSTOCK_CLIENT_CORE_SECURITY_H

#include "client/core/config.h"
#include "common/auth/jaas.h"
#include "protocol/link/channel.h"

/* Sets link->tls and link->account, for the caller to drop with security_close.  Reads files, so it blocks.
 * PST_ERR_INVALID_CONFIG: a setting is missing, wrong or contradicts another; PST_ERR_NO_MEMORY. */
pst_err_t security_open(const struct pst_config *config, struct link_settings *link, struct pst_error *error);
void security_close(struct link_settings *link);

/* ---- the parts ---- */

#define OPTION_NONE OPTION_COUNT

/* Of several settings for one thing, the one that is set; else OPTION_NONE.  Two are one too many. */
pst_err_t security_pick(const struct pst_config *config, const enum option_id *ids, size_t count,
                        enum option_id *ret, struct pst_error *error);
/* `module` of sasl.jaas.config, in the arena; no class: not set. */
pst_err_t security_read_jaas(const struct pst_config *config, struct arena *arena, struct jaas_module *ret,
                             struct pst_error *error);
/* For OAUTHBEARER: sets tokens and extensions, the latter in the arena. */
pst_err_t security_find_tokens(const struct pst_config *config, struct arena *arena,
                               struct account_settings *ret, struct pst_error *error);

#endif
