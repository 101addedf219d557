/* The directory of a replica is reported until the metadata has it. */
#include "broker/core/metadata/metadata_internal.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/health.h"
#include "broker/core/server/replicas/replica_dirs.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/quiet_manager.h"

static const struct metadata_provider *real;
static unsigned requests;

/* The first request fails.  The second succeeds without effect, as when the controllers refuse
 * one partition. */
static void assign_reluctantly(struct metadata *md, const struct metadata_directory_assignment *assignments,
                               unsigned count, struct metadata_op *op)
{
    if (++requests > 2)
        real->assign_directories(md, assignments, count, op);
    else
        metadata_complete_with(md, op, requests == 1 ? KAFKA_REQUEST_TIMED_OUT : KAFKA_NONE,
                               "a test says so");
}

static enum kafka_error accept_configs(void *arg, enum metadata_resource type, struct str name,
                                       const struct metadata_config *configs, unsigned count,
                                       struct arena *arena, const char **ret_text)
{
    (void)arg;
    (void)type;
    (void)name;
    (void)configs;
    (void)count;
    (void)arena;
    (void)ret_text;
    return KAFKA_NONE;
}

/* Topic "t" has one partition, in a directory that the log manager does not have. */
static struct metadata *metadata_with_topic(const char *dir)
{
    static const struct uuid elsewhere = {{1, 2, 3}};
    static const struct metadata_endpoint endpoint = {{"PLAINTEXT", 9}, {"127.0.0.1", 9}, 9092, 0};
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .dir = dir,
                                         .cluster_id = "abcdefghijklmnopqrstuv",
                                         .node_id = 1,
                                         .rules = {NULL, accept_configs}};
    struct metadata_registration registration = {
        .endpoints = &endpoint, .endpoint_count = 1, .directories = &elsewhere, .directory_count = 1};
    struct metadata_new_topic topic = {
        .name = STR_LITERAL("t"), .partition_count = 1, .replication_factor = 1};
    struct arena *arena = arena_new(1 << 20);
    struct metadata *md;
    char *text;

    assert_int_equal(metadata_open(&settings, &md, &text), PST_OK);
    metadata_register(md, &registration, metadata_op_new());
    metadata_create_topics(md, &topic, 1, false, arena, metadata_op_new());
    assert_int_equal(topic.error, KAFKA_NONE);
    arena_free(arena);
    return md;
}

static void an_assignment_is_repeated_until_it_has_taken_effect(void **state)
{
    static struct replica_dirs dirs;
    struct health health = {.state = HEALTH_SERVING};
    struct api_env env = {.node_id = 1, .health = &health, .clock = &real_clock};
    struct log_fixture fixture;
    struct log_wanted wanted = {0};
    struct metadata_provider reluctant;
    const struct metadata_image *image;
    struct uuid id, directory;

    (void)state;
    log_fixture_init(&fixture);
    env.logs = quiet_manager_new(&fixture, (const char *const[]){fixture.root}, 1, NULL);
    env.metadata = metadata_with_topic(fixture.root);
    real = env.metadata->provider;
    reluctant = *real;
    reluctant.assign_directories = assign_reluctantly;
    env.metadata->provider = &reluctant;
    image = metadata_acquire(env.metadata);
    id = metadata_topic_find(image, STR_LITERAL("t"))->id;
    metadata_release(image);
    log_manager_open(env.logs, STR_LITERAL("t"), &id, &fixture.config, &wanted, 1);
    assert_int_equal(partition_table_new(&env.partition_table), PST_OK);
    assert_int_equal(partition_table_add(env.partition_table,
                                         partition_new(NULL, STR_LITERAL("t"), &id, 0,
                                                       log_manager_find(env.logs, STR_LITERAL("t"), 0))),
                     PST_OK);
    assert_int_equal(workers_new("control", 1, &env.control), PST_OK);

    replica_dirs_init(&dirs, &env);
    replica_dirs_changed(&dirs);
    for (int i = 0; i < 10; i++) {
        workers_drain(env.control);
        replica_dirs_tick(&dirs);
    }
    workers_free(env.control);
    assert_int_equal(requests, 3);
    image = metadata_acquire(env.metadata);
    directory = metadata_replica_directory(metadata_topic_find_by_id(image, &id)->partitions[0], 1);
    metadata_release(image);
    id = log_dir_id(log_manager_dir(env.logs, 0));
    assert_true(uuid_equal(&directory, &id));

    partition_table_free(env.partition_table);
    metadata_close(env.metadata);
    assert_int_equal(log_manager_close(env.logs), PST_OK);
    log_fixture_free(&fixture);
}

static struct health starting_health;
static struct replica_dirs starting;
static bool has_settled;
static bool has_next_pass;

static void note_settled(void *arg, const char *error)
{
    (void)arg;
    (void)error;
    has_settled = true;
}

static void refuse_request(struct worker_job *job)
{
    (void)job;
    starting.op.error_text = kafka_error_text(starting.op.error);
    starting.op.done(&starting.op);
    has_next_pass = starting.job.state == WORKER_JOB_QUEUED;
    starting_health.state = HEALTH_STOPPING; /* that pass would need metadata */
}

static void fail_request_during_start(enum kafka_error error, bool is_settling)
{
    struct api_env env = {.health = &starting_health};
    struct worker_job response = {.run = refuse_request};

    starting_health.state = HEALTH_STARTING;
    has_settled = false;
    assert_int_equal(workers_new("control", 1, &env.control), PST_OK);
    replica_dirs_init(&starting, &env);
    starting.op.error = error;
    starting.is_settling = is_settling;
    starting.is_in_flight = true;
    replica_dirs_settle(&starting, note_settled, NULL);
    workers_drain(env.control);
    workers_submit(env.control, &response);
    workers_drain(env.control);
    workers_free(env.control);
}

/* A starting broker has no ticks, so nothing else would begin another pass. */
static void a_start_goes_on_after_a_request_of_the_earlier_registration_fails(void **state)
{
    (void)state;
    fail_request_during_start(KAFKA_STALE_BROKER_EPOCH, false);
    assert_false(has_settled);
    assert_true(has_next_pass);
}

static void a_start_waits_for_silent_controllers_but_ends_with_a_refusal(void **state)
{
    (void)state;
    fail_request_during_start(KAFKA_REQUEST_TIMED_OUT, true);
    assert_false(has_settled);
    assert_true(has_next_pass);
    fail_request_during_start(KAFKA_STALE_BROKER_EPOCH, true);
    assert_true(has_settled);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_assignment_is_repeated_until_it_has_taken_effect),
        cmocka_unit_test(a_start_goes_on_after_a_request_of_the_earlier_registration_fails),
        cmocka_unit_test(a_start_waits_for_silent_controllers_but_ends_with_a_refusal)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
