#include "client/cli/produce/produce_preview.h"

#include "client/cli/core/topic_settings.h"
#include "client/producer/producer.h"
#include "common/hashmap.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

struct previewed_topic {
    int32_t partition_count; /* 0: unknown */
    bool is_missing;         /* the count is the one with which the first record would create it */
};

/* Returns 0 if the broker does not tell. */
static int32_t default_partition_count(const struct cli *cli)
{
    char broker[16], text[QUIET_SETTING_BYTES];
    const struct pst_resource resource = {PST_RESOURCE_BROKER, broker};
    const struct pst_cluster *cluster;
    int64_t count;

    if (pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &cluster, NULL) != 0)
        return 0;
    snprintf(broker, sizeof broker, "%d", cluster->controller);
    pst_result_free(cluster);
    return str_parse_i64(str_of(setting_fetch_quietly(cli, resource, "num.partitions", text)), &count)
               ? (int32_t)count
               : 0;
}

static pst_err_t add_previewed_topic(struct produce_preview *preview, const struct cli *cli, const char *name,
                                     struct previewed_topic **ret, struct pst_error *error)
{
    struct previewed_topic topic = {0};
    const struct pst_topics *found;
    pst_err_t code = pst_describe_topics(cli->client, &name, 1, CLI_TIMEOUT_MS, &found, error);

    if (code != 0)
        return code;
    topic.is_missing = found->count == 1 && found->topics[0].code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (topic.is_missing)
        topic.partition_count = default_partition_count(cli);
    else if (found->count == 1 && found->topics[0].code == 0)
        topic.partition_count = (int32_t)found->topics[0].partition_count;
    pst_result_free(found);
    if (preview->topics == NULL)
        preview->topics = hashmap_new();
    *ret = malloc(sizeof **ret);
    if (preview->topics == NULL || *ret == NULL ||
        hashmap_put(preview->topics, str_of(name), *ret) != PST_OK) {
        free(*ret);
        *error = (struct pst_error){PST_ERR_NO_MEMORY, "out of memory"};
        return PST_ERR_NO_MEMORY;
    }
    **ret = topic;
    return PST_ERR_NONE;
}

pst_err_t produce_preview_check(struct produce_preview *preview, const struct cli *cli,
                                const struct pst_record *record, struct pst_error *error)
{
    pst_err_t code = producer_check_record(cli->client, record, error);
    struct previewed_topic *topic;

    if (code != 0 || record->partition <= 0)
        return code;
    topic = preview->topics == NULL ? NULL : hashmap_get(preview->topics, str_of(record->topic));
    if (topic == NULL)
        code = add_previewed_topic(preview, cli, record->topic, &topic, error);
    if (code != 0 || topic->partition_count == 0 || record->partition < topic->partition_count)
        return code;
    if (!topic->is_missing)
        return producer_refuse_partition(record->topic, topic->partition_count, record->partition, error);
    error->code = PST_ERR_UNKNOWN_PARTITION;
    snprintf(error->text, sizeof error->text,
             "topic %.100s would be created without partition %d; create it first, with enough partitions",
             record->topic, record->partition);
    return error->code;
}

void produce_preview_free(struct produce_preview *preview)
{
    hashmap_free_with_values(preview->topics);
    preview->topics = NULL;
}
