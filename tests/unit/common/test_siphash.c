/* Tests SipHash-2-4-128 against the vectors of its reference implementation. */
#include "common/siphash.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void hashes_are_those_of_the_reference(void **state)
{
    static const uint64_t key[2] = {0x0706050403020100u, 0x0f0e0d0c0b0a0908u};
    static const char input[] = {0, 1, 2, 3, 4, 5, 6, 7, 8};
    static const struct {
        size_t length;
        struct hash128 hash;
    } rows[] = {
        {0, {0xe6a825ba047f81a3u, 0x930255c71472f66du}},
        {9, {0xabbad90a06994426u, 0xed716dbb028b7fc4u}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct hash128 hash = siphash128(key, str_of_bytes(input, rows[i].length));

        assert_int_equal(hash.low, rows[i].hash.low);
        assert_int_equal(hash.high, rows[i].hash.high);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hashes_are_those_of_the_reference),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
