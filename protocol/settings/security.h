/* Builds the TLS context and the SASL credentials from security.protocol, ssl.* and sasl.*. */
#ifndef PENSTOCK_PROTOCOL_SETTINGS_SECURITY_H
#define PENSTOCK_PROTOCOL_SETTINGS_SECURITY_H

#include "common/auth/kerberos_login.h"
#include "protocol/link/channel.h"
#include "protocol/settings/client_config.h"

/* Fills `link`, which borrows from `config`.  security_close releases its TLS context and its credentials.
 * Blocks, because it reads files.  Returns PST_INVALID if a setting is missing, invalid or
 * conflicts with another, or PST_NOMEM. */
enum pst_status security_open(const struct pst_config *config, struct link_settings *link,
                              struct config_error *error);
void security_close(struct link_settings *link);

/* ---- shared with security_oauth.c and security_kerberos.c ---- */

#define OPTION_NONE OPTION_COUNT

/* Finds which of several alternative settings is set, or OPTION_NONE.  Fails if more than one is set. */
enum pst_status security_pick(const struct pst_config *config, const enum option_id *ids, size_t count,
                              enum option_id *ret, struct config_error *error);
/* Parses sasl.jaas.config into the arena.  The module has no class name if the setting is empty. */
enum pst_status security_read_jaas(const struct pst_config *config, struct arena *arena,
                                   struct jaas_module *ret, struct config_error *error);
/* Sets the token source and the extensions for OAUTHBEARER.  The extensions are allocated in the arena. */
enum pst_status security_find_tokens(const struct pst_config *config, struct arena *arena,
                                     struct sasl_credentials_settings *ret, struct config_error *error);
/* GSSAPI is the default mechanism.  Returns false if the settings suggest that the user forgot to choose
 * another. */
bool security_wants_kerberos(const struct pst_config *config);
enum pst_status security_open_kerberos(const struct pst_config *config, struct arena *arena,
                                       struct kerberos_login **ret, struct config_error *error);

#endif
