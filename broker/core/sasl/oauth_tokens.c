#include "broker/core/sasl/oauth_tokens.h"

#include "common/list.h"
#include "common/minmax.h"
#include "common/text/properties.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define REFUSAL_BYTES_MAX 256
#define QUOTED_BYTES_MAX  80 /* limits a claim that is quoted in a refusal */
#define MALFORMED         "the token is malformed: it must be a JWT of three parts with valid JSON"

static bool refuse_grant(struct oauth_grant *grant, struct arena *arena, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* Records the reason and returns false. */
static bool refuse_grant(struct oauth_grant *grant, struct arena *arena, const char *format, ...)
{
    char text[REFUSAL_BYTES_MAX];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    grant->refusal = arena_str_dup(arena, str_of(text));
    if (grant->refusal == NULL)
        grant->refusal = "out of memory";
    return false;
}

/* Shortens a claim for quoting in a refusal. */
static struct str quote_claim(struct str text)
{
    if (str_is_null(text))
        return STR_LITERAL("missing");
    return str_of_bytes(text.at, min_size(text.length, QUOTED_BYTES_MAX));
}

/* Reads a time in seconds. Returns false if the claim is missing, not a number or out of range. */
static bool read_time_claim(const json_t *claims, const char *claim, double *ret)
{
    const json_t *value = jwt_member(claims, claim);

    *ret = json_number_value(value);
    return json_is_number(value) && fabs(*ret) <= 1e15;
}

static bool check_expiry(int64_t now_ms, int64_t clock_skew_ms, struct arena *arena,
                         struct oauth_grant *grant)
{
    grant->valid_to_ms = grant->expires_ms > now_ms ? grant->expires_ms : grant->expires_ms + clock_skew_ms;
    return grant->valid_to_ms > now_ms || refuse_grant(grant, arena, "the token expired %" PRId64 " s ago",
                                                       (now_ms - grant->expires_ms) / 1000);
}

static bool grant_user(struct str user, const char *claim, struct arena *arena, struct oauth_grant *grant)
{
    char *copy;

    if (properties_trim(user).length == 0)
        return refuse_grant(grant, arena, "the token names no user in its claim %s", claim);
    copy = arena_alloc(arena, user.length);
    if (copy == NULL)
        return refuse_grant(grant, arena, "out of memory");
    grant->user = str_of_bytes(memcpy(copy, user.at, user.length), user.length);
    return true;
}

/* ---- unsecured tokens ---- */

struct oauth_unsecured {
    struct oauth_tokens base;
    char *user_claim;
    char *scope_claim;
    char *wanted_scope; /* separated by spaces; "" if none is required */
    int64_t clock_skew_ms;
};

static bool has_scope(const json_t *scope, struct str item)
{
    for (size_t i = 0; i < json_array_size(scope); i++) {
        if (str_equal(properties_trim(jwt_string(json_array_get(scope, i))), item))
            return true;
    }
    return str_equal(properties_trim(jwt_string(scope)), item);
}

static bool next_scope(struct str *left, struct str *ret)
{
    size_t length = 0;

    *left = properties_trim(*left);
    while (length < left->length && left->at[length] != ' ')
        length++;
    *ret = str_of_bytes(left->at, length);
    *left = str_of_bytes(left->at + length, left->length - length);
    return length > 0;
}

/* Formats the required scope as Java prints a list: "[a, b]". Returns a null str if out of memory. */
static struct str name_scope(const struct oauth_unsecured *tokens, struct arena *arena)
{
    struct str left = str_of(tokens->wanted_scope);
    const char *text = "[";
    struct str word;

    for (bool first = true; text != NULL && next_scope(&left, &word); first = false)
        text = arena_printf(arena, "%s%s%.*s", text, first ? "" : ", ", STR_FORMAT(word));
    return str_of(text == NULL ? NULL : arena_printf(arena, "%s]", text));
}

static bool has_wanted_scope(const struct oauth_unsecured *tokens, const json_t *claims)
{
    const json_t *scope = jwt_member(claims, tokens->scope_claim);
    struct str left = str_of(tokens->wanted_scope);
    struct str word;

    while (next_scope(&left, &word)) {
        if (!has_scope(scope, word))
            return false;
    }
    return true;
}

static bool check_unsecured_claims(const struct oauth_unsecured *tokens, const json_t *claims, int64_t now_ms,
                                   struct arena *arena, struct oauth_grant *ret)
{
    struct str user = jwt_member_string(claims, tokens->user_claim);
    double expires, since;

    if (!read_time_claim(claims, "exp", &expires))
        return refuse_grant(ret, arena, "the token needs a number in its claim exp");
    ret->expires_ms = (int64_t)(expires * 1000 + 0.5);
    if (!check_expiry(now_ms, tokens->clock_skew_ms, arena, ret))
        return false;
    if (jwt_member(claims, "iat") != NULL && (!read_time_claim(claims, "iat", &since) || expires <= since ||
                                              since * 1000 > (double)(now_ms + tokens->clock_skew_ms)))
        return refuse_grant(ret, arena, "the token's claim iat must be a past time before exp");
    if (properties_trim(user).length == 0 || has_wanted_scope(tokens, claims))
        return grant_user(user, tokens->user_claim, arena, ret);
    ret->missing_scope = name_scope(tokens, arena);
    return refuse_grant(ret, arena, "the token lacks the required scope %s", tokens->wanted_scope);
}

static bool check_unsecured(const struct oauth_tokens *base, struct str text, int64_t now_ms,
                            struct arena *arena, struct oauth_grant *ret)
{
    const struct oauth_unsecured *tokens = CONTAINER_OF(base, const struct oauth_unsecured, base);
    struct jwt token;
    json_t *header = jwt_split(text, &token) ? jwt_read_part(token.header, 0) : NULL;
    json_t *claims = header == NULL ? NULL : jwt_read_part(token.claims, 0);
    bool valid;

    *ret = (struct oauth_grant){.expires_ms = 0};
    if (claims == NULL)
        valid = refuse_grant(ret, arena, MALFORMED);
    else if (!str_equal_text(jwt_member_string(header, "alg"), "none") || token.signature.length > 0)
        valid =
            refuse_grant(ret, arena, "the token is signed, but this listener accepts only unsecured tokens");
    else
        valid = check_unsecured_claims(tokens, claims, now_ms, arena, ret);
    json_decref(header);
    json_decref(claims);
    return valid;
}

static void free_unsecured(struct oauth_tokens *base)
{
    struct oauth_unsecured *tokens = CONTAINER_OF(base, struct oauth_unsecured, base);

    free(tokens->user_claim);
    free(tokens->scope_claim);
    free(tokens->wanted_scope);
    free(tokens);
}

/* Returns a copy of the option, or of `initial` if it is blank. The caller frees it. */
static char *option_text(const struct jaas_module *options, const char *name, const char *initial)
{
    struct str value = properties_trim(jaas_option(options, name));

    return str_dup(value.length == 0 ? str_of(initial) : value);
}

enum pst_status oauth_unsecured_new(const struct jaas_module *options, struct oauth_tokens **ret,
                                    struct buf *reason)
{
    static const char skew_name[] = "unsecuredValidatorAllowableClockSkewMs";
    struct oauth_unsecured *tokens = calloc(1, sizeof *tokens);
    struct str skew = properties_trim(jaas_option(options, skew_name));

    if (tokens == NULL)
        return PST_NOMEM;
    tokens->base = (struct oauth_tokens){check_unsecured, free_unsecured};
    tokens->user_claim = option_text(options, "unsecuredValidatorPrincipalClaimName", "sub");
    tokens->scope_claim = option_text(options, "unsecuredValidatorScopeClaimName", "scope");
    tokens->wanted_scope = option_text(options, "unsecuredValidatorRequiredScope", "");
    if (tokens->user_claim == NULL || tokens->scope_claim == NULL || tokens->wanted_scope == NULL) {
        free_unsecured(&tokens->base);
        return PST_NOMEM;
    }
    if (skew.length > 0 && (!str_parse_i64(skew, &tokens->clock_skew_ms) || tokens->clock_skew_ms < 0 ||
                            tokens->clock_skew_ms > INT32_MAX)) {
        buf_printf(reason, "%s must be a number of milliseconds", skew_name);
        free_unsecured(&tokens->base);
        return PST_INVALID;
    }
    *ret = &tokens->base;
    return PST_OK;
}

/* ---- signed tokens ---- */

struct oauth_signed {
    struct oauth_tokens base;
    struct jwks_source *keys;
    char *audience;
    bool allows_any_audience;
    char *issuer;
    char *user_claim;
    char *scope_claim;
    int64_t clock_skew_ms;
};

static bool check_signature(const struct oauth_signed *tokens, const struct jwt *token, const json_t *header,
                            struct arena *arena, struct oauth_grant *grant)
{
    struct str id = jwt_member_string(header, "kid");
    struct jwks *keys = jwks_source_keys(tokens->keys);
    enum jwks_verdict verdict;

    if (keys == NULL)
        return refuse_grant(grant, arena, "the JWKS file cannot be read: see jwks.failed in the log");
    verdict = jwks_verify(keys, token, header);
    jwks_unref(keys);
    switch (verdict) {
    case JWKS_SIGNED:
        return true;
    case JWKS_UNKNOWN_KEY:
        jwks_source_miss(tokens->keys, id);
        return refuse_grant(grant, arena, "the token's key (kid %.*s) is not in the JWKS",
                            STR_FORMAT(quote_claim(id)));
    case JWKS_BAD_HEADER:
        return refuse_grant(grant, arena,
                            "the token's algorithm (alg %.*s) or its crit header is not supported",
                            STR_FORMAT(quote_claim(jwt_member_string(header, "alg"))));
    case JWKS_BAD_SIGNATURE:
        break;
    }
    return refuse_grant(grant, arena, "the token's signature is invalid");
}

/* A token's aud claim must contain an expected audience, and must be absent if none is expected. */
static bool has_expected_audience(const struct oauth_signed *tokens, const json_t *audience)
{
    struct str wanted = str_items(str_of(tokens->audience));
    bool found = false;

    if (str_is_null(wanted) && tokens->allows_any_audience)
        return true;
    if (audience == NULL || str_is_null(wanted))
        return audience == NULL && str_is_null(wanted);
    if (json_is_string(audience))
        return str_list_has(wanted, jwt_string(audience));
    for (size_t i = 0; i < json_array_size(audience); i++) {
        struct str name = jwt_string(json_array_get(audience, i));

        if (str_is_null(name))
            return false;
        found |= str_list_has(wanted, name);
    }
    return found;
}

/* Compares whole seconds, allowing for clock skew. */
static bool check_times(const struct oauth_signed *tokens, const json_t *claims, int64_t now_ms,
                        struct arena *arena, struct oauth_grant *grant)
{
    double expires, issued, start = 0;

    if (!read_time_claim(claims, "exp", &expires) || !read_time_claim(claims, "iat", &issued) ||
        (jwt_member(claims, "nbf") != NULL && !read_time_claim(claims, "nbf", &start)))
        return refuse_grant(grant, arena,
                            "the token needs numbers in exp and iat, and in nbf if it has that");
    grant->expires_ms = (int64_t)expires * 1000;
    if (!check_expiry(now_ms, tokens->clock_skew_ms, arena, grant))
        return false;
    if (issued < 0 || (int64_t)issued > (int64_t)expires || start > expires)
        return refuse_grant(grant, arena, "the token's iat or nbf is negative or after its exp");
    return (int64_t)start * 1000 <= now_ms + tokens->clock_skew_ms ||
           refuse_grant(grant, arena, "the token is not valid yet (nbf): check the clocks");
}

/* The scope is not used, but Kafka refuses a token whose scope is blank or repeats an item. */
static bool has_valid_scope(const json_t *scope)
{
    struct str *items;
    size_t count = 0;
    bool good = true;

    if (json_array_size(scope) == 0)
        return !json_is_string(scope) || properties_trim(jwt_string(scope)).length > 0;
    items = calloc(json_array_size(scope), sizeof *items);
    if (items == NULL)
        return false;
    for (size_t i = 0; i < json_array_size(scope); i++)
        if (json_is_string(json_array_get(scope, i)))
            items[count++] = properties_trim(jwt_string(json_array_get(scope, i)));
    qsort(items, count, sizeof *items, str_compare_elements);
    for (size_t i = 0; good && i < count; i++)
        good = items[i].length > 0 && (i == 0 || !str_equal(items[i - 1], items[i]));
    free(items);
    return good;
}

/* Some providers send the claim as a string. */
static bool is_email_verified(const json_t *claims)
{
    const json_t *verified = jwt_member(claims, "email_verified");

    return json_is_true(verified) || str_equal_text(jwt_string(verified), "true");
}

static bool check_signed_claims(const struct oauth_signed *tokens, const json_t *claims, int64_t now_ms,
                                struct arena *arena, struct oauth_grant *grant)
{
    const json_t *audience = jwt_member(claims, "aud");
    struct str issuer = jwt_member_string(claims, "iss");

    if (!has_expected_audience(tokens, audience))
        return refuse_grant(
            grant, arena, "the token's audience is %.*s, but sasl.oauthbearer.expected.audience is %s",
            STR_FORMAT(
                quote_claim(jwt_string(json_is_array(audience) ? json_array_get(audience, 0) : audience))),
            tokens->audience[0] == '\0' ? "not set" : tokens->audience);
    if (tokens->issuer[0] != '\0' && !str_equal_text(issuer, tokens->issuer))
        return refuse_grant(grant, arena,
                            "the token's issuer is %.*s, but sasl.oauthbearer.expected.issuer is %s",
                            STR_FORMAT(quote_claim(issuer)), tokens->issuer);
    if (!check_times(tokens, claims, now_ms, arena, grant))
        return false;
    if (!has_valid_scope(jwt_member(claims, tokens->scope_claim)))
        return refuse_grant(grant, arena, "the token's claim %s has a blank or repeated item",
                            tokens->scope_claim);
    if (strcmp(tokens->user_claim, "email") == 0 && !is_email_verified(claims))
        return refuse_grant(grant, arena,
                            "the token lacks email_verified=true; if the provider does not send that, set "
                            "sasl.oauthbearer.sub.claim.name to a claim that people cannot choose");
    return grant_user(properties_trim(jwt_member_string(claims, tokens->user_claim)), tokens->user_claim,
                      arena, grant);
}

/* The claims are parsed only after the signature has been verified. */
static bool check_signed(const struct oauth_tokens *base, struct str text, int64_t now_ms,
                         struct arena *arena, struct oauth_grant *ret)
{
    const struct oauth_signed *tokens = CONTAINER_OF(base, const struct oauth_signed, base);
    struct jwt token;
    json_t *header = jwt_split(text, &token) ? jwt_read_part(token.header, JSON_REJECT_DUPLICATES) : NULL;
    json_t *claims;
    bool valid;

    *ret = (struct oauth_grant){.expires_ms = 0};
    if (header == NULL)
        return refuse_grant(ret, arena, MALFORMED);
    valid = check_signature(tokens, &token, header, arena, ret);
    json_decref(header);
    if (!valid)
        return false;
    claims = jwt_read_part(token.claims, JSON_REJECT_DUPLICATES);
    valid = claims == NULL
                ? refuse_grant(ret, arena, "the token's claims are malformed, repeated or too many")
                : check_signed_claims(tokens, claims, now_ms, arena, ret);
    json_decref(claims);
    return valid;
}

static void free_signed(struct oauth_tokens *base)
{
    struct oauth_signed *tokens = CONTAINER_OF(base, struct oauth_signed, base);

    jwks_source_free(tokens->keys);
    free(tokens->audience);
    free(tokens->issuer);
    free(tokens->user_claim);
    free(tokens->scope_claim);
    free(tokens);
}

enum pst_status oauth_signed_new(const struct oauth_settings *settings, struct jwks_source *keys,
                                 struct oauth_tokens **ret)
{
    struct oauth_signed *tokens = calloc(1, sizeof *tokens);

    if (tokens == NULL)
        return PST_NOMEM;
    tokens->base = (struct oauth_tokens){check_signed, free_signed};
    tokens->allows_any_audience = settings->allows_any_audience;
    tokens->audience = str_dup(str_of(settings->audience));
    tokens->issuer = str_dup(str_of(settings->issuer));
    tokens->user_claim = str_dup(properties_trim(str_of(settings->user_claim)));
    tokens->scope_claim = str_dup(properties_trim(str_of(settings->scope_claim)));
    tokens->clock_skew_ms = settings->clock_skew_ms;
    if (tokens->audience == NULL || tokens->issuer == NULL || tokens->user_claim == NULL ||
        tokens->scope_claim == NULL) {
        free_signed(&tokens->base);
        return PST_NOMEM;
    }
    tokens->keys = keys;
    *ret = &tokens->base;
    return PST_OK;
}
