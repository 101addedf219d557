#include "client/cli/produce/produce_preview.h"

#include "client/producer/producer.h"

pst_err_t produce_preview_check(struct produce_preview *preview, const struct cli *cli,
                                const struct pst_record *record, struct pst_error *error)
{
    pst_err_t code = producer_check_record(cli->client, record, error);

    if (code != 0 || record->partition <= 0)
        return code;
    if (preview->topics == NULL)
        code = pst_describe_topics(cli->client, NULL, 0, CLI_TIMEOUT_MS, &preview->topics, error);
    for (size_t i = 0; code == 0 && i < preview->topics->count; i++) {
        const struct pst_topic_info *topic = &preview->topics->topics[i];

        if (topic->code == 0 && (size_t)record->partition >= topic->partition_count &&
            str_equal_text(str_of(topic->name), record->topic))
            code = producer_refuse_partition(record->topic, (int32_t)topic->partition_count,
                                             record->partition, error);
    }
    return code;
}
