#include "broker/services/mirror/topic_calls.h"

#include "broker/core/metadata/extra_room.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/peers.h"
#include "common/os/completion.h"
#include "protocol/api.h"
#include "protocol/message_array.h"
#include "protocol/mirror_state.h"
#include "protocol/offset_times.h"

#include "msg/create_partitions.h"
#include "msg/incremental_alter_configs.h"

#define BATCH_ARENA_BYTES ((size_t)64 << 20)
#define PEER_TIMEOUT_MS   15000
#define STOP_CHECK_US     50000
#define TO_CONTROLLER     (-1)

/* It holds a reference to its batch until it has ended. */
struct topic_call {
    struct topic_batch *batch;
    struct completion ended;
    const char *fault;
    void *response;

    struct worker_job job;
    struct metadata_op op;
    const void *items;
    unsigned count;

    struct mail mail;
    struct source_request to_source;
    int32_t source_broker;
    link_err_t source_error;
    struct peer_request to_peer;
};

struct topic_batch *topic_batch_new(const struct topic_batch *model)
{
    struct arena *arena = arena_new(BATCH_ARENA_BYTES);
    struct topic_batch *batch = arena == NULL ? NULL : arena_alloc(arena, sizeof *batch);

    if (batch == NULL) {
        arena_free(arena);
        return NULL;
    }
    *batch = (struct topic_batch){model->api, model->reactor, model->source, model->is_stopping, arena, 1};
    return batch;
}

void topic_batch_release(struct topic_batch *batch)
{
    if (atomic_fetch_sub(&batch->references, 1) == 1)
        arena_free(batch->arena);
}

static struct topic_call *begin_topic_call(struct topic_batch *batch)
{
    struct topic_call *call = *batch->is_stopping ? NULL : arena_alloc_zero(batch->arena, sizeof *call);

    if (call == NULL)
        return NULL;
    call->batch = batch;
    completion_init(&call->ended);
    batch->references++;
    return call;
}

static void end_topic_call(struct topic_call *call, const char *fault)
{
    struct topic_batch *batch = call->batch;

    if (fault != NULL && (call->fault = arena_str_dup(batch->arena, str_of(fault))) == NULL)
        call->fault = "out of memory";
    completion_signal(&call->ended);
    topic_batch_release(batch);
}

/* The controllers may not respond for a long time, which must not delay the broker's stop. */
static bool await_topic_call(struct topic_call *call, const char **ret_fault)
{
    while (!completion_wait_for(&call->ended, STOP_CHECK_US)) {
        if (*call->batch->is_stopping)
            return false;
    }
    *ret_fault = call->fault;
    return !*call->batch->is_stopping;
}

/* ---- requests ---- */

static void keep_topic_response(struct topic_call *call, int16_t api_key, int16_t version,
                                const void *response, const char *fault)
{
    const struct message_schema *schema = api_find(api_key)->response;

    if (response != NULL) {
        call->response = arena_alloc_zero(call->batch->arena, message_struct_size(schema));
        fault = call->response != NULL &&
                        message_copy(schema, version, response, call->batch->arena, call->response) == PST_OK
                    ? NULL
                    : "out of memory";
    }
    end_topic_call(call, fault);
}

static void take_source_topic_response(struct source_request *request, link_err_t error, const char *text,
                                       const void *response)
{
    struct topic_call *call = CONTAINER_OF(request, struct topic_call, to_source);

    call->source_error = error;
    keep_topic_response(call, request->api_key, request->version, error == LINK_ERR_NONE ? response : NULL,
                        text);
}

static void send_source_topic_request(struct mail *mail)
{
    struct topic_call *call = CONTAINER_OF(mail, struct topic_call, mail);

    source_send(call->batch->source, call->source_broker, &call->to_source);
}

/* Returns the call that has ended, or NULL. `request` has the API, the versions and the body. */
static struct topic_call *ask_topic_source(struct topic_batch *batch, int32_t broker_id,
                                           struct source_request request, const char **ret_fault)
{
    struct topic_call *call = begin_topic_call(batch);

