/* ShareFetch and ShareAcknowledge. The share thread does the work (broker/core/share/share_request.h), and
 * the loop sends the response, which refers to slices of the segment files. */
#include "broker/core/api/data/response_slice.h"
#include "broker/core/options/options.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/leader_hints.h"
#include "broker/core/request/session.h"
#include "broker/core/share/share_connection.h"
#include "broker/core/share/share_request.h"
#include "broker/core/share/state_table.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/share_acknowledge.h"

#define MEMBER_ID_BYTES_MAX 36
#define MODE_RECORD_LIMIT   1

struct share_call {
    struct share_request request;
    struct call *call;
    struct leader_hints hints;
};

/* ---- responses ---- */

static bool is_leader_error(enum kafka_error error)
{
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER || error == KAFKA_FENCED_LEADER_EPOCH;
}

static void find_share_leader(struct share_call *share, const struct share_part *part, int32_t *ret_id,
                              int32_t *ret_epoch)
{
    const struct metadata_topic *topic;

    if (!is_leader_error(part->error) && !is_leader_error(part->ack_error))
        return;
    share->hints.image = share->hints.image != NULL ? share->hints.image : call_image(share->call);
    topic = share->hints.image == NULL ? NULL
                                       : metadata_topic_find_by_id(share->hints.image, &part->key.topic_id);
    leader_hints_find(&share->hints, topic == NULL ? str_null() : metadata_topic_name(topic), part->key.index,
                      ret_id, ret_epoch);
}

static struct str ack_error_text(enum kafka_error error)
{
    switch (error) {
    case KAFKA_INVALID_RECORD_STATE:
        return STR_LITERAL(
            "The member does not hold these records: their lock has run out or their leader has changed, "
            "and they may be delivered again. A renewal also needs share.renew.acknowledge.enable.");
    case KAFKA_INVALID_REQUEST:
        return STR_LITERAL("The acknowledgements are malformed, or name offsets that were never acquired.");
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
        return STR_LITERAL(
            "The share coordinator has not confirmed the acknowledgements. The records may be delivered "
            "again.");
    default:
        return str_null();
    }
}

/* The two responses have the same shape but different types. The last argument fills `data` from `part`, for
 * each part for which `is_sent` holds. Sets `is_filled` to false if out of memory. */
#define FILL_SHARE_RESPONSE(response, is_sent, ...)                                                          \
    do {                                                                                                     \
        const struct share_request *from = &share->request;                                                  \
        struct arena *arena = share->call->arena;                                                            \
        __typeof__((response)->responses) topic = NULL;                                                      \
        __typeof__(topic->partitions) data = arena_array(arena, from->part_count, sizeof *data);             \
                                                                                                             \
        (response)->acquisition_lock_timeout_ms = from->lock_duration_ms;                                    \
        (response)->responses = arena_array(arena, from->part_count, sizeof *topic);                         \
        is_filled = data != NULL && (response)->responses != NULL;                                           \
        for (struct share_part *part = from->parts; is_filled && part < from->parts + from->part_count;      \
             part++) {                                                                                       \
            if (!(is_sent))                                                                                  \
                continue;                                                                                    \
            if (topic == NULL || !uuid_equal(&topic->topic_id, &part->key.topic_id)) {                       \
                topic = &(response)->responses[(response)->responses_count++];                               \
                topic->topic_id = part->key.topic_id;                                                        \
                topic->partitions = data;                                                                    \
            }                                                                                                \
            topic->partitions_count++;                                                                       \
            data->partition_index = part->key.index;                                                         \
            find_share_leader(share, part, &data->current_leader.leader_id,                                  \
                              &data->current_leader.leader_epoch);                                           \
            __VA_ARGS__;                                                                                     \
            data++;                                                                                          \
        }                                                                                                    \
        (response)->node_endpoints =                                                                         \
            arena_array(arena, share->hints.count, sizeof *(response)->node_endpoints);                      \
        is_filled &= (response)->node_endpoints != NULL;                                                     \
        for (uint32_t i = 0; is_filled && i < share->hints.count; i++) {                                     \
            const struct leader_node *node = &share->hints.nodes[i];                                         \
                                                                                                             \
            if (node->endpoint != NULL)                                                                      \
                (response)->node_endpoints[(response)->node_endpoints_count++] =                             \
                    (__typeof__(*(response)->node_endpoints)){.node_id = node->id,                           \
                                                              .host = node->endpoint->host,                  \
                                                              .port = node->endpoint->port,                  \
                                                              .rack = node->rack};                           \
        }                                                                                                    \
    } while (0)

