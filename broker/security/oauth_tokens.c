#include "broker/security/oauth_tokens.h"

#include "common/list.h"

#include <math.h>
#include <stdlib.h>

static bool is_claim_blank(char c)
{
    return (unsigned char)c <= ' ';
}

/* As Java's trim(). */
static struct str trim_claim(struct str text)
{
    while (text.length > 0 && is_claim_blank(text.at[0]))
        text = str_of_bytes(text.at + 1, text.length - 1);
    while (text.length > 0 && is_claim_blank(text.at[text.length - 1]))
        text.length--;
    return text;
}

/* Seconds; false: there is no such claim, or it is no number. */
static bool read_time_claim(const struct jwt *token, const char *claim, double *ret)
{
    const struct jwt_member *member = jwt_find(token->claims, str_of(claim));

    if (member == NULL || member->kind != JWT_NUMBER || fabs(member->number) > 1e15)
        return false;
    *ret = member->number;
    return true;
}

/* ---- without signature ---- */

struct oauth_unsecured {
    struct oauth_tokens base;
    char *user_claim;
    char *scope_claim;
    char *wanted_scope; /* with blanks between its items; "": none */
    int64_t clock_skew_ms;
};

static bool has_scope(const struct jwt_member *scope, struct str item)
{
    if (scope == NULL)
        return false;
    if (scope->kind == JWT_TEXT)
        return str_equal(trim_claim(scope->text), item);
    for (const struct jwt_text *at = scope->texts; at != NULL; at = at->next) {
        if (str_equal(trim_claim(at->text), item))
            return true;
    }
    return false;
}

static bool next_scope(struct str *left, struct str *ret)
{
    size_t length = 0;

    *left = trim_claim(*left);
    while (length < left->length && left->at[length] != ' ')
        length++;
    *ret = str_of_bytes(left->at, length);
    *left = str_of_bytes(left->at + length, left->length - length);
    return length > 0;
}

/* "[a, b]", as Java prints a list.  Null: out of memory. */
static struct str name_scope(const struct oauth_unsecured *tokens, struct arena *arena)
{
    struct str left = str_of(tokens->wanted_scope);
    const char *text = "[";
    struct str word;

    for (bool first = true; text != NULL && next_scope(&left, &word); first = false)
        text = arena_printf(arena, "%s%s%.*s", text, first ? "" : ", ", STR_FORMAT(word));
    return str_of(text == NULL ? NULL : arena_printf(arena, "%s]", text));
}

static bool has_wanted_scope(const struct oauth_unsecured *tokens, const struct jwt *token)
{
    const struct jwt_member *scope = jwt_find(token->claims, str_of(tokens->scope_claim));
    struct str left = str_of(tokens->wanted_scope);
    struct str word;

    while (next_scope(&left, &word)) {
        if (!has_scope(scope, word))
            return false;
    }
    return true;
}

static bool check_unsecured(const struct oauth_tokens *base, struct str text, int64_t now_ms,
                            struct arena *arena, struct oauth_grant *ret)
{
    const struct oauth_unsecured *tokens = CONTAINER_OF(base, const struct oauth_unsecured, base);
    const struct jwt_member *issued;
    struct jwt token;
    double expires, since;

    *ret = (struct oauth_grant){.expires_ms = 0};
    if (!jwt_parse(text, arena, &token) || !str_equal_text(jwt_find_text(token.header, "alg"), "none") ||
        token.signature.length > 0)
        return false;
    ret->user = jwt_find_text(token.claims, tokens->user_claim);
    issued = jwt_find(token.claims, STR_LITERAL("iat"));
    if (trim_claim(ret->user).length == 0 || !read_time_claim(&token, "exp", &expires) ||
        (double)(now_ms - tokens->clock_skew_ms) >= expires * 1000)
        return false;
    if (issued != NULL && (!read_time_claim(&token, "iat", &since) || expires <= since ||
                           since * 1000 > (double)(now_ms + tokens->clock_skew_ms)))
        return false;
    ret->expires_ms = (int64_t)(expires * 1000 + 0.5);
    ret->valid_to_ms = ret->expires_ms > now_ms ? ret->expires_ms : ret->expires_ms + tokens->clock_skew_ms;
    if (has_wanted_scope(tokens, &token))
        return true;
    ret->missing_scope = name_scope(tokens, arena);
    return false;
}

static void free_unsecured(struct oauth_tokens *base)
{
    struct oauth_unsecured *tokens = CONTAINER_OF(base, struct oauth_unsecured, base);

    free(tokens->user_claim);
    free(tokens->scope_claim);
    free(tokens->wanted_scope);
    free(tokens);
}

/* malloc'ed; blank: the default. */
static char *option_text(const struct jaas_module *options, const char *name, const char *initial)
{
    struct str value = trim_claim(jaas_option(options, name));

    return str_dup(value.length == 0 ? str_of(initial) : value);
}

