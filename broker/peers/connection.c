#include "broker/peers/peers_internal.h"
#include "common/os/logger.h"
#include "protocol/api.h"

#include <stdio.h>
#include <stdlib.h>

#define COMPLAIN_EVERY_US 60000000
#define MENTION_AFTER_US  1000000 /* a shorter outage gets no recovery message */
#define REASON_BYTES      400

struct peer_line {
    struct list link; /* in peers->connections */
    struct peers *peers;
    int32_t broker_id; /* the target broker; -1: the target is an address */
    struct channel *channel;
    struct list calls; /* the requests that have not completed */
    struct mail burial;
    bool closed;
    bool quiet;            /* do not log errors: they are expected, or the caller logs them */
    bool in_trouble;       /* an error was logged and no response has arrived since */
    int64_t complained_us; /* when the last error was logged; 0: never */
};

/* A request in a channel. It has its own memory, which the channel may still need after the request has
 * completed. */
struct line_call {
    struct exchange exchange;
    struct list link; /* in connection->calls */
    struct peer_line *line;
    struct peer_request *request;
};

struct peer_line *peer_line_new(struct peers *peers, enum peer_kind kind, const char *host, uint16_t port)
{
    struct peer_line *line = calloc(1, sizeof *line);

    if (line == NULL)
        return NULL;
    line->peers = peers;
    line->broker_id = -1;
    line->closed = peers->closed;
    list_init(&line->calls);
    list_init(&line->link);
    line->channel = channel_new(&peers->env[kind], host, port);
    if (line->channel == NULL) {
        free(line);
        return NULL;
    }
    list_push_back(&peers->lines, &line->link);
    return line;
}

struct peer_line *peer_line_to(struct peers *peers, int32_t broker_id)
{
    const struct peer_broker *broker = peers->closed ? NULL : peers_find_broker(peers, broker_id);
    struct peer_line *line =
        broker == NULL ? NULL : peer_line_new(peers, PEER_BROKER, broker->notice->host, broker->notice->port);

    if (line != NULL)
        line->broker_id = broker_id;
    return line;
}

void peer_lines_aim(struct peers *peers, const struct peer_notice *broker)
{
    LIST_FOR_EACH (link, &peers->lines) {
        struct peer_line *line = CONTAINER_OF(link, struct peer_line, link);

        if (line->broker_id == broker->id)
            peer_line_aim(line, broker->host, broker->port);
    }
}

void peer_line_aim(struct peer_line *line, const char *host, uint16_t port)
{
    if (line->closed)
        return;
    line->quiet = true;
    channel_aim(line->channel, host, port);
    line->quiet = false;
}

void peer_line_hush(struct peer_line *line)
{
    line->quiet = true;
}

/* ---- closing ---- */

void peer_line_close(struct peer_line *line, link_err_t error, const char *text)
{
    line->closed = true;
    list_remove(&line->link);
    while (!list_is_empty(&line->calls)) {
        struct line_call *call = CONTAINER_OF(line->calls.next, struct line_call, link);
        struct peer_request *request = call->request;

        list_remove(&call->link);
        channel_withdraw(line->channel, &call->exchange);
        request->ended(request, error, text, NULL);
    }
}

void peer_lines_close(struct peers *peers)
{
    while (!list_is_empty(&peers->lines))
        peer_line_close(CONTAINER_OF(peers->lines.next, struct peer_line, link), LINK_ERR_CLOSED, "closed");
}

static void bury_line(struct mail *mail)
{
    struct peer_line *line = CONTAINER_OF(mail, struct peer_line, burial);

    channel_free(line->channel);
    free(line);
}

void peer_line_free(struct peer_line *line)
{
    if (line == NULL)
        return;
    peer_line_close(line, LINK_ERR_CLOSED, "closed");
    line->burial.deliver = bury_line; /* deferred: the channel may be in the middle of a response */
    peers_post(line->peers, &line->burial);
}

/* ---- responses ---- */

static void note_line_trouble(struct peer_line *line, const char *text)
{
    int64_t now_us = reactor_now_us(&line->peers->reactor);

    if (line->quiet || (line->complained_us != 0 && now_us < line->complained_us + COMPLAIN_EVERY_US))
        return;
    line->in_trouble = true;
    line->complained_us = now_us;
    LOG_WARN("peers.trouble", "reason=\"%s\"", text);
}

