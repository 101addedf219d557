/* Responses of a hostile or broken broker to the client library. The target plays the broker, on one port.
 *
 * Input: the call that the application makes, the highest version that the broker claims to support,
 * flags, then parts. Each part is the body of the next response. Unless PLAIN_FETCH is set, a Fetch
 * instead gets a well-formed response with the part as the records of topic "topic". ApiVersions and
 * Metadata get correct responses unless their flags are set. After the last part, the broker closes the
 * connection. */
#include "client/include/penstock/penstock.h"
#include "common/bug.h"
#include "protocol/api.h"
#include "protocol/frame.h"
#include "tests/fuzz/fuzz.h"

#include "msg/api_versions.h"
#include "msg/fetch.h"
#include "msg/metadata.h"

#include <arpa/inet.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECTIONS_MAX   16u
#define REQUEST_BYTES_MAX 65536u
#define CALL_TIMEOUT_MS   40 /* for a call that gets no more responses */

enum flags { OWN_METADATA = 1, OWN_API_VERSIONS = 2, PLAIN_FETCH = 4 };

struct fake {
    int listen_fd;
    uint16_t port;
    int fds[CONNECTIONS_MAX];
    unsigned count;
    struct wire_reader script;
    int16_t version_max;
    unsigned flags;
    _Atomic bool ended;  /* the application makes no more calls */
    _Atomic bool silent; /* all parts are used up */
    struct buf reply;
};

static const uint8_t topic_id[16] = {1, 2, 3};

static void respond_api_versions(struct fake *fake, int16_t version)
{
    struct api_versions_response_api_version keys[128];
    struct api_versions_response response;
    const struct api *api;

    message_init(&api_versions_response_schema, &response);
    for (int16_t number = 0; number < 128; number++) {
        if ((api = api_find(number)) == NULL)
            continue;

        struct api_versions_response_api_version *key = &keys[response.api_keys_count++];
        int16_t low = message_version_min(api->request);
        int16_t high = message_version_max(api->request);

        message_init(&api_versions_response_api_version_schema, key);
        key->api_key = api->key;
        key->min_version = low;
        key->max_version = fake->version_max < low    ? low
                           : fake->version_max < high ? fake->version_max
                                                      : high;
    }
    response.api_keys = keys;
    BUG_ON(message_encode(&api_versions_response_schema, version, &response, &fake->reply) != PST_OK);
}

static void respond_metadata(struct fake *fake, int16_t version)
{
    struct metadata_response_partition partition;
    struct metadata_response_topic topic;
    struct metadata_response_broker broker;
    struct metadata_response response;
    int32_t node = 1;

    message_init(&metadata_response_schema, &response);
    message_init(&metadata_response_broker_schema, &broker);
    message_init(&metadata_response_topic_schema, &topic);
    message_init(&metadata_response_partition_schema, &partition);
    broker.node_id = node;
    broker.host = STR_LITERAL("127.0.0.1");
    broker.port = fake->port;
    partition.leader_id = node;
    partition.replica_nodes = partition.isr_nodes = &node;
    partition.replica_nodes_count = partition.isr_nodes_count = 1;
    topic.name = STR_LITERAL("topic");
    memcpy(&topic.topic_id, topic_id, sizeof topic.topic_id);
    topic.partitions = &partition;
    topic.partitions_count = 1;
    response.controller_id = node;
    response.brokers = &broker;
    response.brokers_count = 1;
    response.topics = &topic;
    response.topics_count = 1;
    BUG_ON(message_encode(&metadata_response_schema, version, &response, &fake->reply) != PST_OK);
}

/* Responds with arbitrary records for one partition, with corrected CRCs. */
static void respond_fetch(struct fake *fake, int16_t version, struct str records)
{
    struct fetch_response_partition_data partition;
    struct fetch_response_fetchable_topic_response topic;
    struct fetch_response response;
    uint8_t *bytes = malloc(records.length + 1);

    BUG_ON(bytes == NULL);
    memcpy(bytes, records.at, records.length);
    fuzz_seal_batches(bytes, records.length);
    message_init(&fetch_response_schema, &response);
    message_init(&fetch_response_fetchable_topic_response_schema, &topic);
    message_init(&fetch_response_partition_data_schema, &partition);
    partition.high_watermark = partition.last_stable_offset = INT32_MAX;
    partition.records = (struct wire_records){.at = bytes, .length = records.length};
    if (version >= 13)
        memcpy(&topic.topic_id, topic_id, sizeof topic.topic_id);
    else
        topic.topic = STR_LITERAL("topic");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    response.responses = &topic;
    response.responses_count = 1;
    BUG_ON(message_encode(&fetch_response_schema, version, &response, &fake->reply) != PST_OK);
    free(bytes);
}

