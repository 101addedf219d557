/* Requests to other nodes, tested against scripted nodes on 127.0.0.1. */
#include "broker/core/peers/peers.h"
#include "common/bug.h"
#include "msg/allocate_producer_ids.h"
#include "msg/describe_cluster.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/fake_node.h"

#include <netinet/in.h>
#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define PATIENCE_MS 60000
#define CLUSTER     "Some-cluster"

/* ---- nodes ---- */

struct node {
    struct fake_node fake;
    int number;
    _Atomic enum kafka_error error; /* the error code of its responses */
    _Atomic bool silent;
};

static const struct api_versions_response_api_version apis[] = {
    {API_API_VERSIONS, 0, 4}, {API_ALLOCATE_PRODUCER_IDS, 0, 0}, {API_DESCRIBE_CLUSTER, 0, 1}};

static bool respond_as_scripted(struct fake_node *fake, const struct request_header *header,
                                struct wire_reader *body, struct buf *out)
{
    const struct node *node = CONTAINER_OF(fake, struct node, fake);
    const struct message_schema *schema = api_find(header->api_key)->response;
    union {
        struct allocate_producer_ids_response ids;
        struct describe_cluster_response cluster;
    } response;

    (void)body;
    message_init(schema, &response);
    if (header->api_key == API_ALLOCATE_PRODUCER_IDS) {
        response.ids.error_code = node->error;
        response.ids.producer_id_start = node->number;
    } else {
        response.cluster.error_code = node->error;
        response.cluster.cluster_id = STR_LITERAL(CLUSTER);
    }
    BUG_ON(message_encode(schema, header->api_version, &response, out) != PST_OK);
    return !node->silent;
}

static void node_start(struct node *node, int number)
{
    *node =
        (struct node){.number = number, .fake = {.apis = apis, .api_count = 3, .reply = respond_as_scripted}};
    fake_node_start(&node->fake);
}

/* ---- the sender ---- */

struct stage {
    struct broker_options options;
    struct buf messages;
    struct peers *peers;
    struct node nodes[2];
};

static int open_stage(void **state)
{
    struct stage *stage = calloc(1, sizeof *stage);
    struct peers_settings settings = {.clock = &real_clock, .options = &stage->options};

    buf_init(&stage->messages, 10000);
    assert_int_equal(options_init(&stage->options), PST_OK);
    assert_int_equal(peers_start(&settings, &stage->peers, &stage->messages), PST_OK);
    for (int i = 0; i < 2; i++)
        node_start(&stage->nodes[i], i);
    *state = stage;
    return 0;
}

static int close_stage(void **state)
{
    struct stage *stage = *state;

    peers_stop(stage->peers);
    peers_free(stage->peers);
    for (int i = 0; i < 2; i++)
        fake_node_stop(&stage->nodes[i].fake);
    options_free(&stage->options);
    buf_free(&stage->messages);
    free(stage);
    return 0;
}

struct inquiry {
    struct peer_request request;
    struct allocate_producer_ids_request ids;
    sem_t ended;
    link_err_t error;
    int64_t by; /* the number of the node that responded */
};

static void note_inquiry(struct peer_request *request, link_err_t error, const char *text,
                         const void *response)
{
    struct inquiry *inquiry = CONTAINER_OF(request, struct inquiry, request);

    assert_non_null(text);
    inquiry->error = error;
    if (error == LINK_ERR_NONE)
        inquiry->by = ((const struct allocate_producer_ids_response *)response)->producer_id_start;
    sem_post(&inquiry->ended);
}

static void prepare(struct inquiry *inquiry, int64_t timeout_ms)
{
    *inquiry = (struct inquiry){.by = -1,
                                .request = {.api_key = API_ALLOCATE_PRODUCER_IDS,
                                            .body = &inquiry->ids,
                                            .timeout_ms = timeout_ms,
                                            .on_response = note_inquiry}};
    sem_init(&inquiry->ended, 0, 0);
}

