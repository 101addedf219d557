#include "broker/admin/group_places.h"

#include "broker/admin/admin.h"
#include "broker/admin/api_read.h"
#include "broker/admin/ask.h"
#include "broker/api/api_env.h"
#include "broker/group/group_survey.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/offset_fetch.h"

#define GROUPS_AT_A_TIME 200 /* of one request to the coordinator, which others wait for */

static bool keep_group(struct http_call *call, const struct offset_fetch_response_group *group,
                       struct group_places *ret)
{
    size_t count = 0;

    *ret = (struct group_places){.error = group->error_code, .lag = -1};
    for (int32_t i = 0; i < group->topics_count; i++)
        count += (size_t)group->topics[i].partitions_count;
    ret->at = arena_array(call->arena, count, sizeof *ret->at);
    for (int32_t i = 0; i < group->topics_count && ret->at != NULL; i++) {
        const struct offset_fetch_response_topics *topic = &group->topics[i];

        for (int32_t j = 0; j < topic->partitions_count; j++)
            ret->at[ret->count++] = (struct group_place){.topic = topic->name,
                                                         .partition = topic->partitions[j].partition_index,
                                                         .committed = topic->partitions[j].committed_offset};
    }
    return ret->at != NULL;
}

bool group_places_list(struct http_call *call, const struct str *groups, int32_t count,
                       struct group_places *ret)
{
    struct offset_fetch_request request;
    struct offset_fetch_response response;
    bool kept = true;

    message_init(&offset_fetch_request_schema, &request);
    request.groups = arena_array(call->arena, (size_t)count, sizeof *request.groups);
    if (request.groups == NULL) {
        api_no_memory(call);
        return false;
    }
    request.groups_count = count;
    for (int32_t i = 0; i < count; i++) {
        message_init(&offset_fetch_request_group_schema, &request.groups[i]);
        request.groups[i].group_id = groups[i];
        request.groups[i].topics_count = -1; /* all */
    }
    if (!ask_or_fail(call, API_OFFSET_FETCH, 9, &request, &response))
        return false;
    for (int32_t i = 0; i < count; i++) /* answered in the order asked */
        ret[i] = (struct group_places){.error = KAFKA_UNKNOWN_SERVER_ERROR, .lag = -1};
    for (int32_t i = 0; i < response.groups_count && i < count && kept; i++)
        kept = keep_group(call, &response.groups[i], &ret[i]);
    if (!kept)
        api_no_memory(call);
    return kept;
}

static void mark_left_topics(void *arg, int32_t index, const struct group *group)
{
    const struct group_places *places = (struct group_places *)arg + index;

    for (int32_t i = 0; i < places->count; i++) {
        struct group_place *place = &places->at[i];

        place->is_left = i > 0 && str_equal(place->topic, place[-1].topic)
                             ? place[-1].is_left
                             : group_has_left(group, place->topic);
    }
}

bool group_places_read(struct http_call *call, const struct str *groups, int32_t count,
                       struct group_places *ret)
{
    struct leader_offsets offsets;

    for (int32_t from = 0; from < count; from += GROUPS_AT_A_TIME) {
        int32_t some = count - from < GROUPS_AT_A_TIME ? count - from : GROUPS_AT_A_TIME;

        if (!group_places_list(call, groups + from, some, ret + from))
            return false;
        groups_survey_named(call->admin->api->groups, groups + from, some, mark_left_topics, ret + from);
    }
    leader_offsets_begin(&offsets, call->admin->api);
    for (int32_t i = 0; i < count; i++)
        group_places_measure(&ret[i], &offsets);
    leader_offsets_end(&offsets);
    for (int32_t i = 0; i < count; i++)
        group_places_sum(&ret[i]);
    return true;
}
