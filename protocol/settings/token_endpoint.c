#include "protocol/settings/token_endpoint.h"

#include "common/base64.h"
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

static void append_credentials(struct buf *out, struct str bytes)
{
    for (size_t at = 0; at < bytes.length; at += 3) {
        char group[4];

        base64_encode((const uint8_t *)bytes.at + at, bytes.length - at, group);
        buf_append(out, group, sizeof group);
    }
}

static void append_form_value(struct buf *out, const char *text)
{
    for (; *text != '\0'; text++)
        if ((*text >= '0' && *text <= '9') || ((*text | 0x20) >= 'a' && (*text | 0x20) <= 'z') ||
            strchr("-._~", *text) != NULL)
            buf_put_u8(out, (uint8_t)*text);
        else
            buf_printf(out, "%%%02X", (unsigned char)*text);
}

static enum pst_status write_request(struct endpoint *endpoint,
                                     const struct token_endpoint_settings *settings)
{
    struct buf secret;

    buf_init(&secret, HEADERS_BYTES_MAX);
    buf_printf(&secret, "%s:%s", settings->client_id, settings->client_secret);
    buf_append_text(&endpoint->headers, "Accept: application/json\r\n"
                                        "Content-Type: application/x-www-form-urlencoded\r\n"
                                        "Authorization: Basic ");
    append_credentials(&endpoint->headers, buf_view(&secret));
    buf_append(&endpoint->headers, "\r\n", 3);
    OPENSSL_cleanse(secret.at, secret.length);
    buf_free(&secret);
    buf_append_text(&endpoint->body, "grant_type=client_credentials");
    if (settings->scope[0] != '\0') {
        buf_append_text(&endpoint->body, "&scope=");
        append_form_value(&endpoint->body, settings->scope);
    }
    return endpoint->headers.status == PST_OK ? endpoint->body.status : endpoint->headers.status;
}

/* ---- the response ---- */

/* Some providers send numbers as strings. */
static bool read_seconds(struct json_reader *reader, int64_t *ret)
{
    struct json_reader before = *reader;
    struct str text;

    if (json_number(reader, ret))
        return true;
    *reader = before;
    return json_text(reader, &text) && str_parse_i64(text, ret);
}

static bool read_token_field(struct json_reader *reader, struct token_response *ret)
{
    struct str name;

    if (!json_name(reader, &name))
        return false;
    if (str_equal_text(name, "access_token"))
        return json_text(reader, &ret->token);
    if (str_equal_text(name, "expires_in"))
        return read_seconds(reader, &ret->lifetime_s);
    if (str_equal_text(name, "error"))
        return json_text(reader, &ret->error);
    if (str_equal_text(name, "error_description"))
        return json_text(reader, &ret->error_description);
    return json_skip(reader); /* providers add fields of their own */
}

bool token_response_read(char *text, size_t length, struct token_response *ret)
{
    struct json_reader reader = json_reader_of(text, length);

    *ret = (struct token_response){0};
    if (!json_enter(&reader, '{'))
        return false;
    while (json_more(&reader, '}'))
        if (!read_token_field(&reader, ret))
            return false;
    return json_end(&reader);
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
    http_url_free(&endpoint->url);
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
