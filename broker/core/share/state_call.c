#include "broker/core/share/state_call.h"

#include "broker/core/peers/in_cluster.h"
#include "broker/core/peers/peer_batch.h"
#include "broker/core/share/share_thread.h"
#include "broker/core/share/state_kind.h"
#include "broker/core/share/state_messages.h"
#include "broker/core/share/state_table.h"
#include "broker/core/share/state_topic.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define BACKOFF_MS_MIN      5
#define BACKOFF_MS_MAX      500
#define ITEMS_PER_REQUEST   200
#define REQUEST_BYTES_MAX   (256u << 20)
#define RESPONSE_TIMEOUT_MS 10000 /* a coordinator waits half as long for its followers */

/* One item of a call, until it has its result. */
struct state_attempt {
    struct share_state_call *call;
    struct state_operation op;
    struct shard_request request;
    struct peer_item waiting; /* in `retrying` or `outgoing` */
    struct share_timer timer;
    int64_t deadline_ms;
    int64_t backoff_ms;
    char key[];
};

/* One request to another broker. It belongs to the peers thread until `mail` is posted. */
struct remote_request {
    struct peer_batch batch;
    struct share_state_call copy; /* has copies of the attempts' items, in the batch's arena */
    bool has_response;
    struct mail mail;
};

static void attempt_state_operation(struct state_attempt *attempt);

static struct state_attempt *state_attempt_of(const struct list *link)
{
    return CONTAINER_OF(link, struct state_attempt, waiting.link);
}

/* ---- results and retries ---- */

static void close_state_item(struct share_state_call *call)
{
    if (--call->open_count == 0)
        call->done(call);
}

static bool is_state_error_transient(const struct state_attempt *attempt, enum kafka_error error)
{
    const struct share_state_item *item = attempt->op.item;
    const struct metadata_topic *topic;

    switch (error) {
    case KAFKA_NOT_COORDINATOR:
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
    case KAFKA_COORDINATOR_LOAD_IN_PROGRESS:
    case KAFKA_REQUEST_TIMED_OUT:
        return true;
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION: /* the coordinator's metadata may be behind */
        topic = metadata_topic_find_by_id(shares_image(attempt->call->shares), &item->topic_id);
        return topic != NULL && item->partition < topic->partition_count;
    default:
        return false;
    }
}

