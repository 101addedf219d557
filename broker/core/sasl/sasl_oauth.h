/* SASL/OAUTHBEARER (RFC 7628): the client presents a token from an identity provider. */
#ifndef PENSTOCK_BROKER_CORE_SASL_SASL_OAUTH_H
#define PENSTOCK_BROKER_CORE_SASL_SASL_OAUTH_H

#include "broker/core/sasl/oauth_tokens.h"
#include "broker/core/sasl/sasl.h"

/* On success the mechanism owns `tokens`. */
MUST_CHECK enum pst_status sasl_oauth_new(struct oauth_tokens *tokens, struct sasl_mechanism **ret);

#define OAUTH_MEMORY_BYTES (4u << 20) /* limits a check's arena, which holds the user or a refusal */

/* Validates a token that arrived outside a SASL exchange. `oauth` must come from sasl_oauth_new. */
bool sasl_oauth_check(const struct sasl_mechanism *oauth, struct str token, int64_t now_ms,
                      struct arena *arena, struct oauth_grant *ret);

#endif
