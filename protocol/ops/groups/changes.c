#include "protocol/ops/groups/changes.h"

#include "common/os/clock.h"
#include "protocol/api.h"

#include "msg/alter_share_group_offsets.h"
#include "msg/delete_groups.h"
#include "msg/delete_share_group_offsets.h"
#include "msg/offset_commit.h"
#include "msg/offset_delete.h"

/* One attempt. It ends with `error`, which concerns `topic` unless that is null. */
struct group_change {
    struct group_client *client;
    const struct group_state *group;
    const struct offsets_plan *plan;
    enum kafka_error error;
    struct str topic, message;
    bool has_changed; /* something, in spite of the error */
};

static bool send_change(struct group_change *it, int16_t api_key, int16_t version, int16_t version_min,
                        void *request, void *response)
{
    return group_send(it->client, (struct outgoing_request){it->group->coordinator, api_key, version, request,
                                                            response, .version_min = version_min});
}

static void note_change_result(struct group_change *it, struct str topic, enum kafka_error error,
                               struct str message)
{
    it->has_changed |= error == KAFKA_NONE && !str_is_null(topic);
    if (it->error == KAFKA_NONE && error != KAFKA_NONE) {
        it->error = error;
        it->topic = topic;
        it->message = message;
    }
}

/* These are macros, because the messages have the same fields in different types. The arguments after `name`
 * initialize a partition from `change`. */
#define FILL_TOPICS(it, request, name, ...)                                                                  \
    do {                                                                                                     \
        __typeof__((request).topics->partitions) next =                                                      \
            arena_array((it)->client->arena, (size_t)(it)->plan->count, sizeof *next);                       \
                                                                                                             \
        (request).topics =                                                                                   \
            arena_array((it)->client->arena, (size_t)(it)->plan->count, sizeof *(request).topics);           \
        if (next == NULL || (request).topics == NULL)                                                        \
            return group_lacks_memory((it)->client);                                                         \
        for (const struct offset_change *change = (it)->plan->at;                                            \
             change < (it)->plan->at + (it)->plan->count; change++) {                                        \
            if (change == (it)->plan->at || !str_equal(change->topic, change[-1].topic))                     \
                (request).topics[(request).topics_count++] =                                                 \
                    (__typeof__(*(request).topics)){.name = change->topic, .partitions = next};              \
            (request).topics[(request).topics_count - 1].partitions_count++;                                 \
            *next++ = (__typeof__(*next)){change->partition, __VA_ARGS__};                                   \
        }                                                                                                    \
    } while (0)

