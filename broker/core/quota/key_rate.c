#include "broker/core/quota/key_rate.h"

#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/memory.h"
#include "protocol/idempotency_key.h"

#define KEY_STATE_BYTES   224 /* in a log's producer state */
#define USER_KEYS_MAX     1000000
#define USER_MEMORY_PART  32
#define USERS_AT_FULL_USE 4
#define KEPT_US           (IDEMPOTENCY_KEPT_MS * INT64_C(1000))
#define BURST_US          (KEPT_US / 4) /* an idle user may send the keys of this time at once */

void key_rate_init(struct key_rate *rate, uint64_t memory_bytes)
{
    int64_t keys = clamp_i64((int64_t)(memory_bytes / USER_MEMORY_PART / KEY_STATE_BYTES), 1, USER_KEYS_MAX);

    *rate = (struct key_rate){.key_us = (KEPT_US + BURST_US) / keys};
    pthread_mutex_init(&rate->lock, NULL);
}

static struct key_rate process_key_rate;

static void init_process_key_rate(void)
{
    key_rate_init(&process_key_rate, memory_size_bytes());
}

struct key_rate *key_rate_of_process(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, init_process_key_rate);
    return &process_key_rate;
}

/* A list may overdraw the bucket, or single jobs would starve it. */
int64_t key_rate_take(struct key_rate *rate, struct str user, unsigned count, int64_t now_us)
{
    int64_t *own_full_us = &rate->user_full_us[crc32c(0, user.at, user.length) % KEY_RATE_SHARES];
    int64_t wait_us;

    pthread_mutex_lock(&rate->lock);
    wait_us = max_i64(*own_full_us, rate->all_full_us) - now_us - BURST_US;
    if (wait_us <= 0) {
        *own_full_us = max_i64(*own_full_us, now_us) + count * rate->key_us;
        rate->all_full_us = max_i64(rate->all_full_us, now_us) + count * rate->key_us / USERS_AT_FULL_USE;
    }
    pthread_mutex_unlock(&rate->lock);
    return wait_us <= 0 ? 0 : (wait_us + 999) / 1000;
}
