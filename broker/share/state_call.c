#include "broker/share/state_call.h"

#include "broker/peers/peers.h"
#include "broker/share/share_thread.h"
#include "broker/share/state_kind.h"
#include "broker/share/state_messages.h"
#include "broker/share/state_table.h"
#include "broker/share/state_topic.h"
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
    struct list link; /* in `retrying` or `outgoing` */
    struct share_timer timer;
    int64_t deadline_ms;
    int64_t backoff_ms;
    int32_t broker_id;
    char key[];
};

/* One request to another broker. It lives in its arena, and belongs to the peers thread until `mail` is
 * posted. */
struct remote_request {
    struct shares *shares;
    struct arena *arena;
    struct share_state_call batch; /* copies of the attempts' items */
    struct state_attempt *attempts[ITEMS_PER_REQUEST];
    struct peer_request peer;
    struct mail mail;
};

static void attempt_state_operation(struct state_attempt *attempt);

/* ---- results and retries ---- */

static void close_state_item(struct share_state_call *call)
{
    if (--call->open_count == 0)
        call->done(call);
}

static bool is_state_error_transient(const struct state_attempt *attempt, int16_t error)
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

static void end_state_attempt(struct state_attempt *attempt, int16_t error)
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
            list_push_back(&shares->retrying, &attempt->link);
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

    list_remove(&attempt->link);
    attempt_state_operation(attempt);
}

void share_state_retry_now(struct shares *shares)
{
    const struct list *last = shares->retrying.previous; /* those that fail again are added behind it */

    for (bool is_last = list_is_empty(&shares->retrying); !is_last;) {
        struct state_attempt *attempt = CONTAINER_OF(shares->retrying.next, struct state_attempt, link);

        is_last = &attempt->link == last;
        share_timer_stop(shares, &attempt->timer);
        retry_state_attempt(&attempt->timer);
    }
}

/* ---- other brokers ---- */

static void state_request_ended(struct mail *mail)
{
    struct remote_request *request = CONTAINER_OF(mail, struct remote_request, mail);

    for (uint32_t i = 0; i < request->batch.item_count; i++) {
        *request->attempts[i]->op.item = request->batch.items[i];
        end_state_attempt(request->attempts[i], request->batch.items[i].error);
    }
    arena_free(request->arena);
}

static void fail_state_request(struct remote_request *request)
{
    for (uint32_t i = 0; i < request->batch.item_count; i++)
        request->batch.items[i].error = KAFKA_COORDINATOR_NOT_AVAILABLE;
}

/* Runs on the peers thread. */
static void on_state_response(struct peer_request *peer, link_err_t code, const char *text,
                              const void *response)
{
    struct remote_request *request = CONTAINER_OF(peer, struct remote_request, peer);

    if (code == LINK_ERR_NONE) {
        share_state_read_response(&request->batch, response);
    } else {
        LOG_WARN("coordinator.share.ask", "api=%s reason=\"%s\"", api_find(peer->api_key)->name, text);
        fail_state_request(request);
    }
    shares_post_result(request->shares, &request->mail);
}

/* A request is about one group, and names each partition once. */
static bool fits_state_request(const struct remote_request *request, const struct state_attempt *attempt)
{
    const struct state_attempt *first = request->attempts[0];

    if (request->batch.item_count == 0)
        return true;
    if (attempt->broker_id != first->broker_id || attempt->op.operation != first->op.operation ||
        !str_equal(attempt->op.group_id, first->op.group_id))
        return false;
    for (uint32_t i = 0; i < request->batch.item_count; i++) {
        if (str_equal(request->attempts[i]->op.key, attempt->op.key))
            return false;
    }
    return true;
}

/* Takes the first outgoing attempt and those that can go with it. Returns NULL if out of memory. */
static struct remote_request *new_state_request(struct shares *shares, struct arena *arena)
{
    struct remote_request *request = arena_alloc_zero(arena, sizeof *request);
    struct share_state_call *batch;

    if (request == NULL)
        return NULL;
    batch = &request->batch;
    LIST_FOR_EACH (link, &shares->outgoing) {
        struct state_attempt *attempt = CONTAINER_OF(link, struct state_attempt, link);

        if (batch->item_count == ITEMS_PER_REQUEST)
            break;
        if (fits_state_request(request, attempt))
            request->attempts[batch->item_count++] = attempt;
    }
    batch->items = arena_array(arena, batch->item_count, sizeof *batch->items);
    if (batch->items == NULL)
        return NULL;
    for (uint32_t i = 0; i < batch->item_count; i++) {
        list_remove(&request->attempts[i]->link);
        batch->items[i] = *request->attempts[i]->op.item;
    }
    batch->operation = request->attempts[0]->op.operation;
    batch->group_id = request->attempts[0]->op.group_id;
    request->shares = shares;
    request->arena = arena;
    request->mail.deliver = state_request_ended;
    return request;
}

void share_state_send(struct shares *shares)
{
    while (!list_is_empty(&shares->outgoing)) {
        struct state_attempt *first = CONTAINER_OF(shares->outgoing.next, struct state_attempt, link);
        struct arena *arena = shares->is_stopped ? NULL : arena_new(REQUEST_BYTES_MAX);
        struct remote_request *request = arena == NULL ? NULL : new_state_request(shares, arena);
        int16_t api_key = share_state_api_key(first->op.operation);

        if (request == NULL) {
            arena_free(arena);
            list_remove(&first->link);
            end_state_attempt(first, KAFKA_COORDINATOR_NOT_AVAILABLE);
            continue;
        }
        request->peer = (struct peer_request){.api_key = api_key,
                                              .version_max = message_version_max(api_find(api_key)->request),
                                              .body = share_state_request_of(&request->batch, arena),
                                              .timeout_ms = RESPONSE_TIMEOUT_MS,
                                              .on_response = on_state_response};
        if (request->peer.body != NULL) {
            peers_send(shares->settings.peers, first->broker_id, &request->peer);
        } else {
            fail_state_request(request);
            state_request_ended(&request->mail);
        }
    }
}

/* ---- finding the coordinator ---- */

static void local_state_attempt_done(struct shard_request *request, int16_t error)
{
    end_state_attempt(CONTAINER_OF(request, struct state_attempt, request), error);
}

static void attempt_state_operation(struct state_attempt *attempt)
{
    struct shares *shares = attempt->call->shares;
    const struct metadata_topic *topic =
        shares->is_stopped ? NULL : metadata_topic_find(shares_image(shares), STR_LITERAL(SHARE_STATE_TOPIC));
    int32_t partition;
    int16_t error;

    if (topic == NULL) {
        if (!shares->is_stopped && !attempt->call->is_from_peer)
            share_state_topic_create(shares);
        end_state_attempt(attempt, KAFKA_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    partition = coordinator_partition_among(attempt->op.key, topic->partition_count);
    attempt->broker_id = topic->partitions[partition]->leader;
    if (shares->settings.peers == NULL || attempt->call->is_from_peer ||
        attempt->broker_id == shares->settings.node_id) {
        attempt->request = (struct shard_request){
            .run = share_state_run, .body = &attempt->op, .sent = local_state_attempt_done};
        error = coordinator_submit(shares->coordinator, partition, &attempt->request);
        if (error != KAFKA_NONE)
            end_state_attempt(attempt, error);
    } else if (attempt->broker_id == METADATA_NO_LEADER) {
        end_state_attempt(attempt, KAFKA_COORDINATOR_NOT_AVAILABLE);
    } else {
        list_push_back(&shares->outgoing, &attempt->link);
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
