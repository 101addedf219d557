#include "broker/core/metadata/quorum.h"

#include "broker/core/metadata/altered_credential.h"
#include "broker/core/metadata/configs/config_home.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/allocate_producer_ids.h"
#include "msg/alter_user_scram_credentials.h"
#include "msg/assign_replicas_to_dirs.h"
#include "msg/create_topics.h"
#include "msg/incremental_alter_configs.h"

#include <stdlib.h>

#define REQUEST_MS          30000
#define IMAGE_US            10000000 /* after this the operation succeeds although the image lags */
#define CREATE_TOPICS_SENT  7
#define ASSIGNED_PARTITIONS 2250 /* the most that the controllers accept in one request */

static const char no_response[] = "No controller has responded.";

/* An operation that first sends a request and then waits for the image. */
struct quorum_call {
    struct quorum_metadata *quorum;
    struct peer_request request;
    struct worker_job job; /* runs on the control thread when the response has arrived */
    struct quorum_wait wait;
    void (*next)(struct quorum_call *call); /* control thread: the step after a successful response */
    void *memory;                           /* backs the request body */

    union {
        struct {
            struct allocate_producer_ids_request body;
            int64_t *ret_first;
        } ids;
        struct {
            struct create_topics_request body;
            struct metadata_new_topic *topics;
            unsigned count;
            struct arena *arena;
        } create;
        struct {
            struct assign_replicas_to_dirs_request body;
            const struct metadata_directory_assignment *at;
            unsigned count;
            unsigned sent; /* assignments sent so far, including the current request */
        } assign;
        struct {
            struct incremental_alter_configs_request body;
            struct incremental_alter_configs_request_alter_configs_resource resource;
            struct arena *arena;
        } extra;
        struct {
            struct alter_user_scram_credentials_request body;
            struct metadata_altered_credential *at;
            unsigned count;
        } users;
    } of;
};

/* ---- common to all calls ---- */

static void free_call(struct quorum_wait *wait)
{
    struct quorum_call *call = CONTAINER_OF(wait, struct quorum_call, wait);

    free(call->memory);
    free(call);
}

static void end_quorum_call(struct quorum_call *call, enum kafka_error error, const char *text)
{
    struct metadata *md = &call->quorum->md;
    struct metadata_op *op = call->wait.op;

    free_call(&call->wait);
    metadata_complete_with(md, op, error, text);
}

static void run_quorum_response(struct worker_job *job)
{
    struct quorum_call *call = CONTAINER_OF(job, struct quorum_call, job);

    if (call->wait.error != KAFKA_NONE)
        end_quorum_call(call, call->wait.error, call->wait.text);
    else
        call->next(call);
}

/* Called from a response callback. Hands the call over to the control thread. */
static void settle_call(struct quorum_call *call, enum kafka_error error, const char *text)
{
    call->wait.error = error;
    call->wait.text = text;
    workers_submit(call->quorum->md.settings.control, &call->job);
}

/* If out of memory, fails the operation and returns NULL. */
static struct quorum_call *new_call(struct metadata *md, struct metadata_op *op)
{
    struct quorum_call *call = calloc(1, sizeof *call);

    if (call == NULL) {
        metadata_complete_with(md, op, KAFKA_UNKNOWN_SERVER_ERROR, "out of memory");
        return NULL;
    }
    call->quorum = quorum_metadata_of(md);
    call->job.run = run_quorum_response;
    call->wait = (struct quorum_wait){.op = op, .release = free_call};
    return call;
}

static void send_call(struct quorum_call *call, int16_t api_key, int16_t version, const void *body,
                      void (*on_response)(struct peer_request *request, link_err_t error, const char *text,
                                          const void *response))
{
    call->request = (struct peer_request){.api_key = api_key,
                                          .version_min = version,
                                          .version_max = version,
                                          .body = body,
                                          .timeout_ms = REQUEST_MS,
                                          .on_response = on_response};
    peers_send_to_controller(call->quorum->md.settings.peers, CONNECTION_OTHERS, &call->request);
}

static void wait_for_image(struct quorum_call *call,
                           bool (*is_over)(struct quorum_metadata *quorum, struct quorum_wait *wait))
{
    call->wait.is_over = is_over;
    call->wait.until_us = clock_monotonic_us(call->quorum->md.settings.clock) + IMAGE_US;
    quorum_wait_for(call->quorum, &call->wait);
}

/* ---- producer ids ---- */

