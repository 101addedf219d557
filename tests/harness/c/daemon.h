/* Runs a private penstockd for a test, on a free port of 127.0.0.1 and with a temporary data directory.
 * The program is $PENSTOCK_BUILD/penstockd, or the one in this test's build tree. Any failure exits with a
 * message and the daemon's log. */
#ifndef PENSTOCK_TESTS_SUPPORT_DAEMON_H
#define PENSTOCK_TESTS_SUPPORT_DAEMON_H

#include <stdint.h>

struct daemon;

/* Creates and starts the daemon. `settings` is NULL or a NULL-terminated list of "key=value". An
 * `advertised_port` of 0 advertises the listening port. */
struct daemon *daemon_new(const char *const *settings, uint16_t advertised_port);
/* Starts the daemon and waits until it is ready. A restart keeps the data but uses a new port. */
void daemon_start(struct daemon *daemon);
/* Returns 0 if the daemon is not running. */
uint16_t daemon_port(const struct daemon *daemon);
/* Sends SIGTERM and waits; the exit status must be 0. Does nothing if the daemon is not running. */
void daemon_stop(struct daemon *daemon);
/* Sends SIGKILL and waits. */
void daemon_kill(struct daemon *daemon);
/* Kills the daemon if it is running, and removes its data. Accepts NULL. */
void daemon_free(struct daemon *daemon);

#endif
