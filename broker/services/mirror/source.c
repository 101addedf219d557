#include "broker/services/mirror/source_internal.h"

#include "common/bug.h"
#include "common/text/severity.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/link/address.h"
#include "protocol/settings/security.h"

#include "msg/find_coordinator.h"

#include <stdio.h>
#include <stdlib.h>

#define PROGRESS_INTERVAL_US 1000000
#define RESPONSE_ARENA_BYTES ((size_t)256 << 20)

/* A request in a channel. It has its own memory, which the channel may need after the request has ended. */
struct source_call {
    struct exchange exchange;
    struct list link; /* in source->calls or source->failed_calls, while `request` is set */
    struct mirror_source *source;
    struct source_link *via;
    struct source_request *request; /* NULL once it has ended */
    bool is_in_channel;
    int64_t arrived_us;  /* when the last part of the response arrived; 0: none has */
    int64_t reported_us; /* when the first part arrived, or on_progress was last called */
    link_err_t error;
    char text[SOURCE_TEXT_BYTES];
    bool finds_coordinator; /* the exchange is a FindCoordinator for `group_id`, and the request follows it */
    size_t group_id_length;
    char group_id[];
};

/* ---- brokers ---- */

static struct source_broker *add_source_broker(struct mirror_source *source, int32_t id, struct str host,
                                               uint16_t port)
{
    struct source_broker **all = realloc(source->brokers, (source->broker_count + 1) * sizeof *all);
    struct source_broker *broker;

    if (all == NULL)
        return NULL;
    source->brokers = all;
    broker = calloc(1, sizeof *broker);
    if (broker == NULL || (broker->host = str_dup(host)) == NULL) {
        free(broker);
        return NULL;
    }
    broker->id = id;
    broker->port = port;
    all[source->broker_count++] = broker;
    return broker;
}

static struct source_broker *find_source_broker(const struct mirror_source *source, int32_t id)
{
    for (size_t i = 0; i < source->broker_count; i++) {
        if (source->brokers[i]->id == id)
            return source->brokers[i];
    }
    return NULL;
}

struct source_broker *source_note_broker(struct mirror_source *source, int32_t id, struct str host,
                                         int32_t port)
{
    struct source_broker *broker;
    char *copy;

    if (id < 0 || host.length == 0 || port <= 0 || port > UINT16_MAX)
        return NULL;
    broker = find_source_broker(source, id);
    if (broker == NULL)
        return add_source_broker(source, id, host, (uint16_t)port);
    if (broker->port == port && str_equal_text(host, broker->host))
        return broker;
    copy = str_dup(host);
    if (copy == NULL)
        return NULL;
    free(broker->host);
    broker->host = copy;
    broker->port = (uint16_t)port;
    return broker;
}

int32_t source_next_broker(const struct mirror_source *source, size_t *cursor)
{
    while (*cursor < source->broker_count) {
        const struct source_broker *broker = source->brokers[(*cursor)++];

        if (broker->is_live)
            return broker->id;
    }
    return -1;
}

void source_prefer_next(struct mirror_source *source)
{
    const struct source_broker *broker;

    do {
        source->preferred = (source->preferred + 1) % source->broker_count;
        broker = source->brokers[source->preferred];
    } while (!broker->is_live && broker->id != SOURCE_ANY_BROKER);
}

static void update_link_settings(struct mirror_source *source)
{
    for (size_t i = 0; i < source->broker_count; i++)
        for (int lane = 0; lane < SOURCE_LANES; lane++)
            source->brokers[i]->links[lane].env.settings = source->file.settings;
}

static bool has_former_security(const struct mirror_source *source)
{
    return source->former.tls != NULL || source->former.credentials != NULL;
}

static bool uses_newest_security(const struct mirror_source *source, const struct channel_env *env)
{
    return env->settings.tls == source->file.settings.tls &&
           env->settings.credentials == source->file.settings.credentials;
}

static void note_source_connection(struct channel_env *env, const char *address)
{
    struct source_link *link = CONTAINER_OF(env, struct source_link, env);
    struct mirror_source *source = link->source;

    (void)address;
    link->connection = ++source->connection_count;
    if (!has_former_security(source) || !uses_newest_security(source, env))
        return;
    update_link_settings(source);
    security_close(&source->former);
}

/* The operator may change the files before the source, so the former certificates and credentials follow a
 * refusal of the new ones. The requests fail with the error's text, and their senders report it. */
