/* The quorum provider against a model of Kafka's controllers, over real connections. */
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/peers/peers.h"
#include "common/os/workers.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/controller.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/abort_transaction_record.h"
#include "msg/begin_transaction_record.h"
#include "msg/broker_heartbeat.h"
#include "msg/end_transaction_record.h"
#include "msg/register_controller_record.h"
#include "msg/remove_topic_record.h"
#include "msg/unregister_controller_record.h"

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define CLUSTER     "abcdefghijklmnopqrstuv"
#define NODE_ID     7
#define PATIENCE_MS 10000
#define POLL_US     2000

struct fixture {
    struct controller controller;
    struct broker_options options;
    struct peers *peers;
    struct workers *control;
    struct metadata *md;
    char *dir;
    _Atomic unsigned created, deleted, changed; /* topic changes that the subscriber has seen */
    _Atomic unsigned deleted_late;              /* deletions listed after other changes of the same delta */
    char text[1000];                            /* the error message of the last operation */
};

/* ---- submitting an operation and waiting for it ---- */

struct step {
    struct worker_job job;
    struct metadata_op op;
    struct fixture *f;
    void (*send)(struct step *step);
    sem_t done;
    struct metadata_registration registration;
    int64_t first_id;
};

static void step_done(struct metadata_op *op)
{
    sem_post(&CONTAINER_OF(op, struct step, op)->done);
}

static void run_step(struct worker_job *job)
{
    struct step *step = CONTAINER_OF(job, struct step, job);

    step->send(step);
}

static void begin_step(struct fixture *f, struct step *step, void (*send)(struct step *step))
{
    step->job = (struct worker_job){.run = run_step};
    step->op = (struct metadata_op){.done = step_done};
    step->f = f;
    step->send = send;
    sem_init(&step->done, 0, 0);
    workers_submit(f->control, &step->job);
}

static enum kafka_error end_step(struct fixture *f, struct step *step)
{
    sem_wait(&step->done);
    sem_destroy(&step->done);
    snprintf(f->text, sizeof f->text, "%s", step->op.error_text == NULL ? "" : step->op.error_text);
    return step->op.error;
}

static int16_t take_step(struct fixture *f, struct step *step, void (*send)(struct step *step))
{
    begin_step(f, step, send);
    return end_step(f, step);
}

static void send_register(struct step *step)
{
    static const struct uuid directory = {.bytes = {9, 9}};
    static const struct metadata_endpoint endpoint = {{"PLAINTEXT", 9}, {"127.0.0.1", 9}, 9092, 0};

    step->registration = (struct metadata_registration){.endpoints = &endpoint,
                                                        .endpoint_count = 1,
                                                        .directories = &directory,
                                                        .directory_count = 1,
                                                        .previous_broker_epoch = -1};
    metadata_register(step->f->md, &step->registration, &step->op);
}

static void send_unfence(struct step *step)
{
    metadata_unfence(step->f->md, &step->op);
}

static void send_ids(struct step *step)
{
    metadata_allocate_producer_ids(step->f->md, &step->first_id, &step->op);
}

static void send_leave(struct step *step)
{
    metadata_leave(step->f->md, PATIENCE_MS, &step->op);
}

static int16_t join(struct fixture *f)
{
    struct step step = {0};

    return take_step(f, &step, send_register);
}

/* ---- fixture ---- */

static void record_delta(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct fixture *f = arg;

    (void)image;
    for (unsigned i = 0; i < delta->topic_count; i++) {
        f->created += delta->topics[i].before == NULL;
        f->deleted += delta->topics[i].after == NULL;
        f->deleted_late += delta->topics[i].after == NULL && i > 0 && delta->topics[i - 1].after != NULL;
        f->changed += delta->topics[i].before != NULL && delta->topics[i].after != NULL;
    }
}

static void open_quorum(struct fixture *f)
{
    struct peers_settings peers = {&real_clock, &f->options};
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .dir = f->dir,
                                         .cluster_id = CLUSTER,
                                         .node_id = NODE_ID,
                                         .options = &f->options,
                                         .directory = {.bytes = {9, 9}}};
    struct buf messages;
    char address[32];
    char *text;

    buf_init(&messages, 10000);
    snprintf(address, sizeof address, "127.0.0.1:%u", f->controller.port);
    assert_int_equal(
        options_set(&f->options, "controller.quorum.bootstrap.servers", address, "test", &messages), PST_OK);
    assert_int_equal(peers_start(&peers, &f->peers, &messages), PST_OK);
    assert_int_equal(workers_new("control", 1, &f->control), PST_OK);
    settings.peers = f->peers;
    settings.control = f->control;
    assert_int_equal(metadata_open(&settings, &f->md, &text), PST_OK);
    assert_int_equal(metadata_subscribe(f->md, record_delta, f), PST_OK);
    buf_free(&messages);
}

