/* Requests that go to partition leaders (ListOffsets, DeleteRecords, DescribeProducers), and
 * DescribeLogDirs. */
#include "client/admin/admin_offsets.h"

#include "client/core/leaders.h"
#include "client/core/result.h"
#include "msg/delete_records.h"
#include "msg/describe_log_dirs.h"
#include "msg/describe_producers.h"
#include "msg/list_offsets.h"
#include "protocol/api.h"

#include <stdlib.h>

static bool name_is_valid(const char *topic, int32_t partition)
{
    return topic != NULL && topic[0] != '\0' && partition >= 0;
}

/* ---- offsets ---- */

struct offsets_arg {
    struct pst_client *client;
    struct pst_offset_query *queries;
    struct offset_gaps *gaps; /* one for each query, or NULL */
    bool ignores_isolation;
};

/* Clears the fields that the negotiated version lacks.  The version is unknown when the request is built. */
static void shape_offsets(void *request, int16_t version)
{
    struct list_offsets_request *it = request;

    if (version < 2)
        it->isolation_level = 0;
    if (version < 10)
        it->timeout_ms = 0;
    for (int32_t i = 0; version < 4 && i < it->topics_count; i++)
        it->topics[i].partitions[0].current_leader_epoch = -1;
}

static void *build_offsets(struct arena *arena, const struct leader_item *items, const size_t *chosen,
                           size_t count, void *arg)
{
    struct offsets_arg *offsets = arg;
    struct list_offsets_request *request = arena_alloc(arena, sizeof *request);
    struct list_offsets_request_topic *topics = arena_array(arena, count, sizeof *topics);
    struct list_offsets_request_partition *partitions = arena_array(arena, count, sizeof *partitions);

    if (request == NULL || topics == NULL || partitions == NULL)
        return NULL;
    message_init(&list_offsets_request_schema, request);
    request->replica_id = -1;
    request->wants_gaps = offsets->gaps != NULL;
    request->isolation_level =
        (int8_t)(offsets->ignores_isolation ? 0 : client_option(offsets->client, OPTION_ISOLATION));
    request->timeout_ms = (int32_t)client_option(offsets->client, OPTION_REQUEST_TIMEOUT);
    request->topics = topics;
    request->topics_count = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        message_init(&list_offsets_request_topic_schema, &topics[i]);
        message_init(&list_offsets_request_partition_schema, &partitions[i]);
        topics[i].name = str_of(items[chosen[i]].topic);
        topics[i].partitions = &partitions[i];
        topics[i].partitions_count = 1;
        partitions[i].partition_index = items[chosen[i]].partition;
        partitions[i].current_leader_epoch = items[chosen[i]].leader_epoch;
        partitions[i].timestamp = offsets->queries[chosen[i]].timestamp_ms;
    }
    return request;
}

static void take_listed_offsets(const void *message, int16_t version, struct leader_item *items,
                                const size_t *chosen, size_t count, void *arg)
{
    const struct list_offsets_response *response = message;
    struct offsets_arg *offsets = arg;

    (void)version;
    for (int32_t i = 0; i < response->topics_count; i++) {
        for (int32_t k = 0; k < response->topics[i].partitions_count; k++) {
            const struct list_offsets_response_partition_response *from = &response->topics[i].partitions[k];
            size_t at = leader_find(items, chosen, count, response->topics[i].name, from->partition_index);

            if (at == SIZE_MAX)
                continue;
            outcome_set(items[at].outcome, from->error_code, str_null());
            offsets->queries[at].offset = from->offset;
            offsets->queries[at].record_timestamp_ms = from->timestamp;
            offsets->queries[at].leader_epoch = from->leader_epoch;
            if (offsets->gaps != NULL)
                offsets->gaps[at] = offset_gaps_listed(from);
        }
    }
}

/* A round has at most one query per partition, because a response does not repeat the requested timestamp. */
static pst_err_t list_round(struct pst_client *client, bool ignores_isolation,
                            struct pst_offset_query *queries, size_t count, int64_t timeout_ms,
                            struct offset_gaps *ret_gaps, struct pst_error *error)
{
    struct leader_item *items = calloc(count + 1, sizeof *items);
    struct offsets_arg arg = {client, queries, ret_gaps, ignores_isolation};
    struct leader_work work = {
        .call = {.api_key = API_LIST_OFFSETS, .version_min = 1, .version_max = 10, .shape = shape_offsets},
        .build = build_offsets,
        .take = take_listed_offsets,
        .arg = &arg};
    pst_err_t code;

