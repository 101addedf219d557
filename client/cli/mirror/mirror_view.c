#include "client/cli/mirror/mirror_view.h"

#include "client/cli/mirror/topic_stages.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/api.h"
#include "protocol/message_array.h"
#include "protocol/ops/part_list.h"

#include "msg/incremental_alter_configs.h"
#include "msg/metadata.h"

#include <stdlib.h>

#define VIEW_ARENA_BYTES         (1u << 30)
#define VIEW_WAIT_MS             5000 /* for one request */
#define VIEW_METADATA_VERSION    9
#define VIEW_RESOURCE_TYPE_TOPIC 2

const char *mirror_view_send(const struct cli *cli, const struct outgoing_request *outgoing)
{
    struct cli_sender sender = cli_sender_of(cli, VIEW_WAIT_MS);
    enum kafka_error error = sender.base.send(&sender.base, outgoing);
    const char *problem;

    if (error == KAFKA_NONE)
        return NULL;
    problem = arena_str_dup(outgoing->arena, str_of(sender.base.problem));
    return problem != NULL ? problem : kafka_error_text(error);
}

static enum view_outcome retry_view(struct mirror_view *view, const char *problem)
{
    snprintf(view->problem, sizeof view->problem, "%s", problem);
    return VIEW_RETRY;
}

static enum view_outcome view_lacks_memory(const struct cli *cli)
{
    cli_error(cli, "out of memory");
    return VIEW_FAILED;
}

struct viewed_topic *mirror_view_find(const struct mirror_view *view, struct str name)
{
    return view->topic_count == 0
               ? NULL
               : bsearch(&name, view->topics, view->topic_count, sizeof *view->topics, str_compare_elements);
}

const struct viewed_broker *mirror_view_planner(const struct mirror_view *view)
{
    const struct viewed_broker *found = NULL;

    for (size_t i = 0; i < view->broker_count; i++) {
        if (view->brokers[i].problem == NULL &&
            (found == NULL || view->brokers[i].response.mirror_topics_age_ms >= 0))
            found = &view->brokers[i];
    }
    return found;
}

bool mirror_names_topic(const struct cli *cli, struct str topic)
{
    for (int i = 1; i < cli->argc; i++)
        if (str_equal_text(topic, cli->argv[i]))
            return true;
    return cli->argc <= 1;
}

static bool add_viewed_topic(struct mirror_view *view, const struct metadata_response_topic *from)
{
    struct viewed_topic *topic = &view->topics[view->topic_count++];

    topic->name = from->name;
    if (!message_array(view->arena, &topic->partitions, &topic->partition_count,
                       (size_t)from->partitions_count, sizeof *topic->partitions))
        return false;
    for (int32_t i = 0; i < from->partitions_count; i++) {
        int32_t index = from->partitions[i].partition_index;

        if (index >= 0 && index < topic->partition_count)
            topic->partitions[index].leader = from->partitions[i].leader_id;
    }
    return true;
}

static enum view_outcome view_topics_and_brokers(const struct cli *cli, bool needs_named,
                                                 struct mirror_view *view)
{
    struct metadata_request request = {.topics_count = -1};
    struct metadata_response response = {0};
    const char *problem = mirror_view_send(cli, &(struct outgoing_request){.broker = TO_ANY_BROKER,
                                                                           .api_key = API_METADATA,
                                                                           .version = VIEW_METADATA_VERSION,
                                                                           .request = &request,
                                                                           .response = &response,
                                                                           .arena = view->arena});

    if (problem != NULL)
        return retry_view(view, problem);
    view->topics = arena_array(view->arena, (size_t)response.topics_count, sizeof *view->topics);
    view->brokers = arena_array(view->arena, (size_t)response.brokers_count, sizeof *view->brokers);
    if (view->topics == NULL || view->brokers == NULL)
        return view_lacks_memory(cli);
    for (int32_t i = 0; i < response.brokers_count; i++)
        view->brokers[view->broker_count++].id = response.brokers[i].node_id;
    for (int32_t i = 0; i < response.topics_count; i++)
        if (!response.topics[i].is_internal && mirror_names_topic(cli, response.topics[i].name) &&
            !add_viewed_topic(view, &response.topics[i]))
            return view_lacks_memory(cli);
    qsort(view->topics, view->topic_count, sizeof *view->topics, str_compare_elements);
    for (int i = 1; needs_named && i < cli->argc; i++) {
        if (mirror_view_find(view, str_of(cli->argv[i])) == NULL) {
            cli_error(cli, "%s: there is no such topic, or you may not describe it", cli->argv[i]);
            return VIEW_FAILED;
        }
    }
    return VIEW_DONE;
}

