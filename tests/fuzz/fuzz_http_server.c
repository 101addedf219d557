/* What anybody may send to the HTTP port of a running broker.  Every response must begin with a status line,
 * a request without a login must get no API data from a secured broker, and the broker must stop cleanly.
 *
 * Input: one letter, then a request.  The broker has the topic "topic" with two partitions and one record.
 *
 *     a   to a broker with SASL and ACLs, as its super user
 *     u   the same, as a user without permissions
 *     n   the same, with only the input's own Authorization header
 *     o   to a broker without logins
 *     any other: to that broker, unchanged
 *
 * With a, u, n and o, the target adds Content-Length and "Connection: close" after the request line. */
#include "broker/broker_internal.h"
#include "broker/services/http/http.h"
#include "broker/services/http/http_service.h"
#include "common/bug.h"
#include "common/os/logger.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/retry.h"
#include "tests/harness/c/talk.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#define WAIT_MS           50 /* then a stream or an incomplete request is abandoned */
#define SETUP_WAIT_MS     60000
#define INPUTS_PER_BROKER 1000u
#define BYTES_MAX         (4u << 20)
#define AS_ADMIN          "Authorization: Basic YWRtaW46YQ==\r\n" /* admin:a */
#define AS_USER           "Authorization: Basic dXNlcjp1\r\n"     /* user:u */
#define SECURITY          "org.apache.kafka.common.security."
#define ON_LISTENER       "listener.name.sasl_plaintext."
#define JSON_HEADER       " HTTP/1.1\r\nContent-Type: application/json\r\n\r\n"

struct target {
    struct broker_options options;
    struct broker *broker;
    char *root;
    unsigned inputs;
};

static void set_option(struct target *target, const char *key, const char *value)
{
    struct buf messages;

    buf_init(&messages, 4096);
    BUG_ON(options_set(&target->options, key, value, "fuzz", &messages) != PST_OK);
    buf_free(&messages);
}

static int connect_to_http(const struct target *target)
{
    const char *port = strrchr(http_server_address(http_server_of(&target->broker->api)), ':') + 1;
    const struct linger reset = {.l_onoff = 1}; /* leaves no port in TIME_WAIT */
    int fd = talk_open((uint16_t)atoi(port)).fd;

    setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    return fd;
}

static void add_headers(struct str request, const char *headers, struct buf *to)
{
    const char *line_end = memmem(request.at, request.length, "\r\n", 2);
    const char *head_end = memmem(request.at, request.length, "\r\n\r\n", 4);
    size_t line = head_end == NULL ? 0 : (size_t)(line_end + 2 - request.at);

    buf_append_str(to, str_of_bytes(request.at, line));
    if (head_end != NULL)
        buf_printf(to, "%sConnection: close\r\nContent-Length: %zu\r\n", headers,
                   request.length - (size_t)(head_end + 4 - request.at));
    buf_append_str(to, str_of_bytes(request.at + line, request.length - line));
}

/* Returns the first response's status, or 0 on a timeout. Adds no headers if `headers` is NULL. */
static int send_request(const struct target *target, struct str request, const char *headers, int wait_ms)
{
    struct pollfd peer = {.fd = connect_to_http(target), .events = POLLIN};
    char start[64] = "", rest[16384];
    size_t length = 0;
    struct buf bytes;
    ssize_t got = 1;

    buf_init(&bytes, BYTES_MAX);
    if (headers != NULL)
        add_headers(request, headers, &bytes);
    else
        buf_append_str(&bytes, request);
    if (bytes.length > 0)
        got = send(peer.fd, bytes.at, bytes.length, MSG_NOSIGNAL);
    buf_free(&bytes);
    while (got > 0 && length < sizeof start - 1 && TEMP_FAILURE_RETRY(poll(&peer, 1, wait_ms)) > 0) {
        got = recv(peer.fd, start + length, sizeof start - 1 - length, 0);
        length += got > 0 ? (size_t)got : 0;
    }
    while (got > 0 && TEMP_FAILURE_RETRY(poll(&peer, 1, wait_ms)) > 0)
        got = recv(peer.fd, rest, sizeof rest, 0);
    close(peer.fd);
    if (length < sizeof "HTTP/1.1 200 ")
        return 0;
    BUG_ON(strncmp(start, "HTTP/", 5) != 0 || strchr(start, ' ') == NULL);
    return atoi(strchr(start, ' '));
}

