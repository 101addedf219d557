#include "client/cli/core/linked_topics.h"

#include "client/admin/admin_configs.h"
#include "client/cli/core/print.h"
#include "protocol/link_entry.h"
#include "protocol/ops/part_list.h"

#include "msg/describe_configs.h"

bool ask_for_topic_links(const struct cli *cli, const char *const *topics, size_t count, struct reply *ret)
{
    struct describe_configs_request_resource resources[LINKED_TOPICS_PER_REQUEST];
    struct str keys[] = {STR_LITERAL(LINK_ENTRY_NAME), STR_LITERAL(QUEUE_TOPIC_SETTING)};
    struct describe_configs_request request = {.resources = resources, .resources_count = (int32_t)count};
    struct client_call call = describe_configs_call(&request, call_deadline_us(cli->client, CLI_TIMEOUT_MS));

    for (size_t i = 0; i < count; i++)
        resources[i] = (struct describe_configs_request_resource){.resource_type = PST_RESOURCE_TOPIC,
                                                                  .resource_name = str_of(topics[i]),
                                                                  .configuration_keys = keys,
                                                                  .configuration_keys_count = 2};
    return call_send(cli->client, &call, ret, NULL) == PST_ERR_NONE;
}

size_t topics_partition_count(const struct cli *cli, const char *name)
{
    const struct pst_topics *found;
    size_t count;

    if (pst_describe_topics(cli->client, &name, 1, CLI_TIMEOUT_MS, &found, NULL) != 0)
        return 0;
    count = found->count == 1 ? found->topics[0].partition_count : 0;
    pst_result_free(found);
    return count;
}

static void warn_of_outgrown_topic(const struct cli *cli, struct str filtered, size_t source_count,
                                   const struct apply_items *planned)
{
    const struct apply_item *item = planned == NULL ? NULL : apply_items_find_topic(planned, filtered);
    bool is_preview = cli->dry_run || planned != NULL;
    char name[PART_NAME_BYTES];
    size_t own =
        topics_partition_count(cli, part_name_in(PART_FILTERED_TOPIC, filtered, name, sizeof name).at);

    if (item != NULL && item->partitions > 0)
        own = (size_t)item->partitions;
    if (own > 0 && own < source_count)
        cli_error(cli,
                  "warning: the filtered topic %s %s fewer partitions than its source (%zu instead of %zu). "
                  "It still gets all its records, but can never get more partitions. %s",
                  name, is_preview ? "would have" : "now has", own, source_count,
                  is_preview ? "Add partitions to the filtered topic first"
                             : "If its consumers need more, create a new filtered topic");
}

/* Splits the next link that names another topic. `*cursor` begins at 0. */
static bool next_topic_link(const struct describe_configs_response *response, int32_t *cursor,
                            struct str fields[LINK_ENTRY_FIELDS])
{
    while (response->results_count == 1 && *cursor < response->results->configs_count) {
        int32_t i = (*cursor)++;

        if (link_entry_split(response->results->configs[i].name, response->results->configs[i].value,
                             fields) &&
            !str_is_null(fields[LINK_ENTRY_OTHER]))
            return true;
    }
    return false;
}

void topics_links_warn_of_growth(const struct cli *cli, const char *topic, size_t count,
                                 const struct apply_items *planned)
{
    struct str fields[LINK_ENTRY_FIELDS];
    struct reply reply;

    if (!ask_for_topic_links(cli, &topic, 1, &reply))
        return;
    for (int32_t cursor = 0; next_topic_link(reply.message, &cursor, fields);) {
        if (str_equal_text(fields[LINK_ENTRY_SETTING], FILTERED_TOPIC_SETTING) &&
            !str_equal_text(fields[LINK_ENTRY_DIRECTION], "in"))
            warn_of_outgrown_topic(cli, fields[LINK_ENTRY_OTHER], count, planned);
    }
    reply_free(&reply);
}

static void print_linked_count(const struct cli *cli, const struct str fields[LINK_ENTRY_FIELDS])
{
    static const char *const roles[2][2] = {{"target", "delay topic"}, {"filtered topic", "source"}};
    char name[PART_NAME_BYTES];
    size_t count;

    snprintf(name, sizeof name, "%.*s", STR_FORMAT(fields[LINK_ENTRY_OTHER]));
    count = topics_partition_count(cli, name);
    if (count > 0)
        cli_printf(stdout,
                   "Its %s %s has %zu partition%s; a key has the same partition in both only if the numbers "
                   "are equal.\n",
                   roles[str_equal_text(fields[LINK_ENTRY_SETTING], FILTERED_TOPIC_SETTING)]
                        [str_equal_text(fields[LINK_ENTRY_DIRECTION], "in")],
                   name, count, count == 1 ? "" : "s");
}

static bool is_described_as_queue(const struct describe_configs_response_result *topic)
{
    for (int32_t i = 0; i < topic->configs_count; i++) {
        if (str_equal_text(topic->configs[i].name, QUEUE_TOPIC_SETTING))
            return topic->configs[i].value.length > 0;
    }
    return false;
}

/* A queue's delay topic chooses each job's partition by its key, so its own number does not matter. */
void topics_links_print_counts(const struct cli *cli, const char *topic)
{
    const struct describe_configs_response *response;
    struct str fields[LINK_ENTRY_FIELDS];
    struct reply reply;

    if (!ask_for_topic_links(cli, &topic, 1, &reply))
        return;
    response = reply.message;
    for (int32_t cursor = 0; next_topic_link(response, &cursor, fields);) {
        if (str_starts_with(fields[LINK_ENTRY_SETTING], "penstock.") &&
            (str_equal_text(fields[LINK_ENTRY_SETTING], FILTERED_TOPIC_SETTING) ||
             !is_described_as_queue(response->results)))
            print_linked_count(cli, fields);
    }
    reply_free(&reply);
}
