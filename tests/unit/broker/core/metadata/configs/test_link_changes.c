/* A change of the metadata causes work only for the links that it concerns. */
#include "broker/core/metadata/configs/link_changes.h"

#include "broker/core/metadata/image/image_change.h"
#include "broker/core/metadata/image/image_entries.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct image_change change;

/* The topics of these tests have names of one letter. */
static struct uuid id_of(const char *topic)
{
    return (struct uuid){{1, (uint8_t)topic[0]}};
}

static void add_topic(const char *name)
{
    struct metadata_partition *partition = partition_entry_new(&(struct partition_counts){0});
    struct uuid id = id_of(name);

    assert_int_equal(change_add_topic(&change, str_of(name), &id), PST_OK);
    assert_int_equal(change_put_partition(&change, &id, partition), PST_OK);
}

static void set_config(enum metadata_resource type, const char *owner, struct str key, const char *value)
{
    assert_int_equal(
        change_set_config(&change, type, str_of(owner), key, value == NULL ? str_null() : str_of(value)),
        PST_OK);
}

static void set_extra(const char *owner, enum extra_config which, const char *value)
{
    char room[EXTRA_KEY_BYTES_MAX];
    struct uuid id = id_of(owner);

    set_config(METADATA_RESOURCE_BROKER, "", extra_config_key(which, &id, str_of(owner), room), value);
}

/* Completes the change and begins the next one. Returns whether the relay would make a new plan. */
static bool commit(void)
{
    struct image_change done;
    bool may_concern;

    assert_int_equal(image_change_finish(&change), PST_OK);
    may_concern = delta_may_concern_links(change.next, &change.delta);
    done = change;
    assert_int_equal(image_change_begin(done.next, &change), PST_OK);
    image_change_end(&done);
    return may_concern;
}

/* a delivers to b, b to c, and d to the missing m. f is a copy of s. u has no link. */
static int start(void **state)
{
    struct metadata_image *empty = image_new();

    (void)state;
    assert_int_equal(image_change_begin(empty, &change), PST_OK);
    metadata_release(empty);
    for (const char *at = "abcdfsu"; *at != '\0'; at++)
        add_topic((char[]){*at, '\0'});
    set_extra("a", EXTRA_TOPIC_DELIVER_TO, "b");
    set_extra("b", EXTRA_TOPIC_DELIVER_TO, "c");
    set_extra("d", EXTRA_TOPIC_DELIVER_TO, "m");
    set_extra("f", EXTRA_TOPIC_COPY_OF, "s");
    assert_true(commit());
    return 0;
}

static int stop_fixture(void **state)
{
    (void)state;
    image_change_end(&change);
    return 0;
}

static void other_topics_and_groups_need_no_plan(void **state)
{
    (void)state;
    add_topic("n");
    assert_false(commit());
    set_extra("n", EXTRA_TOPIC_QUEUE, "c");
    assert_false(commit());
    set_config(METADATA_RESOURCE_TOPIC, "u", STR_LITERAL("retention.ms"), "1");
    assert_false(commit());
    set_extra("c", EXTRA_GROUP_DEAD_LETTERS_TOPIC, "u");
    assert_false(commit());
}

static void both_ends_of_a_link_need_a_plan(void **state)
{
    (void)state;
    for (const char *at = "abcdfs"; *at != '\0'; at++) {
        const char name[] = {*at, '\0'};

        set_config(METADATA_RESOURCE_TOPIC, name, STR_LITERAL("retention.ms"), "1");
        assert_true(commit());
        set_extra(name, EXTRA_TOPIC_DELIVER_DELAY_MS, "1");
        assert_true(commit());
    }
    add_topic("m");
    assert_true(commit());
}

static void links_users_acls_options_and_deletions_need_a_plan(void **state)
{
    struct uuid id = id_of("a");
    char room[EXTRA_KEY_BYTES_MAX];
    struct str key = extra_config_key(EXTRA_TOPIC_DELIVER_TO, &id, str_null(), room);

    (void)state;
    set_config(METADATA_RESOURCE_BROKER, "", extra_note_key(key, EXTRA_NOTE_USER, room), "someone");
    assert_true(commit());
    set_extra("f", EXTRA_TOPIC_COPY_OF, NULL);
    assert_true(commit());
    assert_int_equal(change_put_opaque(&change, STR_LITERAL("key"), STR_LITERAL("record"), true), PST_OK);
    assert_true(commit());
    set_config(METADATA_RESOURCE_BROKER, "", STR_LITERAL("message.max.bytes"), "1000");
    assert_true(commit());
    assert_int_equal(change_remove_topic(&change, &id), PST_OK);
    assert_true(commit());
}

static void count_visit(void *visits, struct str topic)
{
    ((char *)visits)[topic.at[0] - 'a']++;
}

/* `wanted` has a digit for each topic from a to f. */
static void expect_visits(const char *changed, const char *wanted)
{
    struct hashmap *topics = changed == NULL ? NULL : hashmap_new();
    char visits[] = "000000";

    for (const char *at = changed; at != NULL && *at != '\0'; at++)
        assert_int_equal(hashmap_put(topics, str_of_bytes(at, 1), topics), PST_OK);
    each_topic_delivering_to(change.base, topics, count_visit, visits);
    assert_string_equal(visits, wanted);
    hashmap_free(topics);
}

static void only_the_delay_topics_before_a_changed_topic_are_visited(void **state)
{
    (void)state;
    expect_visits("asu", "000000");
    expect_visits("b", "100000");
    expect_visits("c", "110000");
    expect_visits("bcm", "110100");
    expect_visits(NULL, "110100");
    set_extra("c", EXTRA_TOPIC_DELIVER_TO, "a");
    assert_true(commit());
    expect_visits("a", "111000");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop_fixture)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(other_topics_and_groups_need_no_plan),
        TEST(both_ends_of_a_link_need_a_plan),
        TEST(links_users_acls_options_and_deletions_need_a_plan),
        TEST(only_the_delay_topics_before_a_changed_topic_are_visited),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
