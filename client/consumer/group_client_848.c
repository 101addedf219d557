/* The consumer protocol (KIP-848), in which ConsumerGroupHeartbeat also joins and leaves. */
#include "client/consumer/group_client.h"
#include "msg/consumer_group_heartbeat.h"
#include "protocol/api.h"

#include <stdlib.h>

#define EPOCH_LEAVES        (-1)
#define EPOCH_LEAVES_STATIC (-2) /* a static member that will return */

/* Lists the owned partitions by topic id, as the coordinator expects. */
static bool fill_owned_topics(const struct group_client *group, struct arena *arena,
                              struct consumer_group_heartbeat_request *request)
{
    const struct partition_list *owned = membership_owned(&group->membership);
    int32_t *numbers = arena_array(arena, owned->count, sizeof *numbers);
    const char *last = NULL;

    request->topic_partitions = arena_array(arena, owned->count, sizeof *request->topic_partitions);
    request->topic_partitions_count = 0;
    if (numbers == NULL || request->topic_partitions == NULL)
        return false;
    for (size_t i = 0; i < owned->count; i++) {
        struct consumer_group_heartbeat_request_topic_partitions *topic;

        if (owned->items[i].topic != last) {
            last = owned->items[i].topic;
            topic = &request->topic_partitions[request->topic_partitions_count++];
            message_init(&consumer_group_heartbeat_request_topic_partitions_schema, topic);
            topic->topic_id = cluster_topic(&group->client->cluster, last, false)->id;
            topic->partitions = &numbers[i];
        }
        topic = &request->topic_partitions[request->topic_partitions_count - 1];
        numbers[i] = owned->items[i].partition;
        topic->partitions_count++;
    }
    return true;
}

static bool fill_subscription(const struct group_client *group, int16_t version, struct arena *arena,
                              struct consumer_group_heartbeat_request *request)
{
    const struct pst_config *config = group->client->config;

    request->rebalance_timeout_ms = (int32_t)config->number[OPTION_POLL_INTERVAL];
    if (config->text[OPTION_CLIENT_RACK][0] != '\0')
        request->rack_id = str_of(config->text[OPTION_CLIENT_RACK]);
    if (config->text[OPTION_REMOTE_ASSIGNOR][0] != '\0')
        request->server_assignor = str_of(config->text[OPTION_REMOTE_ASSIGNOR]);
    if (version >= 1)
        request->subscribed_topic_regex = str_of(group->pattern == NULL ? "" : group->pattern);
    request->subscribed_topic_names =
        arena_array(arena, group->topic_count, sizeof *request->subscribed_topic_names);
    request->subscribed_topic_names_count = 0;
    if (request->subscribed_topic_names == NULL)
        return false;
    for (size_t i = 0; group->pattern == NULL && i < group->topic_count; i++)
        request->subscribed_topic_names[request->subscribed_topic_names_count++] = str_of(group->topics[i]);
    return true;
}

static int32_t epoch_of(const struct group_client *group, enum membership_step step)
{
    if (step != MEMBERSHIP_LEAVE)
        return group->membership.generation;
    return group->instance_id != NULL ? EPOCH_LEAVES_STATIC : EPOCH_LEAVES;
}

static bool fill_consumer_heartbeat(struct request *base, int16_t version, struct arena *arena, void *message)
{
    const struct member_request *request = CONTAINER_OF(base, struct member_request, request);
    const struct group_client *group = request->group;
    struct consumer_group_heartbeat_request *it = message;

    it->group_id = str_of(group->group_id);
    it->member_id = str_of(group->membership.id);
    it->member_epoch = epoch_of(group, request->step);
    it->instance_id = str_of(group->instance_id);
    it->topic_partitions_count = -1;
    it->subscribed_topic_names_count = -1;
    if (!request->whole || request->step == MEMBERSHIP_LEAVE)
        return true;
    return fill_subscription(group, version, arena, it) && fill_owned_topics(group, arena, it);
}

/* Stores the target assignment. */
static bool keep_wanted(struct group_client *group,
                        const struct consumer_group_heartbeat_response_assignment *assignment)
{
    struct wanted_partition *wanted;
    size_t count = 0;

    for (int32_t i = 0; i < assignment->topic_partitions_count; i++)
        count += (size_t)assignment->topic_partitions[i].partitions_count;
    wanted = realloc(group->wanted, (count + 1) * sizeof *wanted);
    if (wanted == NULL)
        return false;
    group->wanted = wanted;
    group->wanted_count = 0;
    for (int32_t i = 0; i < assignment->topic_partitions_count; i++)
        for (int32_t k = 0; k < assignment->topic_partitions[i].partitions_count; k++)
            wanted[group->wanted_count++] = (struct wanted_partition){
                assignment->topic_partitions[i].topic_id, assignment->topic_partitions[i].partitions[k]};
    return true;
}

static void take_consumer_heartbeat(struct member_request *request, const void *message)
{
    const struct consumer_group_heartbeat_response *response = message;
    struct group_client *group = request->group;
    struct partition_list target = {0};

    if (request->step == MEMBERSHIP_LEAVE) {
        membership_left(&group->membership);
        return;
    }
    if (response->error_code != 0) {
        group_client_refused(group, request->step, response->error_code, response->error_message);
        return;
    }
    if (response->assignment != NULL &&
        (!keep_wanted(group, response->assignment) || !group_client_resolve(group, &target))) {
        group_client_refused(group, request->step, PST_ERR_NO_MEMORY, str_null());
        return;
    }
    membership_heartbeat_done(&group->membership, response->member_id, response->member_epoch,
                              (int64_t)response->heartbeat_interval_ms * 1000,
                              response->assignment != NULL ? &target : NULL, client_now_us(group->client));
}

void group_client_heartbeat_848(struct group_client *group, enum membership_step step)
{
    struct request request = {
        .api_key = API_CONSUMER_GROUP_HEARTBEAT, .version_max = 1, .fill = fill_consumer_heartbeat};

    if (group->pattern != NULL)
        request.version_min = 1;
    group_client_send(group, step, &request, take_consumer_heartbeat,
                      client_option(group->client, OPTION_REQUEST_TIMEOUT));
}
