#include "client/producer/partitioner.h"
#include "common/murmur2.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Values of Java's client (Kafka's UtilsTest). */
static void murmur2_gives_what_java_gives(void **state)
{
    static const struct {
        const char *key;
        int32_t hash;
    } rows[] = {
        {"21", -973932308},
        {"foobar", -790332482},
        {"a-little-bit-long-string", -985981536},
        {"a-little-bit-longer-string", -1486304829},
        {"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971},
        {"abc", 479470107},
        {"", 275646681},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_int_equal((int32_t)murmur2(rows[i].key, strlen(rows[i].key)), rows[i].hash);
}

static void a_negative_hash_still_gives_a_partition_as_in_java(void **state)
{
    (void)state;
    /* toPositive(-973932308) = 1173551340 */
    assert_int_equal(partitioner_choose(PARTITIONER_MURMUR2, STR_LITERAL("21"), 7), 1173551340 % 7);
    assert_int_equal(partitioner_choose(PARTITIONER_MURMUR2_RANDOM, STR_LITERAL("21"), 1000), 340);
}

static void a_key_decides_or_leaves_it_open(void **state)
{
    (void)state;
    assert_int_equal(partitioner_choose(PARTITIONER_MURMUR2, str_null(), 8), PARTITION_STICKY);
    assert_int_equal(partitioner_choose(PARTITIONER_MURMUR2_RANDOM, str_null(), 8), PARTITION_ANY);
    assert_int_equal(partitioner_choose(PARTITIONER_RANDOM, STR_LITERAL("k"), 8), PARTITION_ANY);
    assert_int_equal(partitioner_choose(PARTITIONER_CONSISTENT_RANDOM, STR_LITERAL(""), 8), PARTITION_ANY);
    assert_int_equal(partitioner_choose(PARTITIONER_CONSISTENT, str_null(), 8), 0);
}

static void an_empty_key_is_a_key_for_murmur2(void **state)
{
    (void)state;
    assert_int_equal(partitioner_choose(PARTITIONER_MURMUR2, STR_LITERAL(""), 100), 275646681 % 100);
}

static void consistent_is_crc32_of_the_key(void **state)
{
    (void)state;
    /* CRC-32 of "123456789" is 0xcbf43926 */
    assert_int_equal(partitioner_choose(PARTITIONER_CONSISTENT, STR_LITERAL("123456789"), 1000),
                     0xcbf43926u % 1000);
    assert_int_equal(partitioner_choose(PARTITIONER_CONSISTENT_RANDOM, STR_LITERAL("123456789"), 1000),
                     0xcbf43926u % 1000);
}

/* The partitions are results of librdkafka's rd_kafka_msg_partitioner_fnv1a. */
static void fnv1a_gives_what_librdkafka_gives(void **state)
{
    static const struct {
        const char *key;
        int32_t partition;
    } rows[] = {
        {"", 824651}, {"kafka", 495882}, {"a", 963672}, {"order-17", 31989}, {"\xff\xfe\x80", 678255}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(partitioner_choose(PARTITIONER_FNV1A, str_of(rows[i].key), 1000003),
                         rows[i].partition);
        assert_int_equal(partitioner_choose(PARTITIONER_FNV1A_RANDOM, str_of(rows[i].key), 1000003),
                         rows[i].partition);
    }
    assert_int_equal(partitioner_choose(PARTITIONER_FNV1A, str_null(), 1000003), 824651);
    assert_int_equal(partitioner_choose(PARTITIONER_FNV1A_RANDOM, str_null(), 1000003), PARTITION_ANY);
}

static void the_next_sticky_partition_is_another_one_when_there_is_one(void **state)
{
    const struct choices one = {NULL, 1}, four = {NULL, 4};

    (void)state;
    assert_int_equal(partitioner_next_sticky(&one, -1, 99), 0);
    assert_int_equal(partitioner_next_sticky(&one, 0, 99), 0);
    for (uint64_t random = 0; random < 100; random++) {
        int32_t next = partitioner_next_sticky(&four, 2, random);

        assert_in_range(next, 0, 3);
        assert_int_not_equal(next, 2);
        assert_in_range(partitioner_next_sticky(&four, -1, random), 0, 3);
    }
}

static void only_what_is_offered_is_chosen_and_all_of_it(void **state)
{
    int32_t led[] = {1, 4, 6};
    const struct choices choices = {led, 3};
    unsigned any[8] = {0}, after_4[8] = {0}, after_5[8] = {0};

    (void)state;
    for (uint64_t random = 0; random < 60; random++) {
        any[partitioner_any(&choices, random)]++;
        after_4[partitioner_next_sticky(&choices, 4, random)]++;
        after_5[partitioner_next_sticky(&choices, 5, random)]++; /* it has lost its leader */
    }
    assert_int_equal(any[1] + any[4] + any[6], 60);
    assert_int_equal(any[4], 20);
    assert_int_equal(after_4[1], 30);
    assert_int_equal(after_4[6], 30);
    assert_int_equal(after_5[1] + after_5[4] + after_5[6], 60);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(murmur2_gives_what_java_gives),
        cmocka_unit_test(a_negative_hash_still_gives_a_partition_as_in_java),
        cmocka_unit_test(a_key_decides_or_leaves_it_open),
        cmocka_unit_test(an_empty_key_is_a_key_for_murmur2),
        cmocka_unit_test(consistent_is_crc32_of_the_key),
        cmocka_unit_test(fnv1a_gives_what_librdkafka_gives),
        cmocka_unit_test(the_next_sticky_partition_is_another_one_when_there_is_one),
        cmocka_unit_test(only_what_is_offered_is_chosen_and_all_of_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