    if (call == NULL)
        return NULL;
    call->to_source = request;
    call->source_broker = broker_id;
    call->to_source.on_response = take_source_topic_response;
    call->mail.deliver = send_source_topic_request;
    reactor_post(batch->reactor, &call->mail);
    return await_topic_call(call, ret_fault) ? call : NULL;
}

bool topic_batch_describe(struct topic_batch *batch, const struct describe_configs_request *request,
                          const struct describe_configs_response **ret, const char **ret_fault)
{
    struct source_request sent = {
        .api_key = API_DESCRIBE_CONFIGS, .version_min = 1, .version_max = 4, .body = request};
    const struct topic_call *call = ask_topic_source(batch, SOURCE_ANY_BROKER, sent, ret_fault);

    *ret = call == NULL ? NULL : call->response;
    return call != NULL;
}

bool topic_batch_look_up(struct topic_batch *batch, const struct metadata_request *request,
                         const struct metadata_response **ret, const char **ret_fault)
{
    struct source_request sent = {.api_key = API_METADATA,
                                  .version_min = SOURCE_METADATA_VERSION_MIN,
                                  .version_max = message_version_max(&metadata_request_schema),
                                  .body = request};
    const struct topic_call *call = ask_topic_source(batch, SOURCE_ANY_BROKER, sent, ret_fault);

    *ret = call == NULL ? NULL : call->response;
    return call != NULL;
}

bool topic_batch_list_cuts(struct topic_batch *batch, const struct describe_log_dirs_response **ret,
                           const char **ret_fault)
{
    static const struct describe_log_dirs_request body = {
        .wants_mirror = true, .only_mirror_partitions = true, .wants_cuts = true};
    struct source_request sent = {.api_key = API_DESCRIBE_LOG_DIRS,
                                  .version_min = MIRROR_DESCRIBE_VERSION,
                                  .version_max = MIRROR_DESCRIBE_VERSION,
                                  .body = &body};
    const struct topic_call *call = ask_topic_source(batch, SOURCE_ANY_BROKER, sent, ret_fault);

    *ret = call == NULL ? NULL : call->response;
    return call != NULL;
}

bool topic_batch_list_configured(struct topic_batch *batch,
                                 const struct list_config_resources_request *request,
                                 const struct list_config_resources_response **ret, const char **ret_fault)
{
    static const struct list_config_resources_response nothing;
    struct source_request sent = {
        .api_key = API_LIST_CONFIG_RESOURCES, .version_min = 1, .version_max = 1, .body = request};
    const struct topic_call *call = ask_topic_source(batch, SOURCE_ANY_BROKER, sent, ret_fault);

    *ret = call == NULL ? NULL : call->response;
    if (call != NULL && call->source_error == LINK_ERR_UNSUPPORTED) {
        *ret = &nothing;
        *ret_fault = NULL;
    }
    return call != NULL;
}

bool topic_batch_list_offsets(struct topic_batch *batch, int32_t source_broker,
                              const struct list_offsets_request *request,
                              const struct list_offsets_response **ret, const char **ret_fault)
{
    struct source_request sent = {
        .api_key = API_LIST_OFFSETS, .version_min = 1, .version_max = 7, .body = request};
    const struct topic_call *call = ask_topic_source(batch, source_broker, sent, ret_fault);

    *ret = call == NULL ? NULL : call->response;
    return call != NULL;
}

static void take_peer_topic_response(struct peer_request *request, link_err_t error, const char *text,
                                     const void *response)
{
    keep_topic_response(CONTAINER_OF(request, struct topic_call, to_peer), request->api_key, request->version,
                        error == LINK_ERR_NONE ? response : NULL, text);
}

/* Returns the call that has ended, or NULL. `request` has the API, the version and the body. */
static struct topic_call *ask_topic_peer(struct topic_batch *batch, int32_t broker_id,
                                         struct peer_request request)
{
    struct topic_call *call = begin_topic_call(batch);
    const char *fault;

