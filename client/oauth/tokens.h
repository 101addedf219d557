/* Where the tokens of OAUTHBEARER come from: the settings themselves, a file, or the identity provider
 * (token_endpoint.h).  See struct token_source. */
#ifndef PENSTOCK_CLIENT_OAUTH_TOKENS_H
#define PENSTOCK_CLIENT_OAUTH_TOKENS_H

#include "common/auth/jaas.h"
#include "protocol/link/sasl.h"

/* NULL, of all of these: out of memory. */

/* Always this one. */
struct token_source *token_fixed(const char *token);
/* What the file holds at each login, so that another program can renew it. */
struct token_source *token_file(const char *path);
/* Made here and not signed, as Java's clients do it for tests: the module's options unsecuredLogin... say
 * what it claims.  PST_INVALID: `reason` names the option. */
MUST_CHECK enum pst_status token_unsecured(const struct jaas_module *module, struct token_source **ret,
                                           struct buf *reason);

#endif
