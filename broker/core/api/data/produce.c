/* Produce: appends record batches to the partitions' logs, and responds once they are as durable as the
 * client requested.
 *
 * The request is decoded in the read buffer. Its batches are appended before that buffer is reused,
 * together with the batches of other requests from the same receive (produce_burst.c). These cases outlive
 * the buffer and keep what they need:
 * - a response that waits for replication or for the disk;
 * - a batch whose append may block, because the log's file is closed; a worker appends it;
 * - a batch that takes long to check or write, or needs another codec; a user worker appends it;
 * - a batch that opens a transaction (produce_txn.c);
 * - a batch whose partition is moving to another log directory, or whose directory is stalled.
 * The connection's next request waits until such batches are appended, but not for their replication. */
#include "broker/core/api/data/produce.h"
#include "broker/core/api/data/produce_burst.h"
#include "broker/core/api/data/produce_install.h"
#include "broker/core/api/data/produce_outcome.h"
#include "broker/core/api/data/produce_pause.h"
#include "broker/core/api/data/produce_txn.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/replication/internal_producer.h"
#include "broker/core/request/call.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/health.h"
#include "broker/core/request/session.h"
#include "broker/core/request/user_memory.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/idempotency_key.h"
#include "protocol/record_batch.h"

#include <stdlib.h>

#define ACKS_ALL           (-1)
#define REQUEST_CHECK_NS   200000 /* on threads that all users share */
#define QUICK_WRITE_BYTES  (256u << 10)
#define UNANSWERED_WAIT_US 30000000 /* how long a request with acks=0 outlives its connection */

struct produce_ack {
    struct pending_ack ack;
    struct produce *produce;
    partition_produce_response *response;
    struct partition *partition;
};

/* Checks the rules of the request, as opposed to those of the log: exactly one batch with magic 2, and no
 * zstd before version 7. */
static enum kafka_error check_produce_records(const struct wire_records *records, int16_t version,
                                              int64_t *ret_producer_id)
{
    struct record_batch_info info;
    enum pst_status status;

    if (records->at == NULL || records->length == 0)
        return KAFKA_INVALID_RECORD;
    status = record_batch_read_header(records->at, records->length, &info);
    if (status == PST_UNSUPPORTED) /* an old or unknown magic */
        return info.magic < RECORD_BATCH_MAGIC ? KAFKA_INVALID_RECORD : KAFKA_CORRUPT_MESSAGE;
    if (status == PST_CORRUPT)
        return KAFKA_CORRUPT_MESSAGE;
    if (status == PST_TRUNCATED || info.size_bytes != records->length)
        return KAFKA_INVALID_RECORD; /* an incomplete batch, or more than one */
    if ((info.attributes & RECORD_BATCH_CODEC_MASK) == COMPRESS_ZSTD && version < 7)
        return KAFKA_UNSUPPORTED_COMPRESSION_TYPE;
    *ret_producer_id = info.producer_id;
    return KAFKA_NONE;
}

static enum kafka_error check_partition(const struct call *call, const struct partition *partition,
                                        int16_t acks)
{
    if (partition->internal && !str_equal_text(call->client_id, "__admin_client"))
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    return partition_check_write(partition, acks == ACKS_ALL);
}

void produce_set_error(partition_produce_response *response, enum kafka_error error)
{
    response->error_code = error;
    response->base_offset = -1;
    response->log_append_time_ms = -1;
    response->log_start_offset = -1;
}

static void finish_produce(struct call *call);

/* Thread: a worker, or the loop if there was nothing to wait for. */
static void produce_ack_ended(struct pending_ack *ended, enum kafka_error error)
{
    struct produce_ack *ack = CONTAINER_OF(ended, struct produce_ack, ack);
    struct produce *produce = ack->produce;

    if (error != KAFKA_NONE)
        produce_set_error(ack->response, error);
    partition_unref(ack->partition);
    if (atomic_fetch_sub(&produce->acks_pending, 1) == 1)
        call_on_loop(produce->call, finish_produce);
}