    if (call == NULL)
        return NULL;
    call->to_peer = request;
    call->to_peer.version_max = request.version_min;
    call->to_peer.timeout_ms = PEER_TIMEOUT_MS;
    call->to_peer.on_response = take_peer_topic_response;
    if (broker_id == TO_CONTROLLER)
        peers_send_to_controller(batch->api->peers, CONNECTION_OTHERS, &call->to_peer);
    else
        peers_send(batch->api->peers, broker_id, &call->to_peer);
    return await_topic_call(call, &fault) ? call : NULL;
}

/* ---- the offsets of a topic here ---- */

static const char *read_own_offset(const struct api_env *api, const struct metadata_topic *topic,
                                   int32_t index, int64_t time, int64_t *ret_offset)
{
    struct log_offsets offsets;
    struct partition *partition;
    enum kafka_error error;

    if (partition_table_find_by_id(api->partition_table, &topic->id, index, &partition) != PST_OK)
        return "a partition is not open yet";
    error = partition_check_leader(partition, -1);
    if (error == KAFKA_NONE && partition_offsets(partition, &offsets))
        *ret_offset = time == TIME_EARLIEST ? offsets.start : offsets.end;
    else if (error == KAFKA_NONE)
        error = KAFKA_KAFKA_STORAGE_ERROR;
    partition_unref(partition);
    return error == KAFKA_NONE ? NULL : kafka_error_text(error);
}

static bool ask_leader_for_offset(struct topic_batch *batch, const struct metadata_topic *topic,
                                  int32_t index, int64_t time, int64_t *ret_offset, const char **ret_fault)
{
    struct list_offsets_request *body = arena_alloc_zero(batch->arena, sizeof *body);
    const struct list_offsets_response *response;
    const struct topic_call *call;

    if (body == NULL || !MESSAGE_ARRAY(batch->arena, body->topics, 1) ||
        !MESSAGE_ARRAY(batch->arena, body->topics->partitions, 1))
        return false;
    body->replica_id = -1;
    body->topics->name = str_of(arena_str_dup(batch->arena, metadata_topic_name(topic)));
    *body->topics->partitions = (struct list_offsets_request_partition){
        .partition_index = index, .current_leader_epoch = -1, .timestamp = time, .max_num_offsets = 1};
    call = ask_topic_peer(batch, topic->partitions[index]->leader,
                          (struct peer_request){.api_key = API_LIST_OFFSETS, .version_min = 5, .body = body});
    if (call == NULL)
        return false;
    response = call->response;
    if (call->fault != NULL)
        *ret_fault = call->fault;
    else if (response->topics_count != 1 || response->topics->partitions_count != 1)
        *ret_fault = "the leader's response lacks the partition";
    else if (response->topics->partitions->error_code != KAFKA_NONE)
        *ret_fault = kafka_error_text(response->topics->partitions->error_code);
    else
        *ret_offset = response->topics->partitions->offset;
    return true;
}

bool topic_batch_find_offset(struct topic_batch *batch, const struct metadata_topic *topic, int32_t index,
                             int64_t time, int64_t *ret_offset, const char **ret_fault)
{
    int32_t leader = topic->partitions[index]->leader;

    *ret_fault = NULL;
    if (leader == batch->api->node_id)
        *ret_fault = read_own_offset(batch->api, topic, index, time, ret_offset);
    else if (leader == METADATA_NO_LEADER || batch->api->peers == NULL)
        *ret_fault = "a partition has no leader";
    else
        return ask_leader_for_offset(batch, topic, index, time, ret_offset, ret_fault);
    return true;
}

bool topic_batch_find_records(struct topic_batch *batch, const struct metadata_topic *topic,
                              bool *ret_has_records, const char **ret_fault)
{
    int64_t end = 0;

    *ret_fault = NULL;
    for (int32_t i = 0; i < topic->partition_count && end == 0 && *ret_fault == NULL; i++) {
        if (!topic_batch_find_offset(batch, topic, i, TIME_LATEST, &end, ret_fault))
            return false;
    }
    *ret_has_records = end != 0;
    return true;
}