static void await(struct inquiry *inquiry)
{
    sem_wait(&inquiry->ended);
    sem_destroy(&inquiry->ended);
}

static void send_to_broker(struct stage *stage, int32_t id, int64_t timeout_ms, struct inquiry *inquiry)
{
    prepare(inquiry, timeout_ms);
    peers_send(stage->peers, id, &inquiry->request);
    await(inquiry);
}

/* ---- tests ---- */

static void requests_go_to_a_brokers_latest_address(void **state)
{
    struct stage *stage = *state;
    struct inquiry inquiry;

    send_to_broker(stage, 7, PATIENCE_MS, &inquiry);
    assert_int_equal(inquiry.error, LINK_ERR_TRANSPORT);
    for (int i = 0; i < 2; i++) {
        peers_set_broker(stage->peers, 7, "127.0.0.1", stage->nodes[i].fake.port);
        send_to_broker(stage, 7, PATIENCE_MS, &inquiry);
        assert_int_equal(inquiry.error, LINK_ERR_NONE);
        assert_int_equal(inquiry.by, i);
    }
    peers_set_broker(stage->peers, 7, NULL, 0);
    send_to_broker(stage, 7, PATIENCE_MS, &inquiry);
    assert_int_equal(inquiry.error, LINK_ERR_TRANSPORT);
}

static void requests_to_a_broker_fail_when_it_leaves(void **state)
{
    struct stage *stage = *state;
    struct inquiry inquiry;

    stage->nodes[0].silent = true;
    peers_set_broker(stage->peers, 7, "127.0.0.1", stage->nodes[0].fake.port);
    prepare(&inquiry, PATIENCE_MS);
    peers_send(stage->peers, 7, &inquiry.request);
    while (stage->nodes[0].fake.request_count == 0)
        usleep(1000);
    peers_set_broker(stage->peers, 7, NULL, 0);
    await(&inquiry);
    assert_int_equal(inquiry.error, LINK_ERR_TRANSPORT);
}

static void a_timeout_closes_the_connection(void **state)
{
    struct stage *stage = *state;
    struct inquiry inquiry;

    stage->nodes[0].silent = true;
    peers_set_broker(stage->peers, 7, "127.0.0.1", stage->nodes[0].fake.port);
    send_to_broker(stage, 7, 200, &inquiry);
    assert_int_equal(inquiry.error, LINK_ERR_TIMED_OUT);
    stage->nodes[0].silent = false;
    send_to_broker(stage, 7, PATIENCE_MS, &inquiry);
    assert_int_equal(inquiry.error, LINK_ERR_NONE);
    assert_int_equal(stage->nodes[0].fake.accepted, 2);
}

/* Sends a request that the first node never answers. */
static void send_unanswered(struct stage *stage, uint64_t owner, struct inquiry *inquiry)
{
    struct node *node = &stage->nodes[0];
    int before = node->fake.request_count;

    node->silent = true;
    prepare(inquiry, PATIENCE_MS);
    inquiry->request.owner = owner;
    peers_send(stage->peers, 7, &inquiry->request);
    while (node->fake.request_count == before)
        usleep(1000);
    node->silent = false;
}

static void an_owner_does_not_wait_for_another(void **state)
{
    struct stage *stage = *state;
    struct inquiry stuck[3], other;

    peers_set_broker(stage->peers, 7, "127.0.0.1", stage->nodes[0].fake.port);
    for (int i = 0; i < 3; i++)
        send_unanswered(stage, 1, &stuck[i]);
    for (uint64_t owner = 0; owner < 100; owner += 2) {
        prepare(&other, PATIENCE_MS);
        other.request.owner = owner;
        peers_send(stage->peers, 7, &other.request);
        await(&other);
        assert_int_equal(other.error, LINK_ERR_NONE);
    }
    assert_int_equal(stage->nodes[0].fake.accepted,
                     3); /* the stuck owner's, the broker's, and a reused one */
    peers_stop(stage->peers);
    for (int i = 0; i < 3; i++) {
        await(&stuck[i]);
        assert_int_equal(stuck[i].error, LINK_ERR_CLOSED);
    }
}

