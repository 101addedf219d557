/* Which limit applies to which client: recorded results of Apache Kafka's ClientQuotaManager, and cases
 * that they do not cover. */
#include "broker/core/quota/limits.h"
#include "tests/harness/c/lines.h"

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <jansson.h>

#define BYTES STR_LITERAL("producer_byte_rate")

/* Adds one half of "alice/app". "-" omits it from the entity, and "*" is the default. */
static void add_part(struct metadata_quota_part parts[2], struct metadata_quota *quota, const char *type,
                     struct str name)
{
    if (str_equal_text(name, "-"))
        return;
    if (str_equal_text(name, "*"))
        name = str_null();
    parts[quota->part_count++] = (struct metadata_quota_part){str_of(type), name};
}

static void set_quota(struct limits *limits, const char *entity, struct str key, double value, bool is_set)
{
    const char *slash = strchr(entity, '/');
    struct metadata_quota_part parts[2];
    struct metadata_quota quota = {.parts = parts, .key = key, .value = value};

    add_part(parts, &quota, "client-id", str_of(slash + 1));
    add_part(parts, &quota, "user", str_of_bytes(entity, (size_t)(slash - entity)));
    assert_int_equal(limits_set(limits, &quota, is_set), PST_OK);
}

static struct quota_match match_of(const struct limits *limits, enum quota_kind kind, const char *user,
                                   const char *client_id)
{
    struct quota_match matches[QUOTA_KINDS];

    limits_of_client(limits, limits_hash(limits, str_of(user)), limits_hash(limits, str_of(client_id)),
                     matches);
    return matches[kind];
}

/* Kafka names a bucket "alice/app". An empty half is not part of the bucket's key. */
static void assert_bucket(const struct limits *limits, const char *bucket, const struct quota_entity *counted)
{
    const char *slash = strchr(bucket, '/');
    struct hash128 absent = {0, 0};
    struct quota_entity want = {
        slash == bucket ? absent : limits_hash(limits, str_of_bytes(bucket, (size_t)(slash - bucket))),
        slash[1] == '\0' ? absent : limits_hash(limits, str_of(slash + 1))};

    assert_memory_equal(&want, counted, sizeof want);
}

static void quota_set(char *line, size_t length, void *arg)
{
    json_t *set = json_loadb(line, length, 0, NULL);
    struct limits *limits = limits_new();
    const char *entity;
    const json_t *client;
    json_t *value;
    size_t i;

    json_object_foreach(json_object_get(set, "quotas"), entity, value)
    {
        set_quota(limits, entity, BYTES, json_number_value(value), true);
    }
    json_array_foreach(json_object_get(set, "clients"), i, client)
    {
        struct quota_match match =
            match_of(limits, QUOTA_PRODUCE, json_string_value(json_object_get(client, "user")),
                     json_string_value(json_object_get(client, "client_id")));

        /* null reads as 0 */
        assert_int_equal(match.limit, json_integer_value(json_object_get(client, "limit")));
        if (match.limit > 0)
            assert_bucket(limits, json_string_value(json_object_get(client, "bucket")), &match.counted);
        ++*(unsigned *)arg;
    }
    limits_free(limits);
    json_decref(set);
}

static void limits_apply_as_in_kafka(void **state)
{
    unsigned lookups = 0;

    (void)state;
    assert_int_equal(lines_each("tests/vectors/security/quota-entities.jsonl", quota_set, &lookups), 118);
    assert_int_equal(lookups, 472);
}

static void each_kind_is_looked_up_by_itself(void **state)
{
    struct limits *limits = limits_new();

    (void)state;
    set_quota(limits, "alice/app", BYTES, 100, true);
    set_quota(limits, "alice/-", STR_LITERAL("consumer_byte_rate"), 200, true);
    set_quota(limits, "-/*", STR_LITERAL("request_percentage"), 0.5, true);
    set_quota(limits, "alice/-", STR_LITERAL("of_tomorrow"), 1, true);
    assert_true(match_of(limits, QUOTA_PRODUCE, "alice", "app").limit == 100);
    assert_true(match_of(limits, QUOTA_FETCH, "alice", "app").limit == 200);
    assert_true(match_of(limits, QUOTA_REQUEST, "alice", "app").limit == 0.5);
    assert_true(match_of(limits, QUOTA_MUTATION, "alice", "app").limit == 0);
    assert_false(limits_has(limits, QUOTA_MUTATION));
    limits_free(limits);
}

static void a_removed_quota_no_longer_applies(void **state)
{
    struct limits *limits = limits_new();

    (void)state;
    set_quota(limits, "alice/-", BYTES, 100, true);
    set_quota(limits, "alice/-", BYTES, 300, true);
    set_quota(limits, "*/-", BYTES, 200, true);
    assert_true(match_of(limits, QUOTA_PRODUCE, "alice", "app").limit == 300);
    set_quota(limits, "alice/-", BYTES, 300, false);
    assert_true(match_of(limits, QUOTA_PRODUCE, "alice", "app").limit == 200);
    assert_true(limits_has(limits, QUOTA_PRODUCE));
    set_quota(limits, "*/-", BYTES, 200, false);
    set_quota(limits, "*/-", BYTES, 200, false);
    assert_true(match_of(limits, QUOTA_PRODUCE, "alice", "app").limit == 0);
    assert_false(limits_has(limits, QUOTA_PRODUCE));
    limits_free(limits);
}

static void set_address(struct limits *limits, struct str name, double value)
{
    struct metadata_quota_part part = {STR_LITERAL("ip"), name};
    struct metadata_quota quota = {&part, 1, STR_LITERAL("connection_creation_rate"), value};

    assert_int_equal(limits_set(limits, &quota, true), PST_OK);
}

static void an_address_is_the_same_however_it_is_written(void **state)
{
    struct sockaddr_storage ipv4 = {.ss_family = AF_INET};
    struct sockaddr_storage ipv6 = {.ss_family = AF_INET6};
    struct limits *limits = limits_new();

    (void)state;
    inet_pton(AF_INET, "10.0.0.7", &((struct sockaddr_in *)&ipv4)->sin_addr);
    inet_pton(AF_INET6, "2001:db8::1", &((struct sockaddr_in6 *)&ipv6)->sin6_addr);
    assert_true(limits_of_address(limits, &ipv4).limit == 0);
    set_address(limits, STR_LITERAL("::ffff:10.0.0.7"), 5);
    assert_true(limits_of_address(limits, &ipv4).limit == 5);
    set_address(limits, STR_LITERAL("10.0.0.7"), 6);
    assert_true(limits_of_address(limits, &ipv4).limit == 6);
    assert_true(limits_of_address(limits, &ipv6).limit == 0);
    set_address(limits, str_null(), 7);
    assert_true(limits_of_address(limits, &ipv6).limit == 7);
    set_address(limits, STR_LITERAL("2001:db8:0:0:0:0:0:1"), 8);
    assert_true(limits_of_address(limits, &ipv6).limit == 8);
    assert_true(match_of(limits, QUOTA_CONNECT, "10.0.0.7", "").limit == 0);
    limits_free(limits);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(limits_apply_as_in_kafka),
        cmocka_unit_test(each_kind_is_looked_up_by_itself),
        cmocka_unit_test(a_removed_quota_no_longer_applies),
        cmocka_unit_test(an_address_is_the_same_however_it_is_written),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
