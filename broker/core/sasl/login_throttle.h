/* Limits how fast an address can guess passwords, on all ports together. The README has the rules.
 *
 * Threads: any. Times are monotonic. */
#ifndef PENSTOCK_BROKER_CORE_SASL_LOGIN_THROTTLE_H
#define PENSTOCK_BROKER_CORE_SASL_LOGIN_THROTTLE_H

#include "common/str.h"

#include <stdint.h>

#define LOGIN_FAILURES_FREE 10 /* an address earns one back each second */

struct login_throttle;

/* Hashes of the client's address, and of the address with the name that the client claims. */
struct login_key {
    uint64_t address;
    uint64_t user;
};

enum login_turn {
    LOGIN_CHECK,
    LOGIN_WAIT,          /* the client must not learn yet whether its password is right */
    LOGIN_FAILED_BEFORE, /* the same password has just been wrong, so it needs no check */
};

struct login_throttle *login_throttle_new(void);           /* NULL if out of memory */
void login_throttle_free(struct login_throttle *throttle); /* accepts NULL */
struct login_key login_key_of(struct str host, struct str user);

/* Whether the user has logged in from this address before. Takes no lock. */
bool login_throttle_knows(const struct login_throttle *throttle, struct login_key key);
/* `password` is a hash of the password and of the stored credential, or 0 if the caller has none. */
enum login_turn login_throttle_ask(struct login_throttle *throttle, struct login_key key, uint64_t password,
                                   int64_t now_us);
/* Records the result of a check that LOGIN_CHECK has allowed. */
void login_throttle_note(struct login_throttle *throttle, struct login_key key, uint64_t password,
                         bool is_right, int64_t now_us);

#endif
