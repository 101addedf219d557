#include "protocol/ops/deletion/deletion.h"

#include "common/buf.h"
#include "protocol/api.h"
#include "protocol/link_entry.h"
#include "protocol/ops/groups/state.h"
#include "protocol/ops/part_list.h"

#include "msg/describe_configs.h"
#include "msg/list_groups.h"

#include <stdio.h>
#include <stdlib.h>

#define READERS_SHOWN     10
#define READER_LIST_BYTES (16u << 20)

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
    int32_t count = response.results_count == 1 ? response.results->configs_count : 0;

    if (error != KAFKA_NONE)
        return error;
    plan->warnings =
        arena_array(client->arena, (size_t)count + 2, sizeof(char *)); /* and warn_of_readers's */
    for (int32_t i = 0; plan->warnings != NULL && i < count; i++)
        if (link_entry_split(response.results->configs[i].name, response.results->configs[i].value, link) &&
            (plan->warnings[plan->warning_count] = describe_dependent(client->arena, topic, link)) != NULL)
            plan->warning_count++;
    return plan->warnings != NULL ? KAFKA_NONE : KAFKA_UNKNOWN_SERVER_ERROR;
}

/* Adds the broker's groups that have offsets or assignments in the topic. Returns false if any may be
 * missing. */
static bool add_readers(struct group_client *client, int32_t broker, struct str topic, struct buf *names)
{
    struct list_groups_response listed;
    struct group_state *groups;
    bool is_complete;

    if (!group_send(client,
                    (struct outgoing_request){broker, API_LIST_GROUPS, 5, &(struct list_groups_request){0},
                                              &listed, .version_min = 1}) ||
        (groups = arena_array(client->arena, (size_t)listed.groups_count, sizeof *groups)) == NULL)
        return false;
    for (int32_t i = 0; i < listed.groups_count; i++)
        groups[i] = (struct group_state){listed.groups[i].group_id, broker, listed.groups[i].group_type};
    is_complete = groups_read(client, groups, (size_t)listed.groups_count) && listed.error_code == KAFKA_NONE;
    for (const struct group_state *group = groups; group < groups + listed.groups_count; group++) {
        bool reads = false;

        is_complete &= !kafka_error_is_retriable(group->lags.error);
        for (int32_t i = 0; i < group->lags.count; i++)
            reads |= str_equal(group->lags.at[i].topic, topic);
        if (reads)
            buf_append(names, &group->name, sizeof group->name);
    }
    return is_complete && names->status == PST_OK;
}

/* Only the groups that the user may describe are named. */
static void warn_of_readers(const struct records_client *client, const struct metadata_response *found,
                            struct topic_deletion *plan)
{
    struct group_client groups = {client->sender, client->arena, client->retry_ms};
    const char *text = "these groups read it, and lose their offsets: ";
    bool is_complete = true;
    struct buf names;
    size_t count;

    buf_init(&names, READER_LIST_BYTES);
    for (int32_t i = 0; i < found->brokers_count; i++)
        is_complete &= add_readers(&groups, found->brokers[i].node_id, found->topics->name, &names);
    count = names.length / sizeof(struct str);
    if (count > 1)
        qsort(names.at, count, sizeof(struct str), str_compare_elements);
    for (size_t i = 0; text != NULL && i < count && i < READERS_SHOWN; i++)
        text = arena_printf(client->arena, "%s%s%.*s", text, i > 0 ? ", " : "",
                            STR_FORMAT(((const struct str *)(void *)names.at)[i]));
    if (text != NULL && count > READERS_SHOWN)
        text = arena_printf(client->arena, "%s, and %zu more", text, count - READERS_SHOWN);
    buf_free(&names);
    if (text != NULL && count > 0)
        plan->warnings[plan->warning_count++] = text;
    if (text == NULL || !is_complete)
        plan->warnings[plan->warning_count++] = "a broker cannot tell which of its groups read the topic";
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
    warn_of_readers(client, &found, ret);
    ret->id = found.topics->topic_id;
    ret->record_count = topic_count_records(client, found.topics, -1);
    digest = plan_digest_add(0, str_of_bytes(&ret->id, sizeof ret->id), ret->record_count);
    for (size_t i = 0; i < ret->warning_count; i++)
        digest = plan_digest_add(digest, str_of(ret->warnings[i]), 0);
    snprintf(ret->digest, sizeof ret->digest, "%08x", (unsigned)digest);
    return KAFKA_NONE;
}

enum kafka_error topics_delete(const struct records_client *client, struct str *names, int32_t count,
                               const struct uuid *id, struct delete_topics_response *ret)
{
    struct delete_topics_request_delete_topic_state topic = {.name = str_null()};
    struct delete_topics_request request = {.topics = &topic,
                                            .topics_count = id != NULL,
                                            .topic_names = names,
                                            .topic_names_count = count,
                                            .timeout_ms = (int32_t)client->retry_ms};
    enum kafka_error error;

    if (id != NULL)
        topic.topic_id = *id;
    error = client->sender->send(
        client->sender, &(struct outgoing_request){TO_CONTROLLER, API_DELETE_TOPICS, id != NULL ? 6 : 5,
                                                   &request, ret, client->arena, id != NULL ? 6 : 1});
    return error == KAFKA_NONE && ret->responses_count < 1 ? KAFKA_UNKNOWN_SERVER_ERROR : error;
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
