/* Clients' limits while quotas, connections and time change. */
#include "broker/core/metadata/image/record.h"
#include "broker/core/quota/buckets.h"
#include "broker/core/quota/throttle.h"
#include "tests/harness/c/manual_clock.h"

#include "msg/client_quota_record.h"

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define APP STR_LITERAL("app")

struct scene {
    struct manual_clock time;
    struct quotas *quotas;
    struct principal *alice;
    struct principal *bob;
    struct quota_client *sessions[2]; /* each session's cached client */
};

static void begin(struct scene *scene)
{
    struct broker_options options = {.quota_window_num = 11,
                                     .quota_window_size_seconds = 1,
                                     .controller_quota_window_num = 11,
                                     .controller_quota_window_size_seconds = 1};

    *scene =
        (struct scene){.alice = principal_new(STR_LITERAL("User"), STR_LITERAL("alice"), STR_LITERAL("")),
                       .bob = principal_new(STR_LITERAL("User"), STR_LITERAL("bob"), STR_LITERAL(""))};
    manual_clock_init(&scene->time, 0);
    assert_int_equal(quotas_new(&options, &scene->time.clock, &scene->quotas), PST_OK);
}

static void end(struct scene *scene)
{
    quota_client_unref(scene->sessions[0]);
    quota_client_unref(scene->sessions[1]);
    quotas_free(scene->quotas);
    principal_unref(scene->alice);
    principal_unref(scene->bob);
}

/* Publishes a change as the metadata does. A null `name` is the default, and a `value` of 0 removes the
 * quota. */
static void change(struct scene *scene, const char *type, struct str name, const char *key, double value)
{
    struct client_quota_record_entity_data entity = {str_of(type), name};
    struct client_quota_record record = {
        .entity = &entity, .entity_count = 1, .key = str_of(key), .value = value > 0 ? value : 1};
    struct metadata_record_change told = {.key = STR_LITERAL("quota:...")};
    struct metadata_delta delta = {.records = &told, .record_count = 1};
    struct buf frame;

    buf_init(&frame, 4096);
    assert_int_equal(record_frame(RECORD_CLIENT_QUOTA, 0, &client_quota_record_schema, &record, &frame),
                     PST_OK);
    *(value > 0 ? &told.after : &told.before) = buf_view(&frame);
    quotas_follow(scene->quotas, NULL, &delta);
    buf_free(&frame);
}

/* Looks up the client as a request does. */
static struct quota_client *client_of(struct scene *scene, int session, struct principal *principal,
                                      struct str client_id)
{
    return quotas_limit_clients(scene->quotas)
               ? quotas_client(scene->quotas, &scene->sessions[session], principal, client_id)
               : NULL;
}

static int32_t send_bytes(struct scene *scene, int session, struct principal *principal, struct str client_id,
                          int64_t bytes)
{
    struct throttle throttle = {.client = client_of(scene, session, principal, client_id)};
    int32_t left_ms;

    if (throttle.client == NULL)
        return 0;
    throttle_use(&throttle, QUOTA_PRODUCE, bytes);
    left_ms = throttle_left_ms(&throttle);
    quota_client_unref(throttle.client);
    return left_ms;
}

static void connections_of_a_user_share_its_limit(void **state)
{
    struct scene scene;

    (void)state;
    begin(&scene);
    assert_false(quotas_limit_clients(scene.quotas));
    change(&scene, "user", STR_LITERAL("alice"), "producer_byte_rate", 1000);
    assert_int_equal(send_bytes(&scene, 0, scene.alice, APP, 9000), 0);
    assert_int_equal(send_bytes(&scene, 1, scene.alice, STR_LITERAL("other"), 1000), 0);
    assert_int_equal(send_bytes(&scene, 0, scene.alice, APP, 2000), 2000);
    assert_int_equal(send_bytes(&scene, 1, scene.bob, APP, 1000000), 0);
    end(&scene);
}

static void changed_quotas_apply_from_the_next_request(void **state)
{
    struct scene scene;

    (void)state;
    begin(&scene);
    change(&scene, "user", str_null(), "producer_byte_rate", 1000);
    assert_int_equal(send_bytes(&scene, 0, scene.alice, APP, 10000), 0);
    change(&scene, "user", STR_LITERAL("alice"), "producer_byte_rate", 500);
    assert_int_equal(send_bytes(&scene, 0, scene.alice, APP, 0), 10000); /* earlier usage still counts */
    change(&scene, "user", STR_LITERAL("alice"), "producer_byte_rate", 0);
    assert_int_equal(send_bytes(&scene, 0, scene.alice, APP, 0), 0);
    change(&scene, "user", str_null(), "producer_byte_rate", 0);
    assert_false(quotas_limit_clients(scene.quotas));
    end(&scene);
}

