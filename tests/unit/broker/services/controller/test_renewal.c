/* The turns in which controllers restart for new certificates. */
#include "broker/services/controller/renewal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void assert_separate_turns(const struct controller_addresses *controllers, const int32_t *ids)
{
    int64_t last_ms = -RENEWAL_TURN_MS;
    unsigned last = 0, seen = 0;

    for (int64_t now_ms = 0; now_ms < 10 * RENEWAL_TURN_MS; now_ms += 500) {
        for (unsigned i = 0; i < controllers->count; i++) {
            if (!renewal_is_turn(controllers, ids[i], now_ms))
                continue;
            assert_true(i == last || now_ms - last_ms >= RENEWAL_TURN_MS - RENEWAL_WINDOW_MS);
            seen |= 1u << i;
            last = i;
            last_ms = now_ms;
        }
    }
    assert_int_equal(seen, (1u << controllers->count) - 1);
}

static void voters_with_any_ids_have_separate_turns(void **state)
{
    const struct controller_addresses voters = {.count = 3, .at = {{.id = 30}, {.id = 0}, {.id = 3000}}};

    (void)state;
    assert_separate_turns(&voters, (const int32_t[]){0, 30, 3000});
}

static void bootstrap_servers_with_consecutive_ids_have_separate_turns(void **state)
{
    const struct controller_addresses servers = {.count = 3, .at = {{.id = -1}, {.id = -1}, {.id = -1}}};

    (void)state;
    assert_separate_turns(&servers, (const int32_t[]){101, 102, 103});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(voters_with_any_ids_have_separate_turns),
        cmocka_unit_test(bootstrap_servers_with_consecutive_ids_have_separate_turns),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
