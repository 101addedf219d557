#include "client/core/config.h"

#include "client/producer/partitioner.h"
#include "protocol/link/address.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void a_bad_key_or_value_is_refused_with_the_reason(void **state)
{
    static const struct {
        const char *key, *value, *text;
    } rows[] = {
        {"linger", "5", "linger.ms"},
        {"bootstrap.server", "x", "bootstrap.servers"},
        {"fetch.max.byte", "1", "fetch.max.bytes"},
        {"linger.ms", "-1", "from 0 to"},
        {"linger.ms", "5ms", "from 0 to"},
        {"linger.ms", "", "from 0 to"},
        {"linger.ms", "99999999999999999999", "from 0 to"},
        {"linger.ms", "0.5ms", "from 0 to"},
        {"linger.ms", "-0.5", "from 0 to"},
        {"retries", "1.5", "from 0 to"},
        {"auto.offset.reset", "by_duration:1h", "by_duration:PT1H"},
        {"auto.offset.reset", "by_duration:", "by_duration:PT1H"},
        {"enable.idempotence", "yes", "true or false"},
        {"compression.type", "brotli", "none,gzip,snappy,lz4,zstd"},
        {"acks", "2", "all,-1,0,1"},
        {"acks", "al", "all,-1,0,1"},
        {"message.max.bytes", "1k", "max.request.size"},
        {"ssl.sigalgs.list", "x", "unknown"},
        {"security.protocol", "TLS", "SASL_SSL"},
        {"sasl.mechanism", "GSSAPI2", "SCRAM-SHA-256"},
        {"ssl.ca.locations", "x", "ssl.ca.location"},
    };
    struct pst_config *config = pst_config_new();

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct pst_error error = {0};

        assert_int_equal(pst_config_set(config, rows[i].key, rows[i].value, &error), PST_ERR_INVALID_CONFIG);
        assert_int_equal(error.code, PST_ERR_INVALID_CONFIG);
        assert_non_null(strstr(error.text, rows[i].text));
    }
    assert_string_equal(pst_config_get(config, "linger.ms"), "5");
    assert_int_equal(pst_config_set(NULL, "linger.ms", "5", NULL), PST_ERR_INVALID_ARGUMENT);
    pst_config_free(config);
}

static void every_key_has_a_default_it_would_accept_itself(void **state)
{
    struct pst_config *config = pst_config_new();
    const char *key, *preset, *doc, *last = "";
    size_t index = 0;

    (void)state;
    while (pst_config_describe(index++, &key, &preset, &doc)) {
        assert_int_equal(pst_config_set(config, key, preset, NULL), PST_ERR_NONE);
        assert_string_equal(pst_config_get(config, key), preset);
        assert_true(strcmp(last, key) < 0); /* sorted, so that users can find a key */
        assert_true(strlen(doc) > 10);
        last = key;
    }
    assert_int_equal(index - 1, OPTION_COUNT);
    assert_null(pst_config_get(config, "no.such.key"));
    pst_config_free(config);
}

static pst_err_t settled(const char *const *pairs, struct pst_config **ret, struct pst_error *error)
{
    struct pst_config *config = pst_config_new();
    pst_err_t code;

    for (; pairs[0] != NULL; pairs += 2)
        assert_int_equal(pst_config_set(config, pairs[0], pairs[1], error), PST_ERR_NONE);
    code = config_settle(config, ret, error);
    pst_config_free(config);
    return code;
}

static void keys_that_contradict_each_other_are_refused(void **state)
{
    static const char *const rows[][7] = {
        {NULL},
        {"bootstrap.servers", "a:1", "enable.idempotence", "true", "acks", "1", NULL},
        {"bootstrap.servers", "a:1", "enable.idempotence", "true", "retries", "0", NULL},
        {"bootstrap.servers", "a:1", "enable.idempotence", "true", "max.in.flight.requests.per.connection",
         "6", NULL},
        {"bootstrap.servers", "a:1", "delivery.timeout.ms", "5", NULL},
        {"bootstrap.servers", "a:1", "session.timeout.ms", "3000", NULL},
    };
    static const char *const words[] = {
        "bootstrap.servers",           "acks=all", "retries", "max.in.flight", "delivery.timeout.ms",
        "heartbeat.interval.ms (3000)"};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct pst_config *config = NULL;
        struct pst_error error = {0};

        assert_int_equal(settled(rows[i], &config, &error), PST_ERR_INVALID_CONFIG);
        assert_non_null(strstr(error.text, words[i]));
        assert_null(config);
    }
}

