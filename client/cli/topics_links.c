#include "client/cli/topics_links.h"

#include "client/cli/core/linked_topics.h"
#include "client/cli/core/print.h"
#include "common/json/json_writer.h"
#include "protocol/link_entry.h"

#include "msg/describe_configs.h"

void topics_links_free(struct topics_links *links)
{
    if (links->has_reply)
        reply_free(&links->reply);
    links->has_reply = false;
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
