/* Chooses the TCP congestion control algorithm of connections.
 *
 * BBR paces its packets. Over loopback this gains nothing and doubles the CPU time, and a connection that
 * starts with BBR stays paced even if its algorithm is changed later. So if BBR is the kernel's default,
 * all connections start with another algorithm, and connections to other machines switch back to BBR. */
#ifndef PENSTOCK_COMMON_OS_CONGESTION_H
#define PENSTOCK_COMMON_OS_CONGESTION_H

#include <sys/socket.h>

#define CONGESTION_BYTES 16 /* an algorithm's name and its NUL */

struct congestion {
    char initial[CONGESTION_BYTES]; /* set before listen or connect; "": leave unchanged */
    char remote[CONGESTION_BYTES];  /* set on connections to other machines; "": leave unchanged */
};

/* `wanted` is the algorithm configured for all connections, or NULL or "" if none is. `by_default` is the
 * kernel's default. */
struct congestion congestion_choose(const char *wanted, const char *by_default);
/* Gets the kernel's default algorithm, or "" if the kernel does not report it. */
void congestion_default(char ret[static CONGESTION_BYTES]);

void congestion_set(int fd, const char *name); /* does nothing if `name` is "" */
/* Switches a new connection back to the default if `peer` is on another machine. Makes no system call
 * unless BBR is the kernel's default. */
void congestion_restore(const struct congestion *congestion, int fd, const struct sockaddr_storage *peer);

#endif
