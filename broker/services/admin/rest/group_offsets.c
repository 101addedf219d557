#include "broker/services/admin/rest/group_offsets.h"

#include "broker/core/group/assigned.h"
#include "broker/core/group/group_snapshot.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/rest/group_view.h"
#include "broker/services/admin/rest/share_offsets.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/offset_fetch.h"

#define GROUPS_AT_A_TIME 200       /* per request, because other requests wait for the coordinator */
#define ASKED            INT32_MIN /* in place of a coordinator's id */

static bool take_group_offsets(struct http_call *call, const struct offset_fetch_response_group *group,
                               struct group_lag *ret)
{
    size_t count = 0;

    *ret = (struct group_lag){.error = group->error_code, .total = LAG_TOTAL_INIT};
    for (int32_t i = 0; i < group->topics_count; i++)
        count += (size_t)group->topics[i].partitions_count;
    ret->at = arena_array(call->arena, count, sizeof *ret->at);
    for (int32_t i = 0; i < group->topics_count && ret->at != NULL; i++) {
        const struct offset_fetch_response_topics *topic = &group->topics[i];

        for (int32_t j = 0; j < topic->partitions_count; j++)
            ret->at[ret->count++] =
                (struct partition_lag){.topic = topic->name,
                                       .partition = topic->partitions[j].partition_index,
                                       .offsets.committed = topic->partitions[j].committed_offset};
    }
    return ret->at != NULL;
}

/* Reads the offsets of the groups from `first` on that have its coordinator, and marks them as ASKED. */
static bool fetch_coordinator_offsets(struct http_call *call, const struct group_name *groups,
                                      int32_t *coordinators, int32_t first, int32_t count,
                                      struct group_lag *ret)
{
    struct offset_fetch_request request;
    struct offset_fetch_response response;
    int32_t coordinator = coordinators[first];
    bool fits = true;

    message_init(&offset_fetch_request_schema, &request);
    request.groups = arena_array(call->arena, (size_t)(count - first), sizeof *request.groups);
    if (request.groups == NULL) {
        api_no_memory(call);
        return false;
    }
    for (int32_t i = first; i < count; i++) {
        struct offset_fetch_request_group *wanted = &request.groups[request.groups_count];

        if (coordinators[i] != coordinator)
            continue;
        coordinators[i] = ASKED;
        message_init(&offset_fetch_request_group_schema, wanted);
        wanted->group_id = groups[i].id;
        wanted->topics_count = -1; /* all topics */
        request.groups_count++;
    }
    if (!local_client_send_or_fail(call, API_OFFSET_FETCH, 9, &request, &response))
        return false;
    for (int32_t i = 0; i < response.groups_count; i++) { /* Kafka's brokers may reorder the groups */
        for (int32_t k = first; k < count && fits; k++) {
            if (str_equal(groups[k].id, response.groups[i].group_id))
                fits = take_group_offsets(call, &response.groups[i], &ret[k]);
        }
    }
    if (!fits)
        api_no_memory(call);
    return fits;
}

/* Takes up to GROUPS_AT_A_TIME groups. */
static bool list_group_offsets(struct http_call *call, const struct group_name *groups, int32_t count,
                               struct group_lag *ret)
{
    int32_t coordinators[GROUPS_AT_A_TIME];

    for (int32_t i = 0; i < count; i++) {
        /* this broker refuses the groups that the user may not see */
        coordinators[i] = api_may(call, ACL_DESCRIBE, ACL_GROUP, groups[i].id)
                              ? other_coordinator_of(call->admin->api, groups[i].id)
                              : -1;
        ret[i] = (struct group_lag){.error = KAFKA_UNKNOWN_SERVER_ERROR, .total = LAG_TOTAL_INIT};
    }
    for (int32_t i = 0; i < count; i++) {
        if (coordinators[i] != ASKED && !fetch_coordinator_offsets(call, groups, coordinators, i, count, ret))
            return false;
        if (ret[i].error == KAFKA_NONE && ret[i].count == 0 &&
            !share_offsets_read(call, groups[i].id, &ret[i]))
            return false;
    }
    return true;
}

bool group_lag_list(struct http_call *call, struct str group, struct group_lag *ret)
{
    return list_group_offsets(call, &(struct group_name){.id = group}, 1, ret);
}

/* Collects the assignments of up to GROUPS_AT_A_TIME groups, which only the coordinator knows. */
struct member_snapshot {
    const struct metadata_image *image;
    struct arena *arena;
    struct group_lag *lags;
    struct partition_set assigned[GROUPS_AT_A_TIME];
    bool failed;
};

static void snapshot_group_members(void *arg, int32_t index, const struct group *group)
{
    struct member_snapshot *snapshot = arg;
    const struct group_lag *lags = &snapshot->lags[index];

    if (lags->error == KAFKA_NONE &&
        !group_assigned_partitions(group, snapshot->image, snapshot->arena, &snapshot->assigned[index]))
        snapshot->failed = true;
    for (int32_t i = 0; i < lags->count; i++) {
        struct partition_lag *entry = &lags->at[i];

        entry->is_left = i > 0 && str_equal(entry->topic, entry[-1].topic)
                             ? entry[-1].is_left
                             : group_has_unsubscribed(group, entry->topic);
    }
}

