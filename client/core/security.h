/* Builds the TLS context and the SASL credentials from security.protocol, ssl.* and sasl.*. */
#ifndef PENSTOCK_CLIENT_CORE_SECURITY_H
#define PENSTOCK_CLIENT_CORE_SECURITY_H

#include "client/core/config.h"
#include "common/auth/kerberos_login.h"
#include "protocol/link/channel.h"

/* Sets the TLS context and the credentials in `link`; the caller releases them with security_close.
 * Blocks, because it reads files.  Returns PST_ERR_INVALID_CONFIG if a setting is missing, invalid or
 * conflicts with another, or PST_ERR_NO_MEMORY. */
pst_err_t security_open(const struct pst_config *config, struct link_settings *link, struct pst_error *error);
void security_close(struct link_settings *link);

/* ---- shared with security_oauth.c and security_kerberos.c ---- */

#define OPTION_NONE OPTION_COUNT

/* Finds which of several alternative settings is set, or OPTION_NONE.  Fails if more than one is set. */
pst_err_t security_pick(const struct pst_config *config, const enum option_id *ids, size_t count,
                        enum option_id *ret, struct pst_error *error);
/* Parses sasl.jaas.config into the arena.  The module has no class name if the setting is empty. */
pst_err_t security_read_jaas(const struct pst_config *config, struct arena *arena, struct jaas_module *ret,
                             struct pst_error *error);
/* Sets the token source and the extensions for OAUTHBEARER.  The extensions are allocated in the arena. */
pst_err_t security_find_tokens(const struct pst_config *config, struct arena *arena,
                               struct sasl_credentials_settings *ret, struct pst_error *error);
/* GSSAPI is the default mechanism.  Returns false if the settings suggest that the user forgot to choose
 * another. */
bool security_wants_kerberos(const struct pst_config *config);
pst_err_t security_open_kerberos(const struct pst_config *config, struct arena *arena,
                                 struct kerberos_login **ret, struct pst_error *error);

#endif
