#include "tests/harness/c/guarded_broker.h"

#include "common/arena.h"
#include "common/auth/scram.h"
#include "common/bug.h"
#include "common/bytes.h"
#include "msg/api_versions.h"
#include "msg/metadata.h"
#include "msg/sasl_authenticate.h"
#include "msg/sasl_handshake.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/frame.h"

#include <netinet/in.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define FRAME_BYTES 65536u

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* protects each connection's fd */
static struct guarded_broker *newest;

struct guarded_connection {
    struct guarded_broker *broker;
    pthread_t thread;
    struct guarded_connection *next; /* the same broker's previous connection */
    int fd;                          /* -1: closed */
    struct transport transport;
    struct scram_server scram;
    bool greeted;       /* SCRAM's first message was received */
    bool authenticated; /* authenticated */
    bool must_close;
};

/* ---- request handlers ---- */

static void handle_api_versions(int16_t version, struct buf *out)
{
    struct api_versions_response_api_version apis[] = {
        {.api_key = API_METADATA, .max_version = 12},
        {.api_key = API_SASL_HANDSHAKE, .max_version = 1},
        {.api_key = API_API_VERSIONS, .max_version = 4},
        {.api_key = API_SASL_AUTHENTICATE, .max_version = 2},
    };
    struct api_versions_response response;

    message_init(&api_versions_response_schema, &response);
    response.api_keys = apis;
    response.api_keys_count = 4;
    BUG_ON(message_encode(&api_versions_response_schema, version, &response, out) != PST_OK);
}

static void handle_metadata(const struct guarded_connection *connection, int16_t version, struct buf *out)
{
    struct metadata_response_broker broker;
    struct metadata_response response;

    message_init(&metadata_response_schema, &response);
    message_init(&metadata_response_broker_schema, &broker);
    broker.node_id = 1;
    broker.host = STR_LITERAL("127.0.0.1");
    broker.port = connection->broker->port;
    response.brokers = &broker;
    response.brokers_count = 1;
    response.controller_id = 1;
    BUG_ON(message_encode(&metadata_response_schema, version, &response, out) != PST_OK);
}

static void handle_sasl_handshake(const struct guarded_connection *connection, struct str mechanism,
                                  int16_t version, struct buf *out)
{
    struct str offered = str_of(connection->broker->mechanism);
    struct sasl_handshake_response response;

    message_init(&sasl_handshake_response_schema, &response);
    response.mechanisms = &offered;
    response.mechanisms_count = 1;
    if (offered.at == NULL) {
        response.mechanisms_count = 0;
        response.error_code = KAFKA_ILLEGAL_SASL_STATE;
    } else if (!str_equal(mechanism, offered)) {
        response.error_code = KAFKA_UNSUPPORTED_SASL_MECHANISM;
    }
    BUG_ON(message_encode(&sasl_handshake_response_schema, version, &response, out) != PST_OK);
}

/* ---- SASL mechanisms: PST_AGAIN continues the exchange, PST_OK means authenticated ---- */

static enum pst_status take_plain(const struct guarded_broker *broker, struct str token)
{
    struct buf wanted;
    bool fits;

    buf_init(&wanted, FRAME_BYTES);
    buf_put_u8(&wanted, 0);
    buf_append_text(&wanted, broker->user);
    buf_put_u8(&wanted, 0);
    buf_append_text(&wanted, broker->password);
    fits = str_equal(buf_view(&wanted), token);
    buf_free(&wanted);
    return fits ? PST_OK : PST_DENIED;
}

static enum pst_status take_bearer(const struct guarded_broker *broker, struct str token,
                                   struct buf *challenge)
{
    struct buf wanted;
    bool fits;

    if (token.length == 1)
        return PST_DENIED;
    buf_init(&wanted, FRAME_BYTES);
    buf_printf(&wanted, "n,,\001auth=Bearer %s\001%s\001", broker->user, broker->password);
    fits = str_equal(buf_view(&wanted), token);
    buf_free(&wanted);
    if (!fits)
        buf_append_text(challenge, "{\"status\":\"invalid_token\"}");
    return fits ? PST_OK : PST_AGAIN;
}