static void choose_next_security(struct channel_env *env, const char *address, int64_t failing_until_us,
                                 link_err_t code, const char *text)
{
    const struct mirror_source *source = CONTAINER_OF(env, struct source_link, env)->source;
    bool tries_former = (code == LINK_ERR_AUTHENTICATION || code == LINK_ERR_TLS) &&
                        env != &source->trial.env && has_former_security(source) &&
                        uses_newest_security(source, env);

    (void)address, (void)failing_until_us, (void)text;
    env->settings = tries_former ? source->former : source->file.settings;
}

/* A channel obeys the source's quotas only if this callback is set. */
static void accept_source_throttle(struct channel_env *env, const char *address, int32_t throttle_ms)
{
    (void)env, (void)address, (void)throttle_ms;
}

/* A request times out only if the source is silent for that long. */
static void note_source_progress(struct exchange *exchange)
{
    struct source_call *call;
    int64_t now_us;

    if (exchange->setup || exchange->settled)
        return;
    call = CONTAINER_OF(exchange, struct source_call, exchange);
    now_us = reactor_now_us(call->source->reactor);
    exchange_postpone(exchange, now_us - (call->arrived_us != 0 ? call->arrived_us : exchange->sent_us));
    if (call->arrived_us == 0)
        call->reported_us = now_us;
    call->arrived_us = now_us;
    if (call->request->on_progress != NULL && now_us - call->reported_us >= PROGRESS_INTERVAL_US) {
        call->reported_us = now_us;
        call->request->on_progress(call->request);
    }
}

/* Returns false if memory runs out. */
static bool open_source_link(struct mirror_source *source, const struct source_broker *broker,
                             struct source_link *link)
{
    if (link->channel != NULL) {
        channel_move(link->channel, broker->host, broker->port);
        return true;
    }
    link->source = source;
    link->env = (struct channel_env){.reactor = source->reactor,
                                     .settings = source->file.settings,
                                     .random = (uint64_t)reactor_now_us(source->reactor) | 1,
                                     .on_error = choose_next_security,
                                     .on_up = note_source_connection,
                                     .on_progress = note_source_progress,
                                     .on_throttle = accept_source_throttle};
    link->channel = channel_new(&link->env, broker->host, broker->port);
    return link->channel != NULL;
}

void source_try_newest_security(struct mirror_source *source, bool is_wanted)
{
    struct source_link *trial = &source->trial;

    if (!is_wanted) {
        channel_free(trial->channel);
        trial->channel = NULL;
    } else if (open_source_link(source, source->brokers[source->preferred], trial)) {
        channel_open(trial->channel);
    }
}

/* An open connection, and a login that is under way, have references of their own. */
void source_take_security(struct mirror_source *source, struct link_settings *renewed)
{
    struct link_settings *settings = &source->file.settings;

    source_try_newest_security(source, false);
    if (has_former_security(source))
        security_close(settings);
    else
        source->former = *settings;
    settings->tls = renewed->tls;
    settings->credentials = renewed->credentials;
    renewed->tls = NULL;
    renewed->credentials = NULL;
    update_link_settings(source);
}

/* ---- requests ---- */

/* Detaches the request and returns it. That may free the call. */
static struct source_request *end_source_call(struct source_call *call)
{
    struct source_request *request = call->request;

    list_remove(&call->link);
    call->request = NULL;
    request->call = NULL;
    if (!call->is_in_channel)
        free(call);
    return request;
}

static void release_source_call(struct exchange *exchange)
{
    struct source_call *call = CONTAINER_OF(exchange, struct source_call, exchange);

    call->is_in_channel = false;
    if (call->request == NULL)
        free(call);
}

static void report_failed_calls(struct timer *timer)
{
    struct mirror_source *source = CONTAINER_OF(timer, struct mirror_source, failure_timer);
    struct list due;

    list_init(&due);
    LIST_FOR_EACH (link, &source->failed_calls) {
        list_remove(link);
        list_push_back(&due, link);
    }
    while (!list_is_empty(&due)) {
        struct source_call *call = CONTAINER_OF(due.next, struct source_call, link);
        link_err_t error = call->error;
        char text[SOURCE_TEXT_BYTES];
        struct source_request *request;

        memcpy(text, call->text, sizeof text);
        request = end_source_call(call);
        request->on_response(request, error, text, NULL);
    }
}

