/* Resets and deletes a group's offsets. A reset takes two requests: the first returns a plan, and the second
 * repeats the first with the plan's digest. */
#include "broker/services/admin/rest/api_groups.h"
#include "broker/services/admin/rest/group_call.h"
#include "broker/services/http/api_read.h"
#include "common/json/json_writer.h"
#include "protocol/ops/groups/changes.h"

#define TOPICS_MAX 1000
#define CHOSEN_MAX 100000

/* Returns whether any topic is named, even with an empty list. */
static bool read_reset_topics(struct json_item topics, struct chosen_partition *chosen, size_t *count)
{
    struct json_item topic, item;
    bool has_topic = false;
    int64_t partition;

    while (json_next_up_to(&topics, '{', TOPICS_MAX, "there are too many topics", &topic)) {
        bool is_list = json_kind(topic.json) == '[';
        size_t first = *count;

        has_topic = true;
        if (json_is_null(topic))
            chosen[(*count)++] = (struct chosen_partition){topic.name, ALL_PARTITIONS};
        while (is_list &&
               json_next_up_to(&topic, '[', first < CHOSEN_MAX ? CHOSEN_MAX - first : 0,
                               "there are too many partitions", &item) &&
               json_number_in(item, 0, INT32_MAX, "a partition must be a non-negative integer", &partition))
            chosen[(*count)++] = (struct chosen_partition){topic.name, (int32_t)partition};
        if (!is_list && !json_is_null(topic))
            json_fail(topic, "a topic's partitions must be a list, or null for all");
    }
    return has_topic;
}

static bool read_reset(struct http_call *call, struct offsets_request *ret, bool *ret_executes)
{
    static const char *const kinds[] = {[RESET_EARLIEST] = "earliest",
                                        [RESET_LATEST] = "latest",
                                        [RESET_OFFSET] = "offset",
                                        [RESET_TIME] = "time",
                                        [RESET_SHIFT] = "shift"};
    struct chosen_partition *chosen = arena_alloc(call->arena, (CHOSEN_MAX + TOPICS_MAX) * sizeof *chosen);
    struct str to = str_null(), digest = STR_LITERAL("");
    struct json_item value, topics;
    bool has_value;

    if (chosen == NULL) {
        api_no_memory(call);
        return false;
    }
    JSON_READ_FIELDS(api_body(call), {"to", .text = &to}, {"value", .item = &value},
                     {"topics", .item = &topics}, {"execute", .flag = ret_executes},
                     {"digest", .text = &digest});
    has_value = json_number(value, &ret->value);
    ret->takes_all = !read_reset_topics(topics, chosen, &ret->chosen_count);
    ret->chosen = chosen;
    ret->digest = *ret_executes ? digest : str_null();
    if (!api_body_end(call))
        return false;
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++) {
        if (kinds[i] == NULL || !str_equal_text(to, kinds[i]))
            continue;
        ret->reset = (enum offset_reset)i;
        if (has_value || i == RESET_EARLIEST || i == RESET_LATEST)
            return true;
        http_problem(call, 422, NULL, "value",
                     "give the time in ms, the offset, or the number of records to shift by");
        return false;
    }
    http_problem(call, 422, NULL, "to", "expected earliest, latest, time, offset or shift");
    return false;
}

static void put_plan(const struct offsets_plan *plan, struct buf *to)
{
    json_open(to, NULL, '{');
    json_open(to, "partitions", '[');
    for (const struct offset_change *change = plan->at; change < plan->at + plan->count; change++) {
        json_open(to, NULL, '{');
        json_put_text(to, "topic", change->topic);
        json_put_number(to, "partition", change->partition);
        json_put_known(to, "old", change->old);
        json_put_number(to, "new", change->target);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_put_number(to, "again", plan->again);
    json_put_number(to, "skipped", plan->skipped);
    json_put_text(to, "digest", plan->digest);
    json_close(to, '}');
}

void handle_reset_offsets(struct http_call *call)
{
    struct offsets_request request = {0};
    struct offsets_plan plan;
    struct group_state group;
    struct group_call groups;
    bool executes = false, ok;

    if (!read_reset(call, &request, &executes) || !group_call_open(call, ACL_READ, &groups, &group))
        return;
    ok = group_plan_reset(&groups.client, &group, &request, &plan);
    if (plan.is_outdated) {
        http_problem(call, 409, NULL, "digest", "%s", groups.client.problem);
    } else if (!ok && groups.client.error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        http_problem(call, 422, "UNKNOWN_TOPIC_OR_PARTITION", "topics", "%s", groups.client.problem);
    } else if (ok && plan.count == 0) {
        http_problem(call, 422, NULL, "topics",
                     "there are no offsets to reset; list existing topics in \"topics\"");
    } else if (!ok || (executes && !group_reset_offsets(&groups.client, &group, &plan))) {
        group_call_fail(&groups, groups.client.error == KAFKA_LEADER_NOT_AVAILABLE ||
                                         groups.client.error == KAFKA_INVALID_REQUEST
                                     ? "topics"
                                     : NULL);
    } else {
        put_plan(&plan, &call->response_body);
        api_respond(call);
    }
}

void handle_delete_group_offsets(struct http_call *call)
{
    struct chosen_partition topic = {.partition = ALL_PARTITIONS};
    const struct offsets_request request = {.chosen = &topic, .chosen_count = 1};
    struct offsets_plan plan;
    struct group_state group;
    struct group_call groups;

    if (!api_body_text(call, "topic", "\"topic\" must name the topic whose offsets to delete",
                       &topic.topic) ||
        !group_call_open(call, ACL_DELETE, &groups, &group))
        return;
    if (!group_plan_offset_deletion(&groups.client, &group, &request, &plan) ||
        !group_delete_offsets(&groups.client, &group, &plan))
        group_call_fail(&groups, "topic");
    else if (plan.count == 0)
        http_problem(call, 404, NULL, "topic", "the group has no offsets for this topic");
    else
        http_respond(call, 204, API_JSON);
}