static void many_owners_share_connections_but_not_the_brokers_own(void **state)
{
    struct stage *stage = *state;
    struct inquiry stuck[OWNER_CONNECTIONS + 5], own;

    peers_set_broker(stage->peers, 7, "127.0.0.1", stage->nodes[0].fake.port);
    for (unsigned i = 0; i < OWNER_CONNECTIONS + 5; i++)
        send_unanswered(stage, 1 + i, &stuck[i]);
    assert_int_equal(stage->nodes[0].fake.accepted, OWNER_CONNECTIONS);
    send_to_broker(stage, 7, PATIENCE_MS, &own);
    assert_int_equal(own.error, LINK_ERR_NONE);
    peers_stop(stage->peers);
    for (unsigned i = 0; i < OWNER_CONNECTIONS + 5; i++)
        await(&stuck[i]);
}

static void requests_wait_until_a_controller_is_known(void **state)
{
    struct stage *stage = *state;
    struct inquiry first, second;

    prepare(&first, 50);
    peers_send_to_controller(stage->peers, CONNECTION_OTHERS, &first.request);
    await(&first);
    assert_int_equal(first.error, LINK_ERR_TIMED_OUT);

    prepare(&first, PATIENCE_MS);
    prepare(&second, PATIENCE_MS);
    peers_send_to_controller(stage->peers, CONNECTION_OTHERS, &first.request);
    peers_send_to_controller(stage->peers, CONNECTION_FORWARDED, &second.request);
    peers_set_controller(stage->peers, 3000, "127.0.0.1", stage->nodes[1].fake.port);
    await(&first);
    await(&second);
    assert_int_equal(first.by, 1);
    assert_int_equal(second.by, 1);
}

static void the_next_controller_gets_what_the_last_has_not_done(void **state)
{
    struct stage *stage = *state;
    struct inquiry refused, unanswered;

    stage->nodes[0].error = KAFKA_NOT_CONTROLLER;
    peers_set_controller(stage->peers, 3000, "127.0.0.1", stage->nodes[0].fake.port);
    prepare(&refused, PATIENCE_MS);
    peers_send_to_controller(stage->peers, CONNECTION_OTHERS, &refused.request);
    while (stage->nodes[0].fake.request_count < 2)
        usleep(1000);
    stage->nodes[0].silent = true;
    prepare(&unanswered, PATIENCE_MS);
    peers_send_to_controller(stage->peers, CONNECTION_PARTITIONS, &unanswered.request);
    while (stage->nodes[0].fake.request_count < 4)
        usleep(1000);
    peers_set_controller(stage->peers, 3001, "127.0.0.1", stage->nodes[1].fake.port);
    await(&refused);
    await(&unanswered);
    assert_int_equal(refused.by, 1);
    assert_int_equal(unanswered.by, 1);
}

static void a_request_is_retried_when_the_controller_disconnects(void **state)
{
    struct stage *stage = *state;
    struct inquiry inquiry;

    stage->nodes[0].silent = true;
    peers_set_controller(stage->peers, 3000, "127.0.0.1", stage->nodes[0].fake.port);
    prepare(&inquiry, PATIENCE_MS);
    peers_send_to_controller(stage->peers, CONNECTION_OTHERS, &inquiry.request);
    while (stage->nodes[0].fake.request_count == 0)
        usleep(1000);
    fake_node_stop(&stage->nodes[0].fake);
    peers_set_controller(stage->peers, 3001, "127.0.0.1", stage->nodes[1].fake.port);
    await(&inquiry);
    assert_int_equal(inquiry.by, 1);
}

static link_err_t ask_controller_on(struct stage *stage, enum controller_connection connection,
                                    int timeout_ms)
{
    struct inquiry inquiry;

    prepare(&inquiry, timeout_ms);
    peers_send_to_controller(stage->peers, connection, &inquiry.request);
    await(&inquiry);
    return inquiry.error;
}