static enum view_outcome judge_topic_error(const struct cli *cli, struct mirror_view *view, struct str topic,
                                           enum kafka_error error, struct str text, const char *needed)
{
    if (error == KAFKA_TOPIC_AUTHORIZATION_FAILED || error == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        text = str_of(needed);
    else if (text.length == 0)
        text = str_of(kafka_error_text(error));
    snprintf(view->problem, sizeof view->problem, "%.*s: %.*s", STR_FORMAT(topic), STR_FORMAT(text));
    if (kafka_error_is_retriable(error))
        return VIEW_RETRY;
    cli_error(cli, "%s", view->problem);
    return VIEW_FAILED;
}

static enum view_outcome view_mirror_settings(const struct cli *cli, struct mirror_view *view)
{
    struct topic_stage *stages = arena_array(view->arena, view->topic_count, sizeof *stages);
    struct pst_error error;

    if (stages == NULL)
        return view_lacks_memory(cli);
    for (size_t i = 0; i < view->topic_count; i++) {
        stages[i] = (struct topic_stage){.name = arena_str_dup(view->arena, view->topics[i].name)};
        if (stages[i].name == NULL)
            return view_lacks_memory(cli);
    }
    if (topic_stages_ask(cli, -1, VIEW_WAIT_MS, view->arena, stages, view->topic_count, &error) != 0)
        return retry_view(view, error.text);
    for (size_t i = 0; i < view->topic_count; i++) {
        if (stages[i].code < 0) /* the client's own error */
            return retry_view(view, pst_err_text(stages[i].code));
        if (stages[i].code != 0)
            return judge_topic_error(cli, view, view->topics[i].name, stages[i].code, str_null(),
                                     "you need DESCRIBE_CONFIGS on the topic");
        view->topics[i].setting = stages[i].setting;
        view->topics[i].has_zero_size_limit = stages[i].has_zero_size_limit;
    }
    return VIEW_DONE;
}

static enum view_outcome view_broker(const struct cli *cli, struct describe_log_dirs_request *request,
                                     struct mirror_view *view, struct viewed_broker *broker)
{
    struct describe_log_dirs_response *response = &broker->response;

    broker->asked_us = cli_now_us();
    broker->problem = mirror_view_send(cli, &(struct outgoing_request){.broker = broker->id,
                                                                       .api_key = API_DESCRIBE_LOG_DIRS,
                                                                       .version = MIRROR_DESCRIBE_VERSION,
                                                                       .request = request,
                                                                       .response = response,
                                                                       .arena = view->arena});
    if (broker->problem == NULL && response->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        cli_error(cli, "you need DESCRIBE on the cluster");
        return VIEW_FAILED;
    }
    if (broker->problem == NULL && response->error_code != KAFKA_NONE)
        broker->problem = kafka_error_text(response->error_code);
    else if (broker->problem == NULL && !response->reports_mirror)
        broker->problem = "it runs Apache Kafka, or a release of Penstock that cannot mirror";
    if (broker->problem != NULL)
        *response = (struct describe_log_dirs_response){0};
    for (int32_t i = 0; i < response->mirror_partitions_count; i++) {
        const struct describe_log_dirs_response_mirror_partition *row = &response->mirror_partitions[i];
        struct viewed_topic *topic = mirror_view_find(view, row->topic);

        if (topic == NULL && cli->argc <= 1) {
            snprintf(view->problem, sizeof view->problem,
                     "the copy %.*s is not listed: it is new, or you need DESCRIBE on it",
                     STR_FORMAT(row->topic));
            return VIEW_RETRY;
        }
        if (topic != NULL && row->partition_index >= 0 && row->partition_index < topic->partition_count &&
            topic->partitions[row->partition_index].leader == broker->id)
            topic->partitions[row->partition_index] =
                (struct viewed_partition){broker->id, row, broker->asked_us};
    }
    return VIEW_DONE;
}

enum view_outcome mirror_view_take(const struct cli *cli, struct describe_log_dirs_request *request,
                                   struct mirror_view *view)
{
    enum view_outcome outcome;

