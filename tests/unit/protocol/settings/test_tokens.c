/* OAUTHBEARER tokens, created locally or requested from an identity provider that this test simulates. */
#include "broker/core/sasl/oauth_tokens.h"
#include "common/bug.h"
#include "common/os/clock.h"
#include "protocol/settings/token_endpoint.h"
#include "protocol/settings/tokens.h"
#include "tests/harness/c/certificates.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define TEXT_BYTES    4096u
#define TIMEOUT_MS    60000
#define RESPONSES_MAX 4

/* ---- HTTP responses ---- */

static void responses_are_read_in_every_form(void **state)
{
    static const struct {
        const char *bytes;
        bool ended;
        enum pst_status status;
        int code;
        const char *body;
    } rows[] = {
        {"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi", false, PST_OK, 200, "hi"},
        {"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nh", false, PST_AGAIN, 0, NULL},
        {"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nh", true, PST_INVALID, 0, NULL},
        {"HTTP/1.0 404 Not Found\n\ngone", true, PST_OK, 404, "gone"},
        {"HTTP/1.0 404 Not Found\n\ngone", false, PST_AGAIN, 0, NULL},
        {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\nhi\r\n1\r\n!\r\n0\r\n\r\n", false,
         PST_OK, 200, "hi!"},
        {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n", true, PST_INVALID, 0, NULL},
        {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\n", false, PST_INVALID, 0,
         NULL},
        {"HTTP/1.1 200 OK\r\nContent-Length: -2\r\n\r\nhi", false, PST_INVALID, 0, NULL},
        {"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nContent-Length: 1\r\n\r\nHTTP/1.1 201 "
         "Created\r\n\r\nhi",
         true, PST_OK, 201, "hi"},
        {"HTTP/1.1 100 Continue\r\nContent-Length: 0\r\n\r\n", false, PST_AGAIN, 0, NULL},
        {"HTTP/1.1 100 Continue\r\n\r\n", true, PST_INVALID, 0, NULL},
        {"SSH-2.0-OpenSSH_9\r\n", false, PST_INVALID, 0, NULL},
        {"", true, PST_INVALID, 0, NULL},
    };
    struct buf body;

    (void)state;
    buf_init(&body, TEXT_BYTES);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct http_client_response response;

        assert_int_equal(http_response_read(str_of(rows[i].bytes), rows[i].ended, &response, &body),
                         rows[i].status);
        if (rows[i].status != PST_OK)
            continue;
        assert_int_equal(response.code, rows[i].code);
        assert_true(str_equal_text(buf_view(&body), rows[i].body));
    }
    buf_free(&body);
}

/* ---- an identity provider ---- */

struct provider {
    struct tls_context *tls;
    const char *responses[RESPONSES_MAX]; /* one per connection */
    char requests[RESPONSES_MAX][TEXT_BYTES];
    int listening;
    uint16_t port;
    pthread_t thread;
};

static void serve_request(struct provider *provider, size_t number, int fd)
{
    struct transport transport = transport_tls(tls_context_ref(provider->tls), fd, NULL);
    struct iovec part = {(void *)(uintptr_t)provider->responses[number], strlen(provider->responses[number])};
    char *request = provider->requests[number];
    enum transport_wait wait;
    struct buf reason;
    size_t length = 0;

    buf_init(&reason, TEXT_BYTES);
    BUG_ON(transport_handshake(&transport, &wait, &reason) != 0);
    while (strstr(request, "grant_type=client_credentials&scope=a%20b") == NULL) {
        ssize_t count = transport_receive(&transport, request + length, TEXT_BYTES - 1 - length);

        BUG_ON(count <= 0);
        length += (size_t)count;
    }
    BUG_ON(transport_send(&transport, &part, 1, false) != (ssize_t)part.iov_len);
    transport_close(&transport);
}

static void *provide(void *arg)
{
    struct provider *provider = arg;

    for (size_t i = 0; i < RESPONSES_MAX && provider->responses[i] != NULL; i++)
        serve_request(provider, i, accept(provider->listening, NULL, NULL));
    close(provider->listening);
    return NULL;
}

static void provider_start(struct provider *provider)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;

    provider->listening = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(provider->listening, (struct sockaddr *)&address, length), 0);
    assert_int_equal(listen(provider->listening, RESPONSES_MAX), 0);
    assert_int_equal(getsockname(provider->listening, (struct sockaddr *)&address, &length), 0);
    provider->port = ntohs(address.sin_port);
    assert_int_equal(pthread_create(&provider->thread, NULL, provide, provider), 0);
}

static struct tls_context *make_tls(const struct tls_settings *settings)
{
    struct tls_context *tls = NULL;
    struct buf reason;

    buf_init(&reason, TEXT_BYTES);
    assert_int_equal(tls_context_new(settings, &tls, &reason), PST_OK);
    buf_free(&reason);
    return tls;
}

