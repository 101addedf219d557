/* Limits the connections of one SASL listener that have not logged in: their number, their bytes and their
 * age. The README has the rules.
 *
 * Threads: any. Another thread may own a connection that must go, so an eviction only shuts its socket down.
 * The owner then sees the end of the stream, and closes it. Times are monotonic. */
#ifndef PENSTOCK_BROKER_CORE_NET_PENDING_LOGINS_H
#define PENSTOCK_BROKER_CORE_NET_PENDING_LOGINS_H

#include "common/str.h"

#include <stdint.h>

#define LOGIN_SECONDS_MAX       30
#define SLOW_LOGIN_SECONDS_MAX  600 /* for a client that has sent something, while few logins are pending */
#define PENDING_LOGINS_MAX      1024u
#define PENDING_LOGIN_BYTES_MAX (16u << 20)
#define LOGIN_STALL_SECONDS     5  /* an address has so long for its first login */
#define LOGIN_SILENCE_SECONDS   10 /* a connection that sends nothing for so long must make room */

struct pending_login;
struct pending_logins;

/* Returns the count_max for each of so many listeners, which share a quarter of the open files. */
unsigned pending_logins_limit(unsigned listener_count);
/* Returns NULL if out of memory. */
struct pending_logins *pending_logins_new(unsigned count_max, uint64_t bytes_max);
void pending_logins_free(struct pending_logins *all); /* also frees those that have not ended; accepts NULL */
/* Returns whether the listener may accept a connection. If not, evicts some that have had their time. */
bool pending_logins_make_room(struct pending_logins *all, int64_t now_us);

/* Returns NULL if out of memory. The socket must stay open until one of the next two calls frees
 * the result. */
struct pending_login *pending_login_begin(struct pending_logins *all, int fd, struct str host,
                                          int64_t now_us);
void pending_login_succeed(struct pending_login *login, int64_t now_us);
void pending_login_abandon(struct pending_login *login); /* accepts NULL */
/* Once a loop has the connection, and after each read, sets the size of all requests of the connection so
 * far. That may evict it or others. */
void pending_login_set_bytes(struct pending_login *login, uint64_t bytes, int64_t now_us);
/* Notes that the TLS handshake has read from the client, whose silence then counts from now. */
void pending_login_note_input(struct pending_login *login, int64_t now_us);
bool pending_login_is_evicted(const struct pending_login *login); /* false for NULL */
bool pending_login_is_overdue(const struct pending_login *login, int64_t now_us);

#endif
