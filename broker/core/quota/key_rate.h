/* Limits how fast users may send idempotency keys (protocol/idempotency_key.h) through this broker.
 *
 * A log keeps each key for a fixed time, so a limit on the rate bounds their memory without forgetting any
 * early. A user who is refused gets through again within moments, while the first attempt is still known.
 * Users whose names have the same hash have one share together. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_QUOTA_KEY_RATE_H
#define PENSTOCK_BROKER_CORE_QUOTA_KEY_RATE_H

#include "common/str.h"

#include <pthread.h>
#include <stdint.h>

#define KEY_RATE_SHARES 1024
#define KEY_RATE_TEXT                                                                                        \
    "too many jobs with an idempotency key were sent in the last minutes; send more slowly, or give the "    \
    "broker more memory"

/* A token bucket is stored as the time at which it is full again. */
struct key_rate {
    pthread_mutex_t lock;
    int64_t key_us; /* the time in which a user earns one key */
    int64_t all_full_us;
    int64_t user_full_us[KEY_RATE_SHARES];
};

/* One user's keys get a thirty-second of the memory, and those of all users an eighth. */
void key_rate_init(struct key_rate *rate, uint64_t memory_bytes);
struct key_rate *key_rate_of_process(void);
/* Counts the keys and returns 0, or counts nothing and returns the time in ms until the user may send again.
 * `now_us` is monotonic. */
int64_t key_rate_take(struct key_rate *rate, struct str user, unsigned count, int64_t now_us);

#endif