/* Adds a pending ack and takes over the reference to the partition. Returns false, leaving the reference
 * with the caller, if memory runs out. */
static bool add_pending_ack(struct produce *produce, struct partition *partition,
                            const struct pending_ack *wanted, partition_produce_response *response)
{
    const struct clock *clock = produce->call->env->clock;
    struct produce_ack *ack = arena_alloc_zero(produce->call->arena, sizeof *ack);

    if (ack == NULL)
        return false;
    *ack = (struct produce_ack){
        .ack = *wanted, .produce = produce, .response = response, .partition = partition};
    ack->ack.deadline_us = clock_monotonic_us(clock) + (int64_t)produce->timeout_ms * 1000;
    ack->ack.done = produce_ack_ended;
    atomic_fetch_add(&produce->acks_pending, 1);
    partition_await_ack(partition, &ack->ack);
    return true;
}

/* A broker that stops gives away its leaderships, and may learn late that they have moved. So acks=1 then
 * waits for the followers too. */
static bool waits_for_followers(const struct produce *produce)
{
    const struct health *health = produce->call->env->health;

    return produce->acks == ACKS_ALL ||
           (produce->acks == 1 && health != NULL && health->state == HEALTH_STOPPING);
}

/* Fills the response of a batch after its append, and adds a pending ack if the batch is not yet as
 * durable as requested. Takes over the reference to the partition. */
static void settle_produced(struct produce *produce, struct partition *partition,
                            const struct log_append *append, partition_produce_response *response)
{
    struct pending_ack wanted = pending_ack_of(append);

    /* A request with acks=0 waits for the sync too, so that the connection's next request sees the records.
     * A checked append may ask for the sync of a batch that is readable already. */
    wanted.replicated = wanted.replicated && !produce->must_close && waits_for_followers(produce);
    wanted.until_readable = !atomic_load_explicit(&partition->has_append_check, memory_order_relaxed);
    produce_set_outcome(produce->call->arena, partition, append, response);
    free(append->bad);
    produce->pause_us += append->pause_us;
    if (response->error_code == KAFKA_NONE && pending_ack_must_wait(&wanted)) {
        if (add_pending_ack(produce, partition, &wanted, response))
            return;
        produce_set_error(response, KAFKA_UNKNOWN_SERVER_ERROR);
    }
    partition_unref(partition);
}

/* Lists the batch, newest first, for another thread to append. Takes over the reference to the partition. */
static void append_later(struct produce *produce, struct produce_delayed **list, struct partition *partition,
                         const struct log_append *append, partition_produce_response *response)
{
    struct arena *arena = produce->call->arena;
    struct produce_delayed *delayed = arena_alloc(arena, sizeof *delayed);

    if (delayed == NULL) { /* clients retry this error */
        partition_await_retry(partition, append);
        produce_set_error(response, KAFKA_NOT_ENOUGH_REPLICAS);
        partition_unref(partition);
        return;
    }
    *delayed = (struct produce_delayed){.next = *list,
                                        .append = *append,
                                        .response = response,
                                        .partition = partition,
                                        .topic_id = partition->topic_id,
                                        .index = partition->index};
    *list = delayed;
}

static struct produce_delayed *reverse_delayed(struct produce_delayed *first)
{
    struct produce_delayed *reversed = NULL;
    struct produce_delayed *next;

    for (struct produce_delayed *d = first; d != NULL; d = next) {
        next = d->next;
        d->next = reversed;
        reversed = d;
    }
    return reversed;
}

/* Returns false, and leaves the batch in the list, if it exceeds the budget. */
static bool append_first_delayed(struct produce *produce, struct check_budget *budget)
{
    struct produce_delayed *d = produce->delayed;

    d->append.budget = budget;
    if (d->partition->has_append_check)
        produce->call->env->hooks.checked_append(produce->call->env, produce->call->principal, d->partition,
                                                 &d->append);
    else
        partition_append_blocking(d->partition, &d->append);
    if (d->append.outcome == APPEND_BLOCKS)
        return false;
    produce->delayed = d->next;
    if (d->append.outcome == APPEND_SUSPENDED) {
        d->next = produce->suspended;
        produce->suspended = d;
    } else {
        settle_produced(produce, d->partition, &d->append, d->response);
    }
    return true;
}

