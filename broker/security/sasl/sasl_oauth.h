/* OAUTHBEARER (RFC 7628): the client shows a token that somebody else has given it. */
#ifndef PENSTOCK_BROKER_SECURITY_SASL_SASL_OAUTH_H
#define PENSTOCK_BROKER_SECURITY_SASL_SASL_OAUTH_H

#include "broker/security/sasl/oauth_tokens.h"
#include "broker/security/sasl/sasl.h"

/* What checks the tokens is taken over if this succeeds. */
MUST_CHECK enum pst_status sasl_oauth_new(struct oauth_tokens *tokens, struct sasl_mechanism **ret);

#define OAUTH_MEMORY_BYTES (4u << 20) /* the limit of a check's arena, which holds the user or a refusal */

/* Checks a token that came by another way, with `oauth`, which sasl_oauth_new has made. */
bool sasl_oauth_check(const struct sasl_mechanism *oauth, struct str token, int64_t now_ms,
                      struct arena *arena, struct oauth_grant *ret);

#endif