static void close_quorum(struct fixture *f)
{
    struct step step = {0};

    assert_int_equal(take_step(f, &step, send_leave), KAFKA_NONE);
    peers_stop(f->peers);
    workers_free(f->control);
    metadata_close(f->md);
    peers_free(f->peers);
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);

    controller_start(&f->controller, CLUSTER);
    controller_add_feature(&f->controller, "metadata.version", 30);
    assert_int_equal(options_init(&f->options), PST_OK);
    f->options.broker_heartbeat_interval_ms = 50;
    f->options.controller_quorum_request_timeout_ms = 1500;
    f->options.initial_broker_registration_timeout_ms = 5000;
    f->dir = temp_dir_make();
    open_quorum(f);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    close_quorum(f);
    controller_stop(&f->controller);
    options_free(&f->options);
    temp_dir_remove(f->dir);
    free(f);
    return 0;
}

/* ---- inspecting the image ---- */

static bool has_topic(struct fixture *f, const char *name)
{
    const struct metadata_image *image = metadata_acquire(f->md);
    bool found = metadata_topic_find(image, str_of(name)) != NULL;

    metadata_release(image);
    return found;
}

static void wait_for_topic(struct fixture *f, const char *name)
{
    for (int i = 0; i < PATIENCE_MS * 1000 / POLL_US && !has_topic(f, name); i++)
        usleep(POLL_US);
    assert_true(has_topic(f, name));
}

/* ---- tests ---- */

static void a_broker_joins_serves_and_leaves(void **state)
{
    struct fixture *f = *state;
    struct step step = {0};
    const struct metadata_image *image;

    assert_false(metadata_is_standalone(f->md));
    assert_int_equal(join(f), KAFKA_NONE);
    assert_int_equal(metadata_broker_epoch(f->md), 1); /* the offset of its registration */
    image = metadata_acquire(f->md);
    assert_true(metadata_broker_find(image, NODE_ID)->fenced);
    metadata_release(image);
    assert_int_equal(take_step(f, &step, send_unfence), KAFKA_NONE);
    image = metadata_acquire(f->md);
    assert_false(metadata_broker_find(image, NODE_ID)->fenced);
    metadata_release(image);
    assert_int_equal(take_step(f, &step, send_ids), KAFKA_NONE);
    assert_int_equal(step.first_id, 5000);
    close_quorum(f);
    assert_true(controller_has_fenced(&f->controller));
    open_quorum(f);
}

static void every_start_is_a_new_incarnation(void **state)
{
    struct fixture *f = *state;
    int64_t epoch;

    controller_add_topic(&f->controller, "t", 1);
    assert_int_equal(join(f), KAFKA_NONE);
    epoch = metadata_broker_epoch(f->md);
    wait_for_topic(f, "t");
    close_quorum(f);
    open_quorum(f);
    assert_true(has_topic(f, "t")); /* from the local copy, before any controller can have responded */
    assert_int_equal(join(f), KAFKA_NONE);
    assert_true(metadata_broker_epoch(f->md) > epoch);
}

static void a_fenced_broker_can_register_again(void **state)
{
    struct fixture *f = *state;
    struct step step = {0};
    int64_t epoch;

    assert_int_equal(join(f), KAFKA_NONE);
    epoch = metadata_broker_epoch(f->md);
    controller_refuse(&f->controller, KAFKA_DUPLICATE_BROKER_REGISTRATION);
    assert_int_equal(join(f), KAFKA_NONE);
    assert_true(metadata_broker_epoch(f->md) > epoch);
    assert_int_equal(take_step(f, &step, send_unfence), KAFKA_NONE);
}