/* Both sides trust one self-signed certificate. */
static void make_tls_pair(struct tls_context **ret_server, struct tls_context **ret_client)
{
    struct certificate_spec spec = {.name = "provider", .hosts = "IP:127.0.0.1"};
    struct made_certificate made = make_certificate(&spec);
    char *certificate = pem_of_certificate(&made), *key = pem_of_key(&made);
    struct tls_settings server = {.server = true, .keys = {.certificates = certificate, .key = key}};
    struct tls_settings client = {.trust = {.certificates = certificate}};

    *ret_server = make_tls(&server);
    *ret_client = make_tls(&client);
    free(certificate);
    free(key);
    drop_certificate(&made);
}

static void a_token_of_a_provider_is_used_until_it_grows_old_or_is_refused(void **state)
{
    static struct provider provider = {
        .responses = {
            "HTTP/1.1 200 OK\r\nContent-Length: 63\r\n\r\n"
            "{\"access_token\":\"a.b.c\",\"expires_in\":300,\"token_type\":\"Bearer\"}",
            "HTTP/1.1 200 OK\r\n\r\n{\"scope\":[\"a\",{}],\"expires_in\":\"0\",\"access_token\":\"d.e.f\"}",
            "HTTP/1.1 401 Unauthorized\r\n\r\n{\"error\":\"invalid_client\"}", "HTTP/1.1 503 Busy\r\n\r\n"}};
    static const struct {
        bool refused;
        enum pst_status status;
        const char *broker_message; /* the token, or the reason */
    } rows[] = {
        {false, PST_OK, "a.b.c"},
        {false, PST_OK, "a.b.c"},
        {true, PST_OK, "d.e.f"},
        {false, PST_DENIED, " returned HTTP 401: invalid_client"},
        {false, PST_IO, " returned HTTP 503"},
    };
    struct token_endpoint_settings settings = {
        .client_id = "me", .client_secret = "mine", .scope = "a b", .timeout_ms = TIMEOUT_MS};
    struct token_source *source;
    struct buf token, reason;
    char url[64];

    (void)state;
    make_tls_pair(&provider.tls, &settings.tls);
    provider_start(&provider);
    snprintf(url, sizeof url, "https://127.0.0.1:%u/token", provider.port);
    settings.url = url;
    assert_int_equal(token_endpoint(&settings, &source), PST_OK);
    buf_init(&token, TEXT_BYTES);
    buf_init(&reason, TEXT_BYTES);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        buf_reset(&token);
        buf_reset(&reason);
        assert_int_equal(source->get(source, rows[i].refused, &token, &reason), rows[i].status);
        buf_put_u8(&reason, 0);
        if (rows[i].status == PST_OK)
            assert_true(str_equal_text(buf_view(&token), rows[i].broker_message));
        else
            assert_non_null(strstr((const char *)reason.at, rows[i].broker_message));
    }
    pthread_join(provider.thread, NULL);
    assert_non_null(strstr(provider.requests[0], "POST /token HTTP/1.1\r\n"));
    assert_non_null(strstr(provider.requests[0], "Authorization: Basic bWU6bWluZQ==\r\n")); /* me:mine */
    assert_non_null(strstr(provider.requests[0], "\r\nUser-Agent: penstock/" PENSTOCK_VERSION "\r\n"));
    source->free(source);
    buf_free(&token);
    buf_free(&reason);
    tls_context_unref(provider.tls);
    tls_context_unref(settings.tls);
}

/* ---- unsecured tokens ---- */

static void an_unsecured_token_is_taken_by_a_daemon_that_allows_them(void **state)
{
    struct jaas_option options[] = {
        {STR_LITERAL("unsecuredLoginStringClaim_sub"), STR_LITERAL("al\"ice")},
        {STR_LITERAL("unsecuredLoginListClaim_scope"), STR_LITERAL("|a|b")},
        {STR_LITERAL("unsecuredLoginNumberClaim_n"), STR_LITERAL("5")},
        {STR_LITERAL("unsecuredLoginLifetimeSeconds"), STR_LITERAL("60")},
        {STR_LITERAL("unsecuredValidatorRequiredScope"), STR_LITERAL("a b")}, /* for the daemon */
    };
    const struct jaas_module module = {.options = options, .option_count = 5};
    int64_t now_ms = clock_wall_ms(&real_clock);
    struct arena *arena = arena_new(TEXT_BYTES * 4);
    struct oauth_tokens *checker;
    struct token_source *source;
    struct buf token, reason;
    struct oauth_grant grant;

    (void)state;
    buf_init(&token, TEXT_BYTES);
    buf_init(&reason, TEXT_BYTES);
    assert_int_equal(token_unsecured(&module, &source, &reason), PST_OK);
    assert_int_equal(source->get(source, false, &token, &reason), PST_OK);
    assert_int_equal(oauth_unsecured_new(&module, &checker, &reason), PST_OK);
    assert_true(checker->check(checker, buf_view(&token), now_ms + 1000, arena, &grant));
    assert_true(str_equal_text(grant.user, "al\"ice"));
    assert_in_range(grant.expires_ms, now_ms + 59000, now_ms + TIMEOUT_MS + 60000);
    checker->free(checker);
    source->free(source);
    arena_free(arena);
    buf_free(&reason);
    buf_free(&token);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(responses_are_read_in_every_form),
        cmocka_unit_test(a_token_of_a_provider_is_used_until_it_grows_old_or_is_refused),
        cmocka_unit_test(an_unsecured_token_is_taken_by_a_daemon_that_allows_them),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
