#include "tests/sim/node/network.h"

#include "tests/sim/node/faults.h"

#include "msg/list_offsets.h"

#include <stdlib.h>

static struct peers {
    struct reactor reactor;
    struct list requests;
    bool is_stopped;
    struct wire_records lent; /* of the current response; valid only as long as its frame */
} network;

struct peer_connection {
    int32_t broker_id;
};

/* ---- the functions that the broker calls ---- */

struct reactor *peers_reactor(struct peers *peers)
{
    return &peers->reactor;
}

void peers_post(struct peers *peers, struct mail *mail)
{
    mailbox_post(peers->reactor.box, mail);
}

void peers_send(struct peers *peers, int32_t broker_id, struct peer_request *request)
{
    assert_true(request->timeout_ms > 0 && request->version_min <= request->version_max);
    request->broker_id = broker_id;
    request->version = request->version_max;
    LIST_FOR_EACH (link, &peers->requests)
        assert_ptr_not_equal(link, &request->link);
    if (peers->is_stopped)
        request->on_response(request, LINK_ERR_CLOSED, "closed", NULL);
    else
        list_push_back(&peers->requests, &request->link);
}

void peers_send_to_controller(struct peers *peers, enum controller_connection connection,
                              struct peer_request *request)
{
    (void)connection;
    peers_send(peers, CONTROLLER, request);
}

struct peer_connection *peer_connection_to(struct peers *peers, int32_t broker_id)
{
    const struct metadata_image *image = metadata_acquire(node.env.metadata);
    struct peer_connection *connection =
        metadata_broker_find(image, broker_id) == NULL ? NULL : malloc(sizeof *connection);

    (void)peers;
    metadata_release(image);
    if (connection != NULL)
        connection->broker_id = broker_id;
    return connection;
}

void peer_connection_send(struct peer_connection *connection, struct peer_request *request)
{
    peers_send(&network, connection->broker_id, request);
}

void peer_connection_free(struct peer_connection *connection)
{
    free(connection);
}

/* ---- running ---- */

struct peers *network_open(void)
{
    network = (struct peers){.reactor = {.clock = &node.disk.clock.clock, .epoll_fd = -1}};
    list_init(&network.requests);
    assert_int_equal(mailbox_new(&network.reactor.box), PST_OK);
    return &network;
}

void network_stop(void)
{
    network.is_stopped = true;
    LIST_FOR_EACH (link, &network.requests) {
        struct peer_request *request = CONTAINER_OF(link, struct peer_request, link);

        list_remove(link);
        request->on_response(request, LINK_ERR_CLOSED, "closed", NULL);
    }
}

void network_close(void)
{
    assert_null(heap_first(&network.reactor.timers));
    heap_free(&network.reactor.timers);
    mailbox_free(network.reactor.box, NULL);
}

int64_t network_next_us(void)
{
    const struct heap_node *first = heap_first(&network.reactor.timers);

    return first == NULL ? INT64_MAX : first->key;
}

bool network_run(void)
{
    struct timer *timer;

    if (network_next_us() > node.disk.clock.now_us)
        return mailbox_deliver(network.reactor.box) > 0;
    timer = CONTAINER_OF(heap_first(&network.reactor.timers), struct timer, node);
    reactor_disarm(&network.reactor, timer);
    timer->fire(timer);
    return true;
}

/* ---- the test's side ---- */

unsigned network_pending(void)
{
    unsigned count = 0;

    LIST_FOR_EACH (link, &network.requests)
        count++;
    return count;
}

struct peer_request *network_find(int32_t broker, int16_t api_key)
{
    LIST_FOR_EACH (link, &network.requests) {
        struct peer_request *request = CONTAINER_OF(link, struct peer_request, link);

        if (request->broker_id == broker && request->api_key == api_key)
            return request;
    }
    return NULL;
}

const void *network_request(int32_t broker, int16_t api_key)
{
    const struct peer_request *request = network_find(broker, api_key);
    const struct message_schema *schema = api_find(api_key)->request;
    void *copy = arena_alloc(node.arena, message_struct_size(schema));

    if (request == NULL)
        fail_msg("no %s waits for broker %d", api_find(api_key)->name, broker);
    else
        assert_int_equal(message_copy(schema, request->version, request->body, node.arena, copy), PST_OK);
    return copy;
}

void network_respond(int32_t broker, int16_t api_key, const void *response)
{
    struct peer_request *request = network_find(broker, api_key);
    struct frame_ref *frame = frame_ref_new(0);

    network_request(broker, api_key);
    list_remove(&request->link);
    request->frame = response == NULL ? NULL : frame;
    faults_allow(true);
    request->on_response(request, response == NULL ? LINK_ERR_TRANSPORT : LINK_ERR_NONE, "broken", response);
    if (frame->count == 1 && network.lent.length > 0)
        memset((void *)(uintptr_t)network.lent.at, 0xff, network.lent.length);
    network.lent.length = 0;
    node_settle();
    assert_true(node.holds_workers || frame->count == 1);
    frame_ref_drop(frame);
}

void network_expect_after(int64_t ms)
{
    unsigned before = network_pending();

    node_pass_ms(ms - 1);
    assert_int_equal(network_pending(), before);
    node_pass_ms(1);
    assert_int_equal(network_pending(), before + 1);
}

const struct fetch_request_partition *network_fetched(int32_t broker)
{
    const struct fetch_request *request = network_request(broker, API_FETCH);

    assert_true(request->topics_count > 0 && request->topics->partitions_count > 0);
    return request->topics->partitions;
}

void network_respond_fetch(int32_t broker, struct fetch_response_partition_data data)
{
    const struct fetch_request *request = network_request(broker, API_FETCH);
    struct fetch_response_fetchable_topic_response topic = {.partitions = &data, .partitions_count = 1};

    data.partition_index = network_fetched(broker)->partition;
    topic.topic_id = request->topics->topic_id;
    if (data.records.length > 0)
        data.records.at =
            memcpy(arena_alloc(node.arena, data.records.length), data.records.at, data.records.length);
    network.lent = data.records;
    if (data.diverging_epoch.end_offset == 0)
        data.diverging_epoch.end_offset = data.diverging_epoch.epoch = -1;
    network_respond(broker, API_FETCH, &(struct fetch_response){.responses = &topic, .responses_count = 1});
}

void network_respond_offset(int32_t broker, int64_t timestamp, enum kafka_error error, int64_t offset)
{
    const struct list_offsets_request *request = network_request(broker, API_LIST_OFFSETS);
    struct list_offsets_response_partition_response partition = {.error_code = error, .offset = offset};
    struct list_offsets_response_topic_response topic = {.partitions = &partition, .partitions_count = 1};

    assert_true(request->topics_count == 1 && request->topics->partitions_count == 1);
    assert_int_equal(request->topics->partitions->timestamp, timestamp);
    topic.name = request->topics->name;
    partition.partition_index = request->topics->partitions->partition_index;
    network_respond(broker, API_LIST_OFFSETS,
                    &(struct list_offsets_response){.topics = &topic, .topics_count = 1});
}

struct wire_records network_respond_produce(int32_t broker, enum kafka_error error)
{
    const struct produce_request *request = network_request(broker, API_PRODUCE);
    struct produce_response_partition_produce_response partition = {.error_code = error};
    struct produce_response_topic_produce_response topic = {.partition_responses = &partition,
                                                            .partition_responses_count = 1};

    assert_int_equal(request->acks, -1);
    network_respond(broker, API_PRODUCE,
                    &(struct produce_response){.responses = &topic, .responses_count = 1});
    return request->topic_data->partition_data->records;
}
