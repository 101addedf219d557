/* A coordinator in a cluster. Node 1 leads a partition of __transaction_state, follows it, and leads it
 * again. Node 2 has the other replica. */
#include "broker/core/coordinator/coordinator.h"
#include "broker/core/metadata/image/image_change.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/txn/admin.h"
#include "broker/core/txn/kind.h"
#include "broker/core/txn/requests.h"
#include "common/os/delay_point.h"
#include "common/os/workers.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/log_fixture.h"

#include "msg/describe_transactions.h"
#include "msg/init_producer_id.h"

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define OTHER     2
#define WAIT_US   500
#define WAITS_MAX 40000 /* 20 s */

static const struct uuid topic_id = {{1}};

struct cluster {
    struct log_fixture log;
    struct broker_options options;
    struct partition_env env;
    struct partition_table *partition_table;
    struct partition *partition;
    struct coordinator *coordinator;
    const struct metadata_image *image;
};

static bool new_producer_id(void *arg, int64_t *ret)
{
    (void)arg;
    *ret = 1000;
    return true;
}

static const struct txn_context context = {.new_producer_id = new_producer_id};

static struct replica_broker find_broker(void *arg, int32_t id)
{
    (void)arg;
    return (struct replica_broker){.epoch = id};
}

/* ---- the metadata ---- */

static struct metadata_partition *partition_led_by(int32_t leader, int32_t leader_epoch)
{
    struct metadata_partition *partition =
        partition_entry_new(&(struct partition_counts){.replicas = 2, .isr = 2});

    assert_non_null(partition);
    partition->leader = leader;
    partition->leader_epoch = partition->partition_epoch = leader_epoch;
    for (int32_t i = 0; i < 2; i++)
        partition->replicas[i] = partition->isr[i] = i + 1;
    return partition;
}

/* Publishes a new leader as the control thread does. Without `is_applied`, only the early subscribers get
 * the image. */
static void publish(struct cluster *cluster, int32_t leader, int32_t leader_epoch, bool is_applied)
{
    struct image_change change;

    assert_int_equal(image_change_begin(cluster->image, &change), PST_OK);
    if (metadata_topic_find(cluster->image, STR_LITERAL(TXN_TOPIC)) == NULL)
        assert_int_equal(change_add_topic(&change, STR_LITERAL(TXN_TOPIC), &topic_id), PST_OK);
    assert_int_equal(change_put_partition(&change, &topic_id, partition_led_by(leader, leader_epoch)),
                     PST_OK);
    assert_int_equal(image_change_finish(&change), PST_OK);
    metadata_release(cluster->image);
    cluster->image = change.next;
    change.next = NULL;
    coordinator_image_coming(cluster->coordinator, cluster->image, &change.delta);
    if (is_applied) {
        partition_assign(cluster->partition,
                         metadata_topic_find(cluster->image, STR_LITERAL(TXN_TOPIC))->partitions[0], 1);
        coordinator_image_changed(cluster->coordinator, cluster->image, &change.delta);
    }
    image_change_end(&change);
}

static void elect(struct cluster *cluster, int32_t leader, int32_t leader_epoch)
{
    publish(cluster, leader, leader_epoch, true);
}

/* The other replica fetches from the end of the log, which shows that it has everything. */
static void replicate(struct cluster *cluster)
{
    struct epoch_end diverging;
    struct follower_fetch fetch = {.replica_id = OTHER,
                                   .leader_epoch = partition_leader_epoch(cluster->partition),
                                   .last_epoch = -1,
                                   .broker_epoch = OTHER,
                                   .offset = log_offsets(cluster->log.log).end};

    assert_int_equal(partition_handle_follower_fetch(cluster->partition, &fetch, &diverging), KAFKA_NONE);
}