/* Waits for more Fetch requests than it takes to fail a start. */
static void await_many_fetches(struct fixture *f)
{
    unsigned enough = controller_fetch_count(&f->controller) + 6;

    for (int i = 0; i < PATIENCE_MS * 1000 / POLL_US && controller_fetch_count(&f->controller) < enough; i++)
        usleep(POLL_US);
    assert_true(controller_fetch_count(&f->controller) >= enough);
}

static void a_foreign_controller_does_not_end_a_joined_broker(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(join(f), KAFKA_NONE);
    controller_set_cluster(&f->controller, "another");
    controller_add_topic(&f->controller, "t", 1);
    await_many_fetches(f);
    assert_false(metadata_is_offline(f->md));
    assert_false(has_topic(f, "t"));
    controller_set_cluster(&f->controller, CLUSTER);
    wait_for_topic(f, "t");
}

static void a_foreign_controller_ends_a_start(void **state)
{
    struct fixture *f = *state;

    close_quorum(f);
    controller_set_cluster(&f->controller, "another");
    open_quorum(f);
    assert_int_not_equal(join(f), KAFKA_NONE);
    assert_non_null(strstr(f->text, "another cluster"));
}

static void the_id_of_a_voter_is_refused(void **state)
{
    struct fixture *f = *state;

    close_quorum(f);
    controller_set_other_voter(&f->controller, NODE_ID);
    open_quorum(f);
    assert_int_not_equal(join(f), KAFKA_NONE);
    assert_non_null(strstr(f->text, "node.id=7 is the id of a controller"));
}

static void a_damaged_batch_is_fetched_again(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(join(f), KAFKA_NONE);
    controller_damage(&f->controller, true);
    controller_add_topic(&f->controller, "t", 1);
    await_many_fetches(f);
    assert_false(metadata_is_offline(f->md));
    assert_false(has_topic(f, "t"));
    controller_damage(&f->controller, false);
    wait_for_topic(f, "t");
}

static void a_registration_is_tried_again_while_an_old_session_lasts(void **state)
{
    struct fixture *f = *state;

    controller_refuse(&f->controller, KAFKA_DUPLICATE_BROKER_REGISTRATION);
    assert_int_equal(join(f), KAFKA_NONE);
}

static void an_unknown_feature_level_explains_the_fix(void **state)
{
    struct fixture *f = *state;

    controller_add_feature(&f->controller, "share.version", 3);
    controller_add_feature(&f->controller, "streams.version", 1);
    controller_refuse(&f->controller, KAFKA_UNSUPPORTED_VERSION);
    assert_int_not_equal(join(f), KAFKA_NONE);
    assert_non_null(strstr(f->text, "share.version is at level 3"));
    assert_non_null(strstr(f->text, "Upgrade Penstock"));
}

static void metadata_transactions_are_seen_whole_or_not_at_all(void **state)
{
    struct fixture *f = *state;
    struct begin_transaction_record begin;
    struct end_transaction_record end;
    struct abort_transaction_record abort_record;

    message_init(&begin_transaction_record_schema, &begin);
    message_init(&end_transaction_record_schema, &end);
    message_init(&abort_transaction_record_schema, &abort_record);
    controller_add(&f->controller, RECORD_BEGIN_TRANSACTION, 0, &begin_transaction_record_schema, &begin);
    controller_add_topic(&f->controller, "aborted", 1);
    controller_add(&f->controller, RECORD_ABORT_TRANSACTION, 0, &abort_transaction_record_schema,
                   &abort_record);
    controller_add_topic(&f->controller, "between", 2);
    wait_for_topic(f, "between");
    assert_false(has_topic(f, "aborted"));
    controller_add(&f->controller, RECORD_BEGIN_TRANSACTION, 0, &begin_transaction_record_schema, &begin);
    controller_add_topic(&f->controller, "first", 3);
    await_many_fetches(f);
    assert_false(has_topic(f, "first"));
    controller_add_topic(&f->controller, "second", 4);
    controller_add(&f->controller, RECORD_END_TRANSACTION, 0, &end_transaction_record_schema, &end);
    wait_for_topic(f, "first");
    assert_true(has_topic(f, "second"));
}