static void forwarded_requests_wait_until_a_new_controller_answers_a_heartbeat(void **state)
{
    struct stage *stage = *state;
    struct inquiry forwarded, heartbeat;

    peers_set_controller(stage->peers, 3000, "127.0.0.1", stage->nodes[1].fake.port);
    peers_doubt_controller(stage->peers);
    assert_int_equal(ask_controller_on(stage, CONNECTION_HEARTBEATS, PATIENCE_MS), LINK_ERR_NONE);
    assert_int_equal(ask_controller_on(stage, CONNECTION_PARTITIONS, PATIENCE_MS), LINK_ERR_NONE);
    assert_int_equal(ask_controller_on(stage, CONNECTION_FORWARDED, 200), LINK_ERR_TIMED_OUT);
    peers_set_controller(stage->peers, 3000, "127.0.0.1", stage->nodes[1].fake.port);
    assert_int_equal(ask_controller_on(stage, CONNECTION_FORWARDED, 200), LINK_ERR_TIMED_OUT);

    prepare(&forwarded, PATIENCE_MS);
    prepare(&heartbeat, PATIENCE_MS);
    peers_send_to_controller(stage->peers, CONNECTION_FORWARDED, &forwarded.request);
    peers_send_to_controller(stage->peers, CONNECTION_HEARTBEATS, &heartbeat.request);
    await(&heartbeat);
    await(&forwarded);
    assert_int_equal(forwarded.by, 1);
}

/* ---- a dedicated connection ---- */

struct dedicated_connection {
    struct stage *stage;
    struct peer_connection *connection;
    struct peer_request request;
    struct describe_cluster_request body;
    int responses;
    int16_t version;
    struct frame_ref *frame;
    sem_t ended;
};

static void end_dedicated_connection(struct peer_request *request, link_err_t error, const char *text,
                                     const void *response)
{
    struct dedicated_connection *mine = CONTAINER_OF(request, struct dedicated_connection, request);

    (void)text;
    assert_int_equal(error, LINK_ERR_NONE);
    assert_true(str_equal_text(((const struct describe_cluster_response *)response)->cluster_id, CLUSTER));
    if (++mine->responses == 1) {
        peer_connection_send(mine->connection, request);
        return;
    }
    mine->version = request->version;
    mine->frame = frame_ref_share(request->frame);
    peer_connection_free(mine->connection); /* while its channel is handling this response */
    sem_post(&mine->ended);
}

static void begin_dedicated_connection(void *arg)
{
    struct dedicated_connection *mine = arg;

    mine->connection =
        peer_connection_new(mine->stage->peers, PEER_BROKER, "127.0.0.1", mine->stage->nodes[0].fake.port);
    assert_non_null(mine->connection);
    peer_connection_send(mine->connection, &mine->request);
}

static void the_highest_common_version_is_sent(void **state)
{
    struct dedicated_connection mine = {.stage = *state,
                                        .request = {.api_key = API_DESCRIBE_CLUSTER,
                                                    .version_min = 1, /* the node supports no later version */
                                                    .version_max = 2,
                                                    .body = &mine.body,
                                                    .timeout_ms = PATIENCE_MS,
                                                    .on_response = end_dedicated_connection}};

    message_init(&describe_cluster_request_schema, &mine.body);
    sem_init(&mine.ended, 0, 0);
    reactor_run(peers_reactor(mine.stage->peers), begin_dedicated_connection, &mine);
    sem_wait(&mine.ended);
    sem_destroy(&mine.ended);
    assert_int_equal(mine.version, 1);
    assert_non_null(memmem(mine.frame->bytes, mine.frame->length, CLUSTER, sizeof CLUSTER - 1));
    frame_ref_drop(mine.frame);
}