static void configure(struct target *target, bool secured)
{
    BUG_ON(options_init(&target->options) != PST_OK);
    set_option(target, "listeners", secured ? "SASL_PLAINTEXT://127.0.0.1:0" : "PLAINTEXT://127.0.0.1:0");
    set_option(target, "penstock.http.listener", "127.0.0.1:0");
    set_option(target, "num.network.threads", "1");
    set_option(target, "num.io.threads", "2");
    set_option(target, "offsets.topic.num.partitions", "1");
    if (!secured)
        return;
    set_option(target, "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    set_option(target, "super.users", "User:admin");
    set_option(target, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,OAUTHBEARER");
    set_option(target, ON_LISTENER "plain.sasl.jaas.config",
               SECURITY "plain.PlainLoginModule required user_admin=\"a\" user_user=\"u\";");
    set_option(target, ON_LISTENER "oauthbearer.sasl.jaas.config",
               SECURITY "oauthbearer.OAuthBearerLoginModule required;");
    set_option(target, ON_LISTENER "oauthbearer.sasl.server.callback.handler.class",
               SECURITY "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler");
}

static void start_target(struct target *target, bool secured)
{
    static const char *const setup[] = {
        "POST /api/v1/topics" JSON_HEADER "{\"name\":\"topic\",\"partitions\":2}",
        "POST /api/v1/topics/topic/records" JSON_HEADER "{\"partition\":0,\"key\":{\"text\":\"k\"},"
        "\"value\":{\"text\":\"{\\\"a\\\":[{\\\"b\\\":1.5}]}\"},"
        "\"headers\":[{\"name\":\"h\",\"value\":{\"text\":\"v\"}}]}",
    };
    struct buf messages;

    configure(target, secured);
    target->root = fuzz_temp_dir();
    set_option(target, "log.dirs", target->root);
    buf_init(&messages, 4096);
    BUG_ON(broker_start(&target->options, &target->broker, &messages) != PST_OK);
    buf_free(&messages);
    for (size_t i = 0; i < sizeof setup / sizeof setup[0]; i++)
        BUG_ON(send_request(target, str_of(setup[i]), AS_ADMIN, SETUP_WAIT_MS) != 201);
    target->inputs = 0;
}

static void stop_target(struct target *target)
{
    if (target->broker == NULL)
        return;
    BUG_ON(broker_stop(target->broker) != PST_OK);
    target->broker = NULL;
    temp_dir_remove(target->root);
    options_free(&target->options); /* a request may have changed them */
}

static bool begins(struct str request, const char *text)
{
    return request.length >= strlen(text) && strncasecmp(request.at, text, strlen(text)) == 0;
}

static bool has_text(struct str request, const char *text)
{
    for (size_t i = 0; i < request.length; i++) {
        if (begins(str_of_bytes(request.at + i, request.length - i), text))
            return true;
    }
    return false;
}

static struct target running;
static bool is_secured;

static void stop_at_exit(void)
{
    stop_target(&running);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool has_begun;
    struct str request;
    bool secured;
    int status;

    if (size < 2)
        return 0;
    request = str_of_bytes((const char *)data + 1, size - 1);
    secured = data[0] == 'a' || data[0] == 'u' || data[0] == 'n';
    if (secured != is_secured)
        stop_target(&running);
    is_secured = secured;
    if (!has_begun)
        logger_set_fd(open("/dev/null", O_WRONLY | O_CLOEXEC));
    if (running.broker == NULL)
        start_target(&running, secured);
    if (!has_begun)
        has_begun = atexit(stop_at_exit) == 0;
    status = send_request(&running, request,
                          data[0] == 'a'              ? AS_ADMIN
                          : data[0] == 'u'            ? AS_USER
                          : secured || data[0] == 'o' ? ""
                                                      : NULL,
                          WAIT_MS);
    BUG_ON(data[0] == 'n' && status / 100 == 2 && begins(request, "GET /api/") &&
           !has_text(request, "authorization"));
    if (++running.inputs >= INPUTS_PER_BROKER ||
        (status < 400 &&
         (has_text(request, "POST") || has_text(request, "PATCH") || has_text(request, "DELETE"))))
        stop_target(&running);
    return 0;
}
