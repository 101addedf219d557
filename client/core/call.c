#include "client/core/call.h"

#include "client/core/request.h"
#include "common/os/monotonic_cond.h"
#include "protocol/api.h"

#include <stdio.h>
#include <stdlib.h>

#define REPLY_ARENA_BYTES (256u * 1024u * 1024u)

/* Shared by the waiting thread and the reactor.  The last of the two to drop it frees it. */
struct sync_call {
    struct exchange exchange;
    struct mail mail;
    struct pst_client *client;
    const struct client_call *call; /* valid until `settled` is set */
    pthread_mutex_t lock;
    pthread_cond_t ended;
    bool settled;
    bool was_early; /* it was not sent, because the first Metadata response has not come */
    _Atomic unsigned holders;

    pst_err_t code;
    char text[PST_ERROR_TEXT_BYTES];
    int16_t version;
    int32_t broker;
    char address[300];
    int64_t started_us;
    int64_t ended_us;
    struct frame_ref *frame;
    size_t body_at;
};

static void drop_sync(struct sync_call *sync)
{
    if (atomic_fetch_sub(&sync->holders, 1) != 1)
        return;
    frame_ref_drop(sync->frame);
    pthread_cond_destroy(&sync->ended);
    pthread_mutex_destroy(&sync->lock);
    free(sync);
}

static void settle_sync(struct sync_call *sync, pst_err_t code, const char *text)
{
    pthread_mutex_lock(&sync->lock);
    sync->code = code;
    snprintf(sync->text, sizeof sync->text, "%s", text);
    sync->ended_us = client_now_us(sync->client);
    sync->settled = true;
    pthread_cond_signal(&sync->ended);
    pthread_mutex_unlock(&sync->lock);
}

static enum pst_status encode_sync(struct exchange *exchange, int16_t version, struct buf *out)
{
    struct sync_call *sync = CONTAINER_OF(exchange, struct sync_call, exchange);
    const struct client_call *call = sync->call;

    sync->started_us = client_now_us(sync->client);
    if (call->shape != NULL)
        call->shape(call->request, version);
    return message_encode(api_find(call->api_key)->request, version, call->request, out);
}

static void sync_done(struct exchange *exchange, const struct exchange_result *result)
{
    struct sync_call *sync = CONTAINER_OF(exchange, struct sync_call, exchange);

    if (result->code == PST_ERR_NONE) {
        sync->frame = frame_ref_share(result->frame);
        sync->body_at = (size_t)(result->reader.at - result->frame->bytes);
        sync->version = result->version;
        snprintf(sync->address, sizeof sync->address, "%s", result->address);
    }
    settle_sync(sync, result->code, result->text);
}

static void sync_release(struct exchange *exchange)
{
    drop_sync(CONTAINER_OF(exchange, struct sync_call, exchange));
}

static struct node *target_node(struct cluster *cluster, const struct client_call *call)
{
    if (call->target == CALL_BROKER)
        return cluster_node(cluster, call->broker);
    if (call->target == CALL_CONTROLLER) {
        struct node *node = cluster_node(cluster, cluster->controller_id);

        if (node != NULL)
            return node;
        if (cluster->response_count == 0)
            return NULL; /* wait for metadata instead of sending to the wrong broker */
    }
    return cluster_any_node(cluster);
}

static void deliver_sync(struct mail *mail)
{
    struct sync_call *sync = CONTAINER_OF(mail, struct sync_call, mail);
    struct cluster *cluster = &sync->client->cluster;
    struct node *node = target_node(cluster, sync->call);
    struct channel *channel = node == NULL ? NULL : cluster_channel(cluster, node, CHANNEL_CONTROL);

    if (channel == NULL) {
        sync->was_early = node == NULL && cluster->response_count == 0;
        cluster_refresh(cluster);
        settle_sync(sync, PST_ERR_TRANSPORT, "the broker is not known yet");
        drop_sync(sync);
        return;
    }
    sync->broker = node->id;
    channel_submit(channel, &sync->exchange);
}

static struct sync_call *new_sync(struct pst_client *client, const struct client_call *call)
{
    struct sync_call *sync = calloc(1, sizeof *sync);

    if (sync == NULL)
        return NULL;
    atomic_init(&sync->holders, 2);
    pthread_mutex_init(&sync->lock, NULL);
    pthread_cond_init(&sync->ended, NULL);
    sync->client = client;
    sync->call = call;
    sync->mail.deliver = deliver_sync;
    sync->exchange = (struct exchange){.api_key = call->api_key,
                                       .version_min = call->version_min,
                                       .version_max = call->version_max,
                                       .deadline_us = call->deadline_us,
                                       .keeps_deadline = true,
                                       .encode = encode_sync,
                                       .done = sync_done,
                                       .release = sync_release};
    list_init(&sync->exchange.link);
    return sync;
}