/* Partitions are also looked up by topic name, so the old ones must be deleted first. */
static void a_topic_that_is_made_again_is_deleted_before(void **state)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    struct fixture *f = *state;
    struct begin_transaction_record begin;
    struct end_transaction_record end;
    struct remove_topic_record removed;

    for (uint8_t i = 0; i < 8; i++)
        controller_add_topic(&f->controller, names[i], (uint8_t)(1 + i));
    wait_for_topic(f, "h");
    message_init(&begin_transaction_record_schema, &begin);
    message_init(&end_transaction_record_schema, &end);
    message_init(&remove_topic_record_schema, &removed);
    controller_add(&f->controller, RECORD_BEGIN_TRANSACTION, 0, &begin_transaction_record_schema, &begin);
    for (uint8_t i = 0; i < 8; i++) {
        removed.topic_id.bytes[0] = (uint8_t)(1 + i);
        controller_add(&f->controller, RECORD_REMOVE_TOPIC, 0, &remove_topic_record_schema, &removed);
        controller_add_topic(&f->controller, names[i], (uint8_t)(101 + i));
    }
    controller_add_topic(&f->controller, "end", 50);
    controller_add(&f->controller, RECORD_END_TRANSACTION, 0, &end_transaction_record_schema, &end);
    wait_for_topic(f, "end");
    close_quorum(f); /* the subscriber has seen everything */
    open_quorum(f);
    assert_int_equal(f->deleted, 8);
    assert_int_equal(f->deleted_late, 0);
}

static void the_records_of_kafka_4_4_are_read(void **state)
{
    struct fixture *f = *state;
    struct register_controller_record registered;
    struct unregister_controller_record unregistered = {.controller_id = 3002};

    message_init(&register_controller_record_schema, &registered);
    registered.controller_id = unregistered.controller_id;
    controller_add_feature(&f->controller, "metadata.version", 33);
    controller_add(&f->controller, RECORD_REGISTER_CONTROLLER, 0, &register_controller_record_schema,
                   &registered);
    controller_add(&f->controller, RECORD_UNREGISTER_CONTROLLER, 0, &unregister_controller_record_schema,
                   &unregistered);
    controller_add_topic(&f->controller, "later", 1);
    wait_for_topic(f, "later");
}

static void only_committed_records_count(void **state)
{
    struct fixture *f = *state;

    controller_add_topic(&f->controller, "early", 1);
    wait_for_topic(f, "early");
    controller_commit(&f->controller, 3);
    controller_add_topic(&f->controller, "late", 2);
    await_many_fetches(f);
    assert_false(has_topic(f, "late"));
    controller_commit(&f->controller, INT64_MAX);
    wait_for_topic(f, "late");
}

/* Returns the local copy of the image, for the controller to serve as a snapshot. */
static struct str take_copy(struct fixture *f, int64_t end_offset)
{
    char path[512];
    size_t length;
    char *bytes;

    snprintf(path, sizeof path, "%s/" METADATA_DIR_NAME "/%020lld-0000000001.checkpoint", f->dir,
             (long long)end_offset);
    bytes = file_get(path, &length);
    return str_of_bytes(bytes, length);
}

static void a_snapshot_replaces_what_is_there(void **state)
{
    struct fixture *f = *state;
    struct str snapshot;

    controller_add_topic(&f->controller, "stays", 1);
    controller_add_topic(&f->controller, "comes", 2);
    wait_for_topic(f, "comes");
    close_quorum(f);
    snapshot = take_copy(f, 5);

    /* a broker that has different metadata and was down for a long time */
    temp_dir_remove(f->dir);
    f->dir = temp_dir_make();
    controller_stop(&f->controller);
    controller_start(&f->controller, CLUSTER);
    controller_add_feature(&f->controller, "metadata.version", 30);
    controller_add_topic(&f->controller, "stays", 1);
    controller_add_topic(&f->controller, "goes", 3);
    open_quorum(f);
    wait_for_topic(f, "goes");
    close_quorum(f);
    for (int i = 0; i < 5; i++)
        controller_add_feature(&f->controller, "metadata.version", 30);
    controller_compact(&f->controller, snapshot);
    f->created = f->deleted = f->changed = 0;
    open_quorum(f);
    wait_for_topic(f, "comes");
    assert_false(has_topic(f, "goes"));
    for (int i = 0; i < PATIENCE_MS * 1000 / POLL_US && f->deleted == 0;
         i++) /* subscribers are notified after the image is published */
        usleep(POLL_US);
    assert_int_equal(f->created, 1);
    assert_int_equal(f->deleted, 1);
    assert_int_equal(f->changed, 0);
    controller_add_topic(&f->controller, "later", 4); /* the log continues after the snapshot */
    wait_for_topic(f, "later");
    free((char *)(uintptr_t)snapshot.at);
}

