/* The sessions of users who have logged in at the console. They live in this broker's memory only.
 *
 * A session is known by a random token together with a secret that the client has chosen. Only a digest of
 * both is stored. Times are monotonic.
 * Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_SESSIONS_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_SESSIONS_H

#include "common/arena.h"
#include "common/list.h"

#include <pthread.h>
#include <stdint.h>

#define HTTP_SESSIONS_MAX          1000u /* a further login ends the session that has been idle longest */
#define HTTP_SESSIONS_PER_USER_MAX 16u   /* likewise, among the sessions of that user */
#define HTTP_SESSION_HOURS         12
#define HTTP_SESSION_IDLE_MINUTES  60
#define HTTP_SESSION_TOKEN_LENGTH  64u /* hexadecimal digits */

struct http_sessions {
    pthread_mutex_t lock;
    struct list all; /* the most recently used first */
};

void http_sessions_init(struct http_sessions *sessions);
void http_sessions_destroy(struct http_sessions *sessions);

/* Starts a session, and writes its NUL-terminated token. `stamp` is kept for the caller. Returns false if
 * out of memory or randomness. */
MUST_CHECK bool http_sessions_open(struct http_sessions *sessions, struct str user, struct str secret,
                                   uint64_t stamp, int64_t now_us,
                                   char ret_token[HTTP_SESSION_TOKEN_LENGTH + 1]);
/* Gets the session's user, in the arena, and counts as a use. The user is a null string if the session is
 * unknown or has expired. Returns false if out of memory. */
MUST_CHECK bool http_sessions_use(struct http_sessions *sessions, struct str token, struct str secret,
                                  int64_t now_us, struct arena *arena, struct str *ret_user,
                                  uint64_t *ret_stamp);
/* Does nothing if the session is unknown. */
void http_sessions_close(struct http_sessions *sessions, struct str token, struct str secret);

/* Returns the value of the first cookie with this name in a Cookie header, or a null string. */
struct str http_cookie_find(struct str header, struct str name);

#endif