    mirror_view_free(view);
    view->arena = arena_new(VIEW_ARENA_BYTES);
    if (view->arena == NULL)
        return view_lacks_memory(cli);
    outcome = view_topics_and_brokers(cli, !request->wants_attachable, view);
    if (outcome == VIEW_DONE && view->topic_count > 0)
        outcome = view_mirror_settings(cli, view);
    for (size_t i = 0; i < view->broker_count && outcome == VIEW_DONE; i++)
        outcome = view_broker(cli, request, view, &view->brokers[i]);
    return outcome;
}

void mirror_view_free(struct mirror_view *view)
{
    arena_free(view->arena);
    *view = (struct mirror_view){0};
}

/* Returns false if memory runs out. */
static bool add_stage_change(struct arena *arena, const struct viewed_topic *topic, enum mirror_stage stage,
                             struct incremental_alter_configs_request_alter_configs_resource *ret)
{
    struct mirror_setting setting = topic->setting;
    char *room = arena_alloc(arena, MIRROR_SETTING_BYTES_MAX);
    bool removes_limit = stage == MIRROR_STAGE_PROMOTED && topic->has_zero_size_limit;

    setting.stage = stage;
    ret->resource_type = VIEW_RESOURCE_TYPE_TOPIC;
    ret->resource_name = topic->name;
    if (room == NULL || !MESSAGE_ARRAY(arena, ret->configs,
                                       stage == MIRROR_STAGE_COPYING ? 3
                                       : removes_limit               ? 2
                                                                     : 1))
        return false;
    ret->configs[0].name = STR_LITERAL(MIRROR_SETTING);
    ret->configs[0].value = mirror_setting_format(&setting, room);
    if (removes_limit)
        ret->configs[1].name = STR_LITERAL(SIZE_LIMIT_SETTING);
    if (stage == MIRROR_STAGE_COPYING) {
        ret->configs[1].name = STR_LITERAL(FILTERED_TOPIC_SETTING);
        ret->configs[2].name = STR_LITERAL(FILTER_SETTING);
    }
    for (int32_t i = 1; i < ret->configs_count; i++)
        ret->configs[i].config_operation = VIEW_OPERATION_DELETE;
    return true;
}

enum view_outcome mirror_view_set_stage(const struct cli *cli, struct mirror_view *view,
                                        enum mirror_stage stage, bool only_checks)
{
    struct incremental_alter_configs_request request = {
        .resources = arena_array(view->arena, view->topic_count, sizeof *request.resources),
        .validate_only = only_checks};
    struct incremental_alter_configs_response response = {0};
    enum view_outcome outcome = VIEW_DONE;
    const char *problem;

    if (request.resources == NULL)
        return view_lacks_memory(cli);
    for (size_t i = 0; i < view->topic_count; i++)
        if (view->topics[i].is_chosen && !add_stage_change(view->arena, &view->topics[i], stage,
                                                           &request.resources[request.resources_count++]))
            return view_lacks_memory(cli);
    if (request.resources_count == 0)
        return VIEW_DONE;
    problem = mirror_view_send(cli, &(struct outgoing_request){.broker = TO_ANY_BROKER,
                                                               .api_key = API_INCREMENTAL_ALTER_CONFIGS,
                                                               .version = VIEW_ALTER_VERSION,
                                                               .request = &request,
                                                               .response = &response,
                                                               .arena = view->arena});
    if (problem != NULL)
        return retry_view(view, problem);
    for (int32_t i = 0; i < response.responses_count; i++) {
        enum view_outcome of_topic;

        if (response.responses[i].error_code == KAFKA_NONE)
            continue;
        of_topic = judge_topic_error(cli, view, response.responses[i].resource_name,
                                     response.responses[i].error_code, response.responses[i].error_message,
                                     "you need ALTER on the cluster, and ALTER_CONFIGS on the topic");
        outcome = outcome == VIEW_FAILED ? outcome : of_topic;
    }
    return outcome;
}