static void default_idempotence_yields_to_conflicting_settings(void **state)
{
    static const char *const pairs[] = {"bootstrap.servers", "a:1", "acks", "1", NULL};
    struct pst_config *config = NULL;

    (void)state;
    assert_int_equal(settled(pairs, &config, NULL), PST_ERR_NONE);
    assert_int_equal(config->number[OPTION_IDEMPOTENCE], 0);
    assert_int_equal(config_acks(config), 1);
    pst_config_free(config);
}

static void of_two_limits_the_one_that_was_set_counts(void **state)
{
    static const struct {
        const char *pairs[7];
        enum option_id id;
        int64_t number;
    } rows[] = {
        {{"bootstrap.servers", "a:1", "retry.backoff.ms", "5000"}, OPTION_RETRY_MAX, 5000},
        {{"bootstrap.servers", "a:1", "retry.backoff.max.ms", "20"}, OPTION_RETRY, 20},
        {{"bootstrap.servers", "a:1", "reconnect.backoff.max.ms", "20"}, OPTION_RECONNECT, 20},
        {{"bootstrap.servers", "a:1", "retry.backoff.ms", "5000", "retry.backoff.max.ms", "20"},
         OPTION_RETRY,
         20},
        {{"bootstrap.servers", "a:1", "fetch.min.bytes", "5000", "fetch.max.bytes", "20"},
         OPTION_FETCH_MIN_BYTES,
         20},
        {{"bootstrap.servers", "a:1", "session.timeout.ms", "20", "group.protocol", "consumer"},
         OPTION_SESSION_TIMEOUT,
         20},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct pst_config *config = NULL;

        assert_int_equal(settled(rows[i].pairs, &config, NULL), PST_ERR_NONE);
        assert_int_equal(config->number[rows[i].id], rows[i].number);
        pst_config_free(config);
    }
}

static void librdkafka_settings_keep_their_meaning(void **state)
{
    static const struct {
        const char *name, *value;
        enum option_id id;
        int64_t number;
    } rows[] = {
        {"queue.buffering.max.ms", "7", OPTION_LINGER, 7},
        {"queue.buffering.max.kbytes", "3", OPTION_BUFFER_MEMORY, 3072},
        {"message.timeout.ms", "5000", OPTION_DELIVERY_TIMEOUT, 5000},
        {"topic.message.timeout.ms", "0", OPTION_DELIVERY_TIMEOUT, INT32_MAX},
        {"topic.auto.offset.reset", "smallest", OPTION_OFFSET_RESET, 1},
        {"topic.metadata.refresh.interval.ms", "-1", OPTION_METADATA_AGE, INT32_MAX},
        {"connections.max.idle.ms", "0", OPTION_IDLE_MS, -1},
        {"queue.buffering.max.ms", "0.5", OPTION_LINGER, 0},
        {"linger.ms", "12.75", OPTION_LINGER, 12},
        {"partitioner", "fnv1a", OPTION_PARTITIONER, PARTITIONER_FNV1A},
        {"partitioner", "fnv1a_random", OPTION_PARTITIONER, PARTITIONER_FNV1A_RANDOM},
    };
    static const char *const level[] = {
        "metadata.broker.list", "a:1", "compression.codec", "gzip", "compression.level", "12", NULL};
    static const char *const useless[] = {"metadata.broker.list", "a:1", "batch.num.messages", "9", NULL};
    struct pst_config *config = NULL;
    struct pst_error error;

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *pairs[] = {"metadata.broker.list", "a:1", rows[i].name, rows[i].value, NULL};

        assert_int_equal(settled(pairs, &config, NULL), PST_ERR_NONE);
        assert_int_equal(config->number[rows[i].id], rows[i].number);
        pst_config_free(config);
    }
    assert_int_equal(settled(level, &config, NULL), PST_ERR_NONE);
    assert_int_equal(config_compress_level(config), 9);
    pst_config_free(config);
    assert_int_equal(settled(useless, &config, &error), PST_ERR_INVALID_CONFIG);
    assert_non_null(strstr(error.text, "batch.size"));
}

