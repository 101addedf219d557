#include "common/hashmap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct str key_of(int i)
{
    static char text[16];

    snprintf(text, sizeof text, "%d", i);
    return str_of(text);
}

static void entries_stay_until_they_are_removed(void **state)
{
    struct hashmap *map = hashmap_new();
    int values[1000];
    bool present[1000] = {false};
    unsigned seed = 1;
    size_t count = 0;

    (void)state;
    for (int step = 0; step < 100000; step++) {
        int i = rand_r(&seed) % (step % 20000 < 10000 ? 1000 : 10); /* the map grows and shrinks in phases */

        if (rand_r(&seed) % 2 == 0) {
            assert_int_equal(hashmap_put(map, key_of(i), &values[i]), PST_OK);
            count += !present[i];
            present[i] = true;
        } else {
            assert_ptr_equal(hashmap_remove(map, key_of(i)), present[i] ? &values[i] : NULL);
            count -= present[i];
            present[i] = false;
        }
        assert_int_equal(hashmap_count(map), count);
        i = rand_r(&seed) % 1000;
        assert_ptr_equal(hashmap_get(map, key_of(i)), present[i] ? &values[i] : NULL);
    }
    hashmap_free(map);
}

static void an_emptied_map_is_used_again(void **state)
{
    struct hashmap *map = hashmap_new();
    size_t cursor = 0;
    void *value;
    int one;

    (void)state;
    for (int round = 0; round < 3; round++) {
        assert_int_equal(hashmap_put(map, STR_LITERAL(""), &one), PST_OK);
        assert_ptr_equal(hashmap_get(map, STR_LITERAL("")), &one);
        assert_ptr_equal(hashmap_remove(map, STR_LITERAL("")), &one);
        assert_null(hashmap_remove(map, STR_LITERAL("")));
        assert_null(hashmap_get(map, STR_LITERAL("")));
        assert_false(hashmap_next(map, &cursor, NULL, &value));
    }
    hashmap_free(map);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_stay_until_they_are_removed),
        cmocka_unit_test(an_emptied_map_is_used_again),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
