#include "client/cli/mirror/topic_stages.h"

#include "client/core/call.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/describe_configs.h"

#include <stdlib.h>

#define STAGES_PER_REQUEST 500u

static void take_topic_stage(struct topic_stage *topic, const struct describe_configs_response_result *result)
{
    topic->code = topic->info->code != 0 ? topic->info->code : result->error_code;
    for (int32_t i = 0; topic->code == 0 && i < result->configs_count; i++) {
        struct str name = result->configs[i].name, value = result->configs[i].value;
        struct mirror_setting setting;

        if (str_equal_text(name, MIRROR_SETTING)) {
            mirror_setting_parse(value, &setting);
            topic->stage = setting.stage;
        } else if (str_equal_text(name, "cleanup.policy")) {
            topic->is_compacted = value.length > 0 && memmem(value.at, value.length, "compact", 7) != NULL;
        }
    }
}

static int compare_name_with_stage(const void *name, const void *topic)
{
    return str_compare(*(const struct str *)name, str_of(((const struct topic_stage *)topic)->info->name));
}

static bool read_some_stages(const struct cli *cli, struct topic_stage *topics, size_t count)
{
    struct str keys[] = {STR_LITERAL(MIRROR_SETTING), STR_LITERAL("cleanup.policy")};
    struct describe_configs_request_resource resources[STAGES_PER_REQUEST];
    struct describe_configs_request request = {.resources = resources, .resources_count = (int32_t)count};
    const struct client_call call = {.api_key = API_DESCRIBE_CONFIGS,
                                     .version_min = 1,
                                     .version_max = 4,
                                     .request_schema = &describe_configs_request_schema,
                                     .request = &request,
                                     .response_schema = &describe_configs_response_schema,
                                     .deadline_us = call_deadline_us(cli->client, CLI_TIMEOUT_MS)};
    const struct describe_configs_response *response;
    struct pst_error error;
    struct reply reply;

    for (size_t i = 0; i < count; i++)
        resources[i] =
            (struct describe_configs_request_resource){.resource_type = PST_RESOURCE_TOPIC,
                                                       .resource_name = str_of(topics[i].info->name),
                                                       .configuration_keys = keys,
                                                       .configuration_keys_count = 2};
    if (call_send(cli->client, &call, &reply, &error) != 0) {
        cli_report_error(cli, "settings", &error);
        return false;
    }
    response = reply.message;
    for (int32_t i = 0; i < response->results_count; i++) {
        struct topic_stage *topic = bsearch(&response->results[i].resource_name, topics, count,
                                            sizeof *topics, compare_name_with_stage);

        if (topic != NULL)
            take_topic_stage(topic, &response->results[i]);
    }
    reply_free(&reply);
    return true;
}

bool topic_stages_read(const struct cli *cli, struct topic_stages *ret)
{
    struct pst_error error;

    *ret = (struct topic_stages){0};
    if (pst_describe_topics(cli->client, (const char *const *)cli->argv + 1, (size_t)cli->argc - 1,
                            CLI_TIMEOUT_MS, &ret->topics, &error) != 0) {
        cli_report_error(cli, "topics", &error);
        return false;
    }
    ret->at = calloc(ret->topics->count + 1, sizeof *ret->at);
    if (ret->at == NULL) {
        cli_error(cli, "out of memory");
        return false;
    }
    for (size_t i = 0; i < ret->topics->count; i++) {
        if (ret->topics->topics[i].name != NULL)
            ret->at[ret->count++] =
                (struct topic_stage){.info = &ret->topics->topics[i], .code = KAFKA_UNKNOWN_SERVER_ERROR};
    }
    for (size_t first = 0; first < ret->count; first += STAGES_PER_REQUEST) {
        size_t left = ret->count - first;

        if (!read_some_stages(cli, &ret->at[first], left < STAGES_PER_REQUEST ? left : STAGES_PER_REQUEST))
            return false;
    }
    return true;
}

void topic_stages_free(struct topic_stages *stages)
{
    free(stages->at);
    pst_result_free(stages->topics);
}
