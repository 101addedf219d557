/* A change of one setting copies no strings of the others, and subscribers find it without a search. */
#include "broker/core/metadata/image/image_entries.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define NAME_COUNT 300u

static struct str text_of(unsigned number, char room[16])
{
    snprintf(room, 16, "%05u", number);
    return str_of(room);
}

/* The value 0 removes the setting. */
static void set(struct metadata_configs *configs, unsigned name, unsigned value)
{
    char rooms[2][16];

    assert_int_equal(value == 0
                         ? configs_entry_remove(configs, text_of(name, rooms[0]))
                         : configs_entry_put(configs, text_of(name, rooms[0]), text_of(value, rooms[1])),
                     PST_OK);
}

static void expect_values(const struct metadata_configs *configs, const unsigned values[NAME_COUNT])
{
    unsigned at = 0;
    char room[16];

    for (unsigned name = 0; name < NAME_COUNT; name++) {
        if (values[name] == 0)
            continue;
        assert_true(str_equal(configs->configs[at].name, text_of(name, room)));
        assert_int_equal(configs->endings[at], metadata_config_ending(text_of(name, room)));
        assert_string_equal(configs->configs[at++].value.at, text_of(values[name], room).at);
    }
    assert_int_equal(configs->count, at);
}

static void random_changes_agree_with_a_model(void **state)
{
    struct metadata_configs *before = configs_entry_new(METADATA_RESOURCE_BROKER, STR_LITERAL(""), 0);
    unsigned old_values[NAME_COUNT], values[NAME_COUNT];
    const unsigned change_count = 1000;
    unsigned copied_count = 0;
    unsigned seed = 1;

    (void)state;
    for (unsigned name = 0; name < NAME_COUNT; name++)
        set(before, name, values[name] = 1);
    for (unsigned change = 1; change <= change_count; change++) {
        struct metadata_configs *after = configs_entry_copy(before, change);
        bool is_listed[NAME_COUNT] = {0};
        struct config_diff diff;
        bool is_shared;

        memcpy(old_values, values, sizeof values);
        for (unsigned i = 0, name = 0; i < 3; i++) {
            if (i == 0 || rand_r(&seed) % 2 == 0) /* the first setting never changes */
                name = 1 + (unsigned)rand_r(&seed) % (NAME_COUNT - 1);
            set(after, name, values[name] = (unsigned)rand_r(&seed) % 4);
        }
        is_shared = after->configs[0].name.at == before->configs[0].name.at;
        copied_count += !is_shared;
        diff = config_diff_of(before, after);
        for (struct str name; config_diff_next(&diff, &name);)
            is_listed[strtoul(name.at, NULL, 10)] = true;
        assert_int_equal(diff.before_at == 0, is_shared);
        for (unsigned name = 0; name < NAME_COUNT; name++)
            assert_int_equal(is_listed[name], values[name] != old_values[name]);
        expect_values(before, old_values);
        configs_entry_unref(before);
        expect_values(after, values);
        before = after;
    }
    assert_in_range(copied_count, 1, change_count / 50); /* unused strings are freed, but seldom */
    configs_entry_unref(before);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_changes_agree_with_a_model)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