static void note_line_works(struct peer_line *line)
{
    if (line->in_trouble && reactor_now_us(&line->peers->reactor) >= line->complained_us + MENTION_AFTER_US)
        LOG_INFO("peers.answers_again", "address=%s", channel_address(line->channel));
    line->in_trouble = false;
}

/* Names the Kafka release whose highest metadata.version is `level`. Returns NULL for 3.9 or later, or if
 * the level is unknown. */
static const char *unsupported_release(int16_t level)
{
    static const struct {
        int16_t level_max;
        const char *name;
    } releases[] = {{0, NULL}, {14, "3.6 or older"}, {19, "3.7"}, {20, "3.8"}};

    for (size_t i = 0; i < sizeof releases / sizeof releases[0]; i++) {
        if (level <= releases[i].level_max)
            return releases[i].name;
    }
    return NULL;
}

static void end_call_badly(struct line_call *call, const struct answer *result)
{
    const char *address = channel_address(call->line->channel);
    const char *release = unsupported_release(channel_metadata_version(call->line->channel));
    char text[REASON_BYTES];

    if (result->code == LINK_ERR_UNSUPPORTED && release != NULL)
        snprintf(text, sizeof text, "%s: it runs Apache Kafka %s; upgrade it to a release from 3.9 to 4.4",
                 result->text, release);
    else if (strncmp(result->text, address, strlen(address)) == 0)
        snprintf(text, sizeof text, "%s", result->text);
    else
        snprintf(text, sizeof text, "%s: %s", address, result->text);
    note_line_trouble(call->line, text);
    call->request->ended(call->request, result->code, text, NULL);
}

static void line_call_done(struct exchange *exchange, const struct answer *result)
{
    struct line_call *call = CONTAINER_OF(exchange, struct line_call, exchange);
    const struct message_schema *schema = api_find(exchange->api_key)->response;
    struct peer_request *request = call->request;
    struct arena *arena = call->line->peers->arena;
    struct wire_reader reader = result->reader;
    void *response;

    list_remove(&call->link);
    request->version = result->version;
    request->frame = result->frame;
    if (result->code != LINK_ERR_NONE) {
        end_call_badly(call, result);
        return;
    }
    note_line_works(call->line);
    response = arena_alloc_zero(arena, message_struct_size(schema));
    if (response == NULL)
        request->ended(request, LINK_ERR_NO_MEMORY, "out of memory", NULL);
    else if (message_decode(schema, result->version, &reader, arena, response) != PST_OK)
        request->ended(request, LINK_ERR_BAD_RESPONSE, "the response cannot be decoded", NULL);
    else
        request->ended(request, LINK_ERR_NONE, "", response);
    arena_clear(arena);
}

/* ---- requests ---- */

static enum pst_status encode_line_call(struct exchange *exchange, int16_t version, struct buf *out)
{
    const struct line_call *call = CONTAINER_OF(exchange, struct line_call, exchange);

    return message_encode(api_find(exchange->api_key)->request, version, call->request->body, out);
}

static void release_line_call(struct exchange *exchange)
{
    free(CONTAINER_OF(exchange, struct line_call, exchange));
}

static void deliver_no_memory(struct mail *mail)
{
    struct peer_request *request = CONTAINER_OF(mail, struct peer_request, mail);

    request->ended(request, LINK_ERR_NO_MEMORY, "out of memory", NULL);
}

void peer_line_submit(struct peer_line *line, struct peer_request *request)
{
    struct line_call *call;

    if (line->closed) {
        request->ended(request, LINK_ERR_CLOSED, "closed", NULL);
        return;
    }
    call = malloc(sizeof *call);
    if (call == NULL) {
        request->mail.deliver = deliver_no_memory; /* deferred, so that a retry does not recurse */
        peers_post(line->peers, &request->mail);
        return;
    }
    *call = (struct line_call){.line = line,
                               .request = request,
                               .exchange = {.api_key = request->api_key,
                                            .version_min = request->version_min,
                                            .version_max = request->version_max,
                                            .ends_line = true,
                                            .deadline_us = request->deadline_us,
                                            .encode = encode_line_call,
                                            .done = line_call_done,
                                            .release = release_line_call}};
    list_init(&call->exchange.link);
    list_push_back(&line->calls, &call->link);
    channel_submit(line->channel, &call->exchange);
}

void peer_line_send(struct peer_line *line, struct peer_request *request)
{
    request->peers = line->peers;
    request->deadline_us = peers_deadline_us(line->peers, request->timeout_ms);
    request->ended = request->answered;
    peer_line_submit(line, request);
}