static enum pst_status take_scram(struct guarded_connection *connection, struct str token,
                                  struct buf *challenge)
{
    static const struct str salt = {"salt of this broker", 19};
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    enum scram_mechanism mechanism;
    struct scram_keys keys;

    if (connection->greeted) {
        connection->greeted = false;
        return scram_server_verify(&connection->scram, token, challenge);
    }
    BUG_ON(!scram_mechanism_find(str_of(connection->broker->mechanism), &mechanism));
    scram_server_end(&connection->scram);
    if (scram_server_begin(&connection->scram, mechanism, token) != PST_OK ||
        !str_equal_text(connection->scram.user, connection->broker->user))
        return PST_DENIED;
    BUG_ON(!scram_salt_password(mechanism, str_of(connection->broker->password), salt, SCRAM_ITERATIONS_MIN,
                                salted));
    BUG_ON(!scram_make_keys(mechanism, salted, &keys));
    BUG_ON(scram_server_challenge(&connection->scram, &keys, salt, SCRAM_ITERATIONS_MIN, str_null(),
                                  challenge) != PST_OK);
    connection->greeted = true;
    return PST_AGAIN;
}

static void handle_sasl_authenticate(struct guarded_connection *connection, struct str token, int16_t version,
                                     struct buf *out)
{
    struct guarded_broker *broker = connection->broker;
    struct sasl_authenticate_response response;
    enum pst_status status;
    struct buf challenge;

    buf_init(&challenge, FRAME_BYTES);
    status = strcmp(broker->mechanism, "PLAIN") == 0         ? take_plain(broker, token)
             : strcmp(broker->mechanism, "OAUTHBEARER") == 0 ? take_bearer(broker, token, &challenge)
                                                             : take_scram(connection, token, &challenge);
    message_init(&sasl_authenticate_response_schema, &response);
    response.auth_bytes = buf_view(&challenge);
    if (status == PST_OK) {
        connection->authenticated = true;
        atomic_fetch_add(&broker->logins, 1);
        response.session_lifetime_ms = broker->session_ms;
    } else if (status != PST_AGAIN) {
        connection->must_close = true;
        response.error_code = KAFKA_SASL_AUTHENTICATION_FAILED;
        response.error_message = STR_LITERAL("not you");
    }
    BUG_ON(message_encode(&sasl_authenticate_response_schema, version, &response, out) != PST_OK);
    buf_free(&challenge);
}

/* ---- a connection ---- */

/* Returns false if the connection has ended. */
static bool receive_all(struct guarded_connection *connection, uint8_t *to, size_t length)
{
    while (length > 0) {
        ssize_t count = transport_receive(&connection->transport, to, length);

        if (count <= 0)
            return false;
        to += count;
        length -= (size_t)count;
    }
    return true;
}

/* Returns false for an unsupported or unauthenticated request. */
static bool handle_request(struct guarded_connection *connection, struct wire_reader reader, struct buf *out)
{
    struct arena *arena = arena_new(FRAME_BYTES);
    struct request_header header;
    bool authenticated = connection->authenticated || connection->broker->mechanism == NULL;
    bool has_response = true;

    BUG_ON(arena == NULL || request_header_decode(&reader, &header) != PST_OK);
    buf_put_be32(out, 0);
    response_header_encode(header.api_key, header.api_version, header.correlation_id, out);
    if (header.api_key == API_API_VERSIONS) {
        handle_api_versions(header.api_version, out);
    } else if (header.api_key == API_SASL_HANDSHAKE) {
        struct sasl_handshake_request request;

        BUG_ON(message_decode(&sasl_handshake_request_schema, header.api_version, &reader, arena, &request) !=
               PST_OK);
        handle_sasl_handshake(connection, request.mechanism, header.api_version, out);
    } else if (header.api_key == API_SASL_AUTHENTICATE) {
        struct sasl_authenticate_request request;

        BUG_ON(message_decode(&sasl_authenticate_request_schema, header.api_version, &reader, arena,
                              &request) != PST_OK);
        handle_sasl_authenticate(connection, request.auth_bytes, header.api_version, out);
    } else if (header.api_key == API_METADATA && authenticated) {
        handle_metadata(connection, header.api_version, out);
    } else {
        has_response = false;
    }
    store_be32(out->at, (uint32_t)(out->length - FRAME_PREFIX_BYTES));
    arena_free(arena);
    return has_response;
}

