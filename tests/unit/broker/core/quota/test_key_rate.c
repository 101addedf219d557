/* The limits on idempotency keys: their memory, and that one user leaves room for others. */
#include "broker/core/quota/key_rate.h"
#include "protocol/idempotency_key.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MEMORY_BYTES (UINT64_C(64) << 20)
#define USER_KEYS    ((int64_t)(MEMORY_BYTES / 32 / 224))
#define BEGIN_US     INT64_C(1000000000)

/* The users send all that they may, for as long as a log keeps a key. Returns the number of keys. */
static int64_t flood(struct key_rate *rate, unsigned users)
{
    int64_t count = 0;

    for (int64_t ms = 0; ms < IDEMPOTENCY_KEPT_MS; ms += 100) {
        for (unsigned user = 0; user < users; user++) {
            while (key_rate_take(rate, str_of_bytes(&user, sizeof user), 1, BEGIN_US + ms * 1000) == 0)
                count++;
        }
    }
    return count;
}

static void the_keys_fit_into_their_memory(void **state)
{
    struct key_rate rate;

    (void)state;
    key_rate_init(&rate, MEMORY_BYTES);
    assert_in_range(flood(&rate, 1), USER_KEYS * 99 / 100, USER_KEYS + 1);
    key_rate_init(&rate, MEMORY_BYTES);
    assert_in_range(flood(&rate, 10), 4 * USER_KEYS * 99 / 100, 4 * USER_KEYS + 4);
}

static void a_flood_delays_only_its_user_and_briefly(void **state)
{
    struct key_rate rate;
    int64_t wait_ms;

    (void)state;
    key_rate_init(&rate, MEMORY_BYTES);
    while ((wait_ms = key_rate_take(&rate, STR_LITERAL("User:alice"), 100, BEGIN_US)) == 0)
        continue;
    assert_int_equal(key_rate_take(&rate, STR_LITERAL("User:bob"), 100, BEGIN_US), 0);
    assert_in_range(wait_ms, 1, IDEMPOTENCY_WINDOW_MS / 50);
    assert_int_equal(key_rate_take(&rate, STR_LITERAL("User:alice"), 100, BEGIN_US + wait_ms * 1000), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_keys_fit_into_their_memory),
        cmocka_unit_test(a_flood_delays_only_its_user_and_briefly),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
