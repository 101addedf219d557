#include "protocol/ops/records/deletion.h"

#include "protocol/api.h"
#include "protocol/link_entry.h"
#include "protocol/ops/part_list.h"

#include "msg/describe_configs.h"

#include <stdio.h>
#include <stdlib.h>

/* A link's owner has its setting. Returns NULL if the described topic is the owner. */
static const char *describe_dependent(struct arena *arena, struct str topic,
                                      const struct str link[LINK_ENTRY_FIELDS])
{
    bool is_filter = str_equal_text(link[LINK_ENTRY_SETTING], FILTERED_TOPIC_SETTING);
    struct str other = str_is_null(link[LINK_ENTRY_OTHER]) ? STR_LITERAL("that you may not describe")
                                                           : link[LINK_ENTRY_OTHER];

    if (is_filter == str_equal_text(link[LINK_ENTRY_DIRECTION], "in"))
        return NULL;
    return arena_printf(arena,
                        is_filter ? "the filtered topic %.*s stops without its source %.*s"
                        : str_starts_with(link[LINK_ENTRY_SETTING], "errors.")
                            ? "the group %.*s can no longer write its dead letters to %.*s"
                            : "the delay topic %.*s can no longer deliver to %.*s",
                        STR_FORMAT(other), STR_FORMAT(topic));
}

static enum kafka_error find_dependents(const struct records_client *client, struct str topic,
                                        struct topic_deletion *plan)
{
    struct describe_configs_request_resource resource = {.resource_type = 2,
                                                         .resource_name = topic,
                                                         .configuration_keys =
                                                             (struct str[]){STR_LITERAL(LINK_ENTRY_NAME)},
                                                         .configuration_keys_count = 1};
    struct describe_configs_request request = {.resources = &resource, .resources_count = 1};
    struct describe_configs_response response = {0};
    enum kafka_error error = client->sender->send(
        client->sender, &(struct outgoing_request){TO_ANY_BROKER, API_DESCRIBE_CONFIGS, 4, &request,
                                                   &response, client->arena, 1});
    struct str link[LINK_ENTRY_FIELDS];

    if (error != KAFKA_NONE || response.results_count != 1)
        return error;
    plan->warnings = arena_array(client->arena, (size_t)response.results->configs_count, sizeof(char *));
    for (int32_t i = 0; plan->warnings != NULL && i < response.results->configs_count; i++)
        if (link_entry_split(response.results->configs[i].name, response.results->configs[i].value, link) &&
            (plan->warnings[plan->warning_count] = describe_dependent(client->arena, topic, link)) != NULL)
            plan->warning_count++;
    return plan->warnings != NULL ? KAFKA_NONE : KAFKA_UNKNOWN_SERVER_ERROR;
}

enum kafka_error topic_deletion_plan(const struct records_client *client, struct str name,
                                     struct topic_deletion *ret)
{
    struct metadata_response found;
    enum kafka_error error = topics_look_up(client, name, &found);
    uint32_t digest;

    *ret = (struct topic_deletion){0};
    if (error != KAFKA_NONE || (error = find_dependents(client, name, ret)) != KAFKA_NONE)
        return error;
    ret->record_count = topic_count_records(client, found.topics, -1);
    digest =
        plan_digest_add(0, str_of_bytes(&found.topics->topic_id, sizeof(struct uuid)), ret->record_count);
    for (size_t i = 0; i < ret->warning_count; i++)
        digest = plan_digest_add(digest, str_of(ret->warnings[i]), 0);
    snprintf(ret->digest, sizeof ret->digest, "%08x", (unsigned)digest);
    return KAFKA_NONE;
}

static int compare_deletion_ends(const void *a, const void *b)
{
    const struct deletion_end *left = a, *right = b;

    return (left->partition > right->partition) - (left->partition < right->partition);
}

struct record_range *record_deletion_plan(const struct records_client *client,
                                          const struct metadata_response_topic *topic,
                                          struct deletion_end *ends, size_t count)
{
    struct record_range *ranges = arena_array(client->arena, count, sizeof *ranges);

    if (ranges == NULL)
        return NULL;
    qsort(ends, count, sizeof *ends, compare_deletion_ends);
    for (size_t i = 0; i < count; i++) {
        ranges[i] = range_of_partition(topic, ends[i].partition, ends[i].time_ms);
        if (i > 0 && ends[i].partition == ends[i - 1].partition)
            ranges[i].error = KAFKA_INVALID_REQUEST;
    }
    ranges_list(client, ranges, count);
    for (size_t i = 0; i < count; i++) {
        if (ranges[i].error != KAFKA_NONE || ends[i].time_ms >= 0 || ends[i].offset == -1)
            continue;
        ranges[i].cut = ends[i].offset;
        if (ends[i].offset < 0 || ends[i].offset > ranges[i].end)
            ranges[i].error = KAFKA_OFFSET_OUT_OF_RANGE;
    }
    return ranges;
}
