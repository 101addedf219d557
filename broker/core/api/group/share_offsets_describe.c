/* DescribeShareGroupOffsets. It lists each group's partitions, and then measures them all at once. */
#include "broker/core/api/group/group_feature.h"
#include "broker/core/api/group/share_change_run.h"
#include "broker/core/group/share/share.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/request/share_lag.h"
#include "protocol/error_codes.h"

#include "msg/describe_share_group_offsets.h"

#define SUMMARY_TIMEOUT_MS 10000

typedef struct describe_share_group_offsets_request_group wanted_group;
typedef struct describe_share_group_offsets_response_group described_group;
typedef struct describe_share_group_offsets_response_topic described_topic;
typedef struct describe_share_group_offsets_response_partition described_partition;

struct offsets_description {
    struct share_lag_query query; /* one struct share_lag for each group */
    struct call *call;
    described_group *groups;
};

/* ---- the partitions to describe ---- */

/* Adds a topic to the response. `topic` is NULL if it does not exist or `error` is set. Returns false if
 * memory runs out. */
static bool add_described_share_topic(struct arena *arena, described_group *group, struct share_lag *lag,
                                      const struct metadata_topic *topic, struct str name,
                                      const int32_t *partitions, int32_t count, enum kafka_error error)
{
    described_topic *to = &group->topics[group->topics_count++];

    to->topic_name = name;
    if (topic != NULL)
        to->topic_id = topic->id;
    to->partitions = arena_array(arena, (size_t)count, sizeof *to->partitions);
    to->partitions_count = count;
    for (int32_t i = 0; i < count && to->partitions != NULL; i++) {
        to->partitions[i] = (described_partition){
            .partition_index = partitions[i],
            .start_offset = -1,
            .lag = -1,
            .error_code = error,
            .error_message = error == KAFKA_NONE ? str_null() : str_of(kafka_error_text(error))};
        if (topic != NULL && partitions[i] >= 0 && partitions[i] < topic->partition_count)
            share_lag_add(lag, &topic->id, partitions[i]);
    }
    return to->partitions != NULL;
}

static bool list_wanted_share_topics(struct offsets_description *description, const wanted_group *want,
                                     described_group *group, struct share_lag *lag)
{
    struct call *call = description->call;
    size_t total = 0;
    bool fits;

    for (int32_t i = 0; i < want->topics_count; i++)
        total += (size_t)want->topics[i].partitions_count;
    group->topics = arena_array(call->arena, (size_t)want->topics_count, sizeof *group->topics);
    fits = group->topics != NULL && share_lag_init(lag, want->group_id, total, call->arena);
    for (int32_t i = 0; i < want->topics_count && fits; i++) {
        const struct metadata_topic *topic = NULL;
        struct str name = want->topics[i].topic_name;
        enum kafka_error error = call_topic(call, description->query.image, ACL_DESCRIBE, name, &topic);

        fits = add_described_share_topic(call->arena, group, lag, error == KAFKA_NONE ? topic : NULL, name,
                                         want->topics[i].partitions, want->topics[i].partitions_count,
                                         error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ? KAFKA_NONE : error);
    }
    return fits;
}

static bool list_all_share_topics(struct offsets_description *description, const struct partition_set *all,
                                  described_group *group, struct share_lag *lag)
{
    struct call *call = description->call;
    int32_t count = 0;
    const struct topic_partitions *topics = partition_set_by_topic(all, call->arena, &count);
    bool fits;

    group->topics = arena_array(call->arena, (size_t)count, sizeof *group->topics);
    fits = topics != NULL && group->topics != NULL &&
           share_lag_init(lag, group->group_id, all->count, call->arena);
    for (int32_t i = 0; i < count && fits; i++) {
        const struct metadata_topic *topic =
            metadata_topic_find_by_id(description->query.image, &topics[i].topic_id);

        if (topic != NULL && call_may(call, ACL_DESCRIBE, ACL_TOPIC, metadata_topic_name(topic)))
            fits = add_described_share_topic(call->arena, group, lag, topic, metadata_topic_name(topic),
                                             topics[i].partitions, topics[i].count, KAFKA_NONE);
    }
    return fits;
}

static const wanted_group *wanted_share_group(const struct call *call, int32_t index)
{
    return &((const struct describe_share_group_offsets_request *)call->request)->groups[index];
}

