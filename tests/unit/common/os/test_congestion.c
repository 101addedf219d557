#include "common/os/congestion.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static void local_connections_avoid_bbr_unless_it_is_configured(void **state)
{
    static const struct {
        const char *wanted, *by_default, *initial, *remote;
    } cases[] = {
        {NULL, "cubic", "", ""},      {"", "reno", "", ""},          {NULL, "", "", ""},
        {NULL, "bbr", "reno", "bbr"}, {"", "bbr3", "reno", "bbr3"},  {"bbr", "cubic", "bbr", ""},
        {"bbr", "bbr", "bbr", ""},    {"cubic", "bbr", "cubic", ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct congestion chosen = congestion_choose(cases[i].wanted, cases[i].by_default);

        assert_string_equal(chosen.initial, cases[i].initial);
        assert_string_equal(chosen.remote, cases[i].remote);
    }
}

static struct sockaddr_storage address_of(const char *text)
{
    struct sockaddr_storage address = {0};
    struct sockaddr_in *in = (struct sockaddr_in *)&address;
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)&address;

    if (inet_pton(AF_INET, text, &in->sin_addr) == 1) {
        in->sin_family = AF_INET;
    } else {
        assert_int_equal(inet_pton(AF_INET6, text, &in6->sin6_addr), 1);
        in6->sin6_family = AF_INET6;
    }
    return address;
}

/* The socket need not be connected: only its bound address matters. */
static void connections_from_other_machines_get_the_default_back(void **state)
{
    static const struct {
        const char *own, *peer;
        bool is_remote;
    } cases[] = {
        {"127.0.0.1", "127.0.0.1", false}, {"127.0.0.2", "127.0.0.1", false},
        {"127.0.0.1", "192.0.2.1", true},  {"0.0.0.0", "0.0.0.0", false},
        {"0.0.0.0", "2001:db8::1", true},  {"0.0.0.0", "::1", false},
    };
    struct congestion congestion = {.initial = "reno"};

    (void)state;
    congestion_default(congestion.remote);
    assert_string_not_equal(congestion.remote, "");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct sockaddr_storage own = address_of(cases[i].own);
        struct sockaddr_storage peer = address_of(cases[i].peer);
        char name[CONGESTION_BYTES] = "";
        socklen_t length = sizeof name - 1;
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

        assert_int_equal(bind(fd, (struct sockaddr *)&own, sizeof(struct sockaddr_in)), 0);
        congestion_set(fd, congestion.initial);
        congestion_restore(&congestion, fd, &peer);
        assert_int_equal(getsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, name, &length), 0);
        assert_string_equal(name, cases[i].is_remote ? congestion.remote : "reno");
        close(fd);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(local_connections_avoid_bbr_unless_it_is_configured),
        cmocka_unit_test(connections_from_other_machines_get_the_default_back),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