static pst_err_t decode_reply(struct sync_call *sync, const struct client_call *call, struct reply *ret,
                              struct pst_error *error)
{
    const struct api *api = api_find(call->api_key);
    struct wire_reader reader =
        wire_reader_of(sync->frame->bytes + sync->body_at, sync->frame->length - sync->body_at);
    struct reply reply = {.version = sync->version,
                          .broker = sync->broker,
                          .round_trip_us = sync->ended_us - sync->started_us,
                          .frame = frame_ref_share(sync->frame)};

    memcpy(reply.address, sync->address, sizeof reply.address);
    reply.arena = arena_new(REPLY_ARENA_BYTES);
    if (reply.arena != NULL)
        reply.message = arena_alloc_zero(reply.arena, message_struct_size(api->response));
    if (reply.message == NULL) {
        reply_free(&reply);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    if (!request_decode_response(api->response, reply.version, reader, reply.arena, reply.message)) {
        reply_free(&reply);
        return error_set(error, PST_ERR_BAD_RESPONSE, "%s: the %s response cannot be decoded", sync->address,
                         api->name);
    }
    *ret = reply;
    return PST_ERR_NONE;
}

void reply_free(struct reply *reply)
{
    arena_free(reply->arena);
    frame_ref_drop(reply->frame);
    *reply = (struct reply){0};
}

static pst_err_t send_once(struct pst_client *client, const struct client_call *call, struct reply *ret,
                           bool *ret_was_early, struct pst_error *error)
{
    struct sync_call *sync = new_sync(client, call);
    pst_err_t code;

    if (sync == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    reactor_post(&client->reactor, &sync->mail);
    pthread_mutex_lock(&sync->lock);
    while (!sync->settled) /* the channel enforces the deadline */
        pthread_cond_wait(&sync->ended, &sync->lock);
    pthread_mutex_unlock(&sync->lock);
    *ret_was_early = sync->was_early;
    code = sync->code == PST_ERR_NONE ? decode_reply(sync, call, ret, error)
                                      : error_set(error, sync->code, "%s", sync->text);
    drop_sync(sync);
    return code;
}

int64_t call_deadline_us(const struct pst_client *client, int64_t timeout_ms)
{
    int64_t now_us = client_now_us(client);

    if (timeout_ms == PST_TIMEOUT_INFINITE)
        return INT64_MAX;
    if (timeout_ms < 0)
        timeout_ms = 0;
    return timeout_ms > (INT64_MAX - now_us) / 1000 ? INT64_MAX : now_us + timeout_ms * 1000;
}

/* With `awaits_brokers`, there is no pause if the first Metadata response has already come. */
static pst_err_t pause_call(struct pst_client *client, unsigned attempt, int64_t deadline_us,
                            bool awaits_brokers, const char *what, struct pst_error *error)
{
    struct cluster *cluster = &client->cluster;
    int64_t now_us = client_now_us(client);
    char last_error[PST_ERROR_TEXT_BYTES];
    int64_t until_us;
    pst_err_t code;

    pthread_mutex_lock(&cluster->lock);
    memcpy(last_error, cluster->last_error, sizeof last_error);
    if (now_us < deadline_us && !(awaits_brokers && cluster->response_count > 0)) {
        until_us = now_us + config_backoff_us(client->config, attempt);
        monotonic_cond_wait(&cluster->changed, &cluster->lock,
                            until_us < deadline_us ? until_us : deadline_us);
    }
    pthread_mutex_unlock(&cluster->lock);
    code = cluster_refusal(cluster, error);
    if (code != PST_ERR_NONE || now_us < deadline_us)
        return code;
    if (last_error[0] == '\0')
        return error_set(error, PST_ERR_TIMED_OUT, "timed out: %s", what);
    if (strncmp(last_error, what, strlen(what)) == 0)
        return error_set(error, PST_ERR_TIMED_OUT, "timed out: %s", last_error);
    return error_set(error, PST_ERR_TIMED_OUT, "timed out: %.80s; last error: %s", what, last_error);
}

pst_err_t call_pause(struct pst_client *client, unsigned attempt, int64_t deadline_us, const char *what,
                     struct pst_error *error)
{
    return pause_call(client, attempt, deadline_us, false, what, error);
}

pst_err_t call_send(struct pst_client *client, const struct client_call *call, struct reply *ret,
                    struct pst_error *error)
{
    struct pst_error why = {0};
    pst_err_t code = client_check_blocking(client, error);

    if (code != PST_ERR_NONE)
        return code;
    for (unsigned attempt = 0;; attempt++) {
        bool was_early = false;

        code = send_once(client, call, ret, &was_early, &why);
        if (code == PST_ERR_NONE)
            return code;
        if (code != PST_ERR_TRANSPORT && code != PST_ERR_TIMED_OUT)
            return error_set(error, code, "%s", why.text);
        if (!was_early)
            cluster_refresh(&client->cluster);
        code = pause_call(client, attempt, call->deadline_us, was_early, why.text, error);
        if (code != PST_ERR_NONE)
            return code;
        if (call->is_sent_once && !was_early)
            return error_set(error, PST_ERR_TRANSPORT, "%s", why.text);
    }
}
