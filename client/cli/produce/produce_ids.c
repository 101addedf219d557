#include "client/cli/produce/produce_ids.h"

#include "protocol/error_codes.h"
#include "protocol/ops/scheduled/headers.h"

bool may_be_delay_topic(const struct cli *cli, const char *name)
{
    const struct pst_resource topic = {PST_RESOURCE_TOPIC, name};
    const struct pst_configs *found;
    bool can;

    if (pst_describe_configs(cli->client, &topic, 1, false, false, CLI_TIMEOUT_MS, &found, NULL) != 0)
        return true;
    can = found->count != 1 || found->resources[0].code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    for (size_t i = 0; !can && i < found->resources[0].value_count; i++) {
        const struct pst_config_value *value = &found->resources[0].values[i];

        can = strcmp(value->name, "penstock.deliver.to") == 0 && value->value != NULL &&
              value->value[0] != '\0';
    }
    pst_result_free(found);
    return can;
}

static int32_t count_delay_partitions(struct produce_ids *ids, const struct cli *cli, const char *topic)
{
    if (strcmp(ids->topic, topic) == 0)
        return ids->partition_count;
    snprintf(ids->topic, sizeof ids->topic, "%s", topic);
    if (!may_be_delay_topic(cli, topic) || !cli_partition_count(cli, topic, &ids->partition_count))
        ids->partition_count = 0;
    return ids->partition_count;
}

/* A change goes everywhere, because its record may have a key, or be older than some partitions. */
bool produce_ids_place(struct produce_ids *ids, const struct cli *cli, const struct pst_record *record,
                       int32_t *ret_first, int32_t *ret_end)
{
    for (size_t i = 0;
         i < record->header_count && record->key == NULL && record->partition == PST_PARTITION_ANY; i++) {
        const struct pst_header *header = &record->headers[i];
        struct str name = str_of_bytes(header->key, header->key_bytes);

        if (!schedule_header_has_id(name))
            continue;
        *ret_first = 0;
        *ret_end = count_delay_partitions(ids, cli, record->topic);
        if (*ret_end > 0 && str_equal_text(name, HEADER_ID)) {
            *ret_first = schedule_partition_of_id(str_of_bytes(header->value, header->value_bytes), *ret_end);
            *ret_end = *ret_first + 1;
        }
        return *ret_end > 0;
    }
    return false;
}