/* ---- operations of the control thread ---- */

static void end_topic_operation(struct metadata_op *op)
{
    end_topic_call(CONTAINER_OF(op, struct topic_call, op), op->error == KAFKA_NONE ? NULL
                                                            : op->error_text != NULL
                                                                ? op->error_text
                                                                : kafka_error_text(op->error));
}

static bool run_topic_operation(struct topic_batch *batch, void (*run)(struct worker_job *job),
                                const void *items, unsigned count, const char **ret_fault)
{
    struct topic_call *call;

    *ret_fault = NULL;
    if (count == 0)
        return true;
    call = begin_topic_call(batch);
    if (call == NULL)
        return false;
    call->job.run = run;
    call->op.done = end_topic_operation;
    call->items = items;
    call->count = count;
    workers_submit(batch->api->control, &call->job);
    return await_topic_call(call, ret_fault);
}

static void reserve_mirror_extras(struct worker_job *job)
{
    struct topic_call *call = CONTAINER_OF(job, struct topic_call, job);
    struct extra_reservation *room =
        extra_reservation_new(call->batch->api->metadata, str_null(), call->batch->arena);

    end_topic_call(call, room == NULL ? "out of memory" : extra_reserve(room, call->count));
}

bool topic_batch_reserve(struct topic_batch *batch, unsigned count, const char **ret_fault)
{
    return run_topic_operation(batch, reserve_mirror_extras, NULL, count, ret_fault);
}

static void store_mirror_extras(struct worker_job *job)
{
    struct topic_call *call = CONTAINER_OF(job, struct topic_call, job);

    metadata_store_extra_configs(call->batch->api->metadata, call->items, call->count, call->batch->arena,
                                 &call->op);
}

bool topic_batch_store_extras(struct topic_batch *batch, const struct metadata_config *configs,
                              unsigned count, const char **ret_fault)
{
    return run_topic_operation(batch, store_mirror_extras, configs, count, ret_fault);
}

/* Gives an item the fault of the whole call, and makes sure that an error has a text. */
static void settle_topic_item(enum kafka_error *error, const char **text, const char *fault)
{
    if (*error == KAFKA_NONE && fault != NULL) {
        *error = KAFKA_UNKNOWN_SERVER_ERROR;
        *text = fault;
    } else if (*error != KAFKA_NONE && *text == NULL) {
        *text = kafka_error_text(*error);
    }
}

static void create_mirror_topics(struct worker_job *job)
{
    struct topic_call *call = CONTAINER_OF(job, struct topic_call, job);

    metadata_create_topics(call->batch->api->metadata, (void *)call->items, call->count, false,
                           call->batch->arena, &call->op);
}

bool topic_batch_create(struct topic_batch *batch, struct metadata_new_topic *topics, unsigned count)
{
    const char *fault;

    if (!run_topic_operation(batch, create_mirror_topics, topics, count, &fault))
        return false;
    for (unsigned i = 0; i < count; i++)
        settle_topic_item(&topics[i].error, &topics[i].error_text, fault);
    return true;
}

/* ---- changes that only a standalone broker's metadata has operations for ---- */

static void alter_mirror_topics(struct worker_job *job)
{
    struct topic_call *call = CONTAINER_OF(job, struct topic_call, job);

    metadata_alter_configs(call->batch->api->metadata, (void *)call->items, call->count, false,
                           call->batch->arena, &call->op);
}

