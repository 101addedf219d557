/* Forwarding requests to the controller, and returning its responses. */
#include "broker/core/metadata/metadata.h"
#include "broker/core/peers/peers.h"
#include "common/bug.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/api_stage.h"
#include "tests/harness/c/fake_node.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/api_versions.h"
#include "msg/create_acls.h"
#include "msg/delete_topics.h"
#include "msg/envelope.h"
#include "msg/unregister_broker.h"

#include <cmocka.h>

#define CLIENT_HOST "\x7f\0\0\1"
/* version 0; User, ANONYMOUS; no token; no tags */
#define CLIENT_NAME "\0\0\5User\nANONYMOUS\0\0"

static const struct api_versions_response_api_version apis[] = {{API_API_VERSIONS, 0, 4},
                                                                {API_ENVELOPE, 0, 0},
                                                                {API_DELETE_TOPICS, 1, 5},
                                                                {API_UNREGISTER_BROKER, 0, 0},
                                                                {API_CREATE_ACLS, 1, 3}};

static struct api_stage stage;
static char *root; /* of the metadata */
static struct fake_node controller;
static _Atomic enum kafka_error envelope_error;
static _Atomic bool silent;

static void fill_unregistered(const struct request_header *header, struct wire_reader *body,
                              struct arena *arena, struct buf *out)
{
    struct unregister_broker_request request;
    struct unregister_broker_response response;

    BUG_ON(header->api_key != API_UNREGISTER_BROKER);
    BUG_ON(message_decode(&unregister_broker_request_schema, header->api_version, body, arena, &request) !=
           PST_OK);
    message_init(&unregister_broker_response_schema, &response);
    response.error_code = KAFKA_BROKER_ID_NOT_REGISTERED;
    response.error_message = str_of(request.broker_id == 7 ? "it is seven" : "it is another one");
    response_header_encode(header->api_key, header->api_version, header->correlation_id, out);
    BUG_ON(message_encode(&unregister_broker_response_schema, header->api_version, &response, out) != PST_OK);
}

static void fill_refused_acls(const struct request_header *header, struct buf *out)
{
    struct create_acls_response_acl_creation_result results[] = {
        {KAFKA_UNSUPPORTED_VERSION, STR_LITERAL("The level is too low.")},
        {KAFKA_INVALID_REQUEST, STR_LITERAL("The host is wrong.")}};
    struct create_acls_response response = {.results = results, .results_count = 2};

    response_header_encode(header->api_key, header->api_version, header->correlation_id, out);
    BUG_ON(message_encode(&create_acls_response_schema, header->api_version, &response, out) != PST_OK);
}

static bool open_request(struct fake_node *node, const struct request_header *header,
                         struct wire_reader *body, struct buf *out)
{
    struct arena *arena;
    struct envelope_response response;
    struct envelope_request request;
    struct request_header inner;
    struct wire_reader reader;
    struct buf reply;

    (void)node;
    if (silent)
        return false;
    arena = arena_new(1 << 20);
    BUG_ON(header->api_key != API_ENVELOPE || arena == NULL);
    BUG_ON(message_decode(&envelope_request_schema, 0, body, arena, &request) != PST_OK);
    BUG_ON(!str_equal(request.request_principal, STR_LITERAL(CLIENT_NAME)));
    BUG_ON(!str_equal(request.client_host_address, STR_LITERAL(CLIENT_HOST)));
    reader = wire_reader_of(request.request_data.at, request.request_data.length);
    BUG_ON(request_header_decode(&reader, &inner) != PST_OK);
    message_init(&envelope_response_schema, &response);
    response.error_code = envelope_error;
    buf_init(&reply, 10000);
    if (envelope_error == KAFKA_NONE) {
        if (inner.api_key == API_CREATE_ACLS)
            fill_refused_acls(&inner, &reply);
        else
            fill_unregistered(&inner, &reader, arena, &reply);
        response.response_data = buf_view(&reply);
    }
    BUG_ON(message_encode(&envelope_response_schema, 0, &response, out) != PST_OK);
    buf_free(&reply);
    arena_free(arena);
    return true;
}

