/* Resets and deletes a group's offsets.
 *
 * A reset takes two requests. The first returns a plan. The second repeats the first with the plan's
 * digest, and changes nothing if the group has committed in between. The digest leaves out the partitions'
 * end offsets, which never stand still on a busy topic. */
#include "broker/core/metadata/image/image.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/rest/api_groups.h"
#include "broker/services/admin/rest/group_offsets.h"
#include "broker/services/admin/rest/group_view.h"
#include "broker/services/admin/rest/share_offsets.h"
#include "broker/services/admin/stats/store_wait.h"
#include "broker/services/admin/stats/topic_facts.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/groups/offset_reset.h"

#include "msg/offset_commit.h"
#include "msg/offset_delete.h"

#include <inttypes.h>

#define TOPICS_MAX           1000
#define TOPIC_PARTITIONS_MAX 1000 /* limits an explicit list of partitions */
#define PARTITIONS_MAX       100000
#define NO_RESPONSE          INT64_MIN
#define SEARCH_FAILED        (INT64_MIN + 1)

struct reset_topic {
    struct str name;
    int32_t *partitions; /* NULL means all */
    int32_t partition_count;
};

struct reset {
    struct str to; /* earliest, latest, time, offset, shift */
    enum offset_reset kind;
    int64_t value;
    bool has_value;
    struct reset_topic *topics; /* if empty, the topics that have committed offsets */
    int32_t topic_count;
    bool execute;
    struct str digest;

    struct partition_lag *lags; /* the partitions to reset */
    int64_t *targets;
    int32_t count;
};

/* ---- parsing the request ---- */

static void read_reset_partitions(struct http_call *call, struct json_item list, struct reset_topic *topic)
{
    struct json_item item;
    int64_t partition;

    if (json_is_null(list))
        return;
    topic->partitions = arena_array(call->arena, TOPIC_PARTITIONS_MAX, sizeof *topic->partitions);
    if (topic->partitions == NULL || json_kind(list.json) != '[')
        json_fail(list, "a topic's partitions must be a list, or null for all");
    while (json_next_up_to(&list, '[', TOPIC_PARTITIONS_MAX, "there are too many partitions", &item) &&
           json_number_in(item, 0, INT32_MAX, "a partition must be a non-negative integer", &partition))
        topic->partitions[topic->partition_count++] = (int32_t)partition;
}

static bool read_reset(struct http_call *call, struct reset *ret)
{
    struct json_item value, topics, topic;

    JSON_READ_FIELDS(api_body(call), {"to", .text = &ret->to}, {"value", .item = &value},
                     {"topics", .item = &topics}, {"execute", .flag = &ret->execute},
                     {"digest", .text = &ret->digest});
    ret->has_value = json_number(value, &ret->value);
    while (json_next_up_to(&topics, '{', TOPICS_MAX, "there are too many topics", &topic)) {
        ret->topics[ret->topic_count].name = topic.name;
        read_reset_partitions(call, topic, &ret->topics[ret->topic_count++]);
    }
    return api_body_end(call);
}

static bool check_reset(struct http_call *call, struct reset *reset)
{
    static const struct {
        const char *name;
        enum offset_reset kind;
        bool needs_value;
    } kinds[] = {{"earliest", RESET_EARLIEST, false},
                 {"latest", RESET_LATEST, false},
                 {"time", RESET_TIME, true},
                 {"offset", RESET_OFFSET, true},
                 {"shift", RESET_SHIFT, true}};

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (!str_equal_text(reset->to, kinds[i].name))
            continue;
        reset->kind = kinds[i].kind;
        if (reset->has_value || !kinds[i].needs_value)
            return true;
        http_problem(call, 422, NULL, "value",
                     "give the time in ms, the offset, or the number of records to shift by");
        return false;
    }
    http_problem(call, 422, NULL, "to", "expected earliest, latest, time, offset or shift");
    return false;
}

/* ---- the plan ---- */

static void add_reset_partition(struct reset *reset, const struct partition_lag *entry)
{
    if (reset->count < PARTITIONS_MAX)
        reset->lags[reset->count] = *entry;
    reset->count++; /* choose_reset_partitions rejects a count above the limit */
}

/* Returns the group's committed offset for each partition of the topic, with -1 for none. Returns NULL if
 * out of memory. */