void produce_append_delayed(struct produce *produce, const struct produce_delayed *end)
{
    while (produce->delayed != end && append_first_delayed(produce, &produce->budget))
        continue;
}

/* Thread: a worker. The call is exclusive, so no later request of the connection overtakes it. */
static void append_delayed(struct call *call)
{
    produce_append_delayed(call->state, NULL);
    produce_continue(call->state);
}

static void drop_delayed(struct produce_delayed **list)
{
    for (struct produce_delayed *d = *list; d != NULL; d = d->next)
        partition_unref(d->partition);
    *list = NULL;
}

/* Frees the batches of a client that has stopped waiting. The connection is closed and its later requests
 * are dropped too, because their batches must not overtake the retry. */
static void abandon_produces(struct produce *first, const char *why)
{
    for (struct produce *produce = first; produce != NULL; produce = produce->next) {
        drop_delayed(&produce->unverified);
        drop_delayed(&produce->delayed);
        drop_delayed(&produce->suspended);
        produce->must_close = true;
        produce->abandoned = why;
    }
}

static void abandon_if_stopping(struct produce *produce)
{
    if (user_workers_are_stopping(produce->call->env->user_workers))
        abandon_produces(produce, "the broker stopped before it had appended a Produce request");
}

static bool will_respond(const struct produce *produce)
{
    return produce->acks != 0 && !produce->must_close;
}

/* Otherwise a client could pile up work by sending requests and reconnecting. */
static void abandon_if_disconnected(struct produce *produce)
{
    const struct call *call = produce->call;

    if (!call->is_disconnected)
        return;
    if (will_respond(produce) || clock_monotonic_us(call->env->clock) - call->begun_us > UNANSWERED_WAIT_US)
        abandon_produces(produce, "the client disconnected before its Produce request was appended");
}

/* Thread: a user worker. */
static void append_for_one_step(struct call *call)
{
    struct produce *produce = call->state;

    abandon_if_disconnected(produce);
    abandon_if_stopping(produce);
    while (produce->delayed != NULL && append_first_delayed(produce, NULL) && !call_step_is_over(call))
        continue;
    produce_continue(produce);
}

static void append_resumed(struct call *call)
{
    struct produce *produce = call->state;
    struct partition *awaited = produce->suspended->partition;
    int64_t waited_ms = (clock_monotonic_us(call->env->clock) - call->begun_us) / 1000;

    if (waited_ms > produce->timeout_ms && partition_is_led(awaited) && partition_is_stalled(awaited))
        abandon_produces(produce, "a Produce request timed out because its log directory is stalled");
    produce->delayed = reverse_delayed(produce->suspended);
    produce->suspended = NULL;
    produce_continue(produce);
}

static void wait_for_resume(struct call *call)
{
    const struct produce *produce = call->state;

    call_after_resume(call, partition_ref(produce->suspended->partition), append_resumed);
}

static bool is_delayed(const struct produce *produce)
{
    return produce->unverified != NULL || produce->delayed != NULL || produce->suspended != NULL;
}

/* Lets the connection's next request begin, while this one may still wait for its acks. Loop thread. */
static void end_delayed_appends(struct call *call)
{
    struct produce *produce = call->state;

    if (produce->next != NULL)
        abandon_if_stopping(produce->next);
    while (produce != NULL && !is_delayed(produce)) {
        struct produce *next = produce->next;

        free(produce->frames);
        produce_slow_down(produce->call, produce->pause_us);
        if (!produce->must_close) /* otherwise nothing may overtake the client's retry */
            call_end_exclusive(produce->call);
        if (atomic_fetch_sub(&produce->acks_pending, 1) == 1)
            finish_produce(produce->call);
        produce = next;
    }
    if (produce != NULL)
        produce_continue(produce);
}