#define NOTE_RESULTS(it, topics, name, message)                                                              \
    for (int32_t t = 0; t < topics##_count; t++)                                                             \
        for (int32_t p = 0; p < (topics)[t].partitions_count; p++)                                           \
    note_change_result(it, (topics)[t].name, (topics)[t].partitions[p].error_code, message)

/* These return whether there is a response. */

static bool commit_targets(struct group_change *it)
{
    bool is_skip = it->plan->is_skip;
    struct offset_commit_request request = {it->group->name,
                                            -1,
                                            STR_LITERAL(""),
                                            .retention_time_ms = -1,
                                            .removes_members = is_skip,
                                            .expected_offset = is_skip ? it->plan->at->old : 0};
    struct offset_commit_response response;

    FILL_TOPICS(it, request, name, change->target, -1, -1, STR_LITERAL(""));
    if (!send_change(it, API_OFFSET_COMMIT, 9, 2, &request, &response))
        return false;
    NOTE_RESULTS(it, response.topics, name, str_null());
    return true;
}

static bool set_start_offsets(struct group_change *it)
{
    struct alter_share_group_offsets_request request = {it->group->name};
    struct alter_share_group_offsets_response response;

    FILL_TOPICS(it, request, topic_name, change->target);
    if (!send_change(it, API_ALTER_SHARE_GROUP_OFFSETS, 0, 0, &request, &response))
        return false;
    note_change_result(it, str_null(), response.error_code, response.error_message);
    NOTE_RESULTS(it, response.responses, topic_name, response.responses[t].partitions[p].error_message);
    return true;
}

static bool delete_commits(struct group_change *it)
{
    struct offset_delete_request request = {it->group->name};
    struct offset_delete_response response;

    FILL_TOPICS(it, request, name, );
    if (!send_change(it, API_OFFSET_DELETE, 0, 0, &request, &response))
        return false;
    note_change_result(it, str_null(), response.error_code, str_null());
    NOTE_RESULTS(it, response.topics, name, str_null());
    return true;
}

static bool delete_start_offsets(struct group_change *it)
{
    struct delete_share_group_offsets_request request = {
        it->group->name,
        arena_array(it->client->arena, (size_t)it->plan->share_topic_count, sizeof *request.topics)};
    struct delete_share_group_offsets_response response;

    if (request.topics == NULL)
        return group_lacks_memory(it->client);
    for (int32_t i = 0; i < it->plan->share_topic_count; i++)
        request.topics[request.topics_count++].topic_name = it->plan->share_topics[i];
    if (!send_change(it, API_DELETE_SHARE_GROUP_OFFSETS, 0, 0, &request, &response))
        return false;
    note_change_result(it, str_null(), response.error_code, response.error_message);
    for (int32_t i = 0; i < response.responses_count; i++)
        if (response.responses[i].error_code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION) /* it has no state left */
            note_change_result(it, response.responses[i].topic_name, response.responses[i].error_code,
                               response.responses[i].error_message);
    return true;
}

static bool delete_one_group(struct group_change *it)
{
    struct str name = it->group->name;
    struct delete_groups_request request = {&name, 1};
    struct delete_groups_response response;

    if (!send_change(it, API_DELETE_GROUPS, 2, 1, &request, &response))
        return false;
    if (response.results_count != 1)
        return group_fail(it->client, KAFKA_UNKNOWN_SERVER_ERROR, "the broker's response lacks a result");
    note_change_result(it, str_null(), response.results->error_code, response.results->refusal);
    return true;
}

/* Each change can be repeated. A write that fails with a retriable error may still take effect. */
static bool execute_change(struct group_client *client, struct group_state *group,
                           const struct offsets_plan *plan, bool (*attempt)(struct group_change *it))
{
    int64_t began_us = clock_monotonic_us(&real_clock);
    struct group_change it;
    bool is_in_doubt = false, is_retry = false;

    do {
        it = (struct group_change){client, group, plan};
        if ((is_retry && !group_find_coordinator(client, group)) || !attempt(&it))
            note_change_result(&it, str_null(), client->error,
                               str_of(arena_str_dup(client->arena, str_of(client->problem))));
        if (it.error == KAFKA_NONE || (it.error == KAFKA_GROUP_ID_NOT_FOUND && is_in_doubt && plan == NULL))
            return true;
        is_retry = kafka_error_is_retriable(it.error) && it.error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
                   it.error != KAFKA_UNSTABLE_OFFSET_COMMIT;
        is_in_doubt |= is_retry || it.error == KAFKA_UNKNOWN_SERVER_ERROR;
    } while (is_retry && group_pause(client, began_us));
    client->is_in_doubt = is_in_doubt;
    if (it.message.length == 0)
        it.message = str_of(kafka_error_text(it.error));
    return group_fail(client, it.error, "%s: %.*s%s%.*s",
                      it.has_changed ? "only some offsets were changed, so check the group"
                      : is_in_doubt  ? "the change may still take effect, so check the group"
                                     : "nothing was changed",
                      STR_FORMAT(it.topic), it.topic.length > 0 ? ": " : "", STR_FORMAT(it.message));
}

bool group_reset_offsets(struct group_client *client, struct group_state *group,
                         const struct offsets_plan *plan)
{
    return plan->count == 0 ||
           execute_change(client, group, plan, group_is_share(group) ? set_start_offsets : commit_targets);
}

bool group_commit_skip(struct group_client *client, struct group_state *group, struct offset_change *change)
{
    return execute_change(client, group, &(struct offsets_plan){change, 1, .is_skip = true}, commit_targets);
}

bool group_delete_offsets(struct group_client *client, struct group_state *group,
                          const struct offsets_plan *plan)
{
    return plan->count + plan->share_topic_count == 0 ||
           execute_change(client, group, plan, group_is_share(group) ? delete_start_offsets : delete_commits);
}

bool group_delete_whole(struct group_client *client, struct group_state *group)
{
    return execute_change(client, group, NULL, delete_one_group);
}
