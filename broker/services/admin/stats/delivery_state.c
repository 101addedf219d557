#include "broker/services/admin/stats/delivery_state.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/request/leader_offsets.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/list_offsets.h"

#include <stdio.h>

struct delivery_survey {
    struct leaders leaders;
    const struct api_env *api;
    const struct metadata_topic *topic;
    struct relay_status sum;
    char stopped[250]; /* why records do not move, from the first leader that says so */
    char missing[250]; /* why some partition was not reported */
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

    if (relay_delivery_status(relay_of(survey->api), &survey->topic->id, index, &status))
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

static void add_leader_deliveries(struct leaders *leaders, const struct leader_request *request,
                                  const struct peer_call *call)
{
    struct delivery_survey *survey = CONTAINER_OF(leaders, struct delivery_survey, leaders);
    const struct list_offsets_response *response = call->response;

    if (call->status == PST_AGAIN) {
        snprintf(survey->missing, sizeof survey->missing,
                 "this broker's ACLs may be outdated, so it does not ask broker %d; check the controllers",
                 (int)call->broker_id);
    } else if (call->status != PST_OK) {
        snprintf(survey->missing, sizeof survey->missing,
                 "broker %d does not respond; check it and the network", (int)call->broker_id);
    } else if (response->topics_count != 1 || response->topics->partitions_count != request->topics->count) {
        note_unreported_partition(survey, call->broker_id, request->items->partition);
    } else {
        for (int32_t i = 0; i < response->topics->partitions_count; i++)
            add_remote_delivery(survey, call->broker_id, &response->topics->partitions[i]);
    }
}

static bool build_delivery_request(struct leaders *leaders, const struct leader_request *request, void *body)
{
    const struct metadata_topic *topic = CONTAINER_OF(leaders, struct delivery_survey, leaders)->topic;
    struct list_offsets_request *list = body;

    if (!leader_offsets_fill(leaders->arena, request, list))
        return false;
    list->wants_delivery = true;
    for (size_t i = 0; i < request->count; i++)
        list->topics->partitions[i].current_leader_epoch =
            topic->partitions[request->items[i].partition]->leader_epoch;
    return true;
}

static void survey_deliveries(struct delivery_survey *survey, const struct principal *user)
{
    static const struct leader_work work = {.api_key = API_LIST_OFFSETS,
                                            .version = LEADER_OFFSETS_VERSION,
                                            .build = build_delivery_request,
                                            .take = add_leader_deliveries};
    struct str name = metadata_topic_name(survey->topic);

    leaders_begin(&survey->leaders, &work, survey->api, user);
    for (int32_t i = 0; i < survey->topic->partition_count; i++) {
        int32_t leader = survey->topic->partitions[i]->leader;

        if (leader == METADATA_NO_LEADER)
            snprintf(survey->missing, sizeof survey->missing,
                     "partition %d has no leader; start a broker that has a replica", (int)i);
        else if (leader == survey->api->node_id)
            add_local_delivery(survey, i);
        else
            leaders_add(&survey->leaders,
                        &(struct leader_item){
                            .leader = leader, .partition = i, .topic = name, .variant = TIME_EARLIEST});
    }
    if (!leaders_run(&survey->leaders))
        snprintf(survey->missing, sizeof survey->missing, "this broker is out of memory");
}

static bool has_delivery_target(const struct api_env *api, struct str topic)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool has_target = extra_config_text(image, EXTRA_TOPIC_DELIVER_TO, topic).length > 0 ||
                      extra_config_is_unusable(image, EXTRA_TOPIC_DELIVER_TO, topic);

    metadata_release(image);
    return has_target;
}

bool delivery_state_read(const struct api_env *api, const struct principal *user,
                         const struct metadata_topic *topic, struct delivery_state *ret)
{
    struct delivery_survey survey = {
        .api = api, .topic = topic, .sum = {.next_due_ms = INT64_MAX, .lateness_ms = -1}};
    const char *joint = "";

    if (!has_delivery_target(api, metadata_topic_name(topic)))
        return false;
    survey_deliveries(&survey, user);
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