static void respond_share_acknowledge(struct call *call)
{
    struct share_call *share = call->state;
    bool is_filled;

    CALL_RESPONSE(share_acknowledge_response, response);
    FILL_SHARE_RESPONSE(&response, true, {
        data->error_code = part->ack_error;
        data->error_message = ack_error_text(part->ack_error);
    });
    if (is_filled)
        call_respond(call, &response);
    else
        call_fail(call, "the ShareAcknowledge exceeds the memory limit for one request");
}

static void count_share_bytes(struct call *call, const struct share_part *part, uint32_t bytes)
{
    struct partition *source;

    if (call_partition_by_id(call, ACL_NOTHING, &part->key.topic_id, part->key.index, &source) ==
        KAFKA_NONE) {
        atomic_fetch_add_explicit(&source->read_bytes, bytes, memory_order_relaxed);
        partition_unref(source);
    }
    /* The records are acquired, so a client over its quota gets them and waits afterwards. */
    if (call->throttle.client != NULL)
        throttle_use(&call->throttle, QUOTA_FETCH, bytes);
}

/* Moves the part's slice, if it has one, to the end of `slices`. */
static struct wire_records take_share_records(struct call *call, struct share_part *part,
                                              struct response_slice *slices, unsigned *slice_count)
{
    struct log_slice *from = &part->acquired.slice;
    struct str copies = part->acquired.copies;
    struct response_slice *slice;

    if (part->acquired.record_count == 0)
        return (struct wire_records){(const uint8_t *)"", 0, NULL};
    count_share_bytes(call, part, from->length_bytes + (uint32_t)copies.length);
    if (copies.length > 0)
        return (struct wire_records){(const uint8_t *)copies.at, (uint32_t)copies.length, NULL};
    slice = &slices[(*slice_count)++];
    *slice = response_slice_take(from);
    return (struct wire_records){NULL, slice->length_bytes, slice};
}

static void respond_share_fetch(struct call *call)
{
    struct share_call *share = call->state;
    const struct share_request *request = &share->request;
    struct response_slice *slices = arena_array(call->arena, request->part_count, sizeof *slices);
    unsigned slice_count = 0;
    bool is_filled = false;

    CALL_RESPONSE(share_fetch_response, response);
    response.can_delay = response.can_undo = ((const struct share_fetch_request *)call->request)->wants_undo;
    if (request->has_waited) /* waiting for records does not count as request time */
        call->begun_us = clock_monotonic_us(call->env->clock);
    if (slices != NULL)
        FILL_SHARE_RESPONSE(&response,
                            request->session_epoch == SESSION_EPOCH_OPEN || part->ack_count > 0 ||
                                part->error != KAFKA_NONE || part->acquired.record_count > 0,
                            {
                                data->error_code = part->error;
                                data->acknowledge_error_code = part->ack_error;
                                data->acknowledge_error_message = ack_error_text(part->ack_error);
                                data->records = take_share_records(call, part, slices, &slice_count);
                                data->acquired_records = part->acquired.ranges;
                                data->acquired_records_count = part->acquired.range_count;
                            });
    if (is_filled) {
        call_respond_slices(call, &response, slices, slice_count);
        return;
    }
    for (unsigned i = 0; i < slice_count; i++)
        slices[i].release(slices[i].owner);
    for (uint32_t i = 0; i < request->part_count; i++)
        segment_unref(request->parts[i].acquired.slice.segment);
    call_fail(call, "the ShareFetch exceeds the memory limit for one request");
}

static void share_call_done(struct share_request *request)
{
    struct call *call = CONTAINER_OF(request, struct share_call, request)->call;

    if (request->error != KAFKA_NONE)
        call_refuse(call, request->error);
    else
        call_on_loop(call, request->is_fetch ? respond_share_fetch : respond_share_acknowledge);
}

/* ---- requests ---- */

static enum kafka_error find_share_source(struct share_request *request, const struct partition_key *key,
                                          struct partition **ret)
{
    return call_partition_by_id(CONTAINER_OF(request, struct share_call, request)->call, ACL_READ,
                                &key->topic_id, key->index, ret);
}

