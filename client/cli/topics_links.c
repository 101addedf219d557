#include "client/cli/topics_links.h"

#include "client/cli/core/print.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/link_entry.h"
#include "protocol/ops/part_list.h"

#include "msg/describe_configs.h"

#define LINKED_TOPICS_PER_REQUEST 500u

void topics_links_free(struct topics_links *links)
{
    if (links->has_reply)
        reply_free(&links->reply);
    links->has_reply = false;
}

/* Takes at most LINKED_TOPICS_PER_REQUEST topics. Returns whether there is a reply. */
static bool ask_for_topic_links(const struct cli *cli, const char *const *topics, size_t count,
                                struct reply *ret)
{
    struct describe_configs_request_resource resources[LINKED_TOPICS_PER_REQUEST];
    struct str key = STR_LITERAL(LINK_ENTRY_NAME);
    struct describe_configs_request request = {.resources = resources, .resources_count = (int32_t)count};
    struct client_call call = {.api_key = API_DESCRIBE_CONFIGS,
                               .version_min = 1,
                               .version_max = 4,
                               .target = CALL_ANY,
                               .request_schema = &describe_configs_request_schema,
                               .request = &request,
                               .response_schema = &describe_configs_response_schema,
                               .deadline_us = call_deadline_us(cli->client, CLI_TIMEOUT_MS)};

    for (size_t i = 0; i < count; i++)
        resources[i] = (struct describe_configs_request_resource){.resource_type = PST_RESOURCE_TOPIC,
                                                                  .resource_name = str_of(topics[i]),
                                                                  .configuration_keys = &key,
                                                                  .configuration_keys_count = 1};
    return call_send(cli->client, &call, ret, NULL) == PST_ERR_NONE;
}

static void fetch_topic_links(struct topics_links *links, const struct layout *layout, size_t first)
{
    const char *topics[LINKED_TOPICS_PER_REQUEST] = {0};

    topics_links_free(links);
    links->first = first;
    for (links->count = 0;
         links->count < LINKED_TOPICS_PER_REQUEST && first + links->count < layout->topics->count;
         links->count++)
        topics[links->count] = layout->topics->topics[first + links->count].name;
    links->has_reply = ask_for_topic_links(layout->cli, topics, links->count, &links->reply);
}

/* Returns NULL if the links are unknown. */
static const struct describe_configs_response_result *
find_topic_links(struct topics_links *links, const struct layout *layout, size_t topic_index)
{
    const struct describe_configs_response *response;

    if (topic_index >= links->first + links->count)
        fetch_topic_links(links, layout, topic_index);
    response = links->has_reply ? links->reply.message : NULL;
    for (int32_t i = 0; response != NULL && i < response->results_count; i++) {
        const struct describe_configs_response_result *result = &response->results[i];

        if (result->error_code == 0 &&
            str_equal_text(result->resource_name, layout->topics->topics[topic_index].name))
            return result;
    }
    return NULL;
}

static bool is_link_of_group(const struct str fields[LINK_ENTRY_FIELDS])
{
    return str_equal_text(fields[LINK_ENTRY_SETTING], "errors.deadletterqueue.topic.name");
}

static void print_topic_link(const struct str fields[LINK_ENTRY_FIELDS])
{
    const char *direction = str_equal_text(fields[LINK_ENTRY_DIRECTION], "in") ? "from" : "to";
    const char *kind = is_link_of_group(fields) ? "group" : "topic";

    if (str_is_null(fields[LINK_ENTRY_OTHER]))
        printf("  link %s a %s that you may not describe", direction, kind);
    else
        cli_printf(stdout, "  link %s %s %.*s", direction, kind, STR_FORMAT(fields[LINK_ENTRY_OTHER]));
    if (!str_is_null(fields[LINK_ENTRY_SETTING]))
        cli_printf(stdout, "  %.*s", STR_FORMAT(fields[LINK_ENTRY_SETTING]));
    if (!str_is_null(fields[LINK_ENTRY_USER]))
        cli_printf(stdout, "  set by %.*s", STR_FORMAT(fields[LINK_ENTRY_USER]));
    if (!str_is_null(fields[LINK_ENTRY_PROBLEM]))
        cli_printf(stdout, "  stopped: %.*s", STR_FORMAT(fields[LINK_ENTRY_PROBLEM]));
    printf("\n");
}

void topics_links_print(struct topics_links *links, const struct layout *layout, size_t topic_index)
{
    const struct describe_configs_response_result *result = find_topic_links(links, layout, topic_index);
    struct str fields[LINK_ENTRY_FIELDS];

    for (int32_t i = 0; result != NULL && i < result->configs_count; i++) {
        if (link_entry_split(result->configs[i].name, result->configs[i].value, fields))
            print_topic_link(fields);
    }
}

void topics_links_put(struct topics_links *links, const struct layout *layout, size_t topic_index,
                      struct buf *json)
{
    const struct describe_configs_response_result *result = find_topic_links(links, layout, topic_index);
    struct str fields[LINK_ENTRY_FIELDS];

    if (result == NULL) {
        json_put_null(json, "links");
        return;
    }
    json_open(json, "links", '[');
    for (int32_t i = 0; i < result->configs_count; i++) {
        if (!link_entry_split(result->configs[i].name, result->configs[i].value, fields))
            continue;
        json_open(json, NULL, '{');
        json_put_text(json, "direction", fields[LINK_ENTRY_DIRECTION]);
        json_put_text(json, "setting", fields[LINK_ENTRY_SETTING]);
        json_put_text(json, "topic", is_link_of_group(fields) ? str_null() : fields[LINK_ENTRY_OTHER]);
        json_put_text(json, "group", is_link_of_group(fields) ? fields[LINK_ENTRY_OTHER] : str_null());
        json_put_text(json, "user", fields[LINK_ENTRY_USER]);
        json_put_text(json, "problem", fields[LINK_ENTRY_PROBLEM]);
        json_close(json, '}');
    }
    json_close(json, ']');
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

void topics_links_warn_of_growth(const struct cli *cli, const char *topic, size_t count,
                                 const struct apply_items *planned)
{
    const struct describe_configs_response *response;
    struct str fields[LINK_ENTRY_FIELDS];
    struct reply reply;

    if (!ask_for_topic_links(cli, &topic, 1, &reply))
        return;
    response = reply.message;
    for (int32_t i = 0; response->results_count == 1 && i < response->results->configs_count; i++) {
        if (link_entry_split(response->results->configs[i].name, response->results->configs[i].value,
                             fields) &&
            str_equal_text(fields[LINK_ENTRY_SETTING], FILTERED_TOPIC_SETTING) &&
            !str_equal_text(fields[LINK_ENTRY_DIRECTION], "in") && !str_is_null(fields[LINK_ENTRY_OTHER]))
            warn_of_outgrown_topic(cli, fields[LINK_ENTRY_OTHER], count, planned);
    }
    reply_free(&reply);
}
