/* The checks that refuse a request before it is routed. */
#include "broker/services/http/http_guard.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define HOSTS "null, console.example.org, http://proxy.example:8080"

static void only_host_names_that_no_other_site_can_have_are_known(void **state)
{
    static const char *const known[] = {NULL,
                                        "",
                                        "127.0.0.1:9644",
                                        "[::1]:9644",
                                        "LOCALHOST",
                                        "console.localhost:9644",
                                        "penstock:9644",
                                        "box.example:1",
                                        "Console.Example.org",
                                        "proxy.example",
                                        "host.docker.internal:9644",
                                        "penstock-0.penstock.default.svc",
                                        "penstock-0.penstock.default.svc.cluster.local.:9644"};
    static const char *const foreign[] = {
        "rebound.example", "rebound.example.:80", "127.0.0.1.evil.example", "localhost.evil.example",
        "1.2.3",           "a.internal.example",  "a.notinternal"};

    (void)state;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        assert_true(http_host_is_known(known[i], HOSTS, "box.example"));
    for (size_t i = 0; i < sizeof foreign / sizeof foreign[0]; i++)
        assert_false(http_host_is_known(foreign[i], HOSTS, "box.example"));
}

static void cross_site_changes_are_refused(void **state)
{
    static const struct {
        int status;
        struct http_head head;
    } rows[] = {
        {0, {.changes = true, .host = "localhost:9644"}}, /* curl sends neither */
        {0,
         {.changes = true,
          .host = "localhost:9644",
          .origin = "http://localhost:9644",
          .fetch_site = "same-origin"}},
        {0, {.changes = true, .encrypted = true, .host = "h", .origin = "https://h"}},
        {403, {.changes = true, .host = "h", .origin = "https://h"}},
        {0,
         /* through a proxy */
         {.changes = true, .host = "h", .origin = "https://h", .fetch_site = "same-origin"}},
        {403, {.changes = true, .host = "h", .origin = "https://h", .fetch_site = "none"}},
        {0,
         {.changes = true, .host = "127.0.0.1:9644", .origin = "https://proxy", .fetch_site = "same-origin"}},
        {403, {.changes = true, .encrypted = true, .host = "h", .origin = "http://h"}},
        {0, {.changes = true, .host = "127.0.0.1:9644", .origin = "http://proxy.example:8080"}},
        {403, {.changes = true, .host = "127.0.0.1:9644", .origin = "http://proxy.example:8081"}},
        {403, {.changes = true, .host = "127.0.0.1:9644", .origin = "http://console.example.org"}},
        {403,
         {.changes = true, .host = "h", .origin = "http://proxy.example:8080", .fetch_site = "cross-site"}},
        {403, {.changes = true, .host = "localhost:9644", .origin = "http://localhost"}},
        {403, {.changes = true, .host = "localhost:9644", .origin = "null"}},
        {403, {.changes = true, .host = "localhost:9644", .origin = ""}},
        {403, {.changes = true, .host = "localhost:9644", .fetch_site = "same-site"}},
        {403, {.changes = true, .host = "localhost:9644", .fetch_site = "cross-site"}},
        {0,
         {.host = "localhost:9644",
          .origin = "http://evil.example",
          .fetch_site = "cross-site"}}, /* the page cannot read the response */
        {415, {.changes = true, .has_body = true, .host = "h"}},
        {415, {.changes = true, .has_body = true, .host = "h", .content_type = "text/plain"}},
        {415, {.changes = true, .has_body = true, .host = "h", .content_type = "application/jsonp"}},
        {0,
         {.changes = true, .has_body = true, .host = "h", .content_type = "Application/JSON; charset=utf-8"}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct buf detail;
        int status;

        buf_init(&detail, 4096);
        status = http_guard(&rows[i].head, HOSTS, &detail);
        if (status != rows[i].status || (detail.length == 0) != (status == 0))
            fail_msg("row %zu: status %d, \"%.*s\"", i, status, STR_FORMAT(buf_view(&detail)));
        buf_free(&detail);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_host_names_that_no_other_site_can_have_are_known),
        cmocka_unit_test(cross_site_changes_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