static void end_state_attempt(struct state_attempt *attempt, enum kafka_error error)
{
    struct share_state_call *call = attempt->call;
    struct shares *shares = call->shares;
    struct share_state_item *item = attempt->op.item;

    if (error != KAFKA_NONE && call->operation == SHARE_STATE_READ) { /* it may have failed after the read */
        free(item->batches);
        item->batches = NULL;
        item->batch_count = 0;
    }
    if (!call->is_from_peer && is_state_error_transient(attempt, error)) {
        int64_t due_ms = shares_time_ms(shares) + attempt->backoff_ms;

        if (!shares->is_stopped && due_ms <= attempt->deadline_ms &&
            share_timer_set(shares, &attempt->timer, due_ms)) {
            attempt->backoff_ms = min_i64(attempt->backoff_ms * 2, BACKOFF_MS_MAX);
            list_push_back(&shares->retrying, &attempt->waiting.link);
            return;
        }
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    item->error = error;
    if (error == KAFKA_NONE &&
        (call->operation == SHARE_STATE_INITIALIZE || call->operation == SHARE_STATE_DELETE))
        shares->state_replaced(shares, call->group_id, &item->topic_id, item->partition);
    free(attempt);
    close_state_item(call);
}

static void retry_state_attempt(struct share_timer *timer)
{
    struct state_attempt *attempt = CONTAINER_OF(timer, struct state_attempt, timer);

    list_remove(&attempt->waiting.link);
    attempt_state_operation(attempt);
}

void share_state_retry_now(struct shares *shares)
{
    const struct list *last = shares->retrying.previous; /* those that fail again are added behind it */

    for (bool is_last = list_is_empty(&shares->retrying); !is_last;) {
        struct state_attempt *attempt = state_attempt_of(shares->retrying.next);

        is_last = &attempt->waiting.link == last;
        share_timer_stop(shares, &attempt->timer);
        retry_state_attempt(&attempt->timer);
    }
}

/* ---- other brokers ---- */

static void end_state_request(struct mail *mail)
{
    struct remote_request *request = CONTAINER_OF(mail, struct remote_request, mail);
    uint32_t i = 0;

    for (struct peer_item *item; (item = peer_items_pop(&request->batch.items)) != NULL;) {
        struct state_attempt *attempt = state_attempt_of(&item->link);

        if (request->has_response)
            *attempt->op.item = request->copy.items[i++];
        end_state_attempt(attempt,
                          request->has_response ? attempt->op.item->error : KAFKA_COORDINATOR_NOT_AVAILABLE);
    }
    arena_free(request->batch.arena);
    free(request);
}

/* Runs on the peers thread. */
static void on_state_response(struct peer_request *peer, link_err_t code, const char *text,
                              const void *response)
{
    struct remote_request *request = CONTAINER_OF(peer, struct remote_request, batch.request);

    request->has_response = code == LINK_ERR_NONE;
    if (request->has_response)
        share_state_read_response(&request->copy, response);
    else
        LOG_WARN("coordinator.share.ask", "api=%s reason=\"%s\"", api_find(peer->api_key)->name, text);
    request->mail.deliver = end_state_request;
    shares_post_result(request->copy.shares, &request->mail);
}

/* A request is about one group, and names each partition once. */
static bool fits_state_request(const struct peer_batch *batch, const struct peer_item *item)
{
    const struct state_operation *first = &state_attempt_of(batch->items.next)->op;
    const struct state_operation *op = &state_attempt_of(&item->link)->op;

    if (op->operation != first->operation || !str_equal(op->group_id, first->group_id))
        return false;
    LIST_FOR_EACH (link, &batch->items) {
        if (str_equal(state_attempt_of(link)->op.key, op->key))
            return false;
    }
    return true;
}

static bool build_state_request(struct peer_batch *batch)
{
    struct share_state_call *copy = &CONTAINER_OF(batch, struct remote_request, batch)->copy;
    const struct share_state_call *first = state_attempt_of(batch->items.next)->call;
    const struct api *api = api_find(share_state_api_key(first->operation));

    copy->shares = first->shares;
    copy->operation = first->operation;
    copy->group_id = first->group_id;
    copy->items = arena_array(batch->arena, batch->count, sizeof *copy->items);
    if (copy->items == NULL)
        return false;
    LIST_FOR_EACH (link, &batch->items)
        copy->items[copy->item_count++] = *state_attempt_of(link)->op.item;
    batch->request = (struct peer_request){.api_key = api->key,
                                           .version_max = message_version_max(api->request),
                                           .body = share_state_request_of(copy, batch->arena),
                                           .timeout_ms = RESPONSE_TIMEOUT_MS,
                                           .on_response = on_state_response};
    return batch->request.body != NULL;
}

static const struct peer_batch_kind state_batches = {.items_max = ITEMS_PER_REQUEST,
                                                     .bytes_max = REQUEST_BYTES_MAX,
                                                     .fits = fits_state_request,
                                                     .build = build_state_request};

void share_state_send(struct shares *shares)
{
    while (!list_is_empty(&shares->outgoing)) {
        struct remote_request *request = shares->is_stopped ? NULL : calloc(1, sizeof *request);

        if (request == NULL) {
            end_state_attempt(state_attempt_of(&peer_items_pop(&shares->outgoing)->link),
                              KAFKA_COORDINATOR_NOT_AVAILABLE);
            continue;
        }
        peer_batch_take(&request->batch, &state_batches, &shares->outgoing);
        if (!peer_batch_send(&request->batch, shares->settings.peers))
            end_state_request(&request->mail);
    }
}

/* ---- finding the coordinator ---- */

static void local_state_attempt_done(struct shard_request *request, enum kafka_error error)
{
    end_state_attempt(CONTAINER_OF(request, struct state_attempt, request), error);
}

static void attempt_state_operation(struct state_attempt *attempt)
{
    struct shares *shares = attempt->call->shares;
    const struct metadata_topic *topic =
        shares->is_stopped ? NULL : metadata_topic_find(shares_image(shares), STR_LITERAL(SHARE_STATE_TOPIC));
    int32_t partition;
    enum kafka_error error;

    if (topic == NULL) {
        if (!shares->is_stopped && !attempt->call->is_from_peer)
            share_state_topic_create(shares);
        end_state_attempt(attempt, KAFKA_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    partition = coordinator_partition_among(attempt->op.key, topic->partition_count);
    attempt->waiting.broker_id = topic->partitions[partition]->leader;
    if (!in_cluster(shares->settings.peers) || attempt->call->is_from_peer ||
        attempt->waiting.broker_id == shares->settings.node_id) {
        attempt->request = (struct shard_request){
            .run = share_state_run, .body = &attempt->op, .sent = local_state_attempt_done};
        error = coordinator_submit(shares->coordinator, partition, &attempt->request);
        if (error != KAFKA_NONE)
            end_state_attempt(attempt, error);
    } else if (attempt->waiting.broker_id == METADATA_NO_LEADER) {
        end_state_attempt(attempt, KAFKA_COORDINATOR_NOT_AVAILABLE);
    } else {
        list_push_back(&shares->outgoing, &attempt->waiting.link);
    }
}

/* ---- calls ---- */

void share_state_begin(struct shares *shares, struct share_state_call *call)
{
    int64_t deadline_ms = shares_time_ms(shares) + call->timeout_ms;

    call->shares = shares;
    call->open_count = 1; /* so that the call does not end in the loop */
    for (uint32_t i = 0; i < call->item_count; i++) {
        struct share_state_item *item = &call->items[i];
        struct state_attempt *attempt =
            malloc(sizeof *attempt + call->group_id.length + SHARE_KEY_EXTRA_BYTES);

        item->error = KAFKA_COORDINATOR_NOT_AVAILABLE;
        if (attempt == NULL)
            continue;
        attempt->call = call;
        attempt->op = (struct state_operation){
            .operation = call->operation,
            .group_id = call->group_id,
            .key = share_key_format(call->group_id, &item->topic_id, item->partition, attempt->key),
            .item = item};
        attempt->deadline_ms = deadline_ms;
        attempt->backoff_ms = BACKOFF_MS_MIN;
        share_timer_init(&attempt->timer, retry_state_attempt);
        call->open_count++;
        attempt_state_operation(attempt);
    }
    close_state_item(call);
}

static void state_call_arrived(struct mail *mail)
{
    struct share_state_call *call = CONTAINER_OF(mail, struct share_state_call, mail);

    share_state_begin(call->shares, call);
}

void share_state_submit(struct shares *shares, struct share_state_call *call)
{
    call->shares = shares;
    call->mail.deliver = state_call_arrived;
    if (shares_post(shares, &call->mail))
        return;
    for (uint32_t i = 0; i < call->item_count; i++)
        call->items[i].error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    call->done(call);
}
