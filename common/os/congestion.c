#include "common/os/congestion.h"

#include "common/str.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define UNPACED "reno" /* every kernel has it and allows it to every user */

struct congestion congestion_choose(const char *wanted, const char *by_default)
{
    struct congestion chosen = {0};

    if (wanted != NULL && wanted[0] != '\0') {
        snprintf(chosen.initial, sizeof chosen.initial, "%s", wanted);
    } else if (text_starts_with(by_default, "bbr")) { /* also matches later BBR versions */
        snprintf(chosen.initial, sizeof chosen.initial, "%s", UNPACED);
        snprintf(chosen.remote, sizeof chosen.remote, "%s", by_default);
    }
    return chosen;
}

void congestion_default(char ret[static CONGESTION_BYTES])
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    socklen_t length = CONGESTION_BYTES - 1;

    memset(ret, 0, CONGESTION_BYTES);
    if (fd < 0)
        return;
    if (getsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, ret, &length) != 0)
        ret[0] = '\0';
    close(fd);
}

void congestion_set(int fd, const char *name)
{
    if (name[0] != '\0')
        setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, name, (socklen_t)strlen(name));
}

static bool is_loopback(const struct sockaddr_storage *address)
{
    if (address->ss_family == AF_INET6)
        return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)address)->sin6_addr);
    return ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

static bool are_same(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
    if (a->ss_family != b->ss_family)
        return false;
    if (a->ss_family == AF_INET6)
        return IN6_ARE_ADDR_EQUAL(&((const struct sockaddr_in6 *)a)->sin6_addr,
                                  &((const struct sockaddr_in6 *)b)->sin6_addr);
    return ((const struct sockaddr_in *)a)->sin_addr.s_addr ==
           ((const struct sockaddr_in *)b)->sin_addr.s_addr;
}

/* A client that connects to an address of its own machine uses that address or a loopback address as its
 * source, unless it binds to another. */
static bool is_on_this_machine(int fd, const struct sockaddr_storage *peer)
{
    struct sockaddr_storage own = {0};
    socklen_t length = sizeof own;

    return is_loopback(peer) ||
           (getsockname(fd, (struct sockaddr *)&own, &length) == 0 && are_same(peer, &own));
}

void congestion_restore(const struct congestion *congestion, int fd, const struct sockaddr_storage *peer)
{
    if (congestion->remote[0] != '\0' && !is_on_this_machine(fd, peer))
        congestion_set(fd, congestion->remote);
}