static int64_t *list_committed(struct http_call *call, const struct metadata_topic *topic,
                               const struct group_lag *lags)
{
    int64_t *committed = arena_array(call->arena, (size_t)topic->partition_count, sizeof *committed);

    for (int32_t i = 0; i < topic->partition_count && committed != NULL; i++)
        committed[i] = -1;
    for (int32_t i = 0; i < lags->count && committed != NULL; i++) {
        if (lags->at[i].partition < topic->partition_count &&
            str_equal(lags->at[i].topic, metadata_topic_name(topic)))
            committed[lags->at[i].partition] = lags->at[i].offsets.committed;
    }
    return committed;
}

/* Returns false if the call has ended. */
static bool add_reset_topic(struct http_call *call, struct reset *reset, const struct reset_topic *wanted,
                            const struct metadata_topic *topic, const struct group_lag *lags)
{
    const int64_t *committed = list_committed(call, topic, lags);
    int32_t count = wanted->partitions != NULL ? wanted->partition_count : topic->partition_count;

    if (committed == NULL) {
        api_no_memory(call);
        return false;
    }
    for (int32_t i = 0; i < count; i++) {
        struct partition_lag entry = {.topic = wanted->name,
                                      .partition = wanted->partitions != NULL ? wanted->partitions[i] : i};

        if (entry.partition >= topic->partition_count) {
            http_problem(call, 422, "UNKNOWN_TOPIC_OR_PARTITION", "topics",
                         "%.*s %d: there is no such partition", STR_FORMAT(entry.topic), entry.partition);
            return false;
        }
        entry.offsets.committed = committed[entry.partition];
        add_reset_partition(reset, &entry);
    }
    return true;
}

static bool choose_reset_partitions(struct http_call *call, struct reset *reset, const struct group_lag *lags)
{
    const struct metadata_image *image = api_image(call);

    if (image == NULL)
        return false;
    for (int32_t i = 0; i < lags->count && reset->topic_count == 0; i++) {
        if (metadata_has_partition(image, lags->at[i].topic, lags->at[i].partition))
            add_reset_partition(reset, &lags->at[i]);
    }
    for (int32_t i = 0; i < reset->topic_count; i++) {
        const struct metadata_topic *topic = metadata_topic_find(image, reset->topics[i].name);

        if (!api_require(call, ACL_DESCRIBE, ACL_TOPIC, reset->topics[i].name))
            return false;
        if (topic == NULL) {
            http_problem(call, 422, "UNKNOWN_TOPIC_OR_PARTITION", "topics", "%.*s: there is no such topic",
                         STR_FORMAT(reset->topics[i].name));
            return false;
        }
        if (!add_reset_topic(call, reset, &reset->topics[i], topic, lags))
            return false;
    }
    if (reset->count > PARTITIONS_MAX) {
        http_problem(call, 422, NULL, "topics", "at most %d partitions can be reset at once", PARTITIONS_MAX);
        return false;
    }
    if (reset->count > 0)
        return true;
    http_problem(call, 422, NULL, "topics",
                 "there are no offsets to reset; list existing topics in \"topics\"");
    return false;
}

/* Looks up the range of each partition. For a reset to a time, also stores the offset for that time in
 * `targets`, or -1 if no record is that recent. */
static void measure_reset(const struct http_call *call, struct reset *reset)
{
    const struct api_env *api = call->admin->api;
    struct group_lag lags = {.at = reset->lags, .count = reset->count};
    /* negative timestamps are special in ListOffsets */
    int64_t time_ms = max_i64(reset->value, 0);
    int64_t wait_us = STORE_WAIT_US;
    struct leader_offsets offsets;

    leader_offsets_begin(&offsets, api, call->principal);
    group_lag_measure(&lags, &offsets);
    for (int32_t i = 0; i < reset->count && reset->kind == RESET_TIME; i++) {
        const struct partition_lag *entry = &reset->lags[i];

        reset->targets[i] = NO_RESPONSE;
        if (leader_offsets_want(&offsets, entry->topic, entry->partition, time_ms, &reset->targets[i]))
            continue;
        reset->targets[i] = topic_offset_at(api->partition_table, entry->topic, entry->partition, time_ms,
                                            entry->offsets.end, &wait_us);
        if (reset->targets[i] < 0)
            reset->targets[i] = SEARCH_FAILED;
    }
    leader_offsets_end(&offsets);
}