    if (items == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++) {
        items[i] =
            (struct leader_item){queries[i].topic, queries[i].partition, &queries[i].outcome, true, -1};
        queries[i].offset = -1;
        queries[i].record_timestamp_ms = -1;
        queries[i].leader_epoch = -1;
        if (queries[i].timestamp_ms == PST_TIME_MAX_TIMESTAMP)
            work.call.version_min = 7;
    }
    code = leaders_do(client, &work, items, count, timeout_ms, error);
    free(items);
    return code;
}

static bool repeats(const struct pst_offset_query *queries, size_t from, size_t index)
{
    for (size_t i = from; i < index; i++)
        if (queries[i].partition == queries[index].partition &&
            strcmp(queries[i].topic, queries[index].topic) == 0)
            return true;
    return false;
}

pst_err_t pst_list_offsets(struct pst_client *client, struct pst_offset_query *queries, size_t count,
                           int64_t timeout_ms, struct pst_error *error)
{
    return admin_list_offsets(client, queries, count, timeout_ms, NULL, error);
}

static pst_err_t list_in_rounds(struct pst_client *client, bool ignores_isolation,
                                struct pst_offset_query *queries, size_t count, int64_t timeout_ms,
                                struct offset_gaps *ret_gaps, struct pst_error *error)
{
    int64_t deadline_us;
    size_t from = 0;

    if (client == NULL || (queries == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and queries must be given");
    for (size_t i = 0; i < count; i++)
        if (!name_is_valid(queries[i].topic, queries[i].partition) ||
            queries[i].timestamp_ms < PST_TIME_MAX_TIMESTAMP)
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "query %zu has an invalid topic, partition or timestamp", i);
    deadline_us = call_deadline_us(client, timeout_ms);
    while (from < count) {
        int64_t left_ms = (deadline_us - client_now_us(client)) / 1000;
        size_t to = from + 1;
        pst_err_t code;

        while (to < count && !repeats(queries, from, to))
            to++;
        code = list_round(client, ignores_isolation, queries + from, to - from, left_ms < 0 ? 0 : left_ms,
                          ret_gaps == NULL ? NULL : ret_gaps + from, error);
        if (code != PST_ERR_NONE)
            return code;
        from = to;
    }
    return PST_ERR_NONE;
}

pst_err_t admin_list_offsets(struct pst_client *client, struct pst_offset_query *queries, size_t count,
                             int64_t timeout_ms, struct offset_gaps *ret_gaps, struct pst_error *error)
{
    return list_in_rounds(client, false, queries, count, timeout_ms, ret_gaps, error);
}

pst_err_t admin_list_uncommitted_offsets(struct pst_client *client, struct pst_offset_query *queries,
                                         size_t count, int64_t timeout_ms, struct offset_gaps *ret_gaps,
                                         struct pst_error *error)
{
    return list_in_rounds(client, true, queries, count, timeout_ms, ret_gaps, error);
}

pst_err_t pst_watermarks(struct pst_client *client, const char *topic, int32_t partition, int64_t timeout_ms,
                         int64_t *ret_low, int64_t *ret_high, struct pst_error *error)
{
    struct pst_offset_query queries[2] = {
        {.topic = topic, .partition = partition, .timestamp_ms = PST_TIME_EARLIEST},
        {.topic = topic, .partition = partition, .timestamp_ms = PST_TIME_LATEST},
    };
    pst_err_t code = pst_list_offsets(client, queries, 2, timeout_ms, error);

    if (code != PST_ERR_NONE)
        return code;
    for (int i = 0; i < 2; i++)
        if (queries[i].outcome.code != PST_ERR_NONE)
            return error_set(error, queries[i].outcome.code, "%.100s-%d: %.100s", topic, partition,
                             queries[i].outcome.text);
    *ret_low = queries[0].offset;
    *ret_high = queries[1].offset;
    return PST_ERR_NONE;
}

/* ---- deletion of records ---- */

static void *build_deletion(struct arena *arena, const struct leader_item *items, const size_t *chosen,
                            size_t count, void *arg)
{
    const struct pst_record_deletion *deletions = arg;
    struct delete_records_request *request = arena_alloc(arena, sizeof *request);
    struct delete_records_request_topic *topics = arena_array(arena, count, sizeof *topics);
    struct delete_records_request_partition *partitions = arena_array(arena, count, sizeof *partitions);

    if (request == NULL || topics == NULL || partitions == NULL)
        return NULL;
    message_init(&delete_records_request_schema, request);
    request->timeout_ms = 30000; /* for replication; the caller's deadline still applies */
    request->topics = topics;
    request->topics_count = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        message_init(&delete_records_request_topic_schema, &topics[i]);
        message_init(&delete_records_request_partition_schema, &partitions[i]);
        topics[i].name = str_of(items[chosen[i]].topic);
        topics[i].partitions = &partitions[i];
        topics[i].partitions_count = 1;
        partitions[i].partition_index = items[chosen[i]].partition;
        partitions[i].offset = deletions[chosen[i]].before_offset;
    }
    return request;
}

