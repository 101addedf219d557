/* The effective values that result from a topic's overrides and the broker's options. */
#include "broker/core/partition/topic_config.h"

#include "broker/core/metadata/configs/config_check.h"
#include "protocol/error_codes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

struct setting {
    const char *name, *value;
};

static int compare_settings(const void *a, const void *b)
{
    return str_compare(((const struct metadata_config *)a)->name, ((const struct metadata_config *)b)->name);
}

/* `settings` ends with a NULL name. */
static struct log_config resolve(const struct setting *settings)
{
    struct metadata_config sorted[CONFIG_COUNT] = {0};
    struct metadata_configs own = {.type = METADATA_RESOURCE_TOPIC, .configs = sorted};
    struct broker_options options;
    struct log_config config;
    int32_t min_in_sync;
    struct buf reason;

    for (const struct setting *setting = settings; setting->name != NULL; setting++)
        sorted[own.count++] = (struct metadata_config){str_of(setting->name), str_of(setting->value)};
    qsort(sorted, own.count, sizeof *sorted, compare_settings);
    assert_int_equal(options_init(&options), PST_OK);
    buf_init(&reason, 1000);
    assert_int_equal(config_check(&own, &options, &reason), KAFKA_NONE);
    buf_free(&reason);
    topic_config_resolve(&own, &options, &config, &min_in_sync);
    options_free(&options);
    return config;
}

static void the_default_level_of_a_codec_is_kafkas(void **state)
{
    static const struct {
        struct setting settings[3];
        int level;
    } rows[] = {
        {{{"compression.type", "lz4"}}, COMPRESS_LEVEL_DEFAULT}, /* the fast compressor */
        {{{"compression.type", "lz4"}, {"compression.lz4.level", "9"}}, COMPRESS_LEVEL_DEFAULT},
        {{{"compression.type", "lz4"}, {"compression.lz4.level", "8"}}, 8},
        {{{"compression.type", "gzip"}}, -1}, /* zlib's default */
        {{{"compression.type", "zstd"}}, 3},
        {{{"compression.type", " zstd\t"}, {"compression.zstd.level", "\t-5 "}}, -5},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_int_equal(resolve(rows[i].settings).compression_level, rows[i].level);
}

static void a_list_may_have_spaces_around_its_commas(void **state)
{
    static const struct setting both[] = {{"cleanup.policy", "compact\t, delete "}, {NULL, NULL}};
    struct log_config config = resolve(both);

    (void)state;
    assert_true(config.compact && config.delete_expired);
}

static void the_segment_jitter_reaches_the_log_config(void **state)
{
    static const struct setting none[] = {{NULL, NULL}};
    static const struct setting jitter[] = {{"segment.jitter.ms", "5000"}, {NULL, NULL}};

    (void)state;
    assert_int_equal(resolve(none).segment_jitter_ms, 0);
    assert_int_equal(resolve(jitter).segment_jitter_ms, 5000);
}

static void the_internal_segment_size_wins(void **state)
{
    static const struct setting both[] = {
        {"internal.segment.bytes", "100"}, {"segment.bytes", "2000000"}, {NULL, NULL}};

    (void)state;
    assert_int_equal(resolve(both).segment_bytes, 100);
    assert_int_equal(resolve(both + 1).segment_bytes, 2000000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_default_level_of_a_codec_is_kafkas),
        cmocka_unit_test(a_list_may_have_spaces_around_its_commas),
        cmocka_unit_test(the_segment_jitter_reaches_the_log_config),
        cmocka_unit_test(the_internal_segment_size_wins),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
