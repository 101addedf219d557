#include "broker/core/sasl/sasl_oauth.h"

#include "common/list.h"

#include <stdlib.h>
#include <strings.h>

#define SEPARATOR '\x01'

struct sasl_oauth {
    struct sasl_mechanism base;
    struct oauth_tokens *tokens;
};

struct oauth_exchange {
    struct sasl_exchange base;
    const struct oauth_tokens *tokens;
    struct arena *arena;
    const char *problem; /* the error that was sent to the client, which must acknowledge it */
    const char *refusal; /* the exact reason, for the log */
};

/* ---- the client's message: "n,", perhaps "a=NAME", ",", then ^A NAME=VALUE ^A ... ^A ^A ---- */

struct oauth_message {
    struct str as_user; /* the authorization id; null means the token's user */
    struct str bearer;  /* "Bearer TOKEN" */
};

static bool is_value_character(char c)
{
    return (c >= ' ' && c <= '~') || c == '\t' || c == '\r' || c == '\n';
}

/* Parses "letters=value". */
static bool read_pair(struct str pair, struct str *ret_name, struct str *ret_value)
{
    if (!str_take_until(&pair, '=', ret_name) || ret_name->length == 0 || pair.length == 0)
        return false;
    for (size_t i = 0; i < ret_name->length; i++) {
        char letter = (char)(ret_name->at[i] | 0x20);

        if (letter < 'a' || letter > 'z')
            return false;
    }
    for (size_t i = 0; i < pair.length; i++) {
        if (!is_value_character(pair.at[i]))
            return false;
    }
    *ret_value = pair;
    return true;
}

static bool read_oauth_message(struct str left, struct oauth_message *ret)
{
    struct str item, name, value;

    *ret = (struct oauth_message){.as_user = str_null()};
    if (!str_take_until(&left, ',', &item) || !str_equal_text(item, "n") ||
        !str_take_until(&left, ',', &item))
        return false;
    if (item.length > 0) {
        if (item.length < 3 || memcmp(item.at, "a=", 2) != 0)
            return false;
        ret->as_user = str_of_bytes(item.at + 2, item.length - 2);
    }
    if (!str_take_until(&left, SEPARATOR, &item) || item.length > 0)
        return false;
    while (str_take_until(&left, SEPARATOR, &item) && item.length > 0) {
        if (!read_pair(item, &name, &value))
            return false;
        if (str_equal_text(name, "auth"))
            ret->bearer = value;
    }
    return left.length == 0 && item.length == 0 && !str_is_null(ret->bearer);
}

static bool is_token_character(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           (c != '\0' && strchr("-_~+/.", c) != NULL);
}

/* Parses "Bearer", spaces, the token and optional padding. */
static bool read_bearer(struct str text, struct str *ret)
{
    static const char scheme[] = "bearer ";
    size_t end = 0;

    if (text.length < sizeof scheme || strncasecmp(text.at, scheme, sizeof scheme - 1) != 0)
        return false;
    text = str_of_bytes(text.at + sizeof scheme - 1, text.length - (sizeof scheme - 1));
    while (text.length > 0 && text.at[0] == ' ')
        text = str_of_bytes(text.at + 1, text.length - 1);
    while (end < text.length && is_token_character(text.at[end]))
        end++;
    *ret = text;
    while (end < text.length && text.at[end] == '=')
        end++;
    return end == text.length && end > 0 && text.at[0] != '=';
}

/* ---- the exchange ---- */

/* The error messages are Kafka's. */
static enum sasl_outcome refuse_token(struct oauth_exchange *exchange, struct str missing_scope,
                                      struct sasl_step *step)
{
    exchange->problem =
        str_is_null(missing_scope)
            ? "{\"status\":\"invalid_token\"}"
            : arena_printf(exchange->arena, "{\"status\":\"insufficient_scope\", \"scope\":\"%.*s\"}",
                           STR_FORMAT(missing_scope));
    if (exchange->problem == NULL)
        return SASL_NOMEM;
    buf_append_text(step->response, exchange->problem);
    return SASL_CONTINUE;
}

static enum sasl_outcome oauth_step(struct sasl_exchange *base, struct str text, struct sasl_step *step)
{
    struct oauth_exchange *exchange = CONTAINER_OF(base, struct oauth_exchange, base);
    struct oauth_message message;
    struct oauth_grant grant;
    struct str token;

    if (exchange->problem != NULL) {
        if (text.length == 1 && text.at[0] == SEPARATOR)
            buf_append_text(step->response, exchange->problem);
        step->reason = exchange->refusal;
        return SASL_REFUSED;
    }
    if (!read_oauth_message(text, &message) || !read_bearer(message.bearer, &token)) {
        step->reason = "the client's message is not a valid OAUTHBEARER message";
        return SASL_REFUSED;
    }
    if (!exchange->tokens->check(exchange->tokens, token, step->now_ms, exchange->arena, &grant)) {
        exchange->refusal = grant.refusal;
        return refuse_token(exchange, grant.missing_scope, step);
    }
    if (!str_is_null(message.as_user) && !str_equal(message.as_user, grant.user)) {
        buf_printf(
            step->response,
            "Authentication failed: Client requested an authorization id (%.*s) that is different from "
            "the token's principal name (%.*s)",
            STR_FORMAT(message.as_user), STR_FORMAT(grant.user));
        return SASL_REFUSED;
    }
    step->user = grant.user;
    step->valid_to_ms = grant.valid_to_ms;
    return SASL_DONE;
}

static void oauth_end(struct sasl_exchange *base)
{
    struct oauth_exchange *exchange = CONTAINER_OF(base, struct oauth_exchange, base);

    arena_free(exchange->arena);
    free(exchange);
}

static struct sasl_exchange *oauth_begin(struct sasl_mechanism *mechanism)
{
    struct oauth_exchange *exchange = calloc(1, sizeof *exchange);

    if (exchange == NULL)
        return NULL;
    exchange->base = (struct sasl_exchange){oauth_step, oauth_end};
    exchange->tokens = CONTAINER_OF(mechanism, struct sasl_oauth, base)->tokens;
    exchange->arena = arena_new(OAUTH_MEMORY_BYTES);
    if (exchange->arena != NULL)
        return &exchange->base;
    free(exchange);
    return NULL;
}

static void oauth_free(struct sasl_mechanism *mechanism)
{
    struct sasl_oauth *oauth = CONTAINER_OF(mechanism, struct sasl_oauth, base);

    oauth->tokens->free(oauth->tokens);
    free(oauth);
}

bool sasl_oauth_check(const struct sasl_mechanism *oauth, struct str token, int64_t now_ms,
                      struct arena *arena, struct oauth_grant *ret)
{
    const struct oauth_tokens *tokens = CONTAINER_OF(oauth, const struct sasl_oauth, base)->tokens;

    return tokens->check(tokens, token, now_ms, arena, ret);
}

enum pst_status sasl_oauth_new(struct oauth_tokens *tokens, struct sasl_mechanism **ret)
{
    struct sasl_oauth *oauth = malloc(sizeof *oauth);

    if (oauth == NULL)
        return PST_NOMEM;
    *oauth = (struct sasl_oauth){{"OAUTHBEARER", oauth_begin, oauth_free}, tokens};
    *ret = &oauth->base;
    return PST_OK;
}