static void take_deletion(const void *message, int16_t version, struct leader_item *items,
                          const size_t *chosen, size_t count, void *arg)
{
    const struct delete_records_response *response = message;
    struct pst_record_deletion *deletions = arg;

    (void)version;
    for (int32_t i = 0; i < response->topics_count; i++) {
        for (int32_t k = 0; k < response->topics[i].partitions_count; k++) {
            const struct delete_records_response_partition_result *from = &response->topics[i].partitions[k];
            size_t at = leader_find(items, chosen, count, response->topics[i].name, from->partition_index);

            if (at == SIZE_MAX)
                continue;
            outcome_set(items[at].outcome, from->error_code, str_items(from->refusal));
            deletions[at].low_watermark = from->error_code == 0 ? from->low_watermark : -1;
        }
    }
}

pst_err_t pst_delete_records(struct pst_client *client, struct pst_record_deletion *deletions, size_t count,
                             int64_t timeout_ms, struct pst_error *error)
{
    struct leader_item *items;
    struct leader_work work = {.call = {.api_key = API_DELETE_RECORDS, .version_max = 2},
                               .build = build_deletion,
                               .take = take_deletion,
                               .arg = deletions};
    pst_err_t code;

    if (client == NULL || (deletions == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and deletions must be given");
    items = calloc(count + 1, sizeof *items);
    if (items == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++) {
        if (!name_is_valid(deletions[i].topic, deletions[i].partition)) {
            free(items);
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "deletion %zu has an invalid topic or partition", i);
        }
        items[i] =
            (struct leader_item){deletions[i].topic, deletions[i].partition, &deletions[i].outcome, true, -1};
        deletions[i].low_watermark = -1;
    }
    code = leaders_do(client, &work, items, count, timeout_ms, error);
    free(items);
    return code;
}

/* ---- producers ---- */

struct producers_arg {
    struct arena *arena; /* owned by the result */
    struct pst_partition_producers *partitions;
};

static void *build_producers(struct arena *arena, const struct leader_item *items, const size_t *chosen,
                             size_t count, void *arg)
{
    struct describe_producers_request *request = arena_alloc(arena, sizeof *request);
    struct describe_producers_request_topic_request *topics = arena_array(arena, count, sizeof *topics);
    int32_t *indexes = arena_array(arena, count, sizeof *indexes);

    (void)arg;
    if (request == NULL || topics == NULL || indexes == NULL)
        return NULL;
    message_init(&describe_producers_request_schema, request);
    request->topics = topics;
    request->topics_count = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        message_init(&describe_producers_request_topic_request_schema, &topics[i]);
        indexes[i] = items[chosen[i]].partition;
        topics[i].name = str_of(items[chosen[i]].topic);
        topics[i].partition_indexes = &indexes[i];
        topics[i].partition_indexes_count = 1;
    }
    return request;
}

