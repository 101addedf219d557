#include "client/core/offset_messages.h"

#include "client/core/error.h"
#include "protocol/message.h"

#include <string.h>

/* True if item i starts a new topic.  Adjacent items of the same topic share an entry. */
#define IS_NEW_TOPIC(items, i) ((i) == 0 || strcmp((items)[i].topic, (items)[(i)-1].topic) != 0)

bool offset_commit_fill(struct offset_commit_request *request, struct arena *arena,
                        const struct group_identity *identity, const struct pst_commit *commits, size_t count)
{
    struct offset_commit_request_topic *topic = NULL;
    struct offset_commit_request_partition *partitions = arena_array(arena, count, sizeof *partitions);

    request->group_id = str_of(identity->group_id);
    request->member_id = str_of(identity->member_id);
    request->generation_id_or_member_epoch = identity->generation;
    request->group_instance_id = str_of(identity->instance_id);
    request->topics = arena_array(arena, count, sizeof *request->topics);
    if (partitions == NULL || request->topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (IS_NEW_TOPIC(commits, i)) {
            topic = &request->topics[request->topics_count++];
            message_init(&offset_commit_request_topic_schema, topic);
            topic->name = str_of(commits[i].topic);
            topic->partitions = &partitions[i];
        }
        message_init(&offset_commit_request_partition_schema, &partitions[i]);
        partitions[i].partition_index = commits[i].partition;
        partitions[i].committed_offset = commits[i].offset;
        partitions[i].committed_leader_epoch = commits[i].leader_epoch;
        partitions[i].committed_metadata = str_of(commits[i].metadata != NULL ? commits[i].metadata : "");
        topic->partitions_count++;
    }
    return true;
}

void offset_commit_take(const struct offset_commit_response *response, struct pst_commit *commits,
                        size_t count)
{
    size_t hint = 0;

    for (size_t i = 0; i < count; i++)
        outcome_set(&commits[i].outcome, PST_ERR_BAD_RESPONSE,
                    STR_LITERAL("the response does not include this item"));
    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++)
            for (size_t tried = 0; tried < count; tried++) { /* usually in the request's order */
                struct pst_commit *commit = &commits[(hint + tried) % count];

                if (commit->partition != response->topics[t].partitions[p].partition_index ||
                    !str_equal_text(response->topics[t].name, commit->topic))
                    continue;
                outcome_set(&commit->outcome, response->topics[t].partitions[p].error_code, str_null());
                hint = (size_t)(commit - commits) + 1;
                break;
            }
}

/* Versions below 8 request a single group. */
static bool fill_old(struct offset_fetch_request *request, struct arena *arena,
                     const struct pst_partition_name *partitions, size_t count)
{
    int32_t *indexes = arena_array(arena, count, sizeof *indexes);

    request->topics = arena_array(arena, count, sizeof *request->topics);
    if (indexes == NULL || request->topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (IS_NEW_TOPIC(partitions, i)) {
            struct offset_fetch_request_topic *topic = &request->topics[request->topics_count++];

            message_init(&offset_fetch_request_topic_schema, topic);
            topic->name = str_of(partitions[i].topic);
            topic->partition_indexes = &indexes[i];
        }
        indexes[i] = partitions[i].partition;
        request->topics[request->topics_count - 1].partition_indexes_count++;
    }
    return true;
}

static bool fill_group(struct offset_fetch_request_group *group, struct arena *arena,
                       const struct pst_partition_name *partitions, size_t count)
{
    int32_t *indexes = arena_array(arena, count, sizeof *indexes);

    group->topics = arena_array(arena, count, sizeof *group->topics);
    if (indexes == NULL || group->topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (IS_NEW_TOPIC(partitions, i)) {
            struct offset_fetch_request_topics *topic = &group->topics[group->topics_count++];

            message_init(&offset_fetch_request_topics_schema, topic);
            topic->name = str_of(partitions[i].topic);
            topic->partition_indexes = &indexes[i];
        }
        indexes[i] = partitions[i].partition;
        group->topics[group->topics_count - 1].partition_indexes_count++;
    }
    return true;
}

bool offset_fetch_fill(struct offset_fetch_request *request, int16_t version, struct arena *arena,
                       const struct group_identity *identity, const struct pst_partition_name *partitions,
                       size_t count, bool stable)
{
    struct offset_fetch_request_group *group;

    request->require_stable = stable && version >= 7;
    if (version < 8) {
        request->group_id = str_of(identity->group_id);
        request->topics_count = partitions == NULL ? -1 : 0;
        return partitions == NULL || fill_old(request, arena, partitions, count);
    }
    group = arena_alloc(arena, sizeof *group);
    if (group == NULL)
        return false;
    message_init(&offset_fetch_request_group_schema, group);
    request->groups = group;
    request->groups_count = 1;
    group->group_id = str_of(identity->group_id);
    if (identity->member_id[0] != '\0') {
        group->member_id = str_of(identity->member_id);
        group->member_epoch = identity->generation;
    }
    group->topics_count = partitions == NULL ? -1 : 0;
    return partitions == NULL || fill_group(group, arena, partitions, count);
}

pst_err_t offset_fetch_each(const struct offset_fetch_response *response, int16_t version,
                            offset_found_fn found, void *arg)
{
    struct pst_group_offset offset = {0};

    if (version < 8) {
        for (int32_t t = 0; response->error_code == 0 && t < response->topics_count; t++)
            for (int32_t p = 0; p < response->topics[t].partitions_count; p++) {
                const struct offset_fetch_response_partition *from = &response->topics[t].partitions[p];

                offset.partition = from->partition_index;
                offset.code = from->error_code;
                offset.offset = from->committed_offset;
                offset.leader_epoch = from->committed_leader_epoch;
                found(arg, &offset, response->topics[t].name, from->metadata);
            }
        return response->error_code;
    }
    if (response->groups_count != 1)
        return PST_ERR_BAD_RESPONSE;
    for (int32_t t = 0; t < response->groups[0].topics_count; t++)
        for (int32_t p = 0; p < response->groups[0].topics[t].partitions_count; p++) {
            const struct offset_fetch_response_partitions *from =
                &response->groups[0].topics[t].partitions[p];

            offset.partition = from->partition_index;
            offset.code = from->error_code;
            offset.offset = from->committed_offset;
            offset.leader_epoch = from->committed_leader_epoch;
            found(arg, &offset, response->groups[0].topics[t].name, from->metadata);
        }
    return response->groups[0].error_code;
}
