#include "protocol/ops/part_list.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void each_part_of_a_queue_leads_back_to_it(void **state)
{
    static const char *const names[] = {"a.b", "a.b.later", "a.b.dead", "a.b",
                                        "penstock-redrive:a.b.dead:a.b"};
    char room[PART_NAME_BYTES];
    size_t count = 0;

    (void)state;
    FOR_EACH_PART (part, OWNER_QUEUE) {
        struct str name = part_name_in(part->id, STR_LITERAL("a.b"), room, sizeof room);

        assert_string_equal(name.at, names[count++]);
        assert_true(str_equal_text(part_owner_name(part->id, name), "a.b"));
    }
    assert_int_equal(count, 5);
    assert_string_equal(part_name_in(PART_QUEUE_DEAD, STR_LITERAL("mail"), room, 7).at, "mail.d");
}

static void the_redrives_between_other_topics_belong_to_no_queue(void **state)
{
    static const char *const groups[] = {"", "penstock-redrive:", "penstock-redrive:a.dead:b",
                                         "penstock-redrive:a.dead:ab", "penstock-redrive:dlq.ab:a"};

    (void)state;
    for (size_t i = 0; i < sizeof groups / sizeof groups[0]; i++)
        assert_true(str_is_null(part_owner_name(PART_QUEUE_REDRIVES, str_of(groups[i]))));
}

static enum part_owner_kind kind_of(const char *topic, const char *queue, const char *source)
{
    return part_owner_of_topic(str_of(topic), str_of(queue), str_of(source)).kind;
}

static void a_topic_needs_both_the_name_and_the_setting_of_a_queue(void **state)
{
    (void)state;
    assert_int_equal(kind_of("mail.dead", "mail", NULL), OWNER_QUEUE);
    assert_int_equal(kind_of("mail.dead", NULL, ""), OWNER_TOPIC);
    assert_int_equal(kind_of("mail.old", "mail", NULL), OWNER_TOPIC);
    assert_int_equal(kind_of("large", "", "orders"), OWNER_FILTERED_TOPIC);
    assert_int_equal(kind_of("_schemas", NULL, NULL), OWNER_REGISTRY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_part_of_a_queue_leads_back_to_it),
        cmocka_unit_test(the_redrives_between_other_topics_belong_to_no_queue),
        cmocka_unit_test(a_topic_needs_both_the_name_and_the_setting_of_a_queue),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