static void copy_producers(struct arena *arena, struct pst_partition_producers *to,
                           const struct describe_producers_response_partition_response *from)
{
    size_t count = from->active_producers_count < 0 ? 0 : (size_t)from->active_producers_count;
    struct pst_producer_state *states = arena_array(arena, count, sizeof *states);

    for (size_t i = 0; states != NULL && i < count; i++) {
        const struct describe_producers_response_producer_state *source = &from->active_producers[i];

        states[i] = (struct pst_producer_state){.producer_id = source->producer_id,
                                                .producer_epoch = source->producer_epoch,
                                                .last_sequence = source->last_sequence,
                                                .last_timestamp_ms = source->last_timestamp,
                                                .coordinator_epoch = source->coordinator_epoch,
                                                .transaction_start_offset = source->current_txn_start_offset};
    }
    to->producers = states;
    to->producer_count = states == NULL ? 0 : count;
}

static void take_producers(const void *message, int16_t version, struct leader_item *items,
                           const size_t *chosen, size_t count, void *arg)
{
    const struct describe_producers_response *response = message;
    struct producers_arg *producers = arg;

    (void)version;
    for (int32_t i = 0; i < response->topics_count; i++) {
        for (int32_t k = 0; k < response->topics[i].partitions_count; k++) {
            const struct describe_producers_response_partition_response *from =
                &response->topics[i].partitions[k];
            size_t at = leader_find(items, chosen, count, response->topics[i].name, from->partition_index);

            if (at == SIZE_MAX)
                continue;
            outcome_set(items[at].outcome, from->error_code, from->error_message);
            copy_producers(producers->arena, &producers->partitions[at], from);
        }
    }
}

static pst_err_t request_producers(struct pst_client *client, struct pst_partition_producers *partitions,
                                   size_t count, struct arena *arena, int64_t timeout_ms,
                                   struct pst_error *error)
{
    struct leader_item *items = arena_array(arena, count, sizeof *items);
    struct pst_outcome *outcomes = arena_array(arena, count, sizeof *outcomes);
    struct producers_arg arg = {arena, partitions};
    struct leader_work work = {.call = {.api_key = API_DESCRIBE_PRODUCERS},
                               .build = build_producers,
                               .take = take_producers,
                               .arg = &arg};
    pst_err_t code;

    if (items == NULL || outcomes == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++)
        items[i] = (struct leader_item){partitions[i].topic, partitions[i].partition, &outcomes[i], true, -1};
    code = leaders_do(client, &work, items, count, timeout_ms, error);
    for (size_t i = 0; i < count; i++) {
        partitions[i].code = outcomes[i].code;
        partitions[i].text = outcomes[i].text;
    }
    return code;
}

pst_err_t pst_describe_producers(struct pst_client *client, const struct pst_partition_name *names,
                                 size_t count, int64_t timeout_ms, const struct pst_producers **ret,
                                 struct pst_error *error)
{
    struct pst_partition_producers *partitions;
    struct pst_producers *result;
    struct arena *arena;
    pst_err_t code = PST_ERR_NONE;

