/* Whom to believe: a bearer token is checked before its bearer is who it says.
 *
 * Threads: any; checking waits for nothing. */
#ifndef PENSTOCK_BROKER_SECURITY_SASL_OAUTH_TOKENS_H
#define PENSTOCK_BROKER_SECURITY_SASL_OAUTH_TOKENS_H

#include "broker/security/sasl/jwks_source.h"
#include "common/arena.h"
#include "common/auth/jaas.h"

struct oauth_grant {
    struct str user;     /* in the arena */
    int64_t expires_ms;  /* what the token says */
    int64_t valid_to_ms; /* the same with what its issuer's clock may be off, if that is what it lives on */
    struct str
        missing_scope;   /* of a token that is refused for this alone: "[a, b]"; null: for another reason */
    const char *refusal; /* why the token is refused, for the log only; in the arena, may quote claims */
};

struct oauth_tokens {
    /* The arena gets only what the grant points to. */
    bool (*check)(const struct oauth_tokens *tokens, struct str token, int64_t now_ms, struct arena *arena,
                  struct oauth_grant *ret);
    void (*free)(struct oauth_tokens *tokens);
};

/* Tokens without any signature: everybody can log in as anybody.  The options are Kafka's,
 * unsecuredValidator...; PST_INVALID: `reason` says which is wrong. */
MUST_CHECK enum pst_status oauth_unsecured_new(const struct jaas_module *options, struct oauth_tokens **ret,
                                               struct buf *reason);

/* The settings sasl.oauthbearer.*; texts are copied. */
struct oauth_settings {
    const char *audience; /* a list; "": a token that is for somebody in particular is refused */
    const char *issuer;   /* "": any */
    const char *user_claim;
    const char *scope_claim;
    int64_t clock_skew_ms;
};

/* Tokens signed by a key of the source, which is taken over if this succeeds. */
MUST_CHECK enum pst_status oauth_signed_new(const struct oauth_settings *settings, struct jwks_source *keys,
                                            struct oauth_tokens **ret);

#endif
