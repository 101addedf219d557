#include "client/cli/mirror/topic_stages.h"

#include "client/admin/admin_configs.h"
#include "client/cli/core/topic_settings.h"

#define STAGES_PER_REQUEST 500u
#define POLICY_KEY         "cleanup.policy"

static void take_topic_stage(struct topic_stage *topic, const struct pst_resource_configs *settings,
                             struct arena *arena)
{
    const struct pst_config_value *mirror = topic_settings_find(settings, MIRROR_SETTING);
    const struct pst_config_value *policy = topic_settings_find(settings, POLICY_KEY);
    const struct pst_config_value *limit = topic_settings_find(settings, SIZE_LIMIT_SETTING);
    const char *value =
        mirror == NULL || mirror->value == NULL ? "" : arena_str_dup(arena, str_of(mirror->value));

    if (topic->code == 0)
        topic->code = value == NULL ? PST_ERR_NO_MEMORY : settings->code;
    if (topic->code != 0)
        return;
    mirror_setting_parse(str_of(value), &topic->setting);
    topic->has_zero_size_limit = limit != NULL && str_equal_text(str_of(limit->value), "0");
    topic->is_compacted = policy != NULL && policy->value != NULL &&
                          str_list_has(str_of(policy->value), STR_LITERAL("compact"));
}

pst_err_t topic_stages_ask(const struct cli *cli, int32_t broker, int64_t timeout_ms, struct arena *arena,
                           struct topic_stage *topics, size_t count, struct pst_error *error)
{
    struct str keys[] = {STR_LITERAL(MIRROR_SETTING), STR_LITERAL(POLICY_KEY),
                         STR_LITERAL(SIZE_LIMIT_SETTING)};
    struct pst_resource resources[STAGES_PER_REQUEST];
    struct config_query query = {
        .resources = resources, .broker = broker, .keys = keys, .key_count = sizeof keys / sizeof *keys};

    for (size_t first = 0; first < count; first += query.count) {
        const struct pst_configs *configs;
        pst_err_t code;

        query.count = count - first < STAGES_PER_REQUEST ? count - first : STAGES_PER_REQUEST;
        for (size_t i = 0; i < query.count; i++)
            resources[i] = (struct pst_resource){PST_RESOURCE_TOPIC, topics[first + i].name};
        code = admin_query_configs(cli->client, &query, timeout_ms, &configs, error);
        if (code != 0)
            return code;
        for (size_t i = 0; i < query.count; i++)
            take_topic_stage(&topics[first + i], &configs->resources[i], arena);
        pst_result_free(configs);
    }
    return 0;
}

bool topic_stages_read(const struct cli *cli, int32_t broker, struct topic_stages *ret)
{
    struct pst_error error;

    *ret = (struct topic_stages){0};
    if (pst_describe_topics(cli->client, (const char *const *)cli->argv + 1, (size_t)cli->argc - 1,
                            CLI_TIMEOUT_MS, &ret->topics, &error) != 0) {
        cli_report_error(cli, "topics", &error);
        return false;
    }
    ret->arena = arena_new(SIZE_MAX / 2);
    ret->at = ret->arena == NULL ? NULL : arena_array(ret->arena, ret->topics->count + 1, sizeof *ret->at);
    if (ret->at == NULL) {
        cli_error(cli, "out of memory");
        return false;
    }
    for (size_t i = 0; i < ret->topics->count; i++) {
        const struct pst_topic_info *info = &ret->topics->topics[i];

        if (info->name != NULL)
            ret->at[ret->count++] =
                (struct topic_stage){.name = info->name, .info = info, .code = info->code};
    }
    if (topic_stages_ask(cli, broker, CLI_TIMEOUT_MS, ret->arena, ret->at, ret->count, &error) == 0)
        return true;
    cli_report_error(cli, "settings", &error);
    return false;
}

void topic_stages_free(struct topic_stages *stages)
{
    arena_free(stages->arena);
    pst_result_free(stages->topics);
}
