/* A broker without a retention setting joins brokers that have recorded different ones. */
#include "broker/core/reconfig/kept_defaults.h"
#include "tests/sim/node/node.h"

#define MONTH_MS "2592000000"
#define YEAR_MS  "31536000000"

static int64_t retention_beside(const char *of_broker_2, const char *of_broker_3)
{
    struct kept_defaults kept = {.file = &node.options, .node_id = NODE_ID};
    struct broker_options options;
    char name[KEPT_NAME_BYTES];
    int64_t retention_ms;

    node_open();
    node_set_default(kept_record_name(2, str_of(KEPT_RETENTION_KEY), name).at, of_broker_2);
    node_set_default(kept_record_name(3, str_of(KEPT_RETENTION_KEY), name).at, of_broker_3);
    kept.image = metadata_acquire(node.env.metadata);
    assert_int_equal(options_init(&options), PST_OK);
    kept_defaults_apply(&kept, &options);
    retention_ms = options_number(&options, options_find(KEPT_RETENTION_KEY));
    options_free(&options);
    metadata_release(kept.image);
    node_stop();
    node_close();
    return retention_ms;
}

static void the_longest_retention_applies(void **state)
{
    (void)state;
    assert_int_equal(retention_beside(MONTH_MS, YEAR_MS), INT64_C(31536000000));
    assert_int_equal(retention_beside(YEAR_MS, MONTH_MS), INT64_C(31536000000));
    assert_int_equal(retention_beside("-1", YEAR_MS), -1);
    assert_int_equal(retention_beside(YEAR_MS, KEPT_UNKNOWN), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_longest_retention_applies)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