static void a_copy_of_another_history_is_thrown_away(void **state)
{
    struct fixture *f = *state;

    for (uint8_t i = 1; i < 5; i++)
        controller_add_topic(&f->controller, (const char[]){(char)('a' + i), '\0'}, i);
    wait_for_topic(f, "e");
    close_quorum(f);
    controller_stop(&f->controller);
    controller_start(&f->controller, CLUSTER);
    controller_add_feature(&f->controller, "metadata.version", 30);
    controller_add_topic(&f->controller, "new", 9);
    open_quorum(f);
    wait_for_topic(f, "new");
    assert_false(has_topic(f, "e"));
    close_quorum(f);
    for (uint8_t i = 10; i < 16; i++) /* the new log grows beyond the end of the old one */
        controller_add_topic(&f->controller, (const char[]){(char)('a' + i), '\0'}, i);
    open_quorum(f);
    wait_for_topic(f, "p");
    assert_false(has_topic(f, "e"));
}

static bool comes_to_fenced(struct fixture *f, bool fenced)
{
    for (int i = 0; i < PATIENCE_MS * 1000 / POLL_US; i++) {
        if (controller_has_fenced(&f->controller) == fenced)
            return true;
        usleep(POLL_US);
    }
    return false;
}

static void an_unknown_feature_takes_the_metadata_offline(void **state)
{
    struct fixture *f = *state;
    struct step step = {0};

    assert_int_equal(join(f), KAFKA_NONE);
    assert_int_equal(take_step(f, &step, send_unfence), KAFKA_NONE);
    controller_add_feature(&f->controller, "new.feature", 3);
    assert_true(comes_to_fenced(f, true)); /* so other brokers take over */
    assert_true(metadata_is_offline(f->md));
    assert_int_equal(take_step(f, &step, send_unfence), KAFKA_UNKNOWN_SERVER_ERROR);
    assert_non_null(strstr(f->text, "new.feature"));
}

/* A heartbeat that another sender issues with this broker's id. */
struct foreign_beat {
    struct peer_request request;
    struct broker_heartbeat_request body;
    sem_t done;
};

static void note_foreign_beat(struct peer_request *request, link_err_t error, const char *text,
                              const void *response)
{
    (void)text;
    assert_int_equal(error, LINK_ERR_NONE);
    assert_int_equal(((const struct broker_heartbeat_response *)response)->error_code, KAFKA_NONE);
    sem_post(&CONTAINER_OF(request, struct foreign_beat, request)->done);
}

static void beat_in_its_name(struct fixture *f, bool want_fence)
{
    struct foreign_beat beat = {.request = {.api_key = API_BROKER_HEARTBEAT,
                                            .version_max = 2,
                                            .body = &beat.body,
                                            .timeout_ms = PATIENCE_MS,
                                            .on_response = note_foreign_beat}};

    message_init(&broker_heartbeat_request_schema, &beat.body);
    beat.body.broker_id = NODE_ID;
    beat.body.broker_epoch = f->controller.broker_epoch;
    beat.body.current_metadata_offset = INT64_MAX;
    beat.body.want_fence = want_fence;
    sem_init(&beat.done, 0, 0);
    peers_send_to_controller(f->peers, CONNECTION_OTHERS, &beat.request);
    sem_wait(&beat.done);
    sem_destroy(&beat.done);
}

static void a_wrongly_fenced_broker_sends_a_heartbeat_at_once(void **state)
{
    struct fixture *f = *state;
    struct step step = {0};

    f->options.broker_heartbeat_interval_ms = 100 * PATIENCE_MS;
    assert_int_equal(join(f), KAFKA_NONE);
    assert_int_equal(take_step(f, &step, send_unfence), KAFKA_NONE);
    beat_in_its_name(f, true);
    assert_true(comes_to_fenced(f, false));
}

static bool image_has_it_fenced(struct fixture *f)
{
    const struct metadata_image *image = metadata_acquire(f->md);
    bool fenced = metadata_broker_find(image, NODE_ID)->fenced;

    metadata_release(image);
    return fenced;
}