static bool serve_one(struct guarded_connection *connection)
{
    uint8_t prefix[FRAME_PREFIX_BYTES], *frame;
    struct iovec part;
    struct buf out;
    bool goes_on;
    uint32_t length;

    if (!receive_all(connection, prefix, sizeof prefix))
        return false;
    length = load_be32(prefix);
    if (length > FRAME_BYTES)
        return false; /* probably a TLS client */
    frame = malloc(length);
    BUG_ON(frame == NULL);
    buf_init(&out, FRAME_BYTES);
    goes_on = receive_all(connection, frame, length) &&
              handle_request(connection, wire_reader_of(frame, length), &out);
    part = (struct iovec){out.at, out.length};
    if (goes_on)
        goes_on = transport_send(&connection->transport, &part, 1, false) == (ssize_t)out.length &&
                  !connection->must_close;
    buf_free(&out);
    free(frame);
    return goes_on;
}

static void *serve_connection(void *arg)
{
    struct guarded_connection *connection = arg;
    enum transport_wait wait;
    struct buf reason;

    buf_init(&reason, 1000);
    if (transport_handshake(&connection->transport, &wait, &reason) == 0)
        while (serve_one(connection))
            continue;
    pthread_mutex_lock(&mutex);
    transport_close(&connection->transport);
    connection->fd = -1;
    pthread_mutex_unlock(&mutex);
    scram_server_end(&connection->scram);
    buf_free(&reason);
    return NULL;
}

static void *accept_connections(void *arg)
{
    struct guarded_broker *broker = arg;
    int fd;

    while ((fd = accept(broker->listening, NULL, NULL)) >= 0) {
        struct guarded_connection *connection = calloc(1, sizeof *connection);

        BUG_ON(connection == NULL);
        atomic_fetch_add(&broker->sockets, 1);
        connection->broker = broker;
        connection->fd = fd;
        connection->transport =
            broker->tls == NULL ? transport_plain(fd) : transport_tls(tls_context_ref(broker->tls), fd, NULL);
        connection->next = broker->connections;
        broker->connections = connection;
        BUG_ON(pthread_create(&connection->thread, NULL, serve_connection, connection) != 0);
    }
    return NULL;
}

void guarded_broker_start(struct guarded_broker *broker)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;

    broker->listening = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    BUG_ON(bind(broker->listening, (struct sockaddr *)&address, length) != 0);
    BUG_ON(listen(broker->listening, 64) != 0);
    BUG_ON(getsockname(broker->listening, (struct sockaddr *)&address, &length) != 0);
    broker->port = ntohs(address.sin_port);
    broker->next = newest;
    newest = broker;
    BUG_ON(pthread_create(&broker->accepting, NULL, accept_connections, broker) != 0);
}

static void close_connection(struct guarded_connection *connection)
{
    pthread_mutex_lock(&mutex);
    if (connection->fd >= 0)
        shutdown(connection->fd, SHUT_RDWR);
    pthread_mutex_unlock(&mutex);
    BUG_ON(pthread_join(connection->thread, NULL) != 0);
    free(connection);
}

int guarded_brokers_stop(void **state)
{
    (void)state;
    for (; newest != NULL; newest = newest->next) {
        struct guarded_connection *connection;

        shutdown(newest->listening, SHUT_RDWR);
        BUG_ON(pthread_join(newest->accepting, NULL) != 0);
        close(newest->listening);
        while ((connection = newest->connections) != NULL) {
            newest->connections = connection->next;
            close_connection(connection);
        }
    }
    return 0;
}