/* Only the wait for a user worker counts, so that a stalled disk does not hold up writes to the others. */
static void count_queued_produces(struct produce *first)
{
    int64_t bytes = 0;

    if (first->delayed != NULL && first->budget.is_exceeded)
        for (const struct produce *produce = first; produce != NULL; produce = produce->next)
            bytes += (int64_t)produce->call->request_bytes;
    user_memory_count_requests(first->call->principal, bytes - first->queued_bytes);
    first->queued_bytes = bytes;
}

void produce_continue(struct produce *produce)
{
    count_queued_produces(produce);
    if (produce->unverified != NULL)
        produce_verify_txn(produce);
    else if (produce->delayed != NULL && produce->budget.is_exceeded)
        call_on_user_worker(produce->call, append_for_one_step);
    else if (produce->delayed != NULL)
        call_on_worker(produce->call, append_delayed);
    else if (produce->suspended != NULL)
        call_on_loop(produce->call, wait_for_resume);
    else
        call_on_loop(produce->call, end_delayed_appends);
}

void produce_take_outcome(struct produce *produce, struct partition *partition,
                          const struct log_append *append, partition_produce_response *response)
{
    if (append->outcome == APPEND_BLOCKS)
        append_later(produce, &produce->delayed, partition, append, response);
    else if (append->outcome == APPEND_SUSPENDED)
        append_later(produce, &produce->suspended, partition, append, response);
    else
        settle_produced(produce, partition, append, response);
}

static enum kafka_error find_produced_partition(const struct call *call,
                                                const struct produce_request_topic_produce_data *topic,
                                                int32_t index, struct partition **ret)
{
    enum kafka_error error;

    if (call->version < PRODUCE_BY_ID_FROM)
        return call_partition(call, ACL_WRITE, topic->name, index, ret);
    error = call_partition_by_id(call, ACL_WRITE, &topic->topic_id, index, ret);
    if (error == KAFKA_NOT_LEADER_OR_FOLLOWER && produce_has_stale_log(call, &topic->topic_id, index))
        return KAFKA_UNKNOWN_TOPIC_ID;
    return error;
}

