/* Validates OAuth bearer tokens and extracts the user name.
 *
 * Threads: any. Validation never blocks. */
#ifndef PENSTOCK_BROKER_CORE_SASL_OAUTH_TOKENS_H
#define PENSTOCK_BROKER_CORE_SASL_OAUTH_TOKENS_H

#include "broker/core/sasl/jwks_source.h"
#include "common/arena.h"
#include "common/auth/jaas.h"

struct oauth_grant {
    struct str user;     /* in the arena */
    int64_t expires_ms;  /* the token's exp claim */
    int64_t valid_to_ms; /* expires_ms, plus the clock skew if only that keeps the token valid */
    /* The required scope as "[a, b]" if lacking it is the only reason for the refusal; otherwise null. */
    struct str missing_scope;
    const char *refusal; /* why the token is refused, for the log only; in the arena, may quote claims */
};

struct oauth_tokens {
    /* Allocates only the grant's strings in the arena. */
    bool (*check)(const struct oauth_tokens *tokens, struct str token, int64_t now_ms, struct arena *arena,
                  struct oauth_grant *ret);
    void (*free)(struct oauth_tokens *tokens);
};

/* Creates a validator of unsigned tokens, with which a client can claim any name. The options are Kafka's
 * unsecuredValidator...; on PST_INVALID, `reason` names the wrong one. */
MUST_CHECK enum pst_status oauth_unsecured_new(const struct jaas_module *options, struct oauth_tokens **ret,
                                               struct buf *reason);

/* The sasl.oauthbearer.* settings. The validator copies the strings. */
struct oauth_settings {
    const char *audience; /* a list; if "", a token with an aud claim is refused */
    const char *issuer;   /* "" accepts any issuer */
    const char *user_claim;
    const char *scope_claim;
    int64_t clock_skew_ms;
    bool allows_any_audience; /* while `audience` is "" */
};

/* Creates a validator of tokens that are signed with a key of `keys`. On success it owns `keys`. */
MUST_CHECK enum pst_status oauth_signed_new(const struct oauth_settings *settings, struct jwks_source *keys,
                                            struct oauth_tokens **ret);

#endif