static int set_up(void **state)
{
    struct cluster *cluster = calloc(1, sizeof *cluster);
    struct coordinator_settings settings = {.kind = &txn_shard_kind,
                                            .context = &context,
                                            .clock = &real_clock,
                                            .thread_count = 1,
                                            .is_clustered = true};

    assert_non_null(cluster);
    log_fixture_init(&cluster->log);
    log_fixture_open(&cluster->log, true, 0);
    assert_int_equal(options_init(&cluster->options), PST_OK);
    cluster->options.node_id = 1;
    cluster->env = (struct partition_env){
        .replicas = {.node_id = 1, .lag_max_ms = 30000, .find_broker = find_broker}, .clock = &real_clock};
    cluster->partition = partition_new(&cluster->env, STR_LITERAL(TXN_TOPIC), &topic_id, 0, cluster->log.log);
    assert_non_null(cluster->partition);
    assert_int_equal(partition_table_new(&cluster->partition_table), PST_OK);
    assert_int_equal(partition_table_add(cluster->partition_table, cluster->partition), PST_OK);
    settings.options = &cluster->options;
    settings.partition_table = cluster->partition_table;
    settings.workers = cluster->log.workers;
    assert_int_equal(coordinator_start(&settings, &cluster->coordinator), PST_OK);
    cluster->image = image_new();
    assert_non_null(cluster->image);
    *state = cluster;
    return 0;
}

static int tear_down(void **state)
{
    struct cluster *cluster = *state;

    coordinator_stop(cluster->coordinator);
    workers_drain(cluster->log.workers);
    coordinator_free(cluster->coordinator);
    delay_point_hook = NULL;
    metadata_release(cluster->image);
    partition_table_free(cluster->partition_table);
    log_fixture_free(&cluster->log);
    options_free(&cluster->options);
    free(cluster);
    return 0;
}

/* ---- requests ---- */

struct pending {
    struct shard_request request;
    struct arena *arena;
    _Atomic bool sent;
    enum kafka_error error;
};

static void keep_nothing(struct shard_request *request, const void *response)
{
    (void)request;
    (void)response;
}

static void note_sent(struct shard_request *request, enum kafka_error error)
{
    struct pending *pending = CONTAINER_OF(request, struct pending, request);

    pending->error = error;
    atomic_store(&pending->sent, true);
}

static void submit(const struct cluster *cluster, struct pending *pending,
                   void (*run)(struct shard *shard, struct shard_request *request), const void *body)
{
    *pending = (struct pending){.arena = arena_new(1u << 20)};
    pending->request = (struct shard_request){.run = run,
                                              .body = body,
                                              .version = 5,
                                              .arena = pending->arena,
                                              .on_response = keep_nothing,
                                              .sent = note_sent};
    assert_int_equal(coordinator_submit(cluster->coordinator, 0, &pending->request), KAFKA_NONE);
}

static enum kafka_error await_response(struct pending *pending)
{
    for (int i = 0; i < WAITS_MAX && !atomic_load(&pending->sent); i++)
        usleep(WAIT_US);
    assert_true(atomic_load(&pending->sent));
    arena_free(pending->arena);
    return pending->error;
}

/* Retries until the coordinator has seen the change. */
static enum kafka_error send_describe(const struct cluster *cluster, const char *txn_id, int16_t passing)
{
    struct str body = str_of(txn_id);
    enum kafka_error error = passing;

    for (int i = 0; i < WAITS_MAX && (error == passing || error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS); i++) {
        struct pending pending;

        submit(cluster, &pending, txn_describe, &body);
        error = await_response(&pending);
        if (error == passing)
            usleep(WAIT_US);
    }
    return error;
}

static const struct init_producer_id_request *init_request(void)
{
    static struct init_producer_id_request request;

    message_init(&init_producer_id_request_schema, &request);
    request.transactional_id = STR_LITERAL("a");
    request.transaction_timeout_ms = 60000;
    return &request;
}

/* Returns once the request's record is in the log. */
static void send_init(const struct cluster *cluster, struct pending *pending)
{
    int64_t end = log_offsets(cluster->log.log).end;

    submit(cluster, pending, txn_init_producer, init_request());
    for (int i = 0; i < WAITS_MAX && log_offsets(cluster->log.log).end == end; i++)
        usleep(WAIT_US);
}

