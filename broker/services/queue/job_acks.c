#include "broker/services/queue/job_acks.h"

#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/share_acknowledge.h"

#define ACKING_MEMBER "http" /* the request needs a member id, which means nothing here */

/* Each acknowledgement is a topic of its own in the request, so each gets its own result. */
struct sent_ack {
    struct share_acknowledge_request_acknowledge_partition partition;
    struct share_acknowledge_request_acknowledgement_batch batch;
};

static bool is_ack_for(const struct job_ack *ack, int32_t leader)
{
    return ack->leader == leader && ack->error == KAFKA_NONE;
}

/* ---- results ---- */

static void fail_acks_for(struct job_acks *acks, int32_t leader, enum kafka_error error)
{
    for (uint32_t i = 0; i < acks->count; i++) {
        if (is_ack_for(&acks->at[i], leader))
            acks->at[i].error = error;
    }
}

/* Sets the result of the leader's next acknowledgement from *cursor on. */
static void set_next_ack_result(struct job_acks *acks, int32_t leader, uint32_t *cursor,
                                enum kafka_error error)
{
    while (!is_ack_for(&acks->at[*cursor], leader))
        ++*cursor;
    acks->at[(*cursor)++].error = error;
}

static void note_lock_duration(struct job_acks *acks, int32_t duration_ms)
{
    if (acks->lock_duration_ms == 0 || duration_ms < acks->lock_duration_ms)
        acks->lock_duration_ms = duration_ms;
}

static void take_local_ack_results(struct job_acks *acks)
{
    int32_t leader = acks->queues->admin->api->node_id;
    uint32_t cursor = 0;

    if (acks->local.error != KAFKA_NONE) {
        fail_acks_for(acks, leader, acks->local.error);
        return;
    }
    note_lock_duration(acks, acks->local.lock_duration_ms);
    for (uint32_t i = 0; i < acks->local.part_count; i++)
        set_next_ack_result(acks, leader, &cursor, acks->local.parts[i].ack_error);
}

static enum kafka_error error_of_ack_call(const struct peer_call *call)
{
    const struct share_acknowledge_request *request = call->request;
    const struct share_acknowledge_response *response = call->response;
    int64_t result_count = 0;

    if (call->status != PST_OK)
        return queue_peer_error(call->status);
    if (response->error_code != KAFKA_NONE)
        return response->error_code;
    for (int32_t t = 0; t < response->responses_count; t++)
        result_count += response->responses[t].partitions_count;
    return result_count == request->topics_count ? KAFKA_NONE : KAFKA_BROKER_NOT_AVAILABLE;
}

static void take_remote_ack_results(struct job_acks *acks, const struct peer_call *call)
{
    const struct share_acknowledge_response *response = call->response;
    enum kafka_error error = error_of_ack_call(call);
    uint32_t cursor = 0;

    if (error != KAFKA_NONE) {
        fail_acks_for(acks, call->broker_id, error);
        return;
    }
    note_lock_duration(acks, response->acquisition_lock_timeout_ms);
    for (int32_t t = 0; t < response->responses_count; t++) {
        for (int32_t p = 0; p < response->responses[t].partitions_count; p++)
            set_next_ack_result(acks, call->broker_id, &cursor,
                                response->responses[t].partitions[p].error_code);
    }
}

static void close_ack_step(void *arg)
{
    struct job_acks *acks = arg;

    if (atomic_fetch_sub(&acks->open_count, 1) > 1)
        return;
    if (acks->local.part_count > 0)
        take_local_ack_results(acks);
    peer_calls_decode(&acks->remote, acks->arena);
    for (size_t i = 0; i < acks->remote.count; i++)
        take_remote_ack_results(acks, &acks->remote.at[i]);
    acks->done(acks);
}

static void local_acks_done(struct share_request *request)
{
    close_ack_step(CONTAINER_OF(request, struct job_acks, local));
}

/* ---- requests; the functions that add an acknowledgement return false if out of memory ---- */

static bool add_local_ack(struct job_acks *acks, const struct job_ack *ack)
{
    struct share_request *request = &acks->local;
    struct ack_batch *batch = arena_alloc(acks->arena, sizeof *batch);

    if (request->parts == NULL)
        request->parts = arena_array(acks->arena, acks->count, sizeof *request->parts);
    if (batch == NULL || request->parts == NULL)
        return false;
    *batch =
        (struct ack_batch){.first = ack->offset, .last = ack->offset, .types = &ack->type, .type_count = 1};
    request->parts[request->part_count++] =
        (struct share_part){.key = ack->key, .acks = batch, .ack_count = 1, .lock_owner = ack->lock_owner};
    return true;
}