static void ids_allocated(struct peer_request *request, link_err_t error, const char *text,
                          const void *message)
{
    struct quorum_call *call = CONTAINER_OF(request, struct quorum_call, request);
    const struct allocate_producer_ids_response *response = message;

    (void)text;
    if (error != LINK_ERR_NONE)
        settle_call(call, KAFKA_REQUEST_TIMED_OUT, no_response);
    else if (response->error_code != KAFKA_NONE)
        settle_call(call, response->error_code, kafka_error_text(response->error_code));
    else if (response->producer_id_len < METADATA_PRODUCER_ID_BLOCK || response->producer_id_start < 0)
        settle_call(call, KAFKA_UNKNOWN_SERVER_ERROR, "The controller has allocated too few producer ids.");
    else {
        *call->of.ids.ret_first = response->producer_id_start;
        settle_call(call, KAFKA_NONE, NULL);
    }
}

static void succeed_quorum_call(struct quorum_call *call)
{
    end_quorum_call(call, KAFKA_NONE, NULL);
}

void quorum_allocate_producer_ids(struct metadata *md, int64_t *ret_first, struct metadata_op *op)
{
    struct quorum_call *call = new_call(md, op);

    if (call == NULL)
        return;
    call->next = succeed_quorum_call;
    call->of.ids.ret_first = ret_first;
    message_init(&allocate_producer_ids_request_schema, &call->of.ids.body);
    call->of.ids.body.broker_id = md->settings.node_id;
    call->of.ids.body.broker_epoch = metadata_broker_epoch(md);
    send_call(call, API_ALLOCATE_PRODUCER_IDS, 0, &call->of.ids.body, ids_allocated);
}

/* ---- topics ---- */

static void take_created(struct quorum_call *call,
                         const struct create_topics_response_creatable_topic_result *result)
{
    for (unsigned i = 0; i < call->of.create.count; i++) {
        struct metadata_new_topic *topic = &call->of.create.topics[i];

        if (topic->error != KAFKA_NONE || !str_equal(topic->name, result->name))
            continue;
        topic->error = result->error_code;
        topic->id = result->topic_id;
        topic->ret_partition_count = result->num_partitions;
        topic->ret_replication_factor = result->replication_factor;
        if (result->error_code != KAFKA_NONE)
            topic->error_text =
                str_is_null(result->error_message)
                    ? kafka_error_text(result->error_code)
                    : arena_printf(call->of.create.arena, "%.*s", STR_FORMAT(result->error_message));
        return;
    }
}

static void topics_created(struct peer_request *request, link_err_t error, const char *text,
                           const void *message)
{
    struct quorum_call *call = CONTAINER_OF(request, struct quorum_call, request);
    const struct create_topics_response *response = message;

    (void)text;
    for (unsigned i = 0; i < call->of.create.count && error != LINK_ERR_NONE; i++) {
        struct metadata_new_topic *topic = &call->of.create.topics[i];

        if (topic->error == KAFKA_NONE) {
            topic->error = KAFKA_REQUEST_TIMED_OUT;
            topic->error_text = no_response;
        }
    }
    for (int32_t i = 0; error == LINK_ERR_NONE && i < response->topics_count; i++)
        take_created(call, &response->topics[i]);
    settle_call(call, error == LINK_ERR_NONE ? KAFKA_NONE : KAFKA_REQUEST_TIMED_OUT,
                error == LINK_ERR_NONE ? NULL : no_response);
}

static bool image_has_topics(struct quorum_metadata *quorum, struct quorum_wait *wait)
{
    const struct quorum_call *call = CONTAINER_OF(wait, struct quorum_call, wait);

    for (unsigned i = 0; i < call->of.create.count; i++) {
        const struct metadata_new_topic *topic = &call->of.create.topics[i];

        if (topic->error == KAFKA_NONE && metadata_topic_find_by_id(quorum->md.image, &topic->id) == NULL)
            return false;
    }
    return true;
}

static void wait_for_topics(struct quorum_call *call)
{
    if (call->of.create.body.validate_only)
        succeed_quorum_call(call);
    else
        wait_for_image(call, image_has_topics);
}

/* Returns false if out of memory. */
static bool fill_new_topic(const struct metadata_new_topic *from, struct arena *arena,
                           struct create_topics_request_creatable_topic *to)
{
    size_t assignments = from->assignment_count > 0 ? (size_t)from->assignment_count : 0;
    size_t configs = from->config_count > 0 ? (size_t)from->config_count : 0;

