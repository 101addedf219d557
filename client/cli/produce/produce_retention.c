#include "client/cli/produce/produce_retention.h"

#include "client/cli/core/topic_settings.h"
#include "common/hashmap.h"
#include "common/os/clock.h"
#include "common/os/when.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

/* A script that stamps its own new records needs no further request, and may lack the permission for one. */
#define NEW_RECORD_MS 5000

/* `name` is that of the broker's setting. A topic's setting has the same name without "log.". */
static struct str cleanup_setting(const struct pst_resource_configs *settings, const char *name)
{
    const struct pst_config_value *found = topic_settings_find(settings, name + strlen("log."));

    if (found == NULL)
        found = topic_settings_find(settings, name);
    return found == NULL ? str_null() : str_of(found->value);
}

/* Returns a negative number if the records' own timestamps delete nothing. */
static int64_t retention_ms_in(const struct pst_resource_configs *settings)
{
    static const struct {
        const char *name;
        int64_t ms;
    } units[] = {{"log.retention.ms", 1}, {"log.retention.minutes", 60000}, {"log.retention.hours", 3600000}};
    struct str policy = cleanup_setting(settings, "log.cleanup.policy");
    int64_t number;

    if (str_is_null(policy) || strstr(policy.at, "delete") == NULL ||
        str_equal_text(cleanup_setting(settings, "log.message.timestamp.type"), "LogAppendTime"))
        return -1;
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (str_parse_i64(cleanup_setting(settings, units[i].name), &number))
            return __builtin_mul_overflow(number, units[i].ms, &number) ? -1 : number;
    }
    return -1;
}

/* Returns false if the resource is a topic that does not exist. */
static bool read_retention_ms(const struct cli *cli, struct pst_resource resource, int64_t *ret_ms)
{
    const struct pst_configs *found;
    bool exists;

    *ret_ms = -1;
    if (pst_describe_configs(cli->client, &resource, 1, false, false, CLI_CONNECT_MS, &found, NULL) != 0)
        return true;
    exists = found->count != 1 || found->resources[0].code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (found->count == 1 && exists && !retention_counts_from_arrival(cli, found->resources))
        *ret_ms = retention_ms_in(found->resources);
    pst_result_free(found);
    return exists;
}

/* A topic that does not exist yet, as in a dry run, will get the broker's defaults. */
static int64_t find_retention_ms(const struct cli *cli, const char *topic)
{
    const struct pst_cluster *cluster;
    char broker[16];
    int64_t ms;

    if (read_retention_ms(cli, (struct pst_resource){PST_RESOURCE_TOPIC, topic}, &ms) ||
        pst_describe_cluster(cli->client, CLI_CONNECT_MS, &cluster, NULL) != 0)
        return ms;
    snprintf(broker, sizeof broker, "%d", cluster->controller);
    pst_result_free(cluster);
    read_retention_ms(cli, (struct pst_resource){PST_RESOURCE_BROKER, broker}, &ms);
    return ms;
}

/* Returns NULL if memory runs out. */
static int64_t *cached_retention_ms(struct produce_retention *it, const struct cli *cli, const char *topic)
{
    int64_t *ms;

    if (it->topics == NULL && (it->topics = hashmap_new()) == NULL)
        return NULL;
    ms = hashmap_get(it->topics, str_of(topic));
    if (ms != NULL)
        return ms;
    ms = malloc(sizeof *ms);
    if (ms == NULL || hashmap_put(it->topics, str_of(topic), ms) != PST_OK) {
        free(ms);
        return NULL;
    }
    *ms = find_retention_ms(cli, topic);
    return ms;
}

void produce_retention_check(struct produce_retention *it, const struct cli *cli,
                             const struct pst_record *record)
{
    int64_t age_ms, *retention_ms;

    if (record->timestamp_ms <= 0 ||
        !when_is_plausible(record->timestamp_ms)) /* an odd time has its own warning */
        return;
    age_ms = clock_wall_ms(&real_clock) - record->timestamp_ms;
    retention_ms = age_ms < NEW_RECORD_MS ? NULL : cached_retention_ms(it, cli, record->topic);
    if (retention_ms == NULL || *retention_ms < 0 || age_ms <= *retention_ms)
        return;
    cli_error(cli,
              "warning: the input has records that are older than the retention of %s (retention.ms=%lld), "
              "so the next "
              "cleanup may delete them; to keep them, run: penstock configs set -t %s retention.ms=-1",
              record->topic, (long long)*retention_ms, record->topic);
    *retention_ms = -1;
}

void produce_retention_free(struct produce_retention *it)
{
    hashmap_free_with_values(it->topics);
}
