/* Views of a group: StreamsGroupDescribe, the partitions behind each endpoint, and those for monitoring. */
#include "broker/core/group/streams/sticky_assignor.h"
#include "broker/core/group/streams/streams_internal.h"
#include "broker/core/metadata/image/image.h"

#include "msg/streams_group_describe.h"

typedef struct streams_group_describe_response_described_group described_group;
typedef struct streams_group_describe_response_member described_member;
typedef struct streams_group_heartbeat_response_topic_partition input_topic;

/* ---- StreamsGroupDescribe; the helpers return false if the arena is exhausted ---- */

static bool describe_member_tasks(const struct member_tasks *tasks, struct arena *arena,
                                  struct streams_group_describe_response_assignment *ret)
{
    return TASK_SET_TO_FIELD(&tasks->of[TASK_ACTIVE], arena, ret->active_tasks) &&
           TASK_SET_TO_FIELD(&tasks->of[TASK_STANDBY], arena, ret->standby_tasks);
}

static bool describe_streams_member(const struct streams_member *member, struct arena *arena,
                                    described_member *ret)
{
    const member_details *details = member->details;

    *ret = (described_member){.member_id = member->id,
                              .member_epoch = member->epoch,
                              .instance_id = details->instance_id,
                              .rack_id = details->rack_id,
                              .client_id = details->client_id,
                              .client_host = details->client_host,
                              .topology_epoch = details->topology_epoch,
                              .process_id = details->process_id,
                              .client_tags_count = details->client_tags_count,
                              .task_offsets = member->offsets[OFFSETS_APPLIED].items,
                              .task_offsets_count = member->offsets[OFFSETS_APPLIED].count,
                              .task_end_offsets = member->offsets[OFFSETS_END].items,
                              .task_end_offsets_count = member->offsets[OFFSETS_END].count};
    ret->client_tags = arena_array(arena, (size_t)details->client_tags_count, sizeof *ret->client_tags);
    if (ret->client_tags == NULL)
        return false;
    for (int32_t i = 0; i < details->client_tags_count; i++) {
        ret->client_tags[i].key = details->client_tags[i].key;
        ret->client_tags[i].value = details->client_tags[i].value;
    }
    if (details->user_endpoint != NULL) {
        ret->user_endpoint = arena_alloc(arena, sizeof *ret->user_endpoint);
        if (ret->user_endpoint == NULL)
            return false;
        ret->user_endpoint->host = details->user_endpoint->host;
        ret->user_endpoint->port = details->user_endpoint->port;
    }
    return describe_member_tasks(&member->assigned, arena, &ret->assignment) &&
           describe_member_tasks(&member->target, arena, &ret->target_assignment);
}

static bool describe_streams_state(const struct streams_group *streams, struct arena *arena,
                                   described_group *ret)
{
    ret->group_state = str_of(streams_protocol.state(streams->group));
    ret->assignor_name = STR_LITERAL(STICKY_ASSIGNOR_NAME);
    ret->group_epoch = streams->epochs.group;
    ret->assignment_epoch = streams->epochs.assignment;
    /* Kafka's admin client fails on a null topology. */
    ret->topology = streams->topology == NULL ? arena_alloc_zero(arena, sizeof *ret->topology)
                                              : topology_describe(streams->topology, arena);
    ret->members = arena_array(arena, streams->member_count, sizeof *ret->members);
    if (ret->topology == NULL || ret->members == NULL)
        return false;
    LIST_FOR_EACH (link, &streams->members)
        if (!describe_streams_member(STREAMS_MEMBER(link), arena, &ret->members[ret->members_count++]))
            return false;
    return true;
}