/* Whether the batch comes from another broker's internal_produce. */
static bool is_batch_of_a_broker(const struct call *call, const struct log_append *append)
{
    struct record_batch_info info;

    return record_batch_read_header(append->bytes, append->size_bytes, &info) == PST_OK &&
           info.leader_epoch == INTERNAL_PRODUCE_EPOCH &&
           call_may(call, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

static void append_partition(struct produce *produce, const struct produce_request_topic_produce_data *topic,
                             const struct produce_request_partition_produce_data *data,
                             partition_produce_response *response)
{
    const struct call *call = produce->call;
    struct log_append append = {
        .origin = APPEND_FROM_CLIENT,
        .leader_epoch = PARTITION_ANY_EPOCH,
        /* API_IN_PLACE: the append may modify the read buffer */
        .bytes = (uint8_t *)(uintptr_t)data->records.at,
        .size_bytes = (uint32_t)data->records.length,
        .budget = &produce->budget,
    };
    struct partition *partition = NULL;
    bool needs_verification = false;
    int64_t producer_id = NO_PRODUCER_ID;
    enum kafka_error lookup_error = find_produced_partition(call, topic, data->index, &partition);
    enum kafka_error error;

    if (lookup_error != KAFKA_NONE && lookup_error != KAFKA_NOT_LEADER_OR_FOLLOWER) {
        produce_set_error(response, lookup_error);
        return;
    }
    /* Kafka's order: the topic and the permission, the records, acks, and only then the leadership. */
    error = check_produce_records(&data->records, call->version, &producer_id);
    if (error == KAFKA_NONE && (produce->acks < ACKS_ALL || produce->acks > 1))
        error = KAFKA_INVALID_REQUIRED_ACKS;
    if (error == KAFKA_NONE)
        error = lookup_error;
    if (error == KAFKA_NONE)
        error = check_partition(call, partition, produce->acks);
    /* With a link's producer id, a client could make the link skip or repeat records. */
    if (error == KAFKA_NONE && producer_id >= PRODUCER_IDS_LASTING && !is_batch_of_a_broker(call, &append))
        error = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (error == KAFKA_NONE && producer_id_is_key(producer_id) && !call_may_send_key(call))
        error = KAFKA_THROTTLING_QUOTA_EXCEEDED;
    if (error == KAFKA_NONE && partition->takes_dead_letters)
        append.is_progress = is_batch_of_a_broker(call, &append);
    if (error == KAFKA_NONE)
        error = produce_check_txn(call, partition, &append, &needs_verification);
    if (error != KAFKA_NONE) {
        produce_set_error(response, error);
        partition_unref(partition);
    } else if (needs_verification) {
        append_later(produce, &produce->unverified, partition, &append, response);
    } else {
        produce_burst_add(call_api_loop(call), produce, partition, &append, response);
    }
}

/* `refusal` is an error that applies to the whole request, or KAFKA_NONE. */
static bool append_topic(struct produce *produce, const struct produce_request_topic_produce_data *data,
                         enum kafka_error refusal, struct produce_response_topic_produce_response *response)
{
    struct arena *arena = produce->call->arena;

    response->name = produce->call->version < PRODUCE_BY_ID_FROM ? data->name : str_null();
    response->topic_id = data->topic_id;
    response->partition_responses =
        arena_array(arena, (size_t)data->partition_data_count, sizeof *response->partition_responses);
    if (response->partition_responses == NULL)
        return false;
    response->partition_responses_count = data->partition_data_count;
    for (int32_t i = 0; i < data->partition_data_count; i++) {
        partition_produce_response *part = &response->partition_responses[i];

        message_init(&produce_response_partition_produce_response_schema, part);
        part->index = data->partition_data[i].index;
        if (refusal == KAFKA_NONE)
            append_partition(produce, data, &data->partition_data[i], part);
        else
            produce_set_error(part, refusal);
    }
    return true;
}

static bool keep_name(struct arena *arena, struct str *text)
{
    if (str_is_null(*text))
        return true;
    text->at = arena_str_dup(arena, *text);
    if (text->at == NULL)
        *text = str_null();
    return text->at != NULL;
}

static bool keep_names(struct produce *produce)
{
    struct arena *arena = produce->call->arena;

    if (!keep_name(arena, &produce->txn_id))
        return false;
    for (int32_t i = 0; i < produce->response.responses_count; i++)
        if (!keep_name(arena, &produce->response.responses[i].name))
            return false;
    return true;
}

static bool has_error(const struct produce_response *response)
{
    for (int32_t i = 0; i < response->responses_count; i++)
        for (int32_t k = 0; k < response->responses[i].partition_responses_count; k++)
            if (response->responses[i].partition_responses[k].error_code != KAFKA_NONE)
                return true;
    return false;
}

static void finish_produce(struct call *call)
{
    struct produce *produce = call->state;

    call->has_no_errors = !has_error(&produce->response);
    if (call->throttle.client != NULL)
        throttle_use(&call->throttle, QUOTA_PRODUCE, (int64_t)call->request_bytes);
    if (will_respond(produce)) {
        if (!call->has_no_errors)
            produce_name_leaders(call, &produce->response);
        call_respond(call, &produce->response);
    } else if (produce->abandoned != NULL) {
        call_fail(call, produce->abandoned);
    } else if (produce->must_close) {
        call_note_errors(call, &produce->response);
        call_fail(call, "out of memory");
    } else if (!call->has_no_errors) {
        call_note_errors(call, &produce->response);
        call_fail(call,
                  "a Produce request with acks=0 failed; closing makes the client refresh its metadata");
    } else {
        call_end_silently(call);
    }
}

/* A loop that has nothing else to do writes large batches itself, which saves two wake-ups. */
static bool write_would_delay_others(const struct call *call)
{
    return call->request_bytes > QUICK_WRITE_BYTES && call->session != NULL &&
           conn_has_busy_neighbour(call->session->conn);
}

static struct produce *produce_begin(struct call *call, const struct produce_request *request)
{
    struct produce *produce = arena_alloc_zero(call->arena, sizeof *produce);

    if (produce == NULL)
        return NULL;
    message_init(&produce_response_schema, &produce->response);
    produce->call = call;
    produce->budget.left_ns = REQUEST_CHECK_NS;
    produce->budget.counts_writes = write_would_delay_others(call);
    produce->acks = request->acks;
    produce->timeout_ms = request->timeout_ms > 0 ? request->timeout_ms : 0;
    atomic_init(&produce->acks_pending, 1);
    produce->response.responses =
        arena_array(call->arena, (size_t)request->topic_data_count, sizeof *produce->response.responses);
    if (produce->response.responses == NULL)
        return NULL;
    produce->response.responses_count = request->topic_data_count;
    return produce;
}

static bool copy_delayed(struct arena *arena, struct produce_delayed *first)
{
    for (struct produce_delayed *d = first; d != NULL; d = d->next) {
        uint8_t *copy = arena_alloc(arena, d->append.size_bytes);

        if (copy == NULL)
            return false;
        d->append.bytes = memcpy(copy, d->append.bytes, d->append.size_bytes);
    }
    return true;
}

/* Large frames have a buffer of their own. Taking it saves the loop a long copy. */
static void *take_produce_frames(const struct produce *produce)
{
    const struct produce_delayed *any = produce->delayed != NULL ? produce->delayed : produce->unverified;
    const struct session *session = produce->call->session;

    if (any == NULL)
        any = produce->suspended;
    return session == NULL ? NULL : conn_take_frames(session->conn, any->append.bytes);
}

/* Prepares the delayed requests of a burst to outlive it. */
static void keep_delayed(struct produce *first)
{
    void *frames = take_produce_frames(first);

    for (struct produce *produce = first; produce != NULL; produce = produce->next) {
        struct arena *arena = produce->call->arena;

        call_set_exclusive(produce->call);
        produce->budget.shared_ns = NULL;
        produce->unverified = reverse_delayed(produce->unverified);
        produce->delayed = reverse_delayed(produce->delayed);
        if (produce->next == NULL)
            produce->frames = frames;
        else /* the next one is probably as large, so it need not try a worker first */
            produce->next->budget.is_exceeded |= produce->budget.is_exceeded;
        if (frames != NULL)
            continue;
        if (!copy_delayed(arena, produce->unverified) || !copy_delayed(arena, produce->delayed) ||
            !copy_delayed(arena, produce->suspended))
            abandon_produces(produce, "out of memory");
    }
}

void produce_end_all(struct produce *first)
{
    struct produce *delayed = NULL;
    struct produce **end = &delayed;
    struct produce *next;

    for (struct produce *produce = first; produce != NULL; produce = next) {
        next = produce->next;
        produce->next = NULL;
        if ((atomic_load(&produce->acks_pending) > 1 || is_delayed(produce)) && !keep_names(produce)) {
            /* Out of memory. The call fails, but only after the work in progress has finished. */
            produce->must_close = true;
        }
        if (is_delayed(produce)) {
            *end = produce;
            end = &produce->next;
            continue;
        }
        produce_slow_down(produce->call, produce->pause_us);
        if (atomic_fetch_sub(&produce->acks_pending, 1) == 1)
            finish_produce(produce->call);
    }
    if (delayed == NULL)
        return;
    keep_delayed(delayed);
    produce_continue(delayed);
}

void api_handle_produce(struct call *call)
{
    const struct produce_request *request = call->request;
    enum kafka_error refusal;
    struct produce *produce;

    if (!uuid_is_zero(&request->install.topic_id)) {
        produce_install(call);
        return;
    }
    produce = produce_begin(call, request);
    refusal = produce_check_txns(call, request);
    if (produce == NULL || !produce_burst_join(call_api_loop(call), produce)) {
        call_fail(call, "out of memory");
        return;
    }
    call->state = produce;
    produce->txn_id = request->transactional_id;
    for (int32_t i = 0; i < request->topic_data_count; i++) {
        if (!append_topic(produce, &request->topic_data[i], refusal, &produce->response.responses[i])) {
            produce->must_close = true; /* out of memory */
            break;
        }
    }
}