    if (client == NULL || ret == NULL || (names == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, partitions and ret must be given");
    result = result_new(sizeof *result, &arena);
    partitions = result == NULL ? NULL : arena_array(arena, count, sizeof *partitions);
    if (partitions == NULL)
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count && code == PST_ERR_NONE; i++) {
        partitions[i].topic = arena_str_dup(arena, str_of(names[i].topic));
        partitions[i].partition = names[i].partition;
        if (!name_is_valid(partitions[i].topic, partitions[i].partition))
            code =
                error_set(error, PST_ERR_INVALID_ARGUMENT, "item %zu has an invalid topic or partition", i);
    }
    if (code == PST_ERR_NONE)
        code = request_producers(client, partitions, count, arena, timeout_ms, error);
    if (code != PST_ERR_NONE) {
        pst_result_free(result);
        return code;
    }
    result->partitions = partitions;
    result->count = count;
    *ret = result;
    return PST_ERR_NONE;
}

/* ---- log directories ---- */

static bool copy_dir(struct arena *arena, struct pst_log_dir *to,
                     const struct describe_log_dirs_response_result *from)
{
    struct pst_replica_size *replicas;
    size_t count = 0;

    for (int32_t i = 0; i < from->topics_count; i++)
        count += from->topics[i].partitions_count < 0 ? 0 : (size_t)from->topics[i].partitions_count;
    replicas = arena_array(arena, count, sizeof *replicas);
    to->code = from->error_code;
    to->path = arena_str_dup(arena, from->log_dir);
    to->total_bytes = from->total_bytes;
    to->usable_bytes = from->usable_bytes;
    to->replicas = replicas;
    if (replicas == NULL || to->path == NULL)
        return false;
    for (int32_t i = 0; i < from->topics_count; i++) {
        const char *topic = arena_str_dup(arena, from->topics[i].name);

        for (int32_t k = 0; k < from->topics[i].partitions_count; k++) {
            const struct describe_log_dirs_response_partition *source = &from->topics[i].partitions[k];

            replicas[to->replica_count++] = (struct pst_replica_size){.topic = topic,
                                                                      .partition = source->partition_index,
                                                                      .size_bytes = source->partition_size,
                                                                      .offset_lag = source->offset_lag,
                                                                      .future = source->is_future_key,
                                                                      .mapped = source->is_mapped};
        }
    }
    return true;
}

/* `dir` is the copy of `from`.  Returns false if memory runs out. */
static bool add_remote_sizes(struct arena *arena, struct pst_log_dirs *result, const struct pst_log_dir *dir,
                             const struct describe_log_dirs_response_result *from)
{
    const struct pst_replica_size *replica = dir->replicas;
    struct pst_remote_size *sizes =
        arena_array(arena, result->remote_size_count + dir->replica_count, sizeof *sizes);

    if (sizes == NULL)
        return false;
    if (result->remote_size_count > 0)
        memcpy(sizes, result->remote_sizes, result->remote_size_count * sizeof *sizes);
    result->remote_sizes = sizes;
    for (int32_t i = 0; i < from->topics_count; i++) {
        for (int32_t k = 0; k < from->topics[i].partitions_count; k++, replica++) {
            const struct describe_log_dirs_response_partition *source = &from->topics[i].partitions[k];

            if (source->remote_bytes != 0 || source->backlog_bytes != 0)
                sizes[result->remote_size_count++] =
                    (struct pst_remote_size){.topic = replica->topic,
                                             .partition = replica->partition,
                                             .remote_bytes = source->remote_bytes,
                                             .backlog_bytes = source->backlog_bytes};
        }
    }
    return true;
}

/* The last directory of `result` is the copy of `from`.  Returns false if memory runs out. */
static bool add_deleted_bytes(struct arena *arena, struct pst_log_dirs *result,
                              const struct describe_log_dirs_response_result *from)
{
    int64_t *bytes = arena_array(arena, result->dirs[result->count - 1].replica_count, sizeof *bytes);

    if (bytes == NULL)
        return false;
    ((const int64_t **)(uintptr_t)result->deleted_bytes)[result->count - 1] = bytes;
    for (int32_t i = 0; i < from->topics_count; i++)
        for (int32_t k = 0; k < from->topics[i].partitions_count; k++)
            *bytes++ = from->topics[i].partitions[k].deleted_bytes;
    return true;
}

static pst_err_t request_log_dirs(struct pst_client *client, int32_t broker, bool lists_replicas,
                                  int64_t deadline_us, struct reply *ret, struct pst_error *error)
{
    struct describe_log_dirs_request request;
    struct client_call call = {.target = CALL_BROKER,
                               .broker = broker,
                               .api_key = API_DESCRIBE_LOG_DIRS,
                               .version_min = 1,
                               .version_max = 5,
                               .request = &request,
                               .deadline_us = deadline_us};

    message_init(&describe_log_dirs_request_schema, &request);
    request.topics_count = lists_replicas ? -1 : 0; /* a null array requests all topics */
    return call_send(client, &call, ret, error);
}

/* Makes space for `count` more directories.  Returns false if memory runs out. */
static bool grow_dirs(struct arena *arena, struct pst_log_dirs *result, size_t count)
{
    struct pst_log_dir *dirs = arena_array(arena, result->count + count, sizeof *dirs);
    bool *cordoned = arena_array(arena, result->count + count, sizeof *cordoned);
    const int64_t **deleted_bytes = arena_array(arena, result->count + count, sizeof *deleted_bytes);
    struct pst_dir_limit *limits = arena_array(arena, result->count + count, sizeof *limits);
    struct pst_dir_limit_use *uses = arena_array(arena, result->count + count, sizeof *uses);

    if (dirs == NULL || cordoned == NULL || deleted_bytes == NULL || limits == NULL || uses == NULL)
        return false;
    if (result->count > 0) {
        memcpy(dirs, result->dirs, result->count * sizeof *dirs);
        memcpy(limits, result->limits, result->count * sizeof *limits);
        memcpy(uses, result->limit_uses, result->count * sizeof *uses);
        memcpy(cordoned, result->cordoned, result->count * sizeof *cordoned);
        memcpy(deleted_bytes, result->deleted_bytes, result->count * sizeof *deleted_bytes);
    }
    result->dirs = dirs;
    result->cordoned = cordoned;
    result->limits = limits;
    result->limit_uses = uses;
    result->deleted_bytes = deleted_bytes;
    return true;
}

static pst_err_t collect_dirs(struct pst_client *client, const int32_t *brokers, size_t broker_count,
                              int64_t deadline_us, struct arena *arena, struct pst_log_dirs *result,
                              struct pst_error *error)
{
    for (size_t i = 0; i < broker_count; i++) {
        const struct describe_log_dirs_response *response;
        struct reply reply;
        pst_err_t code = request_log_dirs(client, brokers[i], true, deadline_us, &reply, error);

        if (code != PST_ERR_NONE)
            return code;
        response = reply.message;
        result->stray_bytes = (int64_t)((uint64_t)result->stray_bytes + (uint64_t)response->stray_bytes);
        if (response->error_code != 0)
            code = error_set_code(error, response->error_code);
        else if (!grow_dirs(arena, result, (size_t)response->results_count))
            code = error_set_code(error, PST_ERR_NO_MEMORY);
        for (int32_t k = 0; code == PST_ERR_NONE && k < response->results_count; k++) {
            struct pst_log_dir *dir = (struct pst_log_dir *)(uintptr_t)&result->dirs[result->count];

            dir->broker = brokers[i];
            ((struct pst_dir_limit *)(uintptr_t)result->limits)[result->count] = (struct pst_dir_limit){
                response->results[k].limit_bytes, response->results[k].history_from_ms};
            ((struct pst_dir_limit_use *)(uintptr_t)result->limit_uses)[result->count] =
                (struct pst_dir_limit_use){response->results[k].limit_used_bytes,
                                           response->results[k].limit_spared_bytes,
                                           response->results[k].limit_other_bytes};
            ((bool *)(uintptr_t)result->cordoned)[result->count++] = response->results[k].is_cordoned;
            if (!copy_dir(arena, dir, &response->results[k]) ||
                !add_deleted_bytes(arena, result, &response->results[k]) ||
                !add_remote_sizes(arena, result, dir, &response->results[k]))
                code = error_set_code(error, PST_ERR_NO_MEMORY);
        }
        reply_free(&reply);
        if (code != PST_ERR_NONE)
            return code;
    }
    return PST_ERR_NONE;
}

pst_err_t pst_describe_log_dirs(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                const struct pst_log_dirs **ret, struct pst_error *error)
{
    const struct pst_cluster *cluster = NULL;
    struct pst_log_dirs *result = NULL;
    int64_t deadline_us;
    struct arena *arena;
    int32_t *brokers = NULL;
    pst_err_t code;

    if (client == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and ret must be given");
    deadline_us = call_deadline_us(client, timeout_ms);
    code = pst_describe_cluster(client, timeout_ms, &cluster, error);
    if (code != PST_ERR_NONE)
        return code;
    result = result_new(sizeof *result, &arena);
    if (result != NULL)
        brokers = arena_array(arena, cluster->broker_count + 1, sizeof *brokers);
    if (brokers == NULL) {
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    } else {
        brokers[0] = broker;
        for (size_t i = 0; broker < 0 && i < cluster->broker_count; i++)
            brokers[i] = cluster->brokers[i].id;
        code = collect_dirs(client, brokers, broker < 0 ? cluster->broker_count : 1, deadline_us, arena,
                            result, error);
    }
    pst_result_free(cluster);
    if (code != PST_ERR_NONE) {
        pst_result_free(result);
        return code;
    }
    *ret = result;
    return PST_ERR_NONE;
}

/* ---- a broker's health ---- */

/* Returns false if memory runs out. */
static bool copy_store_health(struct arena *arena, struct pst_broker_health *to,
                              const struct describe_log_dirs_response *from)
{
    struct pst_store_problem *problems =
        arena_array(arena, (size_t)from->store_problems_count, sizeof *problems);
    bool fits = problems != NULL;

    to->store_problems = problems;
    to->store_problem_count = (size_t)from->store_problems_count;
    to->has_backup = from->has_backup;
    to->backup_age_ms = from->backup_age_ms;
    to->backup_time_ms = from->backup_round_ms;
    for (size_t i = 0; fits && i < to->store_problem_count; i++) {
        problems[i].check = arena_str_dup(arena, from->store_problems[i].check);
        problems[i].detail = arena_str_dup(arena, from->store_problems[i].detail);
        fits = problems[i].check != NULL && problems[i].detail != NULL;
    }
    return fits;
}

/* Returns false if memory runs out. */
static bool copy_node_health(struct arena *arena, struct pst_broker_health *to,
                             const struct describe_log_dirs_response *from)
{
    struct pst_store_problem *problems =
        arena_array(arena, (size_t)from->node_problems_count, sizeof *problems);
    bool fits;

    to->hint = arena_str_dup(arena, from->hint.length > 0 ? from->hint : STR_LITERAL(""));
    fits = problems != NULL && to->hint != NULL;
    to->node_problems = problems;
    to->node_problem_count = (size_t)from->node_problems_count;
    for (size_t i = 0; fits && i < to->node_problem_count; i++) {
        problems[i].check = arena_str_dup(arena, from->node_problems[i].check);
        problems[i].detail = arena_str_dup(arena, from->node_problems[i].detail);
        fits = problems[i].check != NULL && problems[i].detail != NULL;
    }
    return fits;
}

/* Returns false if memory runs out. */
static bool copy_broker_health(struct arena *arena, struct pst_broker_health *to,
                               const struct describe_log_dirs_response *from)
{
    struct pst_dir_health *dirs = arena_array(arena, (size_t)from->results_count, sizeof *dirs);
    struct pst_replica_problem *problems =
        arena_array(arena, (size_t)from->replica_problems_count, sizeof *problems);
    bool fits = dirs != NULL && problems != NULL;

    *to = (struct pst_broker_health){.complete = from->reports_health,
                                     .dirs = dirs,
                                     .dir_count = (size_t)from->results_count,
                                     .problems = problems,
                                     .problem_count = (size_t)from->replica_problems_count,
                                     .cleanup_paused = from->is_cleanup_paused,
                                     .not_voting = from->is_not_voting};
    for (size_t i = 0; fits && i < to->dir_count; i++) {
        const struct describe_log_dirs_response_result *dir = &from->results[i];

        dirs[i] = (struct pst_dir_health){.path = arena_str_dup(arena, dir->log_dir),
                                          .code = dir->error_code,
                                          .stalled = dir->is_stalled,
                                          .full = dir->is_full,
                                          .total_bytes = dir->total_bytes,
                                          .usable_bytes = dir->usable_bytes,
                                          .set_aside_bytes = dir->set_aside_bytes};
        fits = dirs[i].path != NULL;
    }
    for (size_t i = 0; fits && i < to->problem_count; i++) {
        const struct describe_log_dirs_response_problem *problem = &from->replica_problems[i];

        problems[i] = (struct pst_replica_problem){.check = arena_str_dup(arena, problem->check),
                                                   .topic = arena_str_dup(arena, problem->topic),
                                                   .partition = problem->partition_index};
        fits = problems[i].check != NULL && problems[i].topic != NULL;
    }
    return fits && copy_store_health(arena, to, from) && copy_node_health(arena, to, from);
}

pst_err_t pst_describe_broker_health(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                     const struct pst_broker_health **ret, struct pst_error *error)
{
    const struct describe_log_dirs_response *response;
    struct pst_broker_health *result;
    struct arena *arena;
    struct reply reply;
    pst_err_t code;

    if (client == NULL || ret == NULL || broker < 0)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, broker and ret must be given");
    code = request_log_dirs(client, broker, false, call_deadline_us(client, timeout_ms), &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    result = result_new(sizeof *result, &arena);
    if (response->error_code != 0)
        code = error_set_code(error, response->error_code);
    else if (result == NULL || !copy_broker_health(arena, result, response))
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    reply_free(&reply);
    if (code == PST_ERR_NONE)
        *ret = result;
    else
        pst_result_free(result);
    return code;
}
