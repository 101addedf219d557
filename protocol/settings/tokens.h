/* Sources of OAUTHBEARER tokens: a setting, a file, or unsigned test tokens.  token_endpoint.h adds
 * identity providers.  See struct token_source. */
#ifndef PENSTOCK_PROTOCOL_SETTINGS_TOKENS_H
#define PENSTOCK_PROTOCOL_SETTINGS_TOKENS_H

#include "common/auth/jaas.h"
#include "protocol/link/sasl.h"

/* token_fixed and token_file return NULL if memory runs out. */

/* Always supplies the same token. */
struct token_source *token_fixed(const char *token);
/* Reads the file at each authentication, so that another program can replace the token. */
struct token_source *token_file(const char *path);
/* Creates unsigned tokens for tests, as Java clients do.  The module's unsecuredLogin... options give the
 * claims.  Returns PST_INVALID for an invalid option, which `reason` names. */
MUST_CHECK enum pst_status token_unsecured(const struct jaas_module *module, struct token_source **ret,
                                           struct buf *reason);

#endif
