/* The audit log: who changed what, and which authentications failed. It works with and without an
 * authorizer.
 *
 * Callers pass every client-supplied string through audit_escape and print it in quotes. They never pass a
 * password, a token or the value of a sensitive setting.
 *
 * Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_SECURITY_AUDIT_H
#define PENSTOCK_BROKER_CORE_SECURITY_AUDIT_H

#include "common/status.h"
#include "protocol/access/principal.h"

#include <stdbool.h>
#include <stdint.h>

#define AUDIT_TEXT_BYTES_MAX 256u /* leaves room for the other fields of a line */

struct audit_text {
    char text[AUDIT_TEXT_BYTES_MAX + sizeof "\\xc2\\x9b..."];
};

/* Returns ret->text, which is `text` with quotes, backslashes and control characters written as \xNN. A
 * string that is too long is truncated and ends with "...". */
const char *audit_escape(struct str text, struct audit_text *ret);

/* The very same line is written this many times in a burst, and then LOGGER_LINES_PER_SECOND times a second.
 * The next one that is written says how many were suppressed. */
#define AUDIT_BURST_LINES 10000

/* Returns true while the log's buffer is full. The caller must then refuse a change that it would log. */
bool audit_is_blocked(void);
#define AUDIT_BLOCKED_TEXT                                                                                   \
    "the broker cannot record this change, because its log is not being read; repeat it when the log flows"

/* Logs `event` at level info: principal="User:alice" host=10.0.0.1, followed by the format's key=value
 * pairs. */
void audit_change(const struct principal *principal, const char *event, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* Logs login.refused at level warn, at most LOGGER_LINES_PER_SECOND times a second for each host. `peer`
 * is "host:port". `user` is the name that the client claimed, or null. Escapes `user` and `reason` itself. */
void audit_login_refused(const char *peer, const char *mechanism, struct str user, struct str reason);
/* Counts those calls since the process started, whether they were logged or not. */
uint64_t audit_refused_logins(void);

#endif
