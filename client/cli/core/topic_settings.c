#include "client/cli/core/topic_settings.h"

#include "common/array_length.h"
#include "common/str.h"

#define TOPICS_PER_REQUEST 500u

bool topic_settings_each(const struct cli *cli, const struct pst_topics *topics, topic_settings_fn fn,
                         void *arg)
{
    for (size_t first = 0; first < topics->count; first += TOPICS_PER_REQUEST) {
        struct pst_resource resources[TOPICS_PER_REQUEST];
        const struct pst_configs *configs;
        struct pst_error error;
        size_t count = 0;

        for (; count < TOPICS_PER_REQUEST && first + count < topics->count; count++)
            resources[count] = (struct pst_resource){PST_RESOURCE_TOPIC, topics->topics[first + count].name};
        if (pst_describe_configs(cli->client, resources, count, false, false, CLI_TIMEOUT_MS, &configs,
                                 &error) != 0) {
            cli_report_error(cli, "settings", &error);
            return false;
        }
        for (size_t i = 0; i < count; i++)
            fn(arg, first + i, &configs->resources[i]);
        pst_result_free(configs);
    }
    return true;
}

const struct pst_config_value *topic_settings_find(const struct pst_resource_configs *settings,
                                                   const char *name)
{
    for (size_t i = 0; i < settings->value_count; i++)
        if (strcmp(settings->values[i].name, name) == 0)
            return &settings->values[i];
    return NULL;
}

bool topic_settings_number(const struct cli *cli, const char *topic, const char *name, int64_t *ret)
{
    const struct pst_resource resource = {PST_RESOURCE_TOPIC, topic};
    const struct pst_config_value *value;
    const struct pst_configs *configs;
    struct pst_error error;
    bool is_known;

    if (pst_describe_configs(cli->client, &resource, 1, false, false, CLI_TIMEOUT_MS, &configs, &error) !=
        0) {
        cli_report_error(cli, topic, &error);
        return false;
    }
    value = topic_settings_find(configs->resources, name);
    is_known = value != NULL && value->value != NULL && str_parse_i64(str_of(value->value), ret);
    if (!is_known)
        cli_error(cli, "%s: %s cannot be read: %s", topic, name, configs->resources->text);
    pst_result_free(configs);
    return is_known;
}

const char *setting_fetch_quietly(const struct cli *cli, struct pst_resource resource, const char *name,
                                  char to[QUIET_SETTING_BYTES])
{
    const struct pst_config_value *value = NULL;
    const struct pst_configs *configs = NULL;

    if (pst_describe_configs(cli->client, &resource, 1, false, false, CLI_CONNECT_MS, &configs, NULL) == 0)
        value = topic_settings_find(configs->resources, name);
    snprintf(to, QUIET_SETTING_BYTES, "%s", value != NULL && value->value != NULL ? value->value : "");
    pst_result_free(configs);
    return to;
}

const struct pst_configs *broker_settings_fetch(const struct cli *cli, const char *broker)
{
    const struct pst_configs *configs = NULL;
    const struct pst_cluster *cluster;
    char any[16];

    if (broker[0] == '\0') {
        if (pst_describe_cluster(cli->client, CLI_CONNECT_MS, &cluster, NULL) != 0)
            return NULL;
        snprintf(any, sizeof any, "%d", cluster->controller);
        pst_result_free(cluster);
        broker = any;
    }
    return pst_describe_configs(cli->client, &(struct pst_resource){PST_RESOURCE_BROKER, broker}, 1, true,
                                false, CLI_CONNECT_MS, &configs, NULL) == 0
               ? configs
               : NULL;
}

static bool is_left_at_default(const struct pst_resource_configs *settings, const char *name)
{
    const struct pst_config_value *found = topic_settings_find(settings, name);

    return found == NULL || found->source == PST_SOURCE_DEFAULT;
}

/* A topic's settings call a retention the default even if the broker's file gives it in hours or minutes.
 * Apache Kafka and 1.0.0, which go by the timestamps alone, lack the option for durability. */
bool retention_counts_from_arrival(const struct cli *cli, const struct pst_resource_configs *settings)
{
    static const char *const keys[] = {"log.retention.ms", "log.retention.minutes", "log.retention.hours"};
    const struct pst_configs *broker =
        is_left_at_default(settings, "retention.ms") ? broker_settings_fetch(cli, "") : NULL;
    bool is_built_in =
        broker != NULL && topic_settings_find(broker->resources, "penstock.log.durable") != NULL;

    for (size_t i = 0; is_built_in && i < ARRAY_LENGTH(keys); i++)
        is_built_in = is_left_at_default(broker->resources, keys[i]);
    pst_result_free(broker);
    return is_built_in;
}
