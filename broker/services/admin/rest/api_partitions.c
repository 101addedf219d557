#include "broker/services/admin/rest/api_partitions.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/rest/api_replicas.h"
#include "broker/services/admin/rest/api_topics.h"
#include "broker/services/admin/stats/remote_logs.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_sender.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/ops/growth/growth.h"

#include "msg/alter_replica_log_dirs.h"
#include "msg/create_partitions.h"

#include <stdlib.h>

#define TIMEOUT_MS 30000

/* ---- describing partitions ---- */

/* Returns the time since the last write of the oldest open transaction, or -1 if none is open. */
static int64_t open_transaction_ms(struct partition *partition, const struct log_offsets *offsets,
                                   int64_t now_ms)
{
    struct log_producer *producers;
    int64_t silent_ms = -1;
    unsigned count;

    if (offsets->last_stable >= offsets->high_watermark ||
        partition_producers(partition, &producers, &count) != PST_OK)
        return -1;
    for (unsigned i = 0; i < count; i++) {
        if (producers[i].txn_first_offset == offsets->last_stable)
            silent_ms = max_i64(now_ms - producers[i].last_timestamp_ms, 0);
    }
    free(producers);
    return silent_ms;
}

/* Returns -1 for a record in the object store, because a page that polls must not cause downloads. */
static int64_t oldest_time(struct partition *partition, const struct log_offsets *offsets)
{
    struct listed_offset first;

    if (offsets->start == offsets->high_watermark || offsets->start < offsets->local_start ||
        partition_find_time(partition, 0, offsets->high_watermark, &first) != PST_OK)
        return -1;
    return first.timestamp_ms;
}

static void put_log(struct buf *to, struct partition *partition, const struct log_summary *log,
                    int64_t now_ms, bool shows_dir)
{
    json_put_number(to, "start", log->offsets.start);
    json_put_number(to, "local_start", log->offsets.local_start);
    json_put_number(to, "end", log->offsets.end);
    json_put_number(to, "bytes", log->size_bytes);
    json_put_text(to, "dir", shows_dir ? str_of(log_dir_path(log->dir)) : str_null());
    json_put_bool(to, "online", !log->is_offline);
    json_put_known(to, "oldest_ms", oldest_time(partition, &log->offsets));
    json_put_known(to, "newest_ms", partition_newest_time(partition));
    json_put_number(to, "last_stable", log->offsets.last_stable);
    json_put_known(to, "open_transaction_ms", open_transaction_ms(partition, &log->offsets, now_ms));
}

/* For a partition whose log could not be opened or is on other brokers. `remote` may be NULL. */
static void put_no_log(struct buf *to, const struct reported_log *remote, bool online)
{
    static const struct reported_log unknown = {
        .bytes = -1, .range = {.start = -1, .end = -1}, .newest_ms = -1};
    const struct reported_log *log = remote != NULL && remote->is_remote ? remote : &unknown;

    json_put_known(to, "start", log->range.start);
    json_put_null(to, "local_start");
    json_put_known(to, "end", log->range.end);
    json_put_known(to, "bytes", log->bytes);
    json_put_null(to, "dir");
    json_put_bool(to, "online", online);
    json_put_null(to, "oldest_ms");
    json_put_known(to, "newest_ms", log->newest_ms);
    json_put_null(to, "last_stable");
    json_put_null(to, "open_transaction_ms");
}

static void put_partition_facts(struct http_call *call, const struct metadata_image *image,
                                const struct remote_topic *remote, int32_t index)
{
    const struct metadata_topic *topic = remote->topic;
    struct partition *partition = NULL;
    struct log_summary log;

    json_open(&call->response_body, NULL, '{');
    json_put_number(&call->response_body, "partition", index);
    if (partition_table_find(call->admin->api->partition_table, metadata_topic_name(topic), index,
                             &partition) == PST_OK &&
        partition_summarize_log(partition, &log)) {
        put_log(&call->response_body, partition, &log, clock_wall_ms(call->admin->api->clock),
                api_may_cluster(call, ACL_DESCRIBE));
    } else {
        put_no_log(&call->response_body, remote->logs == NULL ? NULL : &remote->logs[index],
                   partition == NULL && topic->partitions[index]->leader != METADATA_NO_LEADER);
    }
    partition_unref(partition);
    json_put_known(&call->response_body, "remote_bytes", remote->bucket[index].remote_bytes);
    json_put_known(&call->response_body, "backlog_bytes", remote->bucket[index].backlog_bytes);
    put_replicas(call, image, topic, index);
    json_close(&call->response_body, '}');
}