static void a_leader_responds_once_its_followers_have_the_records(void **state)
{
    struct cluster *cluster = *state;
    struct pending pending;

    elect(cluster, 1, 5);
    assert_int_equal(send_describe(cluster, "a", KAFKA_COORDINATOR_NOT_AVAILABLE),
                     KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
    send_init(cluster, &pending);
    usleep(20000);
    assert_false(atomic_load(&pending.sent));
    replicate(cluster);
    assert_int_equal(await_response(&pending), KAFKA_NONE);
    assert_int_equal(send_describe(cluster, "a", KAFKA_COORDINATOR_NOT_AVAILABLE), KAFKA_NONE);
}

static void requests_fail_until_lost_leadership_is_regained(void **state)
{
    struct cluster *cluster = *state;
    struct pending pending;

    elect(cluster, OTHER, 4);
    assert_int_equal(send_describe(cluster, "a", KAFKA_COORDINATOR_NOT_AVAILABLE), KAFKA_NOT_COORDINATOR);
    elect(cluster, 1, 5);
    assert_int_equal(send_describe(cluster, "a", KAFKA_NOT_COORDINATOR), KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
    send_init(cluster, &pending);
    elect(cluster, OTHER, 6);
    assert_int_equal(await_response(&pending), KAFKA_NOT_COORDINATOR);
    assert_int_equal(send_describe(cluster, "a", KAFKA_COORDINATOR_NOT_AVAILABLE), KAFKA_NOT_COORDINATOR);
    elect(cluster, 1, 7);
    replicate(cluster); /* the record was in this node's log, and is now committed */
    assert_int_equal(send_describe(cluster, "a", KAFKA_NOT_COORDINATOR), KAFKA_NONE);
}

static void a_shard_ends_before_a_later_epoch_is_visible(void **state)
{
    struct cluster *cluster = *state;

    elect(cluster, 1, 5);
    assert_int_equal(send_describe(cluster, "a", KAFKA_COORDINATOR_NOT_AVAILABLE),
                     KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
    publish(cluster, OTHER, 6, false);
    assert_int_equal(send_describe(cluster, "a", KAFKA_COORDINATOR_NOT_AVAILABLE), KAFKA_NOT_COORDINATOR);
}

static void shutdown_does_not_wait_for_followers(void **state)
{
    struct cluster *cluster = *state;
    struct pending pending;

    elect(cluster, 1, 5);
    assert_int_equal(send_describe(cluster, "a", KAFKA_COORDINATOR_NOT_AVAILABLE),
                     KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
    send_init(cluster, &pending);
    coordinator_stop(cluster->coordinator);
    assert_int_equal(await_response(&pending), KAFKA_NOT_COORDINATOR);
}

/* ---- the partition knows of a new leader before the coordinator does ---- */

static struct partition *deposed;
static _Atomic enum delay_point deposed_at;

static void depose(enum delay_point point)
{
    int32_t ids[] = {1, OTHER};
    struct metadata_partition assigned = {.leader = OTHER,
                                          .leader_epoch = 6,
                                          .partition_epoch = 6,
                                          .replica_count = 2,
                                          .isr_count = 2,
                                          .replicas = ids,
                                          .isr = ids};

    if (point == deposed_at)
        partition_assign(deposed, &assigned, 1);
}

static void depose_at(const struct cluster *cluster, enum delay_point point)
{
    deposed = cluster->partition;
    deposed_at = point;
    delay_point_hook = depose;
}

static void a_write_of_a_deposed_coordinator_is_not_acknowledged(void **state)
{
    struct cluster *cluster = *state;
    struct pending pending;

    depose_at(cluster, DELAY_COORDINATOR);
    elect(cluster, 1, 5);
    assert_int_equal(send_describe(cluster, "a", KAFKA_COORDINATOR_NOT_AVAILABLE),
                     KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
    send_init(cluster, &pending);
    assert_int_equal(await_response(&pending), KAFKA_NOT_COORDINATOR);
}

static void a_shard_deposed_while_loading_shows_nothing_uncommitted(void **state)
{
    struct cluster *cluster = *state;
    struct pending pending;

    depose_at(cluster, DELAY_POINTS); /* no delay point yet */
    elect(cluster, 1, 4);
    assert_int_equal(send_describe(cluster, "a", KAFKA_COORDINATOR_NOT_AVAILABLE),
                     KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
    send_init(cluster, &pending); /* the other replica never gets it */
    atomic_store(&deposed_at, DELAY_SHARD_LOAD);
    elect(cluster, 1, 5);
    assert_int_equal(await_response(&pending), KAFKA_NOT_COORDINATOR);
    assert_int_not_equal(send_describe(cluster, "a", KAFKA_COORDINATOR_LOAD_IN_PROGRESS), KAFKA_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_leader_responds_once_its_followers_have_the_records, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(requests_fail_until_lost_leadership_is_regained, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_shard_ends_before_a_later_epoch_is_visible, set_up, tear_down),
        cmocka_unit_test_setup_teardown(shutdown_does_not_wait_for_followers, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_write_of_a_deposed_coordinator_is_not_acknowledged, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_shard_deposed_while_loading_shows_nothing_uncommitted, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