/* A channel can fail a request while it is being submitted, so a timer reports every failure. */
static void fail_source_call(struct source_call *call, link_err_t error, const char *text)
{
    struct mirror_source *source = call->source;
    const char *address = call->via == NULL ? "" : channel_address(call->via->channel);

    call->error = error;
    if (text_starts_with(text, address))
        snprintf(call->text, sizeof call->text, "%s", text);
    else
        snprintf(call->text, sizeof call->text, "%s: %s", address, text);
    list_remove(&call->link);
    list_push_back(&source->failed_calls, &call->link);
    reactor_arm(source->reactor, &source->failure_timer, reactor_now_us(source->reactor));
}

static enum pst_status encode_source_call(struct exchange *exchange, int16_t version, struct buf *out)
{
    struct source_call *call = CONTAINER_OF(exchange, struct source_call, exchange);
    struct source_request *request = call->request;

    if (call->finds_coordinator) {
        struct find_coordinator_request body;

        message_init(&find_coordinator_request_schema, &body);
        body.key = str_of_bytes(call->group_id, call->group_id_length);
        return message_encode(&find_coordinator_request_schema, version, &body, out);
    }
    request->version = version;
    request->connection = call->via->connection;
    if (request->prepare != NULL)
        request->prepare(request);
    return message_encode(api_find(request->api_key)->request, version, request->body, out);
}

static void send_to_found_coordinator(struct source_call *call, const struct find_coordinator_response *found)
{
    struct mirror_source *source = call->source;

    if (found->error_code != KAFKA_NONE)
        fail_source_call(call, found->error_code, kafka_error_text(found->error_code));
    else if (source_note_broker(source, found->node_id, found->host, found->port) == NULL)
        fail_source_call(call, LINK_ERR_BAD_RESPONSE, "the coordinator has no usable address");
    else
        source_send(source, found->node_id, end_source_call(call));
}

static void finish_source_call(struct exchange *exchange, const struct exchange_result *result)
{
    struct source_call *call = CONTAINER_OF(exchange, struct source_call, exchange);
    const struct message_schema *schema = api_find(exchange->api_key)->response;
    struct wire_reader reader = result->reader;
    struct arena *arena;
    void *response;

    if (result->code != LINK_ERR_NONE) {
        fail_source_call(call, result->code, result->text);
        return;
    }
    arena = arena_new(RESPONSE_ARENA_BYTES);
    response = arena == NULL ? NULL : arena_alloc_zero(arena, message_struct_size(schema));
    if (response == NULL) {
        fail_source_call(call, LINK_ERR_NO_MEMORY, "out of memory");
    } else if (message_decode(schema, result->version, &reader, arena, response) != PST_OK) {
        fail_source_call(call, LINK_ERR_BAD_RESPONSE, "the response cannot be decoded");
    } else if (call->finds_coordinator) {
        send_to_found_coordinator(call, response);
    } else {
        struct source_request *request = end_source_call(call);

        request->frame = result->frame;
        request->on_response(request, LINK_ERR_NONE, "", response);
    }
    arena_free(arena);
}

static void submit_source_call(struct mirror_source *source, int32_t broker_id, struct str group_id,
                               struct source_request *request)
{
    int64_t timeout_us =
        request->timeout_ms > 0 ? request->timeout_ms * 1000 : source->file.settings.request_us;
    bool finds = !str_is_null(group_id);
    struct source_broker *broker;
    struct source_link *link;
    struct source_call *call;

    request->call = NULL;
    if (source->is_stopped) {
        request->on_response(request, LINK_ERR_CLOSED, "closed", NULL);
        return;
    }
    call = request->call = calloc(1, sizeof *call + group_id.length);
    if (call == NULL) {
        request->on_response(request, LINK_ERR_NO_MEMORY, "out of memory", NULL);
        return;
    }
    call->source = source;
    call->request = request;
    call->finds_coordinator = finds;
    call->group_id_length = group_id.length;
    if (finds)
        memcpy(call->group_id, group_id.at, group_id.length);
    list_push_back(&source->calls, &call->link);