void handle_get_partitions(struct http_call *call)
{
    const struct metadata_image *image;
    const struct metadata_topic *topic;
    struct remote_topic remote;
    int64_t after;
    int64_t limit;
    int64_t end;

    if (!api_number(call, "after", -1, -1, INT32_MAX, &after) ||
        !api_number(call, "limit", API_LIMIT, 1, API_LIMIT_MAX, &limit))
        return;
    topic = api_topic(call);
    image = topic == NULL ? NULL : api_image(call);
    if (image == NULL)
        return;
    remote.topic = topic;
    if (!remote_logs_read(call->admin->api, call->principal, call->arena, &remote, 1, REMOTE_ALL)) {
        api_no_memory(call);
        return;
    }
    end = after + 1 + limit < topic->partition_count ? after + 1 + limit : topic->partition_count;
    json_open(&call->response_body, NULL, '{');
    json_put_number(&call->response_body, "total", topic->partition_count);
    json_put_text(&call->response_body, "next",
                  end == topic->partition_count ? str_null()
                                                : str_of(arena_printf(call->arena, "%d", (int)end - 1)));
    json_open(&call->response_body, "partitions", '[');
    for (int64_t i = after + 1; i < end; i++)
        put_partition_facts(call, image, &remote, (int32_t)i);
    json_close(&call->response_body, ']');
    json_close(&call->response_body, '}');
    api_respond(call);
}

/* ---- adding partitions ---- */

/* Returns false if it has ended the call. */
static bool check_wanted_growth(struct http_call *call, int32_t count)
{
    struct http_sender sender = http_sender_of(call, TIMEOUT_MS);
    char problem[GROWTH_PROBLEM_BYTES];
    enum kafka_error error = topic_growth_check(&sender.base, NULL, call->values[0], count, problem);

    if (error != KAFKA_NONE)
        http_kafka_problem(call, error, str_of(problem), "count");
    return error == KAFKA_NONE;
}

static bool read_wanted_count(struct http_call *call, int64_t *ret, bool *ret_is_forced)
{
    struct json_item body = api_body(call);

    *ret = -1;
    *ret_is_forced = false;
    JSON_READ_FIELDS(body, {"count", .number = ret}, {"force", .flag = ret_is_forced});
    if (*ret < 0 || *ret > INT32_MAX)
        json_fail(body, "\"count\" must be the new total number of partitions");
    return api_body_end(call);
}

static bool has_last_partition(const struct metadata_image *image, const void *arg)
{
    const struct create_partitions_request_topic *topic = arg;

    return metadata_has_partition(image, topic->name, topic->count - 1);
}

void handle_post_partitions(struct http_call *call)
{
    struct create_partitions_request_topic topic;
    struct create_partitions_request request;
    struct create_partitions_response response;
    int64_t count;
    bool is_forced;

    if (!read_wanted_count(call, &count, &is_forced) ||
        (!is_forced && !check_wanted_growth(call, (int32_t)count)))
        return;
    message_init(&create_partitions_request_topic_schema, &topic);
    topic.name = call->values[0];
    topic.count = (int32_t)count;
    topic.assignments_count = -1;
    message_init(&create_partitions_request_schema, &request);
    request.topics = &topic;
    request.topics_count = 1;
    request.timeout_ms = TIMEOUT_MS;
    if (!local_client_send_or_fail(call, API_CREATE_PARTITIONS, 3, &request, &response))
        return;
    if (response.results_count != 1) {
        http_problem(call, 500, NULL, NULL, "the broker's response has %d topics instead of one",
                     response.results_count);
    } else if (response.results[0].error_code != KAFKA_NONE) {
        http_kafka_problem(call, response.results[0].error_code, response.results[0].error_message, "count");
    } else {
        api_await_change(call, has_last_partition, &topic);
        json_open(&call->response_body, NULL, '{');
        json_put_number(&call->response_body, "partitions", count);
        json_close(&call->response_body, '}');
        api_respond(call);
    }
}

/* ---- moving a partition to another log directory ---- */

void handle_move_partition(struct http_call *call)
{
    struct alter_replica_log_dirs_request_alter_replica_log_dir_topic topic;
    struct alter_replica_log_dirs_request_alter_replica_log_dir dir;
    struct alter_replica_log_dirs_request request;
    struct alter_replica_log_dirs_response response;
    int64_t index;
    int32_t partition;

    if (!api_segment_number(call, 1, INT32_MAX, &index))
        return;
    message_init(&alter_replica_log_dirs_request_alter_replica_log_dir_schema, &dir);
    if (!api_body_text(call, "dir", "\"dir\" must name the target log directory", &dir.path))
        return;
    partition = (int32_t)index;
    message_init(&alter_replica_log_dirs_request_alter_replica_log_dir_topic_schema, &topic);
    topic.name = call->values[0];
    topic.partitions = &partition;
    topic.partitions_count = 1;
    dir.topics = &topic;
    dir.topics_count = 1;
    message_init(&alter_replica_log_dirs_request_schema, &request);
    request.dirs = &dir;
    request.dirs_count = 1;
    if (!local_client_send_or_fail(call, API_ALTER_REPLICA_LOG_DIRS, 2, &request, &response))
        return;
    if (response.results_count != 1 || response.results[0].partitions_count != 1)
        http_problem(call, 500, NULL, NULL, "the broker's response has no result for the partition");
    else if (response.results[0].partitions[0].error_code == KAFKA_POLICY_VIOLATION)
        http_kafka_problem(call, KAFKA_POLICY_VIOLATION,
                           STR_LITERAL("the partition does not fit under that directory's disk limit: raise "
                                       "penstock.log.dir.retention.bytes, or delete records"),
                           "dir");
    else if (response.results[0].partitions[0].error_code != KAFKA_NONE)
        http_kafka_problem(call, response.results[0].partitions[0].error_code, str_null(), "dir");
    else
        http_respond(call, 202, API_JSON);
}
