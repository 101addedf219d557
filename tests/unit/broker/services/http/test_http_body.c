/* The server frees a request's body before it delays the response, as it does after a failed login. */
#include "broker/core/options/options.h"
#include "broker/services/http/http.h"
#include "broker/services/http/http_call.h"
#include "tests/harness/c/heap.h"

#include <arpa/inet.h>
#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define BODY_BYTES (1 << 20)
#define ATTEMPTS   10 /* on a busy machine the test may sleep through a whole delay */

static sem_t handled;

static void respond_late(struct http_call *call)
{
    http_delay_response(call, 250);
    http_respond(call, 401, "text/plain");
    sem_post(&handled);
}

static bool is_body_freed_before_response(const struct http_server *server)
{
    const char *port = strrchr(http_server_address(server), ':') + 1;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port))};
    struct pollfd response = {.fd = socket(AF_INET, SOCK_STREAM, 0), .events = POLLIN};
    size_t limit = measure_heap().used_bytes + BODY_BYTES / 2;
    bool is_freed = false;

    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(connect(response.fd, (struct sockaddr *)&address, sizeof address), 0);
    assert_true(dprintf(response.fd,
                        "POST / HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%*s",
                        BODY_BYTES, BODY_BYTES, "") > BODY_BYTES);
    while (sem_wait(&handled) != 0)
        ;
    for (bool is_low = false; poll(&response, 1, 20) == 0; is_low = measure_heap().used_bytes < limit)
        is_freed = is_freed || is_low;
    close(response.fd);
    return is_freed;
}

static void a_delayed_response_does_not_hold_the_request_body(void **state)
{
    const struct http_route route = {.method = HTTP_POST,
                                     .path = "/",
                                     .executor = HTTP_ON_THREAD,
                                     .audience = HTTP_FOR_ALL,
                                     .handler = respond_late};
    struct broker_options options;
    const struct http_settings settings = {.options = &options, .routes = &route, .route_count = 1};
    struct http_server *server;
    struct buf messages;
    bool is_freed = false;

    (void)state;
    sem_init(&handled, 0, 0);
    buf_init(&messages, 4096);
    assert_int_equal(options_init(&options), PST_OK);
    assert_int_equal(options_set(&options, "penstock.http.listener", "127.0.0.1:0", "test", &messages),
                     PST_OK);
    assert_int_equal(http_server_start(&settings, &server, &messages), PST_OK);
    for (int i = 0; i < ATTEMPTS && !is_freed; i++) {
        usleep(50000); /* the previous attempt's memory must not count as the baseline */
        is_freed = is_body_freed_before_response(server);
    }
    http_server_stop(server);
    options_free(&options);
    buf_free(&messages);
    assert_true(is_freed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_delayed_response_does_not_hold_the_request_body)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
