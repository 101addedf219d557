/* Slows down an address that guesses passwords, on all ports together. The README has the rules.
 *
 * Threads: any. Times are monotonic. */
#ifndef PENSTOCK_BROKER_CORE_SASL_LOGIN_THROTTLE_H
#define PENSTOCK_BROKER_CORE_SASL_LOGIN_THROTTLE_H

#include "common/str.h"

#include <stdint.h>

#define LOGIN_FAILURES_FREE 10 /* an address earns one back each second */
#define LOGIN_WAIT_MS       1000

struct login_throttle;

struct login_throttle *login_throttle_new(void);           /* NULL if out of memory */
void login_throttle_free(struct login_throttle *throttle); /* accepts NULL */

/* Records the result of a password's check. Returns whether the answer must wait for LOGIN_WAIT_MS. The right
 * password of a user who has logged in from this host without a wait takes no lock. */
bool login_throttle_note(struct login_throttle *throttle, struct str host, struct str user, bool is_right,
                         int64_t now_us);

#endif
