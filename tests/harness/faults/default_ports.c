/* Ends a C test that binds one of the broker's default ports. The linker redirects the calls here. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

int __real_bind(int fd, const struct sockaddr *address, socklen_t length);
__attribute__((visibility("default"))) int __wrap_bind(int fd, const struct sockaddr *address,
                                                       socklen_t length);

int __wrap_bind(int fd, const struct sockaddr *address, socklen_t length)
{
    unsigned port = 0;

    if (address->sa_family == AF_INET)
        port = ntohs(((const struct sockaddr_in *)address)->sin_port);
    else if (address->sa_family == AF_INET6)
        port = ntohs(((const struct sockaddr_in6 *)address)->sin6_port);
    if (port == 9092 || port == 9644) {
        fprintf(stderr, "The test binds the default port %u. Give that listener port 0.\n", port);
        abort();
    }
    return __real_bind(fd, address, length);
}