/* Builds the response to a request. Returns false to close the connection. */
static bool make_response(struct fake *fake, const struct request_header *header)
{
    struct str part;

    buf_reset(&fake->reply);
    buf_put_be32(&fake->reply, 0);
    response_header_encode(header->api_key, header->api_version, header->correlation_id, &fake->reply);
    if (header->api_key == API_API_VERSIONS && (fake->flags & OWN_API_VERSIONS) == 0) {
        respond_api_versions(fake, header->api_version);
    } else if (header->api_key == API_METADATA && (fake->flags & OWN_METADATA) == 0) {
        respond_metadata(fake, header->api_version);
    } else if (!fuzz_next_part(&fake->script, &part)) {
        atomic_store(&fake->silent, true);
        return false;
    } else if (header->api_key == API_FETCH && (fake->flags & PLAIN_FETCH) == 0) {
        respond_fetch(fake, header->api_version, part);
    } else {
        buf_append_str(&fake->reply, part);
    }
    store_be32(fake->reply.at, (uint32_t)(fake->reply.length - FRAME_PREFIX_BYTES));
    return true;
}

/* Reads one whole request from the client, which is well-behaved, and responds. */
static bool serve_one(struct fake *fake, int fd)
{
    static uint8_t bytes[REQUEST_BYTES_MAX];
    struct request_header header;
    struct wire_reader reader;
    uint32_t length;

    if (recv(fd, bytes, FRAME_PREFIX_BYTES, MSG_WAITALL) != FRAME_PREFIX_BYTES)
        return false;
    length = load_be32(bytes);
    BUG_ON(length > sizeof bytes);
    if (recv(fd, bytes, length, MSG_WAITALL) != (ssize_t)length)
        return false;
    reader = wire_reader_of(bytes, length);
    BUG_ON(request_header_decode(&reader, &header) != PST_OK);
    return make_response(fake, &header) &&
           send(fd, fake->reply.at, fake->reply.length, MSG_NOSIGNAL) == (ssize_t)fake->reply.length;
}

static void *serve(void *arg)
{
    struct fake *fake = arg;

    while (!atomic_load(&fake->ended)) {
        struct pollfd polled[CONNECTIONS_MAX + 1] = {{.fd = fake->listen_fd, .events = POLLIN}};
        unsigned count = fake->count;

        for (unsigned i = 0; i < count; i++)
            polled[i + 1] = (struct pollfd){.fd = fake->fds[i], .events = POLLIN};
        poll(polled, count + 1, 5);
        for (unsigned i = count; i > 0; i--) {
            if (polled[i].revents == 0 || serve_one(fake, fake->fds[i - 1]))
                continue;
            close(fake->fds[i - 1]);
            fake->fds[i - 1] = fake->fds[--fake->count];
        }
        if (polled[0].revents != 0 && fake->count < CONNECTIONS_MAX)
            fake->fds[fake->count++] = accept(fake->listen_fd, NULL, NULL);
    }
    while (fake->count > 0)
        close(fake->fds[--fake->count]);
    return NULL;
}

static void listen_somewhere(struct fake *fake)
{
    struct sockaddr_in address = {.sin_family = AF_INET};
    socklen_t length = sizeof address;

    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    fake->listen_fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    BUG_ON(fake->listen_fd < 0 || bind(fake->listen_fd, (struct sockaddr *)&address, sizeof address) != 0);
    BUG_ON(listen(fake->listen_fd, 16) != 0);
    BUG_ON(getsockname(fake->listen_fd, (struct sockaddr *)&address, &length) != 0);
    fake->port = ntohs(address.sin_port);
}

/* ---- the application ---- */

static void check_message(const struct pst_message *message)
{
    struct pst_header header;

    for (size_t i = 0; i < message->header_count; i++)
        BUG_ON(!pst_message_header(message, i, &header));
    BUG_ON(pst_message_header(message, message->header_count, &header));
}

static void consume(struct pst_client *client, const struct fake *fake)
{
    struct pst_assignment assignment = {"topic", 0, 0};
    struct pst_consumer *consumer;
    struct pst_error error;
    int idle_ms = 0;

    BUG_ON(pst_consumer_new(client, &consumer, &error) != 0);
    BUG_ON(pst_consumer_assign(consumer, &assignment, 1, &error) != 0);
    while (idle_ms < CALL_TIMEOUT_MS) {
        struct pst_message message;

        if (pst_consumer_poll(consumer, 2, &message, &error) == 0) {
            check_message(&message);
            idle_ms = 0;
            continue;
        }
        if (atomic_load(&fake->silent)) /* and all that arrived has been read */
            break;
        idle_ms += 2;
    }
    pst_consumer_free(consumer);
}

