/* TCP congestion control of connections.
 *
 * bbr paces what it sends.  Over loopback this gains nothing and doubles the processor time, and a connection
 * that begins with bbr is paced for as long as it lives, whatever it is given later.  So where bbr is the
 * kernel's default, all connections begin with another one, and those with other machines get bbr back. */
#ifndef PENSTOCK_COMMON_OS_CONGESTION_H
#define PENSTOCK_COMMON_OS_CONGESTION_H

#include <sys/socket.h>

#define CONGESTION_BYTES 16 /* of a name, with its NUL */

struct congestion {
    char initial[CONGESTION_BYTES]; /* for sockets before they listen or connect; "": as it is */
    char remote[CONGESTION_BYTES];  /* for connections with other machines; "": as they began */
};

/* `wanted`: by the user, for all connections; NULL or "": none.  `by_default`: by the kernel. */
struct congestion congestion_choose(const char *wanted, const char *by_default);
/* "" when the kernel does not tell. */
void congestion_default(char ret[static CONGESTION_BYTES]);

void congestion_set(int fd, const char *name); /* "": nothing happens */
/* For a new connection with `peer`.  No system call unless bbr is the kernel's default. */
void congestion_restore(const struct congestion *congestion, int fd, const struct sockaddr_storage *peer);

#endif
