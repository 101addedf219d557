#include "broker/services/schemas/schema_topic.h"

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/group/core/group.h"
#include "broker/core/group/core/table.h"
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/configs/schemas_topic.h"
#include "broker/core/metadata/own_topics.h"
#include "broker/core/options/options.h"
#include "broker/core/server/network/broker_client.h"
#include "broker/services/schemas/schema_log.h"
#include "broker/services/schemas/schema_state.h"
#include "common/os/completion.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/describe_groups.h"

#include <stdlib.h>

#define DESCRIBE_GROUPS_VERSION 5 /* the last in which an unknown group is no error */

static void end_schema_topic_creation(void *ended)
{
    completion_signal(ended);
}

enum kafka_error schema_topic_create(const struct api_env *api)
{
    struct completion *ended = malloc(sizeof *ended);
    const struct own_topic wanted = {.kind = OWN_TOPIC_SCHEMAS,
                                     .name = STR_LITERAL(SCHEMAS_TOPIC),
                                     .metadata = api->metadata,
                                     .options = api->options,
                                     .control = api->control,
                                     .done = end_schema_topic_creation,
                                     .arg = ended};
    bool has_begun;

    if (ended == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    completion_init(ended);
    has_begun = own_topic_create(&wanted);
    if (has_begun && !completion_wait_or_abandon(ended, schema_stall_deadline_us(api), ended))
        return KAFKA_REQUEST_TIMED_OUT;
    free(ended);
    return has_begun ? KAFKA_NONE : KAFKA_UNKNOWN_SERVER_ERROR;
}

bool schema_topic_exists(const struct api_env *api)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool exists = metadata_topic_find(image, STR_LITERAL(SCHEMAS_TOPIC)) != NULL;

    metadata_release(image);
    return exists;
}

bool schema_topic_is_owned(const struct api_env *api)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool is_owned = is_owned_schemas_topic(image, api->options, STR_LITERAL(SCHEMAS_TOPIC));

    metadata_release(image);
    return is_owned;
}

/* Further partitions are no flaw: like Confluent's, this registry uses only the first. */
static const char *find_schema_topic_flaw(const struct metadata_image *image, struct str name)
{
    const struct metadata_topic *topic = metadata_topic_find(image, name);
    const struct metadata_configs *own = metadata_configs_find(image, METADATA_RESOURCE_TOPIC, name);

    if (topic == NULL)
        return NULL;
    if (!str_equal_text(config_own_value(TOPIC_CLEANUP_POLICY, own), "compact"))
        return "could lose schemas to retention; set its cleanup.policy to compact";
    if (extra_config_number(image, EXTRA_TOPIC_TTL_MS, name) > 0)
        return "could hide old schemas; remove its penstock.ttl.ms";
    return NULL;
}

const char *schema_topic_flaw(const struct api_env *api)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    const char *flaw = find_schema_topic_flaw(image, STR_LITERAL(SCHEMAS_TOPIC));

    metadata_release(image);
    return flaw;
}

/* ---- another registry ---- */

/* Its group is no proof: it is empty while that registry restarts, and may have any name. Without the
 * setting, followers do not sync, and one that leads after a power loss could give out an id again. */
bool schema_topic_is_foreign(const struct api_env *api)
{
    const struct str name = STR_LITERAL(SCHEMAS_TOPIC);
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool is_foreign = metadata_topic_find(image, name) != NULL && !schemas_topic_is_marked(image);

    metadata_release(image);
    return is_foreign;
}

bool schema_topic_is_copy(const struct api_env *api)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool is_copy = topic_is_mirror_copy(image, STR_LITERAL(SCHEMAS_TOPIC));

    metadata_release(image);
    return is_copy;
}

struct owner_query {
    struct completion ended;
    enum kafka_error error;
    struct shard_request request;
    struct str group; /* points into the options */
    bool has_members;
};

static void run_owner_query(struct shard *shard, struct shard_request *request)
{
    struct owner_query *query = CONTAINER_OF(request, struct owner_query, request);
    const struct group *group = hashmap_get(group_table(shard)->groups, query->group);

    query->has_members = group != NULL && group->protocol->member_count(group) > 0;
    request->sent(request, KAFKA_NONE);
}

static void end_owner_query(struct shard_request *request, enum kafka_error error)
{
    struct owner_query *query = CONTAINER_OF(request, struct owner_query, request);

    query->error = error;
    completion_signal(&query->ended);
}

/* group_snapshot_named would take a partition that is still loading for an empty one. */
static enum kafka_error find_registry_owner_here(const struct api_env *api, struct str group, bool *ret)
{
    struct owner_query *query = calloc(1, sizeof *query);
    enum kafka_error error;

    if (query == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    completion_init(&query->ended);
    query->request = (struct shard_request){.run = run_owner_query, .sent = end_owner_query};
    query->group = group;
    error = coordinator_submit(api->groups, coordinator_partition_of(api->groups, group), &query->request);
    if (error != KAFKA_NONE)
        end_owner_query(&query->request, error);
    if (!completion_wait_or_abandon(&query->ended, schema_stall_deadline_us(api), query))
        return KAFKA_REQUEST_TIMED_OUT;
    error = query->error;
    *ret = query->has_members;
    free(query);
    return error;
}

static enum kafka_error find_registry_owner_at(const struct api_env *api, int32_t broker_id, struct str group,
                                               struct arena *arena, bool *ret)
{
    const struct describe_groups_request request = {.groups = &group, .groups_count = 1};
    struct describe_groups_response response = {0};
    const struct broker_client node = {.api = api, .arena = arena, .timeout_ms = PEER_CALL_MS};
    enum pst_status status =
        send_to_broker(&node, broker_id, API_DESCRIBE_GROUPS, DESCRIBE_GROUPS_VERSION, &request, &response);

    if (status != PST_OK || response.groups_count != 1)
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    *ret = response.groups[0].members_count > 0;
    return response.groups[0].error_code;
}

/* The local coordinator learns of its topic later than the image does, so it cannot be asked. */
static bool has_offsets_topic(const struct api_env *api)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool exists = metadata_topic_find(image, STR_LITERAL(OFFSETS_TOPIC)) != NULL;

    metadata_release(image);
    return exists;
}

enum kafka_error schema_topic_find_owner(const struct api_env *api, struct arena *arena, bool *ret_is_owned)
{
    struct str group = str_of(api->options->registry_other_group);
    int32_t broker_id;

    *ret_is_owned = false;
    if (group.length == 0 || !has_offsets_topic(api))
        return KAFKA_NONE;
    broker_id = coordinator_broker_of(api->metadata, OFFSETS_TOPIC, group);
    if (!in_cluster(api->peers) || broker_id == api->node_id)
        return find_registry_owner_here(api, group, ret_is_owned);
    if (broker_id == METADATA_NO_LEADER)
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    return find_registry_owner_at(api, broker_id, group, arena, ret_is_owned);
}
