#include "protocol/error_codes.h"
#include "protocol/message_error.h"

#include "msg/describe_log_dirs.h"
#include "msg/metadata.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void a_top_level_error_code_is_set(void **state)
{
    struct describe_log_dirs_response response;

    (void)state;
    message_init(&describe_log_dirs_response_schema, &response);
    assert_true(
        message_set_error(&describe_log_dirs_response_schema, 3, &response, KAFKA_UNKNOWN_SERVER_ERROR));
    assert_int_equal(response.error_code, KAFKA_UNKNOWN_SERVER_ERROR);
    assert_int_equal(message_get_error(&describe_log_dirs_response_schema, 3, &response),
                     KAFKA_UNKNOWN_SERVER_ERROR);
    assert_int_equal(message_get_error(&describe_log_dirs_response_schema, 2, &response), KAFKA_NONE);
}

static void no_error_is_set_in_a_version_without_the_field(void **state)
{
    struct describe_log_dirs_response log_dirs;
    struct metadata_response metadata;

    (void)state;
    message_init(&describe_log_dirs_response_schema, &log_dirs);
    assert_false(message_set_error(&describe_log_dirs_response_schema, 2, &log_dirs, KAFKA_NOT_CONTROLLER));
    assert_int_equal(log_dirs.error_code, KAFKA_NONE);
    message_init(&metadata_response_schema, &metadata);
    assert_false(message_set_error(&metadata_response_schema, 12, &metadata, KAFKA_NOT_CONTROLLER));
}

static void throttle_time_is_set_in_versions_that_have_it(void **state)
{
    struct metadata_response response;

    (void)state;
    message_init(&metadata_response_schema, &response);
    assert_false(message_set_throttle_time(&metadata_response_schema, 2, &response, 70));
    assert_int_equal(response.throttle_time_ms, 0);
    assert_true(message_set_throttle_time(&metadata_response_schema, 3, &response, 70));
    assert_int_equal(response.throttle_time_ms, 70);
}

static void add_error(void *arg, enum kafka_error error)
{
    *(int *)arg += error;
}

static void errors_are_found_wherever_they_are(void **state)
{
    struct metadata_response response;
    struct metadata_response_topic topics[2];
    struct metadata_response_partition partition;
    int sum = 0;

    (void)state;
    message_init(&metadata_response_schema, &response);
    message_each_error(&metadata_response_schema, 12, &response, add_error, &sum);
    assert_int_equal(sum, 0);
    message_init(&metadata_response_topic_schema, &topics[0]);
    message_init(&metadata_response_partition_schema, &partition);
    topics[1] = topics[0];
    response.topics = topics;
    response.topics_count = 2;
    topics[0].error_code = 3;
    topics[1].partitions = &partition;
    topics[1].partitions_count = 1;
    partition.error_code = 5;
    message_each_error(&metadata_response_schema, 12, &response, add_error, &sum);
    assert_int_equal(sum, 8);
    response.error_code = 29; /* only version 13 has this field */
    message_each_error(&metadata_response_schema, 12, &response, add_error, &sum);
    assert_int_equal(sum, 16);
    message_each_error(&metadata_response_schema, 13, &response, add_error, &sum);
    assert_int_equal(sum, 53);
}

static void the_first_item_counts_only_without_a_top_level_code(void **state)
{
    struct metadata_response_topic topics[] = {{.error_code = KAFKA_NOT_CONTROLLER}, {.error_code = 3}};
    struct metadata_response response = {.topics = topics};

    (void)state;
    assert_int_equal(message_first_error(&metadata_response_schema, 12, &response), KAFKA_NONE);
    response.topics_count = 2;
    assert_int_equal(message_first_error(&metadata_response_schema, 12, &response), KAFKA_NOT_CONTROLLER);
    assert_int_equal(message_first_error(&metadata_response_schema, 13, &response), KAFKA_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_top_level_error_code_is_set),
        cmocka_unit_test(no_error_is_set_in_a_version_without_the_field),
        cmocka_unit_test(throttle_time_is_set_in_versions_that_have_it),
        cmocka_unit_test(errors_are_found_wherever_they_are),
        cmocka_unit_test(the_first_item_counts_only_without_a_top_level_code),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