static void a_client_that_invents_ids_cannot_fill_the_memory(void **state)
{
    struct bucket_windows windows = {{11, 1000}, 11000};
    struct buckets *buckets = buckets_new(&windows);
    struct quota_entity busy = {{1, 1}, {1, 1}};
    struct bucket *kept = buckets_get(buckets, QUOTA_PRODUCE, &busy, 0);

    (void)state;
    for (uint64_t i = 2; i < BUCKETS_MAX + 1000; i++) {
        struct quota_entity invented = {{i, i}, {i, i}};

        bucket_use(kept, 1000, 1, (int64_t)i);
        bucket_unref(buckets_get(buckets, QUOTA_PRODUCE, &invented, (int64_t)i));
    }
    assert_int_equal(buckets_count(buckets), BUCKETS_MAX);
    assert_false(bucket_is_gone(kept));          /* the idlest buckets are evicted first */
    for (uint64_t i = 1; i < BUCKETS_MAX; i++) { /* an hour later, all unused buckets are evicted */
        struct quota_entity other = {{0, i}, {0, i}};

        bucket_unref(buckets_get(buckets, QUOTA_FETCH, &other, BUCKET_IDLE_MS * 2));
    }
    assert_true(bucket_is_gone(kept));
    bucket_unref(kept);
    buckets_free(buckets);
}

static void only_strict_mutations_are_rejected(void **state)
{
    struct scene scene;
    struct throttle throttle = {NULL};

    (void)state;
    begin(&scene);
    assert_true(throttle_mutate(&throttle, 1000, true));
    change(&scene, "user", STR_LITERAL("alice"), "controller_mutation_rate", 2);
    throttle.client = client_of(&scene, 0, scene.alice, APP);
    assert_true(throttle_mutate(&throttle, 32, true)); /* 22 tokens had accumulated */
    assert_int_equal(throttle_left_ms(&throttle), 0);
    assert_false(throttle_mutate(&throttle, 1, true));
    assert_int_equal(throttle_left_ms(&throttle), 5000);
    manual_clock_advance_ms(&scene.time, 1000);
    assert_int_equal(throttle_left_ms(&throttle), 4000);
    assert_true(throttle_mutate(&throttle, 2, false));
    assert_int_equal(throttle_left_ms(&throttle), 5000);
    assert_int_equal(quotas_waits(scene.quotas, QUOTA_MUTATION).count, 0);
    assert_int_equal(throttle_begin_wait(&throttle), 5000);
    assert_int_equal(quotas_waits(scene.quotas, QUOTA_MUTATION).count, 1);
    assert_int_equal(quotas_waits(scene.quotas, QUOTA_MUTATION).ms, 5000);
    quota_client_unref(throttle.client);
    end(&scene);
}

static void thread_time_is_charged_to_its_client(void **state)
{
    struct scene scene;
    struct throttle throttle = {NULL};

    (void)state;
    begin(&scene);
    assert_false(work_begin(NULL));
    change(&scene, "client-id", APP, "request_percentage", 10);
    throttle.client = client_of(&scene, 0, scene.alice, APP);
    assert_true(work_begin(throttle.client));
    manual_clock_advance_ms(&scene.time, 900);
    throttle_use_work(&throttle);
    assert_int_equal(throttle_left_ms(&throttle), 0);
    manual_clock_advance_ms(&scene.time, 200); /* after the response */
    work_end();
    throttle_use_work(&throttle);
    assert_in_range(throttle_left_ms(&throttle), 1, 1000);
    quota_client_unref(throttle.client);
    end(&scene);
}

static void an_address_that_connects_too_often_is_held(void **state)
{
    struct scene scene;
    struct sockaddr_storage peer = {.ss_family = AF_INET};
    int admitted = 0;

    (void)state;
    begin(&scene);
    inet_pton(AF_INET, "10.0.0.7", &((struct sockaddr_in *)&peer)->sin_addr);
    assert_int_equal(quotas_admit(scene.quotas, &peer), 0);
    change(&scene, "ip", STR_LITERAL("10.0.0.7"), "connection_creation_rate", 2);
    while (quotas_admit(scene.quotas, &peer) == 0)
        admitted++;
    assert_int_equal(admitted, 20);
    assert_in_range(quotas_admit(scene.quotas, &peer), 1, 1000);
    manual_clock_advance_ms(&scene.time, 60000);
    assert_int_equal(quotas_admit(scene.quotas, &peer), 0);
    inet_pton(AF_INET, "10.0.0.8", &((struct sockaddr_in *)&peer)->sin_addr);
    assert_int_equal(quotas_admit(scene.quotas, &peer), 0);
    end(&scene);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(connections_of_a_user_share_its_limit),
        cmocka_unit_test(changed_quotas_apply_from_the_next_request),
        cmocka_unit_test(a_client_that_invents_ids_cannot_fill_the_memory),
        cmocka_unit_test(only_strict_mutations_are_rejected),
        cmocka_unit_test(thread_time_is_charged_to_its_client),
        cmocka_unit_test(an_address_that_connects_too_often_is_held),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
