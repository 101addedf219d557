#include "broker/admin/stats/delivery_state.h"

#include "broker/metadata/extra_configs.h"
#include "broker/peers/peer_calls.h"
#include "broker/request/env.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/offset_times.h"

#include "msg/list_offsets.h"

#include <stdio.h>
#include <stdlib.h>

#define DELIVERY_VERSION   7 /* of ListOffsets */
#define DELIVERY_BYTES_MAX (256u << 20)

struct delivery_survey {
    const struct api_env *api;
    const struct metadata_topic *topic;
    struct relay_status sum;
    char stopped[250]; /* why records do not move, from the first leader that says so */
    char missing[250]; /* why some partition was not reported */
};

struct led_partition {
    int32_t leader;
    int32_t index;
};

struct delivery_exchange {
    struct list_offsets_request request;
    struct list_offsets_request_topic topic;
    struct list_offsets_response response;
};

static void add_reported_partition(struct delivery_survey *survey, const struct relay_status *status,
                                   struct str problem)
{
    relay_status_add(&survey->sum, status);
    if (survey->stopped[0] == '\0' && problem.length > 0)
        snprintf(survey->stopped, sizeof survey->stopped, "%.*s", STR_FORMAT(problem));
}

static void note_unreported_partition(struct delivery_survey *survey, int32_t leader, int32_t index)
{
    snprintf(survey->missing, sizeof survey->missing,
             "broker %d does not report partition %d; if that lasts, make a Penstock broker its leader",
             (int)leader, (int)index);
}

static void add_local_delivery(struct delivery_survey *survey, int32_t index)
{
    struct relay_status status;

    if (relay_delivery_status(survey->api->relay, &survey->topic->id, index, &status))
        add_reported_partition(survey, &status, str_of(status.problem));
    else
        snprintf(survey->missing, sizeof survey->missing, "partition %d is starting; try again", (int)index);
}