    message_init(&create_topics_request_creatable_topic_schema, to);
    to->name = from->name;
    to->num_partitions = assignments > 0 ? -1 : from->partition_count;
    to->replication_factor = assignments > 0 ? -1 : from->replication_factor;
    to->assignments = arena_alloc_zero(arena, (assignments + 1) * sizeof *to->assignments);
    to->configs = arena_alloc_zero(arena, (configs + 1) * sizeof *to->configs);
    if (to->assignments == NULL || to->configs == NULL)
        return false;
    to->assignments_count = (int32_t)assignments;
    to->configs_count = (int32_t)configs;
    for (size_t i = 0; i < assignments; i++) {
        to->assignments[i].partition_index = from->assignments[i].partition;
        to->assignments[i].broker_ids = (int32_t *)(uintptr_t)from->assignments[i].replicas;
        to->assignments[i].broker_ids_count = from->assignments[i].replica_count;
    }
    for (size_t i = 0; i < configs; i++) {
        to->configs[i].name = from->configs[i].name;
        to->configs[i].value = from->configs[i].value;
    }
    return true;
}

void quorum_create_topics(struct metadata *md, struct metadata_new_topic *topics, unsigned count,
                          bool validate_only, struct arena *arena, struct metadata_op *op)
{
    struct quorum_call *call = new_call(md, op);
    struct create_topics_request *body;
    bool has_memory;

    if (call == NULL)
        return;
    body = &call->of.create.body;
    call->next = wait_for_topics;
    call->of.create.topics = topics;
    call->of.create.count = count;
    call->of.create.arena = arena;
    message_init(&create_topics_request_schema, body);
    body->timeout_ms = REQUEST_MS;
    body->validate_only = validate_only;
    body->topics = arena_alloc_zero(arena, (count + 1) * sizeof *body->topics);
    has_memory = body->topics != NULL;
    for (unsigned i = 0; i < count && has_memory; i++) {
        if (topics[i].error == KAFKA_NONE)
            has_memory = fill_new_topic(&topics[i], arena, &body->topics[body->topics_count++]);
    }
    if (!has_memory) {
        end_quorum_call(call, KAFKA_UNKNOWN_SERVER_ERROR, "out of memory");
        return;
    }
    if (body->topics_count == 0) {
        end_quorum_call(call, KAFKA_NONE, NULL);
        return;
    }
    send_call(call, API_CREATE_TOPICS, CREATE_TOPICS_SENT, body, topics_created);
}

/* ---- SCRAM credentials ---- */

static enum kafka_error credential_error(const struct alter_user_scram_credentials_response *response,
                                         struct str user)
{
    for (int32_t i = 0; i < response->results_count; i++) {
        if (str_equal(response->results[i].user, user))
            return response->results[i].error_code;
    }
    return KAFKA_UNKNOWN_SERVER_ERROR;
}

static void quorum_credentials_altered(struct peer_request *request, link_err_t error, const char *text,
                                       const void *response)
{
    struct quorum_call *call = CONTAINER_OF(request, struct quorum_call, request);
    bool has_response = error == LINK_ERR_NONE;

    (void)text;
    for (unsigned i = 0; i < call->of.users.count; i++) {
        struct metadata_altered_credential *credential = &call->of.users.at[i];

        if (credential->error == KAFKA_NONE)
            credential->error =
                has_response ? credential_error(response, credential->user) : KAFKA_REQUEST_TIMED_OUT;
    }
    settle_call(call, has_response ? KAFKA_NONE : KAFKA_REQUEST_TIMED_OUT, has_response ? NULL : no_response);
}

static void add_credential_change(struct alter_user_scram_credentials_request *body,
                                  const struct metadata_altered_credential *change)
{
    if (change->remove)
        body->deletions[body->deletions_count++] =
            (struct alter_user_scram_credentials_request_scram_credential_deletion){change->user,
                                                                                    change->mechanism};
    else
        body->upsertions[body->upsertions_count++] =
            (struct alter_user_scram_credentials_request_scram_credential_upsertion){
                .name = change->user,
                .mechanism = change->mechanism,
                .iterations = change->iterations,
                .salt = change->salt,
                .salted_password = change->salted_password};
}