static void refuse_share_offsets(struct offsets_description *description, int32_t index,
                                 enum kafka_error error)
{
    description->groups[index] = (described_group){
        .group_id = wanted_share_group(description->call, index)->group_id, .error_code = error};
    description->query.groups[index].state.item_count = 0;
}

static void share_partitions_prepare(struct call_series *series)
{
    struct offsets_description *description = series->response;
    const wanted_group *want = wanted_share_group(series->call, series->index);

    description->groups[series->index].group_id = want->group_id;
    series->request.run = share_group_list_partitions;
    series->request.body = &want->group_id;
    series->id = want->group_id;
}

static void on_share_partitions(struct call_series *series, const void *all)
{
    struct offsets_description *description = series->response;
    const wanted_group *want = wanted_share_group(series->call, series->index);
    described_group *group = &description->groups[series->index];
    struct share_lag *lag = &description->query.groups[series->index];

    if (want->topics_count < 0 ? !list_all_share_topics(description, all, group, lag)
                               : !list_wanted_share_topics(description, want, group, lag))
        refuse_share_offsets(description, series->index, KAFKA_UNKNOWN_SERVER_ERROR);
}

static void share_partitions_refused(struct call_series *series, enum kafka_error error)
{
    refuse_share_offsets(series->response, series->index, error);
}

static void share_partitions_end(struct call_series *series)
{
    share_lag_measure(&((struct offsets_description *)series->response)->query);
}

/* ---- the response ---- */

/* The items are a subsequence of the group's partitions. Unlike Kafka, this reports a share coordinator's
 * error instead of an offset of -1, which would mean that the group has not read the partition. */
static void fill_share_offsets(const described_group *group, const struct share_lag *lag)
{
    uint32_t next = 0;

    for (int32_t i = 0; i < group->topics_count; i++) {
        for (int32_t k = 0; k < group->topics[i].partitions_count && next < lag->state.item_count; k++) {
            described_partition *partition = &group->topics[i].partitions[k];
            const struct share_state_item *item = &lag->state.items[next];

            if (item->partition != partition->partition_index ||
                !uuid_equal(&item->topic_id, &group->topics[i].topic_id))
                continue;
            if (item->error == KAFKA_NONE) {
                partition->start_offset = item->start_offset;
                partition->leader_epoch = item->leader_epoch;
                partition->lag = share_lag_of(lag, next);
            } else if (item->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
                partition->error_code = item->error;
                partition->error_message = str_of(kafka_error_text(item->error));
            }
            next++;
        }
    }
}

static void respond_share_offsets(struct share_lag_query *query)
{
    const struct offsets_description *description = CONTAINER_OF(query, struct offsets_description, query);

    CALL_RESPONSE(describe_share_group_offsets_response, response);
    response.groups = description->groups;
    response.groups_count = (int32_t)query->count;
    for (uint32_t i = 0; i < query->count; i++)
        fill_share_offsets(&description->groups[i], &query->groups[i]);
    call_respond(description->call, &response);
}

void api_handle_describe_share_group_offsets(struct call *call)
{
    static const struct call_series_kind kind = {.prepare = share_partitions_prepare,
                                                 .on_response = on_share_partitions,
                                                 .refused = share_partitions_refused,
                                                 .end = share_partitions_end};
    int32_t count = ((const struct describe_share_group_offsets_request *)call->request)->groups_count;
    struct offsets_description *description = arena_alloc_zero(call->arena, sizeof *description);
    struct share_lag *lags = arena_array(call->arena, (size_t)count, sizeof *lags);
    described_group *groups = arena_array(call->arena, (size_t)count, sizeof *groups);
    const struct metadata_image *image = call_image(call);
    enum kafka_error error = call_check_feature(call, SHARE_FEATURE);

    if (description == NULL || lags == NULL || groups == NULL || image == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    *description = (struct offsets_description){.query = {.env = call->env,
                                                          .image = image,
                                                          .groups = lags,
                                                          .count = (uint32_t)count,
                                                          .timeout_ms = SUMMARY_TIMEOUT_MS,
                                                          .done = respond_share_offsets},
                                                .call = call,
                                                .groups = groups};
    if (error == KAFKA_NONE) {
        group_series_begin(call, &kind, count, description);
        return;
    }
    for (int32_t i = 0; i < count; i++)
        refuse_share_offsets(description, i, error);
    respond_share_offsets(&description->query);
}
