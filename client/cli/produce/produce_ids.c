#include "client/cli/produce/produce_ids.h"

#include "protocol/error_codes.h"
#include "protocol/ops/part_list.h"
#include "protocol/ops/scheduled/headers.h"

/* Returns `if_unknown` if the broker does not tell. A null `wanted` stands for any value but an empty one. */
static bool has_topic_setting(const struct cli *cli, const char *name, const char *key, const char *wanted,
                              bool if_unknown)
{
    const struct pst_resource topic = {PST_RESOURCE_TOPIC, name};
    const struct pst_configs *found;
    bool has;

    if (pst_describe_configs(cli->client, &topic, 1, false, false, CLI_TIMEOUT_MS, &found, NULL) != 0)
        return if_unknown;
    has = if_unknown && (found->count != 1 || found->resources[0].code == KAFKA_TOPIC_AUTHORIZATION_FAILED);
    for (size_t i = 0; !has && found->count == 1 && i < found->resources[0].value_count; i++) {
        const struct pst_config_value *value = &found->resources[0].values[i];

        has = strcmp(value->name, key) == 0 && value->value != NULL &&
              (wanted == NULL ? value->value[0] != '\0' : strcmp(value->value, wanted) == 0);
    }
    pst_result_free(found);
    return has;
}

bool may_be_delay_topic(const struct cli *cli, const char *name)
{
    return has_topic_setting(cli, name, DELAY_TOPIC_SETTING, NULL, true);
}

bool is_topic_of_jobs(const struct cli *cli, const char *name)
{
    return has_topic_setting(cli, name, QUEUE_TOPIC_SETTING, name, false);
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

/* A change goes everywhere, because another partitioner may have placed its record.  HEADER_CANCEL_BELOW
 * names an offset of the key's own partition. */
bool produce_ids_place(struct produce_ids *ids, const struct cli *cli, struct pst_record *record,
                       int32_t *ret_end)
{
    bool is_change = false, is_bounded = false;
    struct str id = str_null();

    for (size_t i = 0; i < record->header_count; i++) {
        const struct pst_header *header = &record->headers[i];
        struct str name = str_of_bytes(header->key, header->key_bytes);

        is_bounded |= str_equal_text(name, HEADER_CANCEL_BELOW);
        if (schedule_header_has_id(name)) {
            id = str_of_bytes(header->value, header->value_bytes);
            is_change = !str_equal_text(name, HEADER_ID);
        }
    }
    if (id.length == 0 || record->partition != PST_PARTITION_ANY ||
        (record->key != NULL && (!is_change || is_bounded)))
        return false;
    *ret_end = count_delay_partitions(ids, cli, record->topic);
    if (*ret_end <= 1)
        return false;
    record->partition = is_change ? 0 : schedule_partition_of_id(id, *ret_end);
    if (!is_change) {
        *ret_end = record->partition + 1;
    } else if (record->key == NULL) { /* the broker demands one */
        record->key = id.at;
        record->key_bytes = id.length;
    }
    return true;
}