static int set_up(void **state)
{
    struct peers_settings settings = {.clock = &real_clock, .options = &stage.options};
    struct metadata_settings metadata = {
        .clock = &real_clock, .files = &posix_files, .cluster_id = "abcdefghijklmnopqrstuv", .node_id = 1};
    struct buf messages;
    char *text;

    (void)state;
    buf_init(&messages, 1000);
    metadata.dir = root = temp_dir_make();
    controller = (struct fake_node){.apis = apis, .api_count = 5, .reply = open_request};
    fake_node_start(&controller);
    stage = (struct api_stage){.env = {.node_id = 1}};
    assert_int_equal(metadata_open(&metadata, &stage.env.metadata, &text), PST_OK);
    assert_int_equal(workers_new("test", 1, &stage.env.workers), PST_OK);
    api_stage_open(&stage);
    assert_int_equal(peers_start(&settings, &stage.env.peers, &messages), PST_OK);
    peers_set_controller(stage.env.peers, 3001, "127.0.0.1", controller.port);
    buf_free(&messages);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    peers_stop(stage.env.peers);
    api_stage_close(&stage);
    workers_free(stage.env.workers);
    peers_free(stage.env.peers);
    metadata_close(stage.env.metadata);
    temp_dir_remove(root);
    fake_node_stop(&controller);
    return 0;
}

/* ---- the tests ---- */

static const struct unregister_broker_request seven = {.broker_id = 7};

static void the_client_gets_the_controllers_response(void **state)
{
    const struct unregister_broker_response *response =
        api_round_trip(&stage, API_UNREGISTER_BROKER, 0, &seven);

    (void)state;
    assert_int_equal(response->error_code, KAFKA_BROKER_ID_NOT_REGISTERED);
    assert_true(str_equal_text(response->error_message, "it is seven"));
}

static void an_acl_that_needs_a_higher_level_gets_advice(void **state)
{
    const struct create_acls_response *response =
        api_round_trip(&stage, API_CREATE_ACLS, 3, &(struct create_acls_request){0});

    (void)state;
    assert_int_equal(response->results_count, 2);
    assert_true(
        str_equal_text(response->results[0].error_message,
                       "The level is too low. To raise metadata.version, run penstock cluster upgrade."));
    assert_true(str_equal_text(response->results[1].error_message, "The host is wrong."));
}

static void envelope_errors_are_not_blamed_on_the_client(void **state)
{
    const struct unregister_broker_response *response;

    (void)state;
    /* this broker, not the client, lacks the permission */
    envelope_error = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    response = api_round_trip(&stage, API_UNREGISTER_BROKER, 0, &seven);
    assert_int_equal(response->error_code, KAFKA_UNKNOWN_SERVER_ERROR);
    envelope_error = KAFKA_NONE;
}

static void a_version_the_controller_lacks_ends_the_connection(void **state)
{
    char byte;
    int fd;

    (void)state;
    envelope_error = KAFKA_UNSUPPORTED_VERSION;
    fd = api_send(&stage, API_UNREGISTER_BROKER, 0, &seven);
    assert_int_equal(recv(fd, &byte, 1, 0), 0);
    close(fd);
    envelope_error = KAFKA_NONE;
}

static int16_t highest_version(int16_t api_key)
{
    struct api_versions_request request = {.client_software_name = STR_LITERAL("test"),
                                           .client_software_version = STR_LITERAL("1")};
    const struct api_versions_response *response = api_round_trip(&stage, API_API_VERSIONS, 4, &request);

    for (int32_t i = 0; i < response->api_keys_count; i++) {
        if (response->api_keys[i].api_key == api_key)
            return response->api_keys[i].max_version;
    }
    return -1;
}

static void api_versions_lists_what_broker_and_controller_support(void **state)
{
    (void)state;
    while (highest_version(API_DELETE_TOPICS) != 5) /* until the controller's versions are known */
        usleep(1000);
    assert_int_equal(highest_version(API_CREATE_TOPICS), -1);
    assert_int_equal(highest_version(API_METADATA), 13);
}

static void each_topic_gets_the_error_of_a_timed_out_request(void **state)
{
    struct str names[] = {STR_LITERAL("a"), STR_LITERAL("b")};
    struct delete_topics_request request = {.topic_names = names, .topic_names_count = 2};
    const struct delete_topics_response *response;
    int fd;

    (void)state;
    silent = true;
    controller.request_count = 0;
    fd = api_send(&stage, API_DELETE_TOPICS, 5, &request);
    while (controller.request_count == 0)
        usleep(1000);
    peers_stop(stage.env.peers);
    response = api_receive(&stage, fd, API_DELETE_TOPICS, 5);
    assert_int_equal(response->responses_count, 2);
    for (int i = 0; i < 2; i++) {
        assert_true(str_equal(response->responses[i].name, names[i]));
        assert_int_equal(response->responses[i].error_code, KAFKA_REQUEST_TIMED_OUT);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_client_gets_the_controllers_response),
        cmocka_unit_test(an_acl_that_needs_a_higher_level_gets_advice),
        cmocka_unit_test(envelope_errors_are_not_blamed_on_the_client),
        cmocka_unit_test(a_version_the_controller_lacks_ends_the_connection),
        cmocka_unit_test(api_versions_lists_what_broker_and_controller_support),
        cmocka_unit_test(each_topic_gets_the_error_of_a_timed_out_request),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