static void produce(struct pst_client *client, const struct fake *fake)
{
    struct pst_record record = {
        .topic = "topic", .partition = 0, .timestamp_ms = 1, .value = "v", .value_bytes = 1};
    struct pst_producer *producer;
    struct pst_error error;

    BUG_ON(pst_producer_new(client, NULL, NULL, &producer, &error) != 0);
    for (int i = 0; i < 4 && !atomic_load(&fake->silent); i++)
        if (pst_produce(producer, &record, NULL, &error) != 0 ||
            pst_producer_flush(producer, CALL_TIMEOUT_MS, &error) != 0)
            break;
    pst_producer_purge(producer, PST_PURGE_ALL, &error);
    pst_producer_free(producer);
}

static void describe(struct pst_client *client, const struct fake *fake)
{
    const struct pst_topics *topics;
    const struct pst_cluster *cluster;
    struct pst_error error;

    (void)fake;
    if (pst_describe_topics(client, NULL, 0, CALL_TIMEOUT_MS, &topics, &error) == 0)
        pst_result_free(topics);
    if (pst_describe_cluster(client, CALL_TIMEOUT_MS, &cluster, &error) == 0)
        pst_result_free(cluster);
}

static void request_offsets(struct pst_client *client, const struct fake *fake)
{
    struct pst_offset_query query = {.topic = "topic", .timestamp_ms = PST_TIME_LATEST};
    struct pst_record_deletion deletion = {.topic = "topic", .before_offset = -1};
    struct pst_error error;

    (void)fake;
    (void)!pst_list_offsets(client, &query, 1, CALL_TIMEOUT_MS, &error);
    (void)!pst_delete_records(client, &deletion, 1, CALL_TIMEOUT_MS, &error);
}

static void administer(struct pst_client *client, const struct fake *fake)
{
    struct pst_new_topic topic = {.name = "topic", .partitions = 1, .replication_factor = 1};
    struct pst_resource resource = {PST_RESOURCE_TOPIC, "topic"};
    const struct pst_configs *configs;
    const struct pst_log_dirs *dirs;
    const struct pst_broker_health *health;
    struct pst_error error;

    (void)fake;
    (void)!pst_create_topics(client, &topic, 1, false, CALL_TIMEOUT_MS, &error);
    if (pst_describe_configs(client, &resource, 1, true, true, CALL_TIMEOUT_MS, &configs, &error) == 0)
        pst_result_free(configs);
    if (pst_describe_log_dirs(client, 1, CALL_TIMEOUT_MS, &dirs, &error) == 0)
        pst_result_free(dirs);
    if (pst_describe_broker_health(client, 1, CALL_TIMEOUT_MS, &health, &error) == 0)
        pst_result_free(health);
}

static struct pst_client *make_client(uint16_t port)
{
    static const char *const settings[][2] = {
        {"retry.backoff.ms", "1"},        {"retry.backoff.max.ms", "2"},
        {"reconnect.backoff.ms", "1"},    {"reconnect.backoff.max.ms", "2"},
        {"max.block.ms", "40"},           {"delivery.timeout.ms", "40"},
        {"request.timeout.ms", "40"},     {"linger.ms", "0"},
        {"auto.offset.reset", "earliest"}};
    struct pst_config *config = pst_config_new();
    struct pst_client *client;
    struct pst_error error;
    char address[32];

    snprintf(address, sizeof address, "127.0.0.1:%u", port);
    BUG_ON(config == NULL || pst_config_set(config, "bootstrap.servers", address, &error) != 0);
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
        BUG_ON(pst_config_set(config, settings[i][0], settings[i][1], &error) != 0);
    BUG_ON(pst_client_new(config, &client, &error) != 0);
    pst_config_free(config);
    return client;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const calls[])(struct pst_client *, const struct fake *) = {consume, produce, describe,
                                                                              request_offsets, administer};
    static struct fake fake;
    struct wire_reader reader = wire_reader_of(data, size);
    unsigned call = wire_read_u8(&reader) % (sizeof calls / sizeof calls[0]);
    struct pst_client *client;
    pthread_t thread;

    if (fake.port == 0) {
        listen_somewhere(&fake);
        buf_init(&fake.reply, 16u << 20);
    }
    fake.version_max = wire_read_u8(&reader);
    fake.flags = wire_read_u8(&reader);
    fake.script = reader;
    atomic_store(&fake.ended, false);
    atomic_store(&fake.silent, false);
    BUG_ON(pthread_create(&thread, NULL, serve, &fake) != 0);
    client = make_client(fake.port);
    calls[call](client, &fake);
    pst_client_free(client);
    atomic_store(&fake.ended, true);
    pthread_join(thread, NULL);
    return 0;
}