static void add_remote_delivery(struct delivery_survey *survey, int32_t leader,
                                const struct list_offsets_response_partition_response *found)
{
    const struct relay_status status = {.waiting = found->waiting,
                                        .next_due_ms =
                                            found->next_due_ms < 0 ? INT64_MAX : found->next_due_ms,
                                        .moved = found->delivered,
                                        .lateness_ms = found->lateness_ms};

    if (found->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        snprintf(survey->missing, sizeof survey->missing,
                 "broker %d refuses the brokers' own user; allow it Describe on this topic", (int)leader);
    else if (found->error_code != KAFKA_NONE)
        snprintf(survey->missing, sizeof survey->missing, "broker %d responds with %s for partition %d",
                 (int)leader, kafka_error_name(found->error_code), (int)found->partition_index);
    else if (found->delivered < 0)
        note_unreported_partition(survey, leader, found->partition_index);
    else
        add_reported_partition(survey, &status, found->delivery_problem);
}

static void add_leader_deliveries(struct delivery_survey *survey, const struct peer_call *call)
{
    const struct list_offsets_request *request = call->request;
    const struct list_offsets_response *response = call->response;

    if (call->status != PST_OK) {
        snprintf(survey->missing, sizeof survey->missing,
                 "broker %d does not respond; check it and the network", (int)call->broker_id);
    } else if (response->topics_count != 1 ||
               response->topics->partitions_count != request->topics->partitions_count) {
        note_unreported_partition(survey, call->broker_id, request->topics->partitions->partition_index);
    } else {
        for (int32_t i = 0; i < response->topics->partitions_count; i++)
            add_remote_delivery(survey, call->broker_id, &response->topics->partitions[i]);
    }
}

static int compare_partition_leaders(const void *a, const void *b)
{
    const struct led_partition *one = a, *other = b;

    return (one->leader > other->leader) - (one->leader < other->leader);
}

/* Prepares the request for `count` partitions with one leader. Returns false if out of memory. */
static bool prepare_delivery_call(const struct metadata_topic *topic, const struct led_partition *led,
                                  size_t count, struct arena *arena, struct peer_call *ret)
{
    struct list_offsets_request_partition *partitions = arena_array(arena, count, sizeof *partitions);
    struct delivery_exchange *exchange = arena_alloc_zero(arena, sizeof *exchange);

    if (partitions == NULL || exchange == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        message_init(&list_offsets_request_partition_schema, &partitions[i]);
        partitions[i].partition_index = led[i].index;
        partitions[i].current_leader_epoch = topic->partitions[led[i].index]->leader_epoch;
        partitions[i].timestamp = TIME_EARLIEST;
    }
    exchange->topic = (struct list_offsets_request_topic){
        .name = metadata_topic_name(topic), .partitions = partitions, .partitions_count = (int32_t)count};
    message_init(&list_offsets_request_schema, &exchange->request);
    exchange->request.replica_id = -1;
    exchange->request.topics = &exchange->topic;
    exchange->request.topics_count = 1;
    exchange->request.wants_delivery = true;
    *ret = (struct peer_call){.broker_id = led->leader,
                              .api_key = API_LIST_OFFSETS,
                              .version = DELIVERY_VERSION,
                              .request = &exchange->request,
                              .response = &exchange->response};
    return true;
}

/* Returns false if out of memory. */
static bool ask_delivery_leaders(struct delivery_survey *survey, struct led_partition *led, size_t count,
                                 struct arena *arena)
{
    struct peer_call *calls;
    size_t leaders = 0;

    qsort(led, count, sizeof *led, compare_partition_leaders);
    for (size_t i = 0; i < count; i++)
        leaders += i == 0 || led[i].leader != led[i - 1].leader;
    calls = arena_array(arena, leaders, sizeof *calls);
    if (calls == NULL)
        return false;
    for (size_t i = 0, from = 0, to = 0; i < leaders; i++, from = to) {
        while (to < count && led[to].leader == led[from].leader)
            to++;
        if (!prepare_delivery_call(survey->topic, &led[from], to - from, arena, &calls[i]))
            return false;
    }
    peer_calls_run(survey->api->peers, calls, leaders, PEER_CALL_MS, arena);
    for (size_t i = 0; i < leaders; i++)
        add_leader_deliveries(survey, &calls[i]);
    return true;
}

/* Returns false if out of memory. */
static bool survey_deliveries(struct delivery_survey *survey, struct arena *arena)
{
    struct led_partition *remote = arena_array(arena, (size_t)survey->topic->partition_count, sizeof *remote);
    size_t count = 0;

    if (remote == NULL)
        return false;
    for (int32_t i = 0; i < survey->topic->partition_count; i++) {
        int32_t leader = survey->topic->partitions[i]->leader;

        if (leader == METADATA_NO_LEADER)
            snprintf(survey->missing, sizeof survey->missing,
                     "partition %d has no leader; start a broker that has a replica", (int)i);
        else if (leader == survey->api->node_id)
            add_local_delivery(survey, i);
        else
            remote[count++] = (struct led_partition){leader, i};
    }
    return count == 0 || ask_delivery_leaders(survey, remote, count, arena);
}

static bool has_delivery_target(const struct api_env *api, struct str topic)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool has_target = extra_config_text(image, EXTRA_TOPIC_DELIVER_TO, topic).length > 0 ||
                      extra_config_is_unusable(image, EXTRA_TOPIC_DELIVER_TO, topic);

    metadata_release(image);
    return has_target;
}

bool delivery_state_read(const struct api_env *api, const struct metadata_topic *topic,
                         struct delivery_state *ret)
{
    struct delivery_survey survey = {
        .api = api, .topic = topic, .sum = {.next_due_ms = INT64_MAX, .lateness_ms = -1}};
    const char *joint = "";
    struct arena *arena;

    if (!has_delivery_target(api, metadata_topic_name(topic)))
        return false;
    arena = arena_new(DELIVERY_BYTES_MAX);
    if (arena == NULL || !survey_deliveries(&survey, arena))
        snprintf(survey.missing, sizeof survey.missing, "this broker is out of memory");
    arena_free(arena);
    ret->sum = survey.sum;
    if (survey.missing[0] != '\0') {
        ret->sum.waiting = ret->sum.lateness_ms = -1;
        ret->sum.next_due_ms = INT64_MAX;
        joint = survey.stopped[0] == '\0' ? "" : ". Also, ";
    }
    snprintf(ret->problem, sizeof ret->problem, "%s%s%s", survey.stopped, joint, survey.missing);
    ret->sum.problem = ret->problem[0] == '\0' ? NULL : ret->problem;
    return true;
}
