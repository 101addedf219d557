/* The HTTP side of fetching a schema: URLs, the login and TLS. */
#include "protocol/decode/schema_fetch.h"

#include "common/http/http_client.h"
#include "common/os/clock.h"

#include <stdio.h>

#define REQUEST_TEXT_BYTES_MAX (64u << 10)

struct registry_session {
    const struct registry_settings *settings;
    struct str urls;    /* those that have not failed yet */
    const char *method; /* NULL: GET */
    struct str json;    /* the request's body, or null */
    int64_t until_us;
    struct tls_context *tls; /* created for the first https request, so renewed files apply at once */
};

static bool has_setting(const char *text)
{
    return text != NULL && text[0] != '\0';
}

/* *ret_login is null, or the "USER:PASSWORD" in `base`. */
static bool parse_registry_url(struct str base, const char *path, struct http_url *ret, struct str *ret_login)
{
    struct str scheme = url_take_scheme(&base);

    *ret_login = url_take_login(&base);
    while (str_ends_with(base, "/"))
        base.length--;
    return !str_is_null(scheme) &&
           http_url_format(ret, "%.*s://%.*s%s", STR_FORMAT(scheme), STR_FORMAT(base), path);
}

static void append_registry_headers(const struct registry_settings *settings, struct str login,
                                    struct buf *to)
{
    buf_append_text(to, "Accept: application/vnd.schemaregistry.v1+json, application/json\r\n");
    if (!str_is_null(login))
        http_append_basic(to, "Authorization", login, true);
    else if (has_setting(settings->user_info))
        http_append_basic(to, "Authorization", str_of(settings->user_info), false);
    else if (has_setting(settings->token))
        buf_printf(to, "Authorization: Bearer %s\r\n", settings->token);
    buf_put_u8(to, 0);
}

static enum pst_status new_registry_tls(const struct registry_settings *settings, struct tls_context **ret,
                                        struct buf *reason)
{
    return tls_context_new(&(struct tls_settings){.trust = settings->trust, .keys = settings->keys}, ret,
                           reason);
}

/* Returns the HTTP status, or 0 with a reason. */
static int get_from_url(struct registry_session *session, struct str base, const char *path,
                        int64_t timeout_ms, struct buf *body, struct buf *reason)
{
    struct http_client_response response;
    struct http_url url;
    struct buf headers;
    struct str login;
    enum pst_status status = parse_registry_url(base, path, &url, &login) ? PST_OK : PST_INVALID;

    buf_init(&headers, REQUEST_TEXT_BYTES_MAX);
    if (!str_is_null(session->json))
        buf_append_text(&headers, "Content-Type: application/vnd.schemaregistry.v1+json\r\n");
    append_registry_headers(session->settings, login, &headers);
    if (status == PST_OK)
        status = headers.status;
    if (status == PST_OK && url.encrypted && session->tls == NULL)
        status = new_registry_tls(session->settings, &session->tls, reason);
    if (status == PST_OK)
        status = http_client_send(&(struct http_client_request){.url = &url,
                                                                .tls = session->tls,
                                                                .headers = (const char *)headers.at,
                                                                .body = session->json,
                                                                .timeout_ms = timeout_ms,
                                                                .method = session->method},
                                  &response, body, reason);
    if (status != PST_OK && reason->length == 0)
        buf_append_text(reason, pst_status_text(status));
    if (status == PST_OK && response.code == 403)
        buf_append_text(reason, response.proxy_note);
    if (headers.at != NULL)
        explicit_bzero(headers.at, headers.length);
    buf_free(&headers);
    /* a response that is too long is the fault of one schema, and the registry is not down */
    return status == PST_OK ? response.code : status == PST_FULL ? SCHEMA_RESPONSE_TOO_LONG : 0;
}

/* Tries the URLs in turn. Each gets an equal share of the time that is left. */
static int get_from_registry(void *arg, const char *path, struct buf *body, struct buf *reason)
{
    struct registry_session *session = arg;
    struct str rest = session->urls, base;
    struct buf problem;
    int status = 0;

    buf_init(&problem, SCHEMA_PROBLEM_BYTES);
    while (str_next_item(&rest, &base)) {
        int64_t left_ms = (session->until_us - clock_monotonic_us(&real_clock)) / 1000, shares = 1;
        struct str other;

        for (struct str others = rest; str_next_item(&others, &other);)
            shares++;
        buf_reset(&problem);
        status = get_from_url(session, base, path, left_ms / shares, body, &problem);
        if (status != 0 && status < 500)
            break;
        session->urls = rest;
    }
    if (status == 0)
        buf_printf(reason, "the registry cannot be reached: %.*s", STR_FORMAT(buf_view(&problem)));
    else if (status == 403)
        buf_append_str(reason, buf_view(&problem));
    buf_free(&problem);
    return status;
}

void schema_fetch(const struct registry_settings *settings, struct schema *schema)
{
    struct registry_session session = {.settings = settings,
                                       .urls = str_of(settings->urls),
                                       .until_us =
                                           clock_monotonic_us(&real_clock) + settings->timeout_ms * 1000};

    schema_load(get_from_registry, &session, schema);
    tls_context_unref(session.tls);
}

int schema_registry_send(const struct registry_settings *settings, const char *method, const char *path,
                         struct str json, struct buf *body, struct buf *reason)
{
    struct registry_session session = {.settings = settings,
                                       .urls = str_of(settings->urls),
                                       .method = method,
                                       .json = json,
                                       .until_us =
                                           clock_monotonic_us(&real_clock) + settings->timeout_ms * 1000};
    int status = get_from_registry(&session, path, body, reason);

    tls_context_unref(session.tls);
    return status;
}

static const char *problem_with_registry(const struct registry_settings *settings, bool *ret_uses_tls)
{
    struct str base;

    for (struct str rest = str_items(str_of(settings->urls)); str_next_item(&rest, &base);) {
        struct http_url url;
        struct str login;

        if (!parse_registry_url(base, "/", &url, &login) || strchr(url.target, '?') != NULL)
            return "schema.registry.url: expected http://HOST:PORT or https://HOST:PORT, and optionally a "
                   "path";
        *ret_uses_tls = *ret_uses_tls || url.encrypted;
    }
    if (settings->timeout_ms < 1 || settings->timeout_ms > SCHEMA_TIMEOUT_MS_MAX)
        return "schema.registry.timeout.ms: expected a time from 1ms to 1h";
    if (has_setting(settings->user_info) && strchr(settings->user_info, ':') == NULL)
        return "schema.registry.basic.auth.user.info: expected USER:PASSWORD";
    if (has_setting(settings->token) && strpbrk(settings->token, " \r\n") != NULL)
        return "schema.registry.bearer.auth.token: a token has no spaces or line breaks";
    if (has_setting(settings->token) && has_setting(settings->user_info))
        return "schema.registry.bearer.auth.token: set either this or schema.registry.basic.auth.user.info";
    return NULL;
}

enum pst_status registry_settings_check(const struct registry_settings *settings, bool reads_stores,
                                        struct buf *reason)
{
    bool uses_tls = false;
    const char *problem = problem_with_registry(settings, &uses_tls);
    struct tls_context *tls = NULL;
    size_t before = reason->length;

    if (problem != NULL) {
        buf_append_text(reason, problem);
        return PST_INVALID;
    }
    if (!reads_stores || !uses_tls)
        return PST_OK;
    buf_append_text(reason, "schema.registry.ssl: ");
    if (new_registry_tls(settings, &tls, reason) != PST_OK)
        return PST_INVALID;
    reason->length = before;
    tls_context_unref(tls);
    return PST_OK;
}