static void the_backoff_doubles_up_to_its_limit(void **state)
{
    static const int64_t pauses_ms[] = {100, 200, 400, 800, 1000, 1000};
    struct pst_config *config = pst_config_new();

    (void)state;
    for (unsigned i = 0; i < sizeof pauses_ms / sizeof pauses_ms[0]; i++)
        assert_int_equal(config_backoff_us(config, i), pauses_ms[i] * 1000);
    assert_int_equal(config_backoff_us(config, UINT32_MAX), 1000000);
    pst_config_free(config);
}

static void acks_reads_all_its_spellings(void **state)
{
    static const struct {
        const char *text;
        int acks;
    } rows[] = {{"all", -1}, {"-1", -1}, {"0", 0}, {"1", 1}};
    struct pst_config *config = pst_config_new();

    (void)state;
    assert_int_equal(config_acks(config), -1);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(pst_config_set(config, "acks", rows[i].text, NULL), PST_ERR_NONE);
        assert_int_equal(config_acks(config), rows[i].acks);
    }
    pst_config_free(config);
}

static void a_wrong_bootstrap_address_is_refused_and_shown(void **state)
{
    static const char *const rows[] = {"a:0",    "a:65536", "a:x",         ":9092",        "[::1",
                                       "[::1]x", ",",       "good:1,bad:", "PLAINTEXT://", "PLAINTEXT://:1"};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct pst_config *config = pst_config_new();
        struct pst_error error = {0};

        assert_int_equal(pst_config_set(config, "bootstrap.servers", rows[i], &error),
                         PST_ERR_INVALID_CONFIG);
        assert_non_null(strstr(error.text, "bootstrap.servers"));
        assert_string_equal(pst_config_get(config, "bootstrap.servers"), "");
        pst_config_free(config);
    }
}

static void addresses_are_taken_as_people_write_them(void **state)
{
    static const struct {
        const char *text, *host;
        uint16_t port;
    } rows[] = {
        {"h", "h", 9092},
        {" h:1 ,", "h", 1},
        {"[::1]:2", "::1", 2},
        {"PLAINTEXT://h:3", "h", 3},
        {"EXTERNAL://h", "h", 9092},
        {"PLAINTEXT://[::1]:4", "::1", 4},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *at = rows[i].text;
        struct address address;

        assert_true(address_next(&at, &address));
        assert_true(str_equal_text(address.host, rows[i].host));
        assert_int_equal(address.port, rows[i].port);
        assert_false(address_next(&at, &address));
    }
}

static void a_client_takes_names_numbers_and_v6_addresses(void **state)
{
    struct pst_config *config = pst_config_new();
    struct pst_client *client = NULL;

    (void)state;
    assert_int_equal(
        pst_config_set(config, "bootstrap.servers", "localhost, 127.0.0.1:1 ,[::1]:9092,[::1]", NULL),
        PST_ERR_NONE);
    assert_int_equal(pst_client_new(config, &client, NULL), PST_ERR_NONE);
    pst_client_free(client);
    pst_config_free(config);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_bad_key_or_value_is_refused_with_the_reason),
        cmocka_unit_test(every_key_has_a_default_it_would_accept_itself),
        cmocka_unit_test(keys_that_contradict_each_other_are_refused),
        cmocka_unit_test(default_idempotence_yields_to_conflicting_settings),
        cmocka_unit_test(of_two_limits_the_one_that_was_set_counts),
        cmocka_unit_test(librdkafka_settings_keep_their_meaning),
        cmocka_unit_test(the_backoff_doubles_up_to_its_limit),
        cmocka_unit_test(acks_reads_all_its_spellings),
        cmocka_unit_test(a_wrong_bootstrap_address_is_refused_and_shown),
        cmocka_unit_test(addresses_are_taken_as_people_write_them),
        cmocka_unit_test(a_client_takes_names_numbers_and_v6_addresses),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