/* Removes the topics that the user may not describe, as OffsetFetch has done. */
static void drop_hidden_topics(const struct http_call *call, const struct metadata_image *image,
                               struct partition_set *set)
{
    const struct metadata_topic *topic = NULL;
    bool is_visible = false;
    size_t kept = 0;

    for (size_t i = 0; i < set->count; i++) {
        if (topic == NULL || !uuid_equal(&topic->id, &set->items[i].topic_id)) {
            topic = metadata_topic_find_by_id(image, &set->items[i].topic_id);
            is_visible = api_may(call, ACL_DESCRIBE, ACL_TOPIC, metadata_topic_name(topic));
        }
        if (is_visible)
            set->items[kept++] = set->items[i];
    }
    set->count = kept;
}

static bool reads_topic(const struct partition_set *assigned, const struct metadata_topic *topic)
{
    for (size_t i = 0; topic != NULL && i < assigned->count; i++) {
        if (uuid_equal(&assigned->items[i].topic_id, &topic->id))
            return true;
    }
    return false;
}

/* Does for a group of another coordinator what snapshot_group_members does. The members of a stable group
 * are assigned every topic that they subscribe to. Returns false after ending the call. */
static bool describe_remote_members(struct http_call *call, const struct metadata_image *image,
                                    struct group_name group, const struct group_lag *lags,
                                    struct partition_set *assigned)
{
    struct group_view view;
    size_t kept = 0;

    if (!group_view_read(call, group.id, group.protocol, &view) || !group_view_find_readers(call, &view))
        return false;
    assigned->items = arena_array(call->arena, view.owner_count, sizeof *assigned->items);
    if (assigned->items == NULL) {
        api_no_memory(call);
        return false;
    }
    for (size_t i = 0; i < view.owner_count; i++) {
        const struct member_part *part = &view.owners[i].part;

        if (metadata_has_partition(image, part->topic, part->partition) &&
            group_view_reader(&view, part->topic, part->partition) == view.owners[i].member)
            assigned->items[kept++] = (struct owned_partition){
                .topic_id = metadata_topic_find(image, part->topic)->id, .partition = part->partition};
    }
    assigned->count = kept;
    for (int32_t i = 0; i < lags->count && kept > 0 && str_equal_text(view.state, "Stable"); i++) {
        struct partition_lag *entry = &lags->at[i];

        entry->is_left = i > 0 && str_equal(entry->topic, entry[-1].topic)
                             ? entry[-1].is_left
                             : !reads_topic(assigned, metadata_topic_find(image, entry->topic));
    }
    return true;
}

static bool add_member_partitions(struct http_call *call, const struct metadata_image *image,
                                  const struct group_name *groups, int32_t count, struct group_lag *lags)
{
    struct member_snapshot snapshot = {.image = image, .arena = call->arena, .lags = lags};
    struct str ids[GROUPS_AT_A_TIME] = {0};

    for (int32_t i = 0; i < count; i++)
        ids[i] = groups[i].id;
    group_snapshot_named(call->admin->api->groups, ids, count, snapshot_group_members, &snapshot);
    for (int32_t i = 0; i < count && !snapshot.failed; i++) {
        if (lags[i].error == KAFKA_NONE && !lags[i].is_share &&
            other_coordinator_of(call->admin->api, ids[i]) >= 0 &&
            !describe_remote_members(call, image, groups[i], &lags[i], &snapshot.assigned[i]))
            return false;
        drop_hidden_topics(call, image, &snapshot.assigned[i]);
        snapshot.failed = !group_lag_add_assigned(&lags[i], &snapshot.assigned[i], image, call->arena);
    }
    if (snapshot.failed)
        api_no_memory(call);
    return !snapshot.failed;
}

bool group_lag_read(struct http_call *call, const struct group_name *groups, int32_t count,
                    struct group_lag *ret)
{
    const struct metadata_image *image = api_image(call);
    struct leader_offsets offsets;
    int64_t deadline_us;

    if (image == NULL)
        return false;
    for (int32_t from = 0; from < count; from += GROUPS_AT_A_TIME) {
        int32_t some = count - from < GROUPS_AT_A_TIME ? count - from : GROUPS_AT_A_TIME;

        if (!list_group_offsets(call, groups + from, some, ret + from) ||
            !add_member_partitions(call, image, groups + from, some, ret + from))
            return false;
    }
    leader_offsets_begin(&offsets, call->admin->api, call->principal);
    for (int32_t i = 0; i < count; i++)
        group_lag_measure(&ret[i], &offsets);
    leader_offsets_end(&offsets);
    deadline_us = clock_monotonic_us(call->admin->api->clock) + AGES_US_MAX;
    for (int32_t i = 0; i < count; i++)
        group_lag_sum(call->admin->api, &ret[i], deadline_us);
    return true;
}