static bool alter_at_controller(struct topic_batch *batch, struct metadata_altered_resource *topics,
                                unsigned count, const char **ret_fault)
{
    struct incremental_alter_configs_request *body = arena_alloc_zero(batch->arena, sizeof *body);
    const struct incremental_alter_configs_response *response;
    const struct topic_call *call;

    if (body == NULL || !MESSAGE_ARRAY(batch->arena, body->resources, count))
        return false;
    for (unsigned i = 0; i < count; i++) {
        struct incremental_alter_configs_request_alter_configs_resource *to = &body->resources[i];

        to->resource_type = METADATA_RESOURCE_TOPIC;
        to->resource_name = topics[i].name;
        if (!MESSAGE_ARRAY(batch->arena, to->configs, topics[i].change_count))
            return false;
        for (int32_t k = 0; k < to->configs_count; k++)
            to->configs[k] = (struct incremental_alter_configs_request_alterable_config){
                topics[i].changes[k].name, topics[i].changes[k].op, topics[i].changes[k].value};
    }
    call = ask_topic_peer(
        batch, TO_CONTROLLER,
        (struct peer_request){.api_key = API_INCREMENTAL_ALTER_CONFIGS, .version_min = 1, .body = body});
    if (call == NULL)
        return false;
    *ret_fault = call->fault;
    response = call->response;
    for (int32_t k = 0; call->fault == NULL && k < response->responses_count; k++) {
        for (unsigned i = 0; i < count && response->responses[k].error_code != KAFKA_NONE; i++) {
            if (!str_equal(topics[i].name, response->responses[k].resource_name))
                continue;
            topics[i].error = response->responses[k].error_code;
            topics[i].error_text = arena_str_dup(batch->arena, response->responses[k].error_message);
        }
    }
    return true;
}

bool topic_batch_alter(struct topic_batch *batch, struct metadata_altered_resource *topics, unsigned count)
{
    const char *fault;

    if (batch->api->peers == NULL || count == 0
            ? !run_topic_operation(batch, alter_mirror_topics, topics, count, &fault)
            : !alter_at_controller(batch, topics, count, &fault))
        return false;
    for (unsigned i = 0; i < count; i++)
        settle_topic_item(&topics[i].error, &topics[i].error_text, fault);
    return true;
}

static void grow_mirror_topics(struct worker_job *job)
{
    struct topic_call *call = CONTAINER_OF(job, struct topic_call, job);

    metadata_create_partitions(call->batch->api->metadata, (void *)call->items, call->count, false,
                               call->batch->arena, &call->op);
}

static bool grow_at_controller(struct topic_batch *batch, struct metadata_more_partitions *topics,
                               unsigned count, const char **ret_fault)
{
    struct create_partitions_request *body = arena_alloc_zero(batch->arena, sizeof *body);
    const struct create_partitions_response *response;
    const struct topic_call *call;

    if (body == NULL || !MESSAGE_ARRAY(batch->arena, body->topics, count))
        return false;
    body->timeout_ms = PEER_TIMEOUT_MS;
    for (unsigned i = 0; i < count; i++)
        body->topics[i] = (struct create_partitions_request_topic){
            .name = topics[i].name, .count = topics[i].partition_count, .assignments_count = -1};
    call = ask_topic_peer(
        batch, TO_CONTROLLER,
        (struct peer_request){.api_key = API_CREATE_PARTITIONS, .version_min = 3, .body = body});
    if (call == NULL)
        return false;
    *ret_fault = call->fault;
    response = call->response;
    for (int32_t k = 0; call->fault == NULL && k < response->results_count; k++) {
        for (unsigned i = 0; i < count && response->results[k].error_code != KAFKA_NONE; i++) {
            if (!str_equal(topics[i].name, response->results[k].name))
                continue;
            topics[i].error = response->results[k].error_code;
            topics[i].error_text = arena_str_dup(batch->arena, response->results[k].error_message);
        }
    }
    return true;
}

bool topic_batch_grow(struct topic_batch *batch, struct metadata_more_partitions *topics, unsigned count)
{
    const char *fault;

    if (batch->api->peers == NULL || count == 0
            ? !run_topic_operation(batch, grow_mirror_topics, topics, count, &fault)
            : !grow_at_controller(batch, topics, count, &fault))
        return false;
    for (unsigned i = 0; i < count; i++)
        settle_topic_item(&topics[i].error, &topics[i].error_text, fault);
    return true;
}