void quorum_alter_credentials(struct metadata *md, struct metadata_altered_credential *credentials,
                              unsigned count, struct metadata_op *op)
{
    struct quorum_call *call = new_call(md, op);
    struct alter_user_scram_credentials_request *body;

    if (call == NULL)
        return;
    body = &call->of.users.body;
    call->memory = calloc(count + 1, sizeof *body->upsertions + sizeof *body->deletions);
    if (call->memory == NULL) {
        end_quorum_call(call, KAFKA_UNKNOWN_SERVER_ERROR, "out of memory");
        return;
    }
    body->upsertions = call->memory;
    body->deletions = (void *)(body->upsertions + count);
    for (unsigned i = 0; i < count; i++) {
        if (credentials[i].error == KAFKA_NONE)
            add_credential_change(body, &credentials[i]);
    }
    call->of.users.at = credentials;
    call->of.users.count = count;
    call->next = succeed_quorum_call;
    send_call(call, API_ALTER_USER_SCRAM_CREDENTIALS, 0, body, quorum_credentials_altered);
}

/* ---- extra settings ---- */

static void extra_configs_stored(struct peer_request *request, link_err_t error, const char *text,
                                 const void *message)
{
    struct quorum_call *call = CONTAINER_OF(request, struct quorum_call, request);
    const struct incremental_alter_configs_response *response = message;

    (void)text;
    if (error != LINK_ERR_NONE || response->responses_count != 1)
        settle_call(call, KAFKA_REQUEST_TIMED_OUT, no_response);
    else if (response->responses[0].error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        settle_call(call, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                    "The brokers' own user needs the permission AlterConfigs on the cluster.");
    else
        settle_call(call, response->responses[0].error_code,
                    arena_str_dup(call->of.extra.arena, response->responses[0].error_message));
}

static bool image_has_extra_configs(struct quorum_metadata *quorum, struct quorum_wait *wait)
{
    const struct incremental_alter_configs_request_alter_configs_resource *resource =
        &CONTAINER_OF(wait, struct quorum_call, wait)->of.extra.resource;
    const struct metadata_configs *all = metadata_configs_find(
        quorum->md.image, (enum metadata_resource)resource->resource_type, resource->resource_name);

    for (int32_t i = 0; i < resource->configs_count; i++) {
        if (str_equal_text(resource->configs[i].value, HOME_NOT_COPIED) && resource->configs_count > 1)
            continue; /* another broker may have replaced this note already */
        if (!str_equal(metadata_config_get(all, resource->configs[i].name), resource->configs[i].value))
            return false;
    }
    return true;
}

static void wait_for_extra_configs(struct quorum_call *call)
{
    wait_for_image(call, image_has_extra_configs);
}

void quorum_store_configs(struct metadata *md, enum metadata_resource type, struct str name,
                          const struct metadata_config *configs, unsigned count, struct arena *arena,
                          struct metadata_op *op)
{
    struct quorum_call *call = new_call(md, op);
    struct incremental_alter_configs_request_alterable_config *changes;

    if (call == NULL)
        return;
    call->memory = changes = calloc(count + 1, sizeof *changes);
    if (changes == NULL) {
        end_quorum_call(call, KAFKA_UNKNOWN_SERVER_ERROR, "out of memory");
        return;
    }
    for (unsigned i = 0; i < count; i++)
        changes[i] = (struct incremental_alter_configs_request_alterable_config){
            configs[i].name, str_is_null(configs[i].value) ? METADATA_CONFIG_DELETE : METADATA_CONFIG_SET,
            configs[i].value};
    call->of.extra.arena = arena;
    call->of.extra.resource = (struct incremental_alter_configs_request_alter_configs_resource){
        (int8_t)type, name, changes, (int32_t)count};
    call->of.extra.body = (struct incremental_alter_configs_request){.resources = &call->of.extra.resource,
                                                                     .resources_count = 1};
    call->next = wait_for_extra_configs;
    send_call(call, API_INCREMENTAL_ALTER_CONFIGS, 1, &call->of.extra.body, extra_configs_stored);
}

/* ---- directories ---- */

static void send_assignments(struct quorum_call *call);

/* Returns the first error of the response. A partition that was moved or deleted is no error, because the
 * next image will show that. */
static enum kafka_error assignment_error(const struct assign_replicas_to_dirs_response *response)
{
    for (int32_t d = 0; d < response->directories_count; d++) {
        for (int32_t t = 0; t < response->directories[d].topics_count; t++) {
            const struct assign_replicas_to_dirs_response_topic_data *topic =
                &response->directories[d].topics[t];

            for (int32_t p = 0; p < topic->partitions_count; p++) {
                enum kafka_error error = topic->partitions[p].error_code;

                if (error != KAFKA_NONE && error != KAFKA_UNKNOWN_TOPIC_ID &&
                    error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION && error != KAFKA_NOT_LEADER_OR_FOLLOWER)
                    return error;
            }
        }
    }
    return response->error_code;
}

static void directories_assigned(struct peer_request *request, link_err_t error, const char *text,
                                 const void *response)
{
    struct quorum_call *call = CONTAINER_OF(request, struct quorum_call, request);
    enum kafka_error code = error == LINK_ERR_NONE ? assignment_error(response) : KAFKA_REQUEST_TIMED_OUT;

    (void)text;
    if (error != LINK_ERR_NONE)
        settle_call(call, code, no_response);
    else
        settle_call(call, code, code == KAFKA_NONE ? NULL : kafka_error_text(code));
}

/* Returns true if the image has this broker's replica in that directory, or has no such replica. */
static bool is_assigned(const struct quorum_metadata *quorum,
                        const struct metadata_directory_assignment *assignment)
{
    const struct metadata_topic *topic = metadata_topic_find_by_id(quorum->md.image, &assignment->topic_id);
    const struct metadata_partition *partition;

    if (topic == NULL || assignment->partition < 0 || assignment->partition >= topic->partition_count)
        return true;
    partition = topic->partitions[assignment->partition];
    for (int32_t i = 0; i < partition->replica_count; i++) {
        if (partition->replicas[i] == quorum->md.settings.node_id)
            return partition->directories != NULL &&
                   uuid_equal(&partition->directories[i], &assignment->directory);
    }
    return true;
}

static bool image_has_directories(struct quorum_metadata *quorum, struct quorum_wait *wait)
{
    const struct quorum_call *call = CONTAINER_OF(wait, struct quorum_call, wait);

    for (unsigned i = 0; i < call->of.assign.count; i++) {
        if (!is_assigned(quorum, &call->of.assign.at[i]))
            return false;
    }
    return true;
}

static void continue_assigning(struct quorum_call *call)
{
    if (call->of.assign.sent < call->of.assign.count)
        send_assignments(call);
    else
        wait_for_image(call, image_has_directories);
}

/* The arrays of one request. Each assignment has its own directory, topic and partition element. */
struct assignment_lists {
    struct assign_replicas_to_dirs_request_directory_data directories[ASSIGNED_PARTITIONS];
    struct assign_replicas_to_dirs_request_topic_data topics[ASSIGNED_PARTITIONS];
    struct assign_replicas_to_dirs_request_partition_data partitions[ASSIGNED_PARTITIONS];
};

static void send_assignments(struct quorum_call *call)
{
    struct assign_replicas_to_dirs_request *body = &call->of.assign.body;
    struct assignment_lists *lists = call->memory;
    int32_t count = 0;

    while (count < ASSIGNED_PARTITIONS && call->of.assign.sent < call->of.assign.count) {
        const struct metadata_directory_assignment *from = &call->of.assign.at[call->of.assign.sent++];

        lists->partitions[count].partition_index = from->partition;
        lists->topics[count] = (struct assign_replicas_to_dirs_request_topic_data){
            .topic_id = from->topic_id, .partitions = &lists->partitions[count], .partitions_count = 1};
        lists->directories[count] = (struct assign_replicas_to_dirs_request_directory_data){
            .id = from->directory, .topics = &lists->topics[count], .topics_count = 1};
        count++;
    }
    message_init(&assign_replicas_to_dirs_request_schema, body);
    body->broker_id = call->quorum->md.settings.node_id;
    body->broker_epoch = metadata_broker_epoch(&call->quorum->md);
    body->directories = lists->directories;
    body->directories_count = count;
    send_call(call, API_ASSIGN_REPLICAS_TO_DIRS, 0, body, directories_assigned);
}

void quorum_assign_directories(struct metadata *md, const struct metadata_directory_assignment *assignments,
                               unsigned count, struct metadata_op *op)
{
    struct quorum_call *call = new_call(md, op);

    if (call == NULL)
        return;
    call->next = continue_assigning;
    call->of.assign.at = assignments;
    call->of.assign.count = count;
    call->memory = calloc(1, sizeof(struct assignment_lists));
    if (call->memory == NULL)
        end_quorum_call(call, KAFKA_UNKNOWN_SERVER_ERROR, "out of memory");
    else
        continue_assigning(call);
}