static enum kafka_error check_share_call(struct call *call, struct str group_id, struct str member_id,
                                         bool by_receipt)
{
    const struct metadata_image *image = in_cluster(call->env->peers) ? call_image(call) : NULL;
    enum kafka_error error;

    if (!by_receipt) /* the requests of a session run one after the other */
        call_set_exclusive(call);
    if (image != NULL && !share_groups_enabled(image, true))
        return KAFKA_UNSUPPORTED_VERSION;
    if (group_id.length == 0 || group_id.length > SHARE_GROUP_ID_BYTES_MAX)
        return KAFKA_INVALID_REQUEST;
    error = call_authorize(call, ACL_READ, ACL_GROUP, group_id);
    if (error == KAFKA_NONE && by_receipt)
        error = call_authorize(call, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (error != KAFKA_NONE)
        return error;
    return member_id.length == 0 || member_id.length > MEMBER_ID_BYTES_MAX ? KAFKA_INVALID_REQUEST
                                                                           : KAFKA_NONE;
}

/* Declares `share` and fills in what the two requests have in common, or ends the call and returns. */
#define BEGIN_SHARE_CALL(body)                                                                               \
    struct share_call *share = arena_alloc_zero(call->arena, sizeof *share);                                 \
    enum kafka_error error =                                                                                 \
        check_share_call(call, (body)->group_id, (body)->member_id, (body)->by_receipt);                     \
    struct share_part *part;                                                                                 \
    uint32_t count = 0;                                                                                      \
                                                                                                             \
    for (int32_t t = 0; t < (body)->topics_count; t++)                                                       \
        count += (uint32_t)(body)->topics[t].partitions_count;                                               \
    part = error == KAFKA_NONE ? arena_array(call->arena, count, sizeof *part) : NULL;                       \
    if (share == NULL || part == NULL) {                                                                     \
        call_refuse(call, error != KAFKA_NONE ? error : KAFKA_INVALID_REQUEST);                              \
        return;                                                                                              \
    }                                                                                                        \
    share->call = share->hints.call = call;                                                                  \
    share->request = (struct share_request){.arena = call->arena,                                            \
                                            .user = call->principal->name,                                   \
                                            .quota = call->throttle.client,                                  \
                                            .by_receipt = (body)->by_receipt,                                \
                                            .group_id = (body)->group_id,                                    \
                                            .member_id = (body)->member_id,                                  \
                                            .session_epoch = (body)->share_session_epoch,                    \
                                            .is_renewal = (body)->is_renew_ack,                              \
                                            .parts = part,                                                   \
                                            .part_count = count,                                             \
                                            .find = find_share_source,                                       \
                                            .done = share_call_done};                                        \
    call->state = share;                                                                                     \
    for (int32_t t = 0; t < (body)->topics_count; t++) {                                                     \
        for (int32_t p = 0; p < (body)->topics[t].partitions_count; p++, part++) {                           \
            __typeof__((body)->topics->partitions) from = &(body)->topics[t].partitions[p];                  \
            struct ack_batch *acks =                                                                         \
                arena_array(call->arena, (size_t)from->acknowledgement_batches_count, sizeof *acks);         \
                                                                                                             \
            if (acks == NULL) {                                                                              \
                call_refuse(call, KAFKA_INVALID_REQUEST);                                                    \
                return;                                                                                      \
            }                                                                                                \
            part->key = (struct partition_key){(body)->topics[t].topic_id, from->partition_index};           \
            part->acks = acks;                                                                               \
            part->ack_count = (uint32_t)from->acknowledgement_batches_count;                                 \
            for (uint32_t i = 0; i < part->ack_count; i++)                                                   \
                acks[i] = (struct ack_batch){from->acknowledgement_batches[i].first_offset,                  \
                                             from->acknowledgement_batches[i].last_offset,                   \
                                             from->acknowledgement_batches[i].acknowledge_types,             \
                                             from->acknowledgement_batches[i].acknowledge_types_count};      \
        }                                                                                                    \
    }

static void read_receipt_acks(const struct share_acknowledge_request *body, struct share_request *request)
{
    struct share_part *part = request->parts;

    request->options = (struct ack_options){
        .delay_ms = body->release_delay_ms, .lock_ms = body->lock_ms, .reason = body->reason};
    for (int32_t t = 0; t < body->topics_count; t++) {
        for (int32_t p = 0; p < body->topics[t].partitions_count; p++, part++)
            part->lock_owner = (uint64_t)body->topics[t].partitions[p].lock_owner;
    }
}

void api_handle_share_acknowledge(struct call *call)
{
    const struct share_acknowledge_request *body = call->request;

    BEGIN_SHARE_CALL(body)
    if (body->delay_ms < GROUP_BACKOFF || body->delay_ms > DUE_MS_MAX) {
        call_refuse(call, KAFKA_INVALID_REQUEST);
        return;
    }
    if (body->by_receipt)
        read_receipt_acks(body, &share->request);
    else
        share->request.options = (struct ack_options){.delay_ms = body->delay_ms, .reason = body->reason};
    share->request.has_delay = body->delay_ms != GROUP_BACKOFF;
    share->request.undoes_delivery = body->undoes_delivery;
    share_request_submit(call->env->shares, &share->request);
}

static bool read_forgotten_partitions(const struct share_fetch_request *body, struct share_request *request)
{
    size_t count = 0;

    for (int32_t t = 0; t < body->forgotten_topics_data_count; t++)
        count += (size_t)body->forgotten_topics_data[t].partitions_count;
    request->forgotten = arena_array(request->arena, count, sizeof *request->forgotten);
    for (int32_t t = 0; t < body->forgotten_topics_data_count && request->forgotten != NULL; t++) {
        const struct share_fetch_request_forgotten_topic *topic = &body->forgotten_topics_data[t];

        for (int32_t p = 0; p < topic->partitions_count; p++)
            request->forgotten[request->forgotten_count++] =
                (struct partition_key){topic->topic_id, topic->partitions[p]};
    }
    return request->forgotten != NULL;
}

static void set_share_fetch_limits(const struct call *call, const struct share_fetch_request *body,
                                   struct share_request *request)
{
    int64_t bytes_max = OPTION_NOW(call->env->options, fetch_max_bytes);
    int64_t burst =
        call->throttle.client == NULL ? INT64_MAX : quota_client_burst(call->throttle.client, QUOTA_FETCH);

    bytes_max = min_i64(body->max_bytes, bytes_max);
    request->is_fetch = true;
    request->wait_ms = body->max_wait_ms;
    request->bytes_max = min_i64(burst, bytes_max);
    request->bytes_min = body->min_bytes < request->bytes_max ? body->min_bytes : request->bytes_max;
    request->records_max = body->max_bytes > 0 ? body->max_records : 0;
    request->is_strict = body->share_acquire_mode == MODE_RECORD_LIMIT;
}

static void release_worker_quota(void *client)
{
    quota_client_unref(client);
}

/* Returns the quota of the user for whom another broker fetches, or NULL. The call keeps it alive. */
static struct quota_client *find_worker_quota(struct call *call, const struct share_fetch_request *body)
{
    struct quota_client *cached = NULL;
    struct quota_client *client = NULL;
    struct principal *user;

    if (!quotas_limit_clients(call->env->quotas))
        return NULL;
    user = principal_new(STR_LITERAL("User"), body->worker_user, call->principal->host);
    if (user != NULL)
        client = quotas_client(call->env->quotas, &cached, user, body->worker_client_id);
    quota_client_unref(cached);
    principal_unref(user);
    if (arena_on_clear(call->arena, release_worker_quota, client) == PST_OK)
        return client;
    quota_client_unref(client);
    return NULL;
}

void api_handle_share_fetch(struct call *call)
{
    const struct share_fetch_request *body = call->request;
    struct session *session = call->session;

    BEGIN_SHARE_CALL(body)
    if (body->is_renew_ack &&
        (body->max_bytes != 0 || body->min_bytes != 0 || body->max_records != 0 || body->max_wait_ms != 0)) {
        call_refuse(call, KAFKA_INVALID_REQUEST);
        return;
    }
    if (session->share == NULL)
        session->share = share_connection_new(call->env->shares);
    if (session->share == NULL || !read_forgotten_partitions(body, &share->request)) {
        call_fail(call, "out of memory");
        return;
    }
    share->request.sessions = &session->share->sessions;
    set_share_fetch_limits(call, body, &share->request);
    if (body->by_receipt) {
        share->request.lock_owner = (uint64_t)body->lock_owner;
        share->request.user = body->worker_user;
        share->request.quota = find_worker_quota(call, body);
    }
    share_request_submit(call->env->shares, &share->request);
}
