#include "protocol/settings/token_endpoint.h"

#include "common/json/json_reader.h"
#include "common/list.h"
#include "common/os/clock.h"

#include <openssl/crypto.h>
#include <stdlib.h>

#define HEADERS_BYTES_MAX (64u * 1024u)

struct endpoint {
    struct token_source source;
    struct http_url url;
    struct tls_context *tls;
    struct buf headers;
    struct buf body;
    int64_t timeout_ms;
    struct buf token; /* the cached token */
    int64_t reuse_until_us;
};

/* ---- the request ---- */

static enum pst_status write_request(struct endpoint *endpoint,
                                     const struct token_endpoint_settings *settings)
{
    struct buf secret;

    buf_init(&secret, HEADERS_BYTES_MAX);
    if (settings->encodes_credentials) {
        url_escape(&secret, str_of(settings->client_id), "");
        buf_put_u8(&secret, ':');
        url_escape(&secret, str_of(settings->client_secret), "");
    } else {
        buf_printf(&secret, "%s:%s", settings->client_id, settings->client_secret);
    }
    buf_append_text(&endpoint->headers, "Accept: application/json\r\n"
                                        "Content-Type: application/x-www-form-urlencoded\r\n");
    http_append_basic(&endpoint->headers, "Authorization", buf_view(&secret), false);
    buf_put_u8(&endpoint->headers, 0);
    OPENSSL_cleanse(secret.at, secret.length);
    buf_free(&secret);
    buf_append_text(&endpoint->body, "grant_type=client_credentials");
    if (settings->scope[0] != '\0') {
        buf_append_text(&endpoint->body, "&scope=");
        url_escape(&endpoint->body, str_of(settings->scope), "");
    }
    return endpoint->headers.status == PST_OK ? endpoint->body.status : endpoint->headers.status;
}

/* ---- the response ---- */

bool token_response_read(char *text, size_t length, struct token_response *ret)
{
    struct json_reader reader = {.allows_unknown_fields = true};
    struct json_item lifetime;
    struct str digits;

    *ret = (struct token_response){0};
    JSON_READ_FIELDS(json_reader_open(&reader, text, length), {"access_token", .text = &ret->token},
                     {"expires_in", .item = &lifetime}, {"error", .text = &ret->error},
                     {"error_description", .text = &ret->error_description});
    if (json_kind(lifetime.json) == '"') /* some providers send numbers as strings */
        return json_text(lifetime, &digits) && str_parse_i64(digits, &ret->lifetime_s);
    json_number(lifetime, &ret->lifetime_s);
    return reader.problem == NULL;
}

/* ---- the token source ---- */

static void keep_token(struct endpoint *endpoint, const struct token_response *parsed)
{
    int64_t lifetime_s = parsed->lifetime_s < 0 || parsed->lifetime_s > INT32_MAX ? 0 : parsed->lifetime_s;

    buf_append_str(&endpoint->token, parsed->token);
    endpoint->reuse_until_us = clock_monotonic_us(&real_clock) + lifetime_s * 800000;
}

static enum pst_status handle_token_response(struct endpoint *endpoint, int code, struct buf *body,
                                             struct buf *reason)
{
    struct token_response parsed;
    bool readable = token_response_read((char *)body->at, body->length, &parsed);

    if (readable && code / 100 == 2 && parsed.token.length > 0) {
        keep_token(endpoint, &parsed);
        return endpoint->token.status;
    }
    buf_printf(reason, "%s returned HTTP %d", endpoint->url.authority, code);
    if (readable && parsed.error.length > 0)
        buf_printf(reason, ": %.*s", STR_FORMAT(parsed.error));
    if (readable && parsed.error_description.length > 0)
        buf_printf(reason, ": %.*s", STR_FORMAT(parsed.error_description));
    if (code / 100 == 2)
        buf_append_text(reason, " without an access_token");
    return code / 100 == 5 || code == 408 || code == 429 ? PST_IO : PST_DENIED;
}

static void forget_token(struct endpoint *endpoint)
{
    if (endpoint->token.at != NULL)
        OPENSSL_cleanse(endpoint->token.at, endpoint->token.length);
    buf_reset(&endpoint->token);
}

static enum pst_status request_token(struct endpoint *endpoint, struct buf *reason)
{
    struct http_client_request post = {.url = &endpoint->url,
                                       .tls = endpoint->tls,
                                       .headers = (const char *)endpoint->headers.at,
                                       .body = buf_view(&endpoint->body),
                                       .timeout_ms = endpoint->timeout_ms};
    enum pst_status status;
    struct buf body, why;
    struct http_client_response response;

    buf_init(&body, HTTP_RESPONSE_BYTES_MAX);
    buf_init(&why, HEADERS_BYTES_MAX);
    status = http_client_send(&post, &response, &body, &why);
    if (status == PST_OK) {
        status = handle_token_response(endpoint, response.code, &body, reason);
        buf_append_text(reason, status == PST_OK ? "" : response.proxy_note);
    } else {
        buf_printf(reason, "%s: %.*s", endpoint->url.authority, STR_FORMAT(buf_view(&why)));
    }
    if (body.at != NULL)
        OPENSSL_cleanse(body.at, body.capacity);
    buf_free(&body);
    buf_free(&why);
    return status;
}

static enum pst_status get_from_endpoint(struct token_source *source, bool refused, struct buf *token,
                                         struct buf *reason)
{
    struct endpoint *endpoint = CONTAINER_OF(source, struct endpoint, source);
    enum pst_status status = PST_OK;

    if (refused || clock_monotonic_us(&real_clock) >= endpoint->reuse_until_us) {
        forget_token(endpoint);
        status = request_token(endpoint, reason);
    }
    buf_append_str(token, buf_view(&endpoint->token));
    return status == PST_OK ? token->status : status;
}

static void endpoint_free(struct token_source *source)
{
    struct endpoint *endpoint = CONTAINER_OF(source, struct endpoint, source);

    forget_token(endpoint);
    buf_free(&endpoint->token);
    if (endpoint->headers.at != NULL)
        OPENSSL_cleanse(endpoint->headers.at, endpoint->headers.length);
    buf_free(&endpoint->headers);
    buf_free(&endpoint->body);
    tls_context_unref(endpoint->tls);
    free(endpoint);
}

enum pst_status token_endpoint(const struct token_endpoint_settings *settings, struct token_source **ret)
{
    struct endpoint *endpoint = calloc(1, sizeof *endpoint);
    enum pst_status status = PST_INVALID;

    if (endpoint == NULL)
        return PST_NOMEM;
    endpoint->source = (struct token_source){.get = get_from_endpoint, .free = endpoint_free};
    endpoint->timeout_ms = settings->timeout_ms;
    endpoint->tls = settings->tls == NULL ? NULL : tls_context_ref(settings->tls);
    buf_init(&endpoint->headers, HEADERS_BYTES_MAX);
    buf_init(&endpoint->body, HEADERS_BYTES_MAX);
    buf_init(&endpoint->token, HTTP_RESPONSE_BYTES_MAX);
    if (http_url_parse(settings->url, &endpoint->url))
        status = write_request(endpoint, settings);
    if (status == PST_OK)
        *ret = &endpoint->source;
    else
        endpoint_free(&endpoint->source);
    return status;
}