static void respond_with_streams_group(struct shard *shard, struct shard_request *request,
                                       bool adds_description)
{
    const struct str *id = request->body;
    struct streams_group *streams = streams_group_find(shard, *id);
    described_group response;

    if (id->length == 0) {
        shard_refuse(shard, request, KAFKA_INVALID_GROUP_ID);
        return;
    }
    message_init(&streams_group_describe_response_described_group_schema, &response);
    response.group_id = *id;
    if (streams == NULL) {
        response.error_code = KAFKA_GROUP_ID_NOT_FOUND;
        response.error_message = group_not_found_message(shard, *id, &streams_protocol, request->arena);
        shard_respond(shard, request, &response);
        return;
    }
    streams_group_configure(shard, streams);
    if (!describe_streams_state(streams, request->arena, &response))
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (adds_description && !streams_add_description(request, streams, &response))
        shard_refuse(shard, request, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    else
        shard_respond(shard, request, &response);
}

void streams_describe(struct shard *shard, struct shard_request *request)
{
    respond_with_streams_group(shard, request, false);
}

void streams_describe_with_description(struct shard *shard, struct shard_request *request)
{
    respond_with_streams_group(shard, request, true);
}

/* ---- the partitions that tasks read ---- */

static struct topology_topics subtopology_inputs(const struct topology *topology, struct str id)
{
    const struct subtopology *subtopology = topology == NULL ? NULL : topology_find_subtopology(topology, id);

    if (subtopology == NULL)
        return (struct topology_topics){0};
    return subtopology->inputs;
}

/* An input may have fewer partitions than its subtopology has tasks. */
static input_topic input_of_tasks(const struct topology_topic *topic,
                                  const struct streams_group_heartbeat_response_task_ids *tasks)
{
    int32_t count = 0;

    while (count < tasks->partitions_count && tasks->partitions[count] < topic->partitions)
        count++;
    return (input_topic){topic->name, tasks->partitions, count};
}

/* Returns NULL if the arena is exhausted. */
static input_topic *list_task_inputs(const struct topology *topology, const struct task_set *set,
                                     struct arena *arena, int32_t *ret_count)
{
    struct streams_group_heartbeat_response_task_ids *tasks;
    int32_t tasks_count = 0;
    input_topic *topics;
    size_t count = 0;

    if (!TASK_SET_TO_FIELD(set, arena, tasks))
        return NULL;
    for (int32_t i = 0; i < tasks_count; i++)
        count += subtopology_inputs(topology, tasks[i].subtopology_id).count;
    topics = arena_array(arena, count, sizeof *topics);
    *ret_count = 0;
    for (int32_t i = 0; i < tasks_count && topics != NULL; i++) {
        struct topology_topics inputs = subtopology_inputs(topology, tasks[i].subtopology_id);

        for (uint32_t k = 0; k < inputs.count; k++) {
            topics[*ret_count] = input_of_tasks(inputs.items[k], &tasks[i]);
            *ret_count += topics[*ret_count].partitions_count > 0;
        }
    }
    return topics;
}

bool streams_list_endpoints(const struct streams_group *streams, struct arena *arena,
                            struct streams_group_heartbeat_response *response)
{
    struct streams_group_heartbeat_response_endpoint_to_partitions *to =
        arena_array(arena, streams->member_count, sizeof *to);

    if (to == NULL)
        return false;
    response->partitions_by_user_endpoint = to;
    LIST_FOR_EACH (link, &streams->members) {
        const struct streams_member *member = STREAMS_MEMBER(link);

        if (member->details->user_endpoint == NULL)
            continue;
        to->user_endpoint.host = member->details->user_endpoint->host;
        to->user_endpoint.port = member->details->user_endpoint->port;
        to->active_partitions = list_task_inputs(streams->topology, &member->assigned.of[TASK_ACTIVE], arena,
                                                 &to->active_partitions_count);
        to->standby_partitions = list_task_inputs(streams->topology, &member->assigned.of[TASK_STANDBY],
                                                  arena, &to->standby_partitions_count);
        if (to->active_partitions == NULL || to->standby_partitions == NULL)
            return false;
        to++;
    }
    response->partitions_by_user_endpoint_count = (int32_t)(to - response->partitions_by_user_endpoint);
    return true;
}

/* The tasks are sorted, and have one subtopology. */
static void append_task_inputs(const struct topology *topology, const struct metadata_image *image,
                               const struct streams_task *tasks, size_t count, struct buf *to)
{
    struct topology_topics inputs = subtopology_inputs(topology, tasks->subtopology);

    for (uint32_t i = 0; i < inputs.count; i++) {
        const struct metadata_topic *topic = metadata_topic_find(image, inputs.items[i]->name);

        for (size_t k = 0; topic != NULL && k < count && tasks[k].partition < topic->partition_count; k++) {
            struct owned_partition partition = {
                .topic_id = topic->id, .partition = tasks[k].partition, .epoch = 0};

            buf_append(to, &partition, sizeof partition);
        }
    }
}

void streams_list_assigned(const struct group *group, const struct metadata_image *image, struct arena *arena,
                           struct buf *to)
{
    (void)arena;
    LIST_FOR_EACH (link, &group->streams->members) {
        const struct task_set *set = &STREAMS_MEMBER(link)->assigned.of[TASK_ACTIVE];

        for (size_t first = 0, end = 1; end <= set->count; end++) {
            if (end < set->count && !task_set_begins_subtopology(set, end))
                continue;
            append_task_inputs(group->streams->topology, image, set->items + first, end - first, to);
            first = end;
        }
    }
}