    broker = broker_id == SOURCE_ANY_BROKER ? source->brokers[source->preferred]
                                            : find_source_broker(source, broker_id);
    if (broker == NULL || (source->cluster_id == NULL && request != &source->request)) {
        fail_source_call(call, LINK_ERR_TRANSPORT,
                         source->problem[0] != '\0' ? source->problem
                                                    : "the source's broker is not known yet");
        return;
    }
    link = &broker->links[finds ? SOURCE_LANE_OTHERS : request->lane];
    if (!open_source_link(source, broker, link)) {
        fail_source_call(call, LINK_ERR_NO_MEMORY, "out of memory");
        return;
    }
    call->via = link;
    call->is_in_channel = true;
    call->exchange = (struct exchange){.api_key = finds ? API_FIND_COORDINATOR : request->api_key,
                                       .version_min = finds ? 0 : request->version_min,
                                       .version_max = finds ? 3 : request->version_max,
                                       .close_on_timeout = true,
                                       .deadline_us = reactor_now_us(source->reactor) + timeout_us,
                                       .encode = encode_source_call,
                                       .done = finish_source_call,
                                       .release = release_source_call};
    list_init(&call->exchange.link);
    channel_submit(link->channel, &call->exchange);
}

void source_send(struct mirror_source *source, int32_t broker_id, struct source_request *request)
{
    submit_source_call(source, broker_id, str_null(), request);
}

void source_send_to_coordinator(struct mirror_source *source, struct str group_id,
                                struct source_request *request)
{
    BUG_ON(str_is_null(group_id));
    submit_source_call(source, SOURCE_ANY_BROKER, group_id, request);
}

void source_cancel(struct source_request *request)
{
    struct source_call *call = request->call;
    bool is_pending;

    if (call == NULL)
        return;
    is_pending = call->is_in_channel && !call->exchange.settled;
    end_source_call(call);
    if (is_pending)
        channel_withdraw(call->via->channel, &call->exchange);
}

/* ---- the start and the stop ---- */

static bool add_bootstrap_brokers(struct mirror_source *source)
{
    struct address address;

    for (const char *at = source_address(source); address_next(&at, &address);) {
        if (add_source_broker(source, SOURCE_ANY_BROKER, address.host, address.port) == NULL)
            return false;
    }
    return true;
}

enum pst_status source_new(const char *path, struct reactor *reactor, struct mirror_source **ret,
                           struct buf *messages)
{
    struct mirror_source *source = calloc(1, sizeof *source);
    enum pst_status status = PST_NOMEM;

    if (source != NULL && source_metadata_init(source))
        status = source_file_read(path, &source->file, messages);
    if (status == PST_OK && !add_bootstrap_brokers(source))
        status = PST_NOMEM;
    if (status != PST_OK) {
        if (status == PST_NOMEM)
            buf_append_text(messages, SEVERITY_ERROR SOURCE_OPTION ": out of memory\n");
        source_free(source);
        return status;
    }
    source->reactor = reactor;
    list_init(&source->calls);
    list_init(&source->failed_calls);
    timer_init(&source->failure_timer, report_failed_calls);
    *ret = source;
    return PST_OK;
}

enum pst_status source_check_file(const char *path, struct buf *messages)
{
    struct mirror_source *source = NULL;
    enum pst_status status = source_new(path, NULL, &source, messages);

    source_free(source);
    return status;
}

const char *source_address(const struct mirror_source *source)
{
    return source->file.config->text[OPTION_BOOTSTRAP];
}

void source_stop(struct mirror_source *source)
{
    source->is_stopped = true;
    source_try_newest_security(source, false);
    for (size_t i = 0; i < source->broker_count; i++) {
        for (int lane = 0; lane < SOURCE_LANES; lane++) {
            struct source_link *link = &source->brokers[i]->links[lane];

            channel_free(link->channel);
            link->channel = NULL;
        }
    }
    LIST_FOR_EACH (link, &source->failed_calls)
        CONTAINER_OF(link, struct source_call, link)->error = LINK_ERR_CLOSED;
    report_failed_calls(&source->failure_timer);
    reactor_disarm(source->reactor, &source->failure_timer);
    reactor_disarm(source->reactor, &source->metadata_timer);
}

void source_free(struct mirror_source *source)
{
    if (source == NULL)
        return;
    for (size_t i = 0; i < source->broker_count; i++) {
        free(source->brokers[i]->host);
        free(source->brokers[i]);
    }
    free(source->brokers);
    source_metadata_free(source);
    security_close(&source->former);
    source_file_close(&source->file);
    free(source);
}