enum pst_status oauth_unsecured_new(const struct jaas_module *options, struct oauth_tokens **ret,
                                    struct buf *reason)
{
    static const char skew_name[] = "unsecuredValidatorAllowableClockSkewMs";
    struct oauth_unsecured *tokens = calloc(1, sizeof *tokens);
    struct str skew = trim_claim(jaas_option(options, skew_name));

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

/* ---- with a signature ---- */

struct oauth_signed {
    struct oauth_tokens base;
    struct jwks_source *keys;
    char *audience;
    char *issuer;
    char *user_claim;
    char *scope_claim;
    int64_t clock_skew_ms;
};

static bool is_signed(const struct oauth_signed *tokens, const struct jwt *token)
{
    struct jwks *keys = jwks_source_keys(tokens->keys);
    enum jwks_verdict verdict = keys == NULL ? JWKS_UNKNOWN_KEY : jwks_verify(keys, token);

    jwks_unref(keys);
    if (verdict == JWKS_UNKNOWN_KEY)
        jwks_source_miss(tokens->keys, jwt_find_text(token->header, "kid"));
    return verdict == JWKS_SIGNED;
}

/* A token that is for somebody must be for us, and one for us must say so. */
static bool is_for_us(const struct oauth_signed *tokens, const struct jwt *token)
{
    const struct jwt_member *audience = jwt_find(token->claims, STR_LITERAL("aud"));
    struct str wanted = str_items(str_of(tokens->audience));

    if (audience == NULL || str_is_null(wanted))
        return audience == NULL && str_is_null(wanted);
    if (audience->kind == JWT_TEXT)
        return str_list_has(wanted, audience->text);
    for (const struct jwt_text *at = audience->texts; at != NULL && audience->kind == JWT_TEXTS;
         at = at->next) {
        if (str_list_has(wanted, at->text))
            return true;
    }
    return false;
}

/* Seconds are compared, with what the clocks may differ. */
static bool is_in_time(const struct oauth_signed *tokens, const struct jwt *token, int64_t now_ms,
                       int64_t *ret_expires_ms)
{
    double expires, issued, start = 0;

    if (!read_time_claim(token, "exp", &expires) || !read_time_claim(token, "iat", &issued) ||
        (jwt_find(token->claims, STR_LITERAL("nbf")) != NULL && !read_time_claim(token, "nbf", &start)))
        return false;
    *ret_expires_ms = (int64_t)expires * 1000;
    return *ret_expires_ms > now_ms - tokens->clock_skew_ms && (int64_t)issued <= (int64_t)expires &&
           issued >= 0 && start <= expires && (int64_t)start * 1000 <= now_ms + tokens->clock_skew_ms;
}

/* Nobody uses the scope, but Kafka refuses a token where it is malformed. */
static bool has_good_scope(const struct oauth_signed *tokens, const struct jwt *token)
{
    const struct jwt_member *scope = jwt_find(token->claims, str_of(tokens->scope_claim));

    if (scope == NULL || scope->kind == JWT_NUMBER)
        return true;
    if (scope->kind == JWT_TEXT)
        return trim_claim(scope->text).length > 0;
    for (const struct jwt_text *at = scope->texts; at != NULL; at = at->next) {
        if (trim_claim(at->text).length == 0)
            return false;
        for (const struct jwt_text *other = at->next; other != NULL; other = other->next) {
            if (str_equal(trim_claim(at->text), trim_claim(other->text)))
                return false;
        }
    }
    return true;
}

static bool check_signed(const struct oauth_tokens *base, struct str text, int64_t now_ms,
                         struct arena *arena, struct oauth_grant *ret)
{
    const struct oauth_signed *tokens = CONTAINER_OF(base, const struct oauth_signed, base);
    struct jwt token;

    *ret = (struct oauth_grant){.expires_ms = 0};
    if (!jwt_parse(text, arena, &token) || !is_signed(tokens, &token) || !is_for_us(tokens, &token) ||
        (tokens->issuer[0] != '\0' && !str_equal_text(jwt_find_text(token.claims, "iss"), tokens->issuer)) ||
        !is_in_time(tokens, &token, now_ms, &ret->expires_ms) || !has_good_scope(tokens, &token))
        return false;
    ret->valid_to_ms = ret->expires_ms > now_ms ? ret->expires_ms : ret->expires_ms + tokens->clock_skew_ms;
    ret->user = trim_claim(jwt_find_text(token.claims, tokens->user_claim));
    return ret->user.length > 0;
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
    tokens->audience = str_dup(str_of(settings->audience));
    tokens->issuer = str_dup(str_of(settings->issuer));
    tokens->user_claim = str_dup(trim_claim(str_of(settings->user_claim)));
    tokens->scope_claim = str_dup(trim_claim(str_of(settings->scope_claim)));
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
