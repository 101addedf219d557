/* Which requests are refused before anybody looks at their path. */
#include "broker/admin/http_guard.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void requests_that_pages_of_others_can_make_are_refused(void **state)
{
    static const struct {
        int status;
        struct http_head head;
    } rows[] = {
        {0, {.host = NULL}},
        {0, {.host = "127.0.0.1:9644"}},
        {0, {.host = "[::1]:9644"}},
        {0, {.host = "LOCALHOST"}},
        {0, {.host = "console.localhost:9644"}},
        {0, {.host = "penstock:9644"}}, /* a container's name */
        {0, {.host = "box.example:1"}},
        {0, {.host = "Console.Example.org"}},
        {421, {.host = "rebound.example"}},
        {421, {.host = "rebound.example.:80"}},
        {421, {.host = "127.0.0.1.evil.example"}},
        {421, {.host = "localhost.evil.example"}},
        {421, {.host = "1.2.3"}},
        {0, {.changes = true, .host = "localhost:9644"}}, /* curl sends neither */
        {0,
         {.changes = true,
          .host = "localhost:9644",
          .origin = "http://localhost:9644",
          .fetch_site = "same-origin"}},
        {0, {.changes = true, .encrypted = true, .host = "h", .origin = "https://h"}},
        {403, {.changes = true, .host = "h", .origin = "https://h"}},
        {0,
         {.changes = true, .host = "h", .origin = "https://h", .fetch_site = "same-origin"}}, /* by a proxy */
        {403, {.changes = true, .host = "h", .origin = "https://h", .fetch_site = "none"}},
        {403, {.changes = true, .host = "h", .origin = "https://other", .fetch_site = "same-origin"}},
        {403,
         {.changes = true,
          .encrypted = true,
          .host = "h",
          .origin = "http://h",
          .fetch_site = "same-origin"}},
        {403, {.changes = true, .host = "localhost:9644", .origin = "http://localhost"}},
        {403, {.changes = true, .host = "localhost:9644", .origin = "null"}},
        {403, {.changes = true, .host = "localhost:9644", .origin = ""}},
        {403, {.changes = true, .host = "localhost:9644", .fetch_site = "same-site"}},
        {403, {.changes = true, .host = "localhost:9644", .fetch_site = "cross-site"}},
        {0,
         {.host = "localhost:9644",
          .origin = "http://evil.example",
          .fetch_site = "cross-site"}}, /* reads nothing */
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
        status = http_guard(&rows[i].head, "other, console.example.org", "box.example", &detail);
        if (status != rows[i].status || (detail.length == 0) != (status == 0))
            fail_msg("row %zu: status %d, \"%.*s\"", i, status, STR_FORMAT(buf_view(&detail)));
        buf_free(&detail);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_that_pages_of_others_can_make_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
