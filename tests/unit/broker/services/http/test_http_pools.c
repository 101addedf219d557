/* API handlers that block do not delay health checks, metrics or record searches. */
#include "broker/core/options/listeners.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/routes.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http.h"
#include "broker/services/http/http_call.h"

#include <arpa/inet.h>
#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#define BLOCKED    65 /* one more than may wait with 1024 descriptors */
#define ROUTES_MAX 200
#define WAIT_MS    60000

static sem_t released;

static void respond_at_once(struct http_call *call)
{
    http_respond(call, 200, "text/plain");
}

static void respond_when_released(struct http_call *call)
{
    while (sem_wait(&released) != 0)
        ;
    respond_at_once(call);
}

static struct pollfd send_get(const struct http_server *server, const char *path)
{
    const char *port = strrchr(http_server_address(server), ':') + 1;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port))};
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    assert_true(dprintf(fd, "GET %s HTTP/1.1\r\n\r\n", path) > 0);
    return (struct pollfd){.fd = fd, .events = POLLIN};
}

static int read_status(struct pollfd request)
{
    char line[sizeof "HTTP/1.1 200"] = "";

    assert_int_equal(poll(&request, 1, WAIT_MS), 1);
    assert_int_equal(recv(request.fd, line, sizeof line - 1, MSG_WAITALL), sizeof line - 1);
    close(request.fd);
    return atoi(line + strlen("HTTP/1.1 "));
}

static void blocked_api_requests_starve_nothing_else(void **state)
{
    static const char *const others[] = {"/health/live",
                                         "/metrics",
                                         "/metrics/partitions",
                                         "/",
                                         "/api/v1/topics/t/records",
                                         "/api/v1/topics/t/records?follow=1"};
    static struct listener_addresses advertised;
    static struct http_route routes[ROUTES_MAX];
    struct broker_options options;
    struct api_env api = {.clock = &real_clock, .options = &options, .advertised = &advertised};
    const struct admin admin = {.api = &api};
    struct http_settings settings = {.options = &options, .routes = routes};
    const struct http_route *real = admin_routes(&settings.route_count);
    struct pollfd blocked[BLOCKED];
    struct http_server *server;
    struct buf messages;
    int refused = 0;

    (void)state;
    assert_true(settings.route_count <= ROUTES_MAX);
    for (unsigned i = 0; i < settings.route_count; i++) {
        routes[i] = real[i];
        routes[i].handler =
            strcmp(real[i].path, "/api/v1/groups") == 0 ? respond_when_released : respond_at_once;
    }
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){1024, 1024}), 0);
    sem_init(&released, 0, 0);
    buf_init(&messages, 4096);
    assert_int_equal(options_init(&options), PST_OK);
    assert_int_equal(options_set(&options, "penstock.http.listener", "127.0.0.1:0", "test", &messages),
                     PST_OK);
    assert_int_equal(http_server_start(&settings, &server, &messages), PST_OK);
    http_server_serve(server, &admin);

    for (int i = 0; i < BLOCKED; i++)
        blocked[i] = send_get(server, "/api/v1/groups");
    assert_int_equal(poll(blocked, BLOCKED, WAIT_MS), 1); /* the refusal: the queue is full */
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_int_equal(read_status(send_get(server, others[i])), 200);
    for (int i = 0; i < BLOCKED; i++)
        sem_post(&released);
    for (int i = 0; i < BLOCKED; i++)
        refused += read_status(blocked[i]) == 429;
    assert_int_equal(refused, 1);
    assert_int_equal(read_status(send_get(server, "/api/v1/topics")), 200);

    http_server_stop(server);
    options_free(&options);
    buf_free(&messages);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(blocked_api_requests_starve_nothing_else)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