static void a_killed_broker_ignores_the_fencing_of_its_previous_incarnation(void **state)
{
    struct fixture *f = *state;
    struct step step = {0};
    int64_t end;

    assert_int_equal(join(f), KAFKA_NONE);
    close_quorum(f);
    end = f->controller.log[f->controller.count - 1].end_offset;
    controller_commit(&f->controller, end);
    open_quorum(f);
    beat_in_its_name(f, false); /* as if the broker had served until it was killed */
    begin_step(f, &step, send_register);
    while (metadata_broker_epoch(f->md) < 0 || !controller_has_fenced(&f->controller))
        usleep(POLL_US);
    controller_commit(&f->controller, end + 1);
    while (image_has_it_fenced(f))
        usleep(POLL_US);
    controller_commit(&f->controller, INT64_MAX);
    assert_int_equal(end_step(f, &step), KAFKA_NONE);
    assert_true(controller_has_fenced(&f->controller)); /* the broker is not ready for clients yet */
}

static void controllers_learn_of_a_failed_directory(void **state)
{
    struct fixture *f = *state;
    struct uuid directory = {.bytes = {9, 9}};

    assert_int_equal(join(f), KAFKA_NONE);
    metadata_note_offline_directory(f->md, &directory);
    for (int i = 0; i < PATIENCE_MS * 1000 / POLL_US && controller_offline_count(&f->controller) == 0; i++)
        usleep(POLL_US);
    assert_int_equal(controller_offline_count(&f->controller), 1);
    assert_false(metadata_is_offline(f->md));
}

static bool comes_to_cordon(struct fixture *f, int32_t count)
{
    for (int i = 0; i < PATIENCE_MS * 1000 / POLL_US; i++) {
        if (controller_cordoned_count(&f->controller) == count)
            return true;
        usleep(POLL_US);
    }
    return false;
}

static void controllers_learn_of_cordoned_directories(void **state)
{
    struct fixture *f = *state;
    struct uuid directories[] = {{.bytes = {9, 9}}, {.bytes = {8, 8}}};

    assert_int_equal(join(f), KAFKA_NONE);
    assert_true(comes_to_cordon(f, 0));
    metadata_note_cordoned_directories(f->md, directories, 2);
    assert_true(comes_to_cordon(f, 2));
    metadata_note_cordoned_directories(f->md, directories, 0);
    assert_true(comes_to_cordon(f, 0));
}

static void an_unreported_failed_directory_takes_the_metadata_offline(void **state)
{
    struct fixture *f = *state;
    struct uuid directory = {.bytes = {9, 9}};

    f->options.log_dir_failure_timeout_ms = 100;
    assert_int_equal(join(f), KAFKA_NONE);
    controller_go_deaf(&f->controller, true);
    metadata_note_offline_directory(f->md, &directory);
    for (int i = 0; i < PATIENCE_MS * 1000 / POLL_US && !metadata_is_offline(f->md); i++)
        usleep(POLL_US);
    assert_true(metadata_is_offline(f->md));
    controller_go_deaf(&f->controller, false);
}

int main(void)
{
#define ROW(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        ROW(a_broker_joins_serves_and_leaves),
        ROW(every_start_is_a_new_incarnation),
        ROW(a_fenced_broker_can_register_again),
        ROW(a_registration_is_tried_again_while_an_old_session_lasts),
        ROW(a_foreign_controller_does_not_end_a_joined_broker),
        ROW(a_foreign_controller_ends_a_start),
        ROW(a_damaged_batch_is_fetched_again),
        ROW(the_id_of_a_voter_is_refused),
        ROW(an_unknown_feature_level_explains_the_fix),
        ROW(metadata_transactions_are_seen_whole_or_not_at_all),
        ROW(a_topic_that_is_made_again_is_deleted_before),
        ROW(the_records_of_kafka_4_4_are_read),
        ROW(only_committed_records_count),
        ROW(a_snapshot_replaces_what_is_there),
        ROW(a_copy_of_another_history_is_thrown_away),
        ROW(an_unknown_feature_takes_the_metadata_offline),
        ROW(a_wrongly_fenced_broker_sends_a_heartbeat_at_once),
        ROW(a_killed_broker_ignores_the_fencing_of_its_previous_incarnation),
        ROW(controllers_learn_of_a_failed_directory),
        ROW(controllers_learn_of_cordoned_directories),
        ROW(an_unreported_failed_directory_takes_the_metadata_offline),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