static struct share_acknowledge_request *add_ack_call(struct job_acks *acks, int32_t leader)
{
    struct share_acknowledge_request *request = arena_alloc(acks->arena, sizeof *request);
    struct share_acknowledge_response *response = arena_alloc(acks->arena, sizeof *response);
    struct share_acknowledge_request_acknowledge_topic *topics =
        arena_array(acks->arena, acks->count, sizeof *topics);

    if (acks->remote.at == NULL)
        acks->remote.at = arena_array(acks->arena, acks->count, sizeof *acks->remote.at);
    if (request == NULL || response == NULL || topics == NULL || acks->remote.at == NULL)
        return NULL;
    *request = (struct share_acknowledge_request){.group_id = acks->group,
                                                  .member_id = STR_LITERAL(ACKING_MEMBER),
                                                  .share_session_epoch = QUEUE_SESSION_EPOCH,
                                                  .topics = topics,
                                                  .by_receipt = true,
                                                  .release_delay_ms = acks->options.delay_ms,
                                                  .lock_ms = acks->options.lock_ms,
                                                  .reason = acks->options.reason};
    acks->remote.at[acks->remote.count++] = (struct peer_call){.broker_id = leader,
                                                               .api_key = API_SHARE_ACKNOWLEDGE,
                                                               .version = QUEUE_SHARE_VERSION,
                                                               .request = request,
                                                               .response = response};
    return request;
}

static struct share_acknowledge_request *ack_request_for(struct job_acks *acks, int32_t leader)
{
    for (size_t i = 0; i < acks->remote.count; i++) {
        if (acks->remote.at[i].broker_id == leader)
            return (void *)(uintptr_t)acks->remote.at[i].request;
    }
    return add_ack_call(acks, leader);
}

static bool add_remote_ack(struct job_acks *acks, struct job_ack *ack)
{
    struct share_acknowledge_request *request = ack_request_for(acks, ack->leader);
    struct sent_ack *sent = arena_alloc(acks->arena, sizeof *sent);

    if (request == NULL || sent == NULL)
        return false;
    *sent = (struct sent_ack){.partition = {.partition_index = ack->key.index,
                                            .acknowledgement_batches = &sent->batch,
                                            .acknowledgement_batches_count = 1,
                                            .lock_owner = (int64_t)ack->lock_owner},
                              .batch = {.first_offset = ack->offset,
                                        .last_offset = ack->offset,
                                        .acknowledge_types = &ack->type,
                                        .acknowledge_types_count = 1}};
    request->topics[request->topics_count++] = (struct share_acknowledge_request_acknowledge_topic){
        .topic_id = ack->key.topic_id, .partitions = &sent->partition, .partitions_count = 1};
    return true;
}

static enum kafka_error route_job_ack(struct job_acks *acks, struct job_ack *ack)
{
    bool is_local = ack->leader == acks->queues->admin->api->node_id;

    if (ack->leader == METADATA_NO_LEADER)
        return KAFKA_LEADER_NOT_AVAILABLE;
    if (is_local ? add_local_ack(acks, ack) : add_remote_ack(acks, ack))
        return KAFKA_NONE;
    return QUEUE_NO_MEMORY;
}

void job_acks_send(struct job_acks *acks)
{
    const struct api_env *api = acks->queues->admin->api;

    acks->local = (struct share_request){.arena = acks->arena,
                                         .by_receipt = true,
                                         .user = acks->user == NULL ? STR_LITERAL("") : acks->user->name,
                                         .options = acks->options,
                                         .group_id = acks->group,
                                         .find = queue_find_partition,
                                         .done = local_acks_done};
    acks->remote = (struct peer_calls){
        .api = api, .user = acks->user, .timeout_ms = queue_peer_timeout_ms(acks->queues)};
    for (uint32_t i = 0; i < acks->count; i++) {
        if (acks->at[i].error == KAFKA_NONE)
            acks->at[i].error = route_job_ack(acks, &acks->at[i]);
    }
    acks->open_count = acks->local.part_count > 0 ? 2 : 1;
    if (acks->local.part_count > 0)
        share_request_submit(api->shares, &acks->local);
    peer_calls_send(&acks->remote, close_ack_step, acks);
}