static struct str digest_of(struct http_call *call, const struct reset *reset)
{
    uint64_t sum = str_hash(reset->to);

    for (int32_t i = 0; i < reset->count; i++) {
        const struct partition_lag *entry = &reset->lags[i];
        char *text =
            arena_printf(call->arena, "%.*s %" PRId32 " %" PRId64 " %" PRId64, STR_FORMAT(entry->topic),
                         entry->partition, entry->offsets.committed, reset->value);

        sum = sum * 31 + str_hash(str_of(text));
    }
    return str_of(arena_printf(call->arena, "%016" PRIx64, sum));
}

static void put_plan(struct http_call *call, const struct reset *reset)
{
    struct buf *to = &call->response_body;
    int64_t again = 0;
    int64_t skipped = 0;

    json_open(to, NULL, '{');
    json_open(to, "partitions", '[');
    for (int32_t i = 0; i < reset->count; i++) {
        const struct partition_lag *entry = &reset->lags[i];
        int64_t from = consumer_first_unread(entry->offsets);

        again += partition_lag_between(call->admin->api, entry, reset->targets[i], from);
        skipped += partition_lag_between(call->admin->api, entry, from, reset->targets[i]);
        json_open(to, NULL, '{');
        json_put_text(to, "topic", entry->topic);
        json_put_number(to, "partition", entry->partition);
        json_put_known(to, "old", entry->offsets.committed);
        json_put_number(to, "new", reset->targets[i]);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_put_number(to, "again", again);
    json_put_number(to, "skipped", skipped);
    json_put_text(to, "digest", digest_of(call, reset));
    json_close(to, '}');
}

/* ---- executing the plan ---- */

static bool commit_targets(struct http_call *call, const struct reset *reset)
{
    /* a topic may appear more than once */
    struct offset_commit_request_topic *topics =
        arena_array(call->arena, (size_t)reset->count, sizeof *topics);
    struct offset_commit_request_partition *partitions =
        arena_array(call->arena, (size_t)reset->count, sizeof *partitions);
    struct offset_commit_request request;
    struct offset_commit_response response;

    if (topics == NULL || partitions == NULL) {
        api_no_memory(call);
        return false;
    }
    message_init(&offset_commit_request_schema, &request);
    request.group_id = call->values[0];
    request.member_id = STR_LITERAL("");
    request.topics = topics;
    request.topics_count = 0;
    for (int32_t i = 0; i < reset->count; i++) {
        struct offset_commit_request_topic *topic = &topics[request.topics_count];

        message_init(&offset_commit_request_partition_schema, &partitions[i]);
        partitions[i].partition_index = reset->lags[i].partition;
        partitions[i].committed_offset = reset->targets[i];
        partitions[i].committed_metadata = STR_LITERAL("");
        if (i > 0 && str_equal(reset->lags[i].topic, reset->lags[i - 1].topic)) {
            topic[-1].partitions_count++;
            continue;
        }
        message_init(&offset_commit_request_topic_schema, topic);
        topic->name = reset->lags[i].topic;
        topic->partitions = &partitions[i];
        topic->partitions_count = 1;
        request.topics_count++;
    }
    if (!local_client_send_or_fail(call, API_OFFSET_COMMIT, 9, &request, &response))
        return false;
    for (int32_t i = 0; i < response.topics_count; i++) {
        for (int32_t j = 0; j < response.topics[i].partitions_count; j++) {
            if (response.topics[i].partitions[j].error_code != KAFKA_NONE) {
                http_kafka_problem(call, response.topics[i].partitions[j].error_code, str_null(), NULL);
                return false;
            }
        }
    }
    return true;
}

/* An active member would overwrite the reset with its next commit. */
static bool is_without_members(struct http_call *call, const struct group_view *view)
{
    if (view->member_count == 0)
        return true;
    http_problem(call, 409, "NON_EMPTY_GROUP", NULL,
                 "the group has %d members; stop them first: %.*s on %.*s%s", view->member_count,
                 STR_FORMAT(view->members[0].client_id), STR_FORMAT(view->members[0].host),
                 view->member_count > 1 ? " and others" : "");
    return false;
}

static bool make_plan(struct http_call *call, struct reset *reset)
{
    struct group_lag lags;

    if (!group_lag_list(call, call->values[0], &lags))
        return false;
    if (lags.error != KAFKA_NONE) {
        http_kafka_problem(call, lags.error, str_null(), NULL);
        return false;
    }
    if (!choose_reset_partitions(call, reset, &lags))
        return false;
    measure_reset(call, reset);
    for (int32_t i = 0; i < reset->count; i++) {
        const struct partition_lag *entry = &reset->lags[i];
        struct consumer_offsets offsets = entry->offsets;
        int64_t value = reset->kind == RESET_TIME ? reset->targets[i] : reset->value;
        const char *refusal;

        if (reset->targets[i] == SEARCH_FAILED && offsets.end >= 0) {
            http_problem(
                call, 503, "KAFKA_STORAGE_ERROR", "topics",
                "%.*s %d: the disk or the object store has not supplied the records of that time; try again",
                STR_FORMAT(entry->topic), entry->partition);
            return false;
        }
        if (reset->targets[i] == NO_RESPONSE)
            offsets.end = -1;
        refusal = offset_reset_target(reset->kind, value, offsets, &reset->targets[i]);
        if (refusal != NULL) {
            bool is_offline = offsets.start < 0 || offsets.end < 0;

            http_problem(call, is_offline ? 503 : 422, is_offline ? "LEADER_NOT_AVAILABLE" : NULL, "topics",
                         "%.*s %d: %s", STR_FORMAT(entry->topic), entry->partition, refusal);
            return false;
        }
    }
    return true;
}

void handle_reset_offsets(struct http_call *call)
{
    struct reset reset = {.topics = arena_array(call->arena, TOPICS_MAX, sizeof *reset.topics),
                          .lags = arena_array(call->arena, PARTITIONS_MAX, sizeof *reset.lags),
                          .targets = arena_array(call->arena, PARTITIONS_MAX, sizeof *reset.targets)};
    struct group_view view;

    if (reset.topics == NULL || reset.lags == NULL || reset.targets == NULL) {
        api_no_memory(call);
        return;
    }
    if (!read_reset(call, &reset) || !check_reset(call, &reset) || !make_plan(call, &reset) ||
        !group_view_read(call, call->values[0], str_null(), &view) || !is_without_members(call, &view))
        return;
    if (reset.execute && !str_equal(reset.digest, digest_of(call, &reset))) {
        http_problem(call, 409, NULL, "digest",
                     "the committed offsets have changed since the plan was made; request a new plan");
        return;
    }
    if (reset.execute && (str_equal_text(view.protocol, "share")
                              ? !share_offsets_set(call, view.name, reset.lags, reset.targets, reset.count)
                              : !commit_targets(call, &reset)))
        return;
    put_plan(call, &reset);
    api_respond(call);
}

/* ---- deleting the offsets of a topic ---- */

void handle_delete_group_offsets(struct http_call *call)
{
    struct offset_delete_request_topic topic;
    struct offset_delete_request request;
    struct offset_delete_response response;
    struct group_lag lags;
    enum kafka_error error;

    message_init(&offset_delete_request_topic_schema, &topic);
    if (!api_body_text(call, "topic", "\"topic\" must name the topic whose offsets to delete", &topic.name) ||
        !group_lag_list(call, call->values[0], &lags))
        return;
    topic.partitions = arena_array(call->arena, (size_t)lags.count, sizeof topic.partitions[0]);
    for (int32_t i = 0; i < lags.count && topic.partitions != NULL; i++) {
        if (str_equal(lags.at[i].topic, topic.name))
            topic.partitions[topic.partitions_count++].partition_index = lags.at[i].partition;
    }
    if (topic.partitions_count == 0) {
        http_problem(call, 404, NULL, "topic", "the group has no offsets for this topic");
        return;
    }
    if (lags.is_share) {
        if (share_offsets_delete(call, call->values[0], topic.name))
            http_respond(call, 204, API_JSON);
        return;
    }
    message_init(&offset_delete_request_schema, &request);
    request.group_id = call->values[0];
    request.topics = &topic;
    request.topics_count = 1;
    if (!local_client_send_or_fail(call, API_OFFSET_DELETE, 0, &request, &response))
        return;
    error = response.error_code;
    for (int32_t i = 0;
         error == KAFKA_NONE && response.topics_count == 1 && i < response.topics[0].partitions_count; i++)
        error = response.topics[0].partitions[i].error_code;
    if (error == KAFKA_NONE)
        http_respond(call, 204, API_JSON);
    else
        http_kafka_problem(call, error, str_null(), "topic");
}
