#include "tests/harness/c/talk.h"

#include "common/bug.h"
#include "protocol/api.h"
#include "protocol/frame.h"
#include "protocol/message_error.h"

#include "msg/create_topics.h"
#include "tests/harness/c/retry.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define RESPONSE_BYTES_MAX (64u << 20)
#define RESPONSE_WAIT_MS   50 /* a Fetch may wait longer; the connection is then closed while it is pending */

struct talk talk_open(uint16_t port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    BUG_ON(fd < 0 || TEMP_FAILURE_RETRY(connect(fd, (struct sockaddr *)&address, sizeof address)) != 0);
    BUG_ON(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) != 0);
    return (struct talk){.fd = fd};
}

bool talk_send_bytes(struct talk *talk, const void *bytes, size_t length)
{
    return send(talk->fd, bytes, length, MSG_NOSIGNAL) == (ssize_t)length;
}

bool talk_send_frame(struct talk *talk, struct str frame)
{
    uint8_t prefix[FRAME_PREFIX_BYTES];

    if (frame.length >= 8 && talk->sent_count < TALK_FRAMES_MAX)
        talk->sent[talk->sent_count++] =
            (struct talk_exchange){.key = (int16_t)load_be16(frame.at),
                                   .version = (int16_t)load_be16(frame.at + 2),
                                   .correlation_id = (int32_t)load_be32(frame.at + 4)};
    store_be32(prefix, (uint32_t)frame.length);
    return talk_send_bytes(talk, prefix, sizeof prefix) && talk_send_bytes(talk, frame.at, frame.length);
}

static bool receive(struct talk *talk, uint8_t *to, size_t length, int wait_ms)
{
    struct pollfd poll_fd = {.fd = talk->fd, .events = POLLIN};

    while (length > 0) {
        ssize_t got;

        if (TEMP_FAILURE_RETRY(poll(&poll_fd, 1, wait_ms)) <= 0) /* libFuzzer has a timer signal */
            return false;
        got = recv(talk->fd, to, length, 0);
        if (got <= 0)
            return false;
        to += got;
        length -= (size_t)got;
    }
    return true;
}

static void note_error(void *failed, enum kafka_error error)
{
    *(bool *)failed |= error != 0;
}

/* Checks that the response belongs to a request, arrives in order, and decodes to its last byte. Returns
 * whether it has an error code. */
static bool check_response(struct talk *talk, const uint8_t *bytes, size_t length)
{
    struct wire_reader reader = wire_reader_of(bytes, length);
    struct arena *arena = arena_new(RESPONSE_BYTES_MAX);
    const struct talk_exchange *exchange;
    const struct api *api;
    int16_t version;
    int32_t correlation_id;
    void *message;
    bool failed = false;

    BUG_ON(length < 4 || arena == NULL);
    while (talk->matched_count < talk->sent_count && /* Produce with acks=0 has no response */
           talk->sent[talk->matched_count].correlation_id != (int32_t)load_be32(bytes))
        talk->matched_count++;
    BUG_ON(talk->matched_count == talk->sent_count);
    exchange = &talk->sent[talk->matched_count++];
    api = api_find(exchange->key);
    BUG_ON(api == NULL);
    version = exchange->version;
    if (exchange->key == API_API_VERSIONS && (version < 0 || version > 5))
        version = 0; /* an unsupported version gets a v0 response */
    BUG_ON(response_header_decode(exchange->key, version, &reader, &correlation_id) != PST_OK);
    message = arena_alloc(arena, message_struct_size(api->response));
    BUG_ON(message_decode(api->response, version, &reader, arena, message) != PST_OK);
    BUG_ON(wire_left(&reader) != 0);
    message_each_error(api->response, version, message, note_error, &failed);
    arena_free(arena);
    return failed;
}

void talk_take_responses(struct talk *talk)
{
    uint8_t prefix[FRAME_PREFIX_BYTES];

    while (talk->matched_count < talk->sent_count && receive(talk, prefix, sizeof prefix, RESPONSE_WAIT_MS)) {
        size_t length = load_be32(prefix);
        uint8_t *bytes = malloc(length);

        BUG_ON(length > RESPONSE_BYTES_MAX || bytes == NULL);
        if (receive(talk, bytes, length, 10000))
            check_response(talk, bytes, length);
        free(bytes);
    }
}

bool talk_ask(struct talk *talk, int16_t key, int16_t version, const void *request)
{
    struct request_header header = {.api_key = key, .api_version = version};
    uint8_t prefix[FRAME_PREFIX_BYTES];
    struct buf frame;
    uint8_t *bytes;
    bool has_failed;

    buf_init(&frame, 1 << 20);
    request_header_encode(&header, &frame);
    BUG_ON(message_encode(api_find(key)->request, version, request, &frame) != PST_OK);
    BUG_ON(!talk_send_frame(talk, buf_view(&frame)) || !receive(talk, prefix, sizeof prefix, -1));
    bytes = malloc(load_be32(prefix));
    BUG_ON(bytes == NULL || !receive(talk, bytes, load_be32(prefix), -1));
    has_failed = check_response(talk, bytes, load_be32(prefix));
    free(bytes);
    buf_free(&frame);
    return !has_failed;
}

void talk_round_trip(struct talk *talk, int16_t key, int16_t version, const void *request)
{
    BUG_ON(!talk_ask(talk, key, version, request));
}

void talk_create_topic(struct talk *talk)
{
    struct create_topics_request_creatable_topic topic = {
        .name = STR_LITERAL("topic"), .num_partitions = 2, .replication_factor = 1};
    struct create_topics_request request = {.topics = &topic, .topics_count = 1, .timeout_ms = 10000};

    talk_round_trip(talk, API_CREATE_TOPICS, 5, &request);
}

bool talk_changes_much(const struct talk *talk)
{
    for (unsigned i = 0; i < talk->sent_count; i++)
        switch (talk->sent[i].key) {
        case API_CREATE_TOPICS:
        case API_DELETE_TOPICS:
        case API_CREATE_PARTITIONS:
        case API_DELETE_RECORDS:
        case API_ALTER_CONFIGS:
        case API_ALTER_CLIENT_QUOTAS:
        case API_ALTER_USER_SCRAM_CREDENTIALS:
        case API_CREATE_ACLS:
        case API_DELETE_ACLS:
        case API_INCREMENTAL_ALTER_CONFIGS:
            return true;
        default:
            break;
        }
    return false;
}