static void any_controller_knows_the_cluster(void **state)
{
    struct stage *stage = *state;
    char servers[100], cluster[23];

    snprintf(servers, sizeof servers, "127.0.0.1:%u,127.0.0.1:%u", stage->nodes[0].fake.port,
             stage->nodes[1].fake.port);
    assert_int_equal(options_set(&stage->options, "controller.quorum.bootstrap.servers", servers, "test",
                                 &stage->messages),
                     PST_OK);
    fake_node_stop(&stage->nodes[0].fake);
    assert_int_equal(peers_find_cluster(stage->peers, PATIENCE_MS, cluster, sizeof cluster, &stage->messages),
                     PST_OK);
    assert_string_equal(cluster, CLUSTER);

    stage->nodes[1].error = KAFKA_UNSUPPORTED_ENDPOINT_TYPE;
    buf_reset(&stage->messages);
    assert_int_equal(peers_find_cluster(stage->peers, 300, cluster, sizeof cluster, &stage->messages),
                     PST_NOT_FOUND);
    assert_non_null(
        memmem(stage->messages.at, stage->messages.length, servers, strchr(servers, ',') - servers));
    assert_non_null(memmem(stage->messages.at, stage->messages.length, strchr(servers, ',') + 1,
                           strlen(strchr(servers, ',') + 1)));
}

static void everything_ends_with_the_peers(void **state)
{
    struct stage *stage = *state;
    struct inquiry broker, controller, late;

    stage->nodes[0].silent = true;
    peers_set_broker(stage->peers, 7, "127.0.0.1", stage->nodes[0].fake.port);
    prepare(&broker, PATIENCE_MS);
    prepare(&controller, PATIENCE_MS);
    peers_send(stage->peers, 7, &broker.request);
    peers_send_to_controller(stage->peers, CONNECTION_OTHERS, &controller.request);
    while (stage->nodes[0].fake.request_count == 0)
        usleep(1000);
    peers_stop(stage->peers);
    await(&broker);
    await(&controller);
    assert_int_equal(broker.error, LINK_ERR_CLOSED);
    assert_int_equal(controller.error, LINK_ERR_CLOSED);
    send_to_broker(stage, 7, PATIENCE_MS, &late);
    assert_int_equal(late.error, LINK_ERR_CLOSED);
}

/* The kernel drops the packets for a listener whose queue is full, as a network does for a former address. */
static void an_address_that_drops_packets_is_given_up_early(void **state)
{
    struct stage *stage = *state;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    int queued = socket(AF_INET, SOCK_STREAM, 0);
    struct inquiry inquiry;

    assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(listener, 0), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    assert_int_equal(connect(queued, (struct sockaddr *)&address, size), 0);
    assert_int_equal(poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, PATIENCE_MS), 1);
    peers_set_broker(stage->peers, 7, "127.0.0.1", ntohs(address.sin_port));
    send_to_broker(stage, 7, 9500, &inquiry); /* just under the timeout of the whole setup */
    assert_int_equal(inquiry.error, LINK_ERR_TRANSPORT);
    close(queued);
    close(listener);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(requests_go_to_a_brokers_latest_address, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(requests_to_a_broker_fail_when_it_leaves, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(a_timeout_closes_the_connection, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(an_address_that_drops_packets_is_given_up_early, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(an_owner_does_not_wait_for_another, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(many_owners_share_connections_but_not_the_brokers_own, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(requests_wait_until_a_controller_is_known, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(the_next_controller_gets_what_the_last_has_not_done, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(a_request_is_retried_when_the_controller_disconnects, open_stage,
                                        close_stage),
        cmocka_unit_test_setup_teardown(forwarded_requests_wait_until_a_new_controller_answers_a_heartbeat,
                                        open_stage, close_stage),
        cmocka_unit_test_setup_teardown(the_highest_common_version_is_sent, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(any_controller_knows_the_cluster, open_stage, close_stage),
        cmocka_unit_test_setup_teardown(everything_ends_with_the_peers, open_stage, close_stage),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
