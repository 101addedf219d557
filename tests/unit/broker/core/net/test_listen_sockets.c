#include "broker/core/net/listen_sockets.h"

#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

static bool accepts_ipv4(uint16_t port)
{
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool connected = connect(fd, (const struct sockaddr *)&to, sizeof to) == 0;

    close(fd);
    return connected;
}

static bool accepts_ipv6(uint16_t port)
{
    struct sockaddr_in6 to = {
        .sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = in6addr_loopback};
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool connected = fd >= 0 && connect(fd, (const struct sockaddr *)&to, sizeof to) == 0;

    if (fd >= 0)
        close(fd);
    return connected;
}

static bool machine_has_ipv6(void)
{
    struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_addr = in6addr_loopback};
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool has = fd >= 0 && bind(fd, (const struct sockaddr *)&address, sizeof address) == 0;

    if (fd >= 0)
        close(fd);
    return has;
}

static void no_host_means_all_addresses_of_both_families(void **state)
{
    static const char *const hosts[] = {NULL, "", "::"};
    struct listen_sockets sockets;

    (void)state;
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        uint16_t port;

        assert_int_equal(listen_sockets_open(hosts[i], 0, 8, NULL, &sockets), PST_OK);
        port = socket_port(sockets.fds[0]);
        assert_true(port > 0);
        assert_true(accepts_ipv4(port));
        assert_int_equal(accepts_ipv6(port), machine_has_ipv6());
        listen_sockets_close(&sockets);
        assert_int_equal(sockets.count, 0);
    }
}

static void an_address_binds_only_itself(void **state)
{
    struct listen_sockets sockets;

    (void)state;
    assert_int_equal(listen_sockets_open("127.0.0.1", 0, 8, NULL, &sockets), PST_OK);
    assert_int_equal(sockets.count, 1);
    assert_true(accepts_ipv4(socket_port(sockets.fds[0])));
    assert_false(accepts_ipv6(socket_port(sockets.fds[0])));
    listen_sockets_close(&sockets);
}

/* While a broker is starting, its clients should try another broker at once. */
static void bound_sockets_refuse_until_they_listen(void **state)
{
    struct listen_sockets sockets, others;
    uint16_t port;

    (void)state;
    assert_int_equal(listen_sockets_open("127.0.0.1", 0, 0, NULL, &sockets), PST_OK);
    port = socket_port(sockets.fds[0]);
    assert_false(accepts_ipv4(port));
    assert_int_equal(listen_sockets_listen(&sockets, 8), PST_OK);
    assert_true(accepts_ipv4(port));
    assert_int_equal(listen_sockets_open("127.0.0.1", port, 0, NULL, &others), PST_BUSY);
    listen_sockets_close(&sockets);
}

static void bind_failures_report_their_cause(void **state)
{
    struct listen_sockets first, second;

    (void)state;
    assert_int_equal(listen_sockets_open("127.0.0.1", 0, 8, NULL, &first), PST_OK);
    assert_int_equal(listen_sockets_open("", socket_port(first.fds[0]), 8, NULL, &second), PST_BUSY);
    assert_int_equal(second.count, 0);
    assert_int_equal(listen_sockets_open("192.0.2.1", 0, 8, NULL, &second),
                     PST_NOT_FOUND); /* an address reserved for documentation */
    listen_sockets_close(&first);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_host_means_all_addresses_of_both_families),
        cmocka_unit_test(an_address_binds_only_itself),
        cmocka_unit_test(bound_sockets_refuse_until_they_listen),
        cmocka_unit_test(bind_failures_report_their_cause),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
