#include "protocol/ops/groups/state.h"

#include "common/array_length.h"
#include "common/bisect.h"
#include "common/os/clock.h"
#include "protocol/api.h"

#include "msg/consumer_group_describe.h"
#include "msg/consumer_protocol_assignment.h"
#include "msg/consumer_protocol_subscription.h"
#include "msg/describe_groups.h"
#include "msg/describe_share_group_offsets.h"
#include "msg/find_coordinator.h"
#include "msg/list_groups.h"
#include "msg/offset_fetch.h"
#include "msg/share_group_describe.h"

#include <stdlib.h>

#define BATCH_MAX 200 /* groups in one request, because other requests wait for the coordinator */

/* The groups of one request, sorted by name. A step returns false if it has failed for all of them. */
struct group_batch {
    struct group_client *client;
    struct group_state *at[BATCH_MAX];
    struct str names[BATCH_MAX];
    int32_t count;
    bool lacks_memory;
};

/* Returns the place of the batch's first group whose name is not below `name`. */
static struct group_state **first_group_from(struct group_batch *batch, struct str name)
{
    size_t at;

    BISECT(at, (size_t)batch->count, str_compare(batch->names[at], name) < 0);
    return batch->at + at;
}

/* A response may have its groups in any order, and a batch may have a name twice. */
#define FOR_EACH_ANSWERED(batch, group, answer, answers, id)                                                 \
    for (__typeof__(answers) answer = answers; answer != NULL && answer - (answers) < answers##_count;       \
         answer++)                                                                                           \
        for (struct group_state **next = first_group_from(batch, answer->id), *group;                        \
             next < (batch)->at + (batch)->count && (group = *next, str_equal(group->name, answer->id));     \
             next++)

static bool ask_coordinator(struct group_batch *batch, int16_t api_key, int16_t version, int16_t version_min,
                            void *request, void *response)
{
    return group_send(batch->client,
                      (struct outgoing_request){batch->at[0]->coordinator, api_key, version, request,
                                                response, .version_min = version_min});
}

/* After a lack of memory, the caller writes to `spare`. */
static struct partition_lag *row_of_group(struct group_batch *batch, struct group_state *group,
                                          struct str topic, int32_t partition, struct partition_lag *spare)
{
    struct partition_lag *row = group_lag_add(&group->lags, batch->client->arena, topic, partition);

    batch->lacks_memory |= row == NULL;
    return row != NULL ? row : spare;
}

/* ---- coordinators and types ---- */

bool group_find_coordinator(struct group_client *client, struct group_state *group)
{
    struct find_coordinator_request request = {.key = group->name};
    struct find_coordinator_response response;

    if (group->name.length > INT16_MAX)
        return group_fail(client, KAFKA_INVALID_GROUP_ID, "a group's name has at most %d bytes", INT16_MAX);
    if (!group_send(client, (struct outgoing_request){TO_ANY_BROKER, API_FIND_COORDINATOR, 3, &request,
                                                      &response, .version_min = 1}))
        return false;
    group->coordinator = response.node_id;
    return response.error_code == KAFKA_NONE ||
           group_fail(client, response.error_code, "%s", kafka_error_text(response.error_code));
}

static bool find_coordinators(struct group_batch *batch)
{
    struct find_coordinator_request request = {
        .key = STR_LITERAL(""), .coordinator_keys = batch->names, .coordinator_keys_count = batch->count};
    struct find_coordinator_response response;

    if (batch->at[0]->coordinator >= 0)
        return true;
    if (batch->count == 1)
        return group_find_coordinator(batch->client, batch->at[0]);
    if (!group_send(batch->client,
                    (struct outgoing_request){TO_ANY_BROKER, API_FIND_COORDINATOR, 4, &request, &response}))
        return false;
    FOR_EACH_ANSWERED (batch, group, found, response.coordinators, key) {
        group->coordinator = found->node_id;
        group->error = found->error_code;
    }
    return true;
}

/* Only the list has the types. A group that it lacks is described as a classic one, which gives the reason.
 */
static bool find_group_types(struct group_batch *batch)
{
    struct list_groups_request request = {0};
    struct list_groups_response response;

    if (!str_is_null(batch->at[0]->type))
        return true;
    if (!ask_coordinator(batch, API_LIST_GROUPS, 5, 1, &request, &response))
        return false;
    FOR_EACH_ANSWERED (batch, group, listed, response.groups, group_id)
        group->type = listed->group_type;
    /* The error may concern another partition of the coordinator. */
    for (int32_t i = 0; i < batch->count; i++)
        if (str_is_null(batch->at[i]->type) && response.error_code != KAFKA_COORDINATOR_NOT_AVAILABLE)
            batch->at[i]->error = response.error_code;
    return true;
}

/* ---- members ---- */

static void assign_partitions(struct group_batch *batch, struct group_state *group, int32_t member,
                              struct str topic, const int32_t *partitions, int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        struct partition_lag *row =
            row_of_group(batch, group, topic, partitions[i], &(struct partition_lag){0});

        row->member = &group->members[member];
        row->member_count++;
    }
    group->members[member].partition_count += count;
}

/* These are macros, because the responses have the same fields in different types. */
#define TAKE_MEMBERS(batch, group, from)                                                                     \
    do {                                                                                                     \
        (group)->error = (from)->error_code;                                                                 \
        (group)->state = (from)->group_state.length > 0 ? (from)->group_state : (group)->state;              \
        (group)->operations = (from)->authorized_operations;                                                 \
        (group)->members =                                                                                   \
            arena_array((batch)->client->arena, (size_t)(from)->members_count, sizeof *(group)->members);    \
        (batch)->lacks_memory |= (group)->members == NULL;                                                   \
        (group)->member_count = (group)->members == NULL ? 0 : (from)->members_count;                        \
        for (int32_t m = 0; m < (group)->member_count; m++)                                                  \
            (group)->members[m] = (struct group_reader){                                                     \
                (from)->members[m].member_id, (from)->members[m].client_id, (from)->members[m].client_host}; \
    } while (0)

#define TAKE_ASSIGNMENTS(batch, group, from)                                                                 \
    do {                                                                                                     \
        TAKE_MEMBERS(batch, group, from);                                                                    \
        (group)->assignor = (from)->assignor_name;                                                           \
        for (int32_t m = 0; m < (group)->member_count; m++) {                                                \
            __typeof__((from)->members->assignment.topic_partitions) topics =                                \
                (from)->members[m].assignment.topic_partitions;                                              \
                                                                                                             \
            (group)->members[m].topics = (from)->members[m].subscribed_topic_names;                          \
            (group)->members[m].topic_count = (from)->members[m].subscribed_topic_names_count;               \
            for (int32_t t = 0; t < (from)->members[m].assignment.topic_partitions_count; t++)               \
                assign_partitions(batch, group, m, topics[t].topic_name, topics[t].partitions,               \
                                  topics[t].partitions_count);                                               \
        }                                                                                                    \
    } while (0)

static bool describe_consumer_batch(struct group_batch *batch)
{
    struct consumer_group_describe_request request = {batch->names, batch->count, true};
    struct consumer_group_describe_response response;

    if (!ask_coordinator(batch, API_CONSUMER_GROUP_DESCRIBE, 0, 0, &request, &response))
        return false;
    FOR_EACH_ANSWERED (batch, group, from, response.groups, group_id)
        TAKE_ASSIGNMENTS(batch, group, from);
    return true;
}

static bool describe_share_batch(struct group_batch *batch)
{
    struct share_group_describe_request request = {batch->names, batch->count, true};
    struct share_group_describe_response response;

    if (!ask_coordinator(batch, API_SHARE_GROUP_DESCRIBE, 1, 0, &request, &response))
        return false;
    FOR_EACH_ANSWERED (batch, group, from, response.groups, group_id)
        TAKE_ASSIGNMENTS(batch, group, from);
    return true;
}

/* A member reads the inputs of its active tasks. */
static bool describe_streams_batch(struct group_batch *batch)
{
    struct streams_group_describe_request request = {batch->names, batch->count, true};
    struct streams_group_describe_response response;

    if (!ask_coordinator(batch, API_STREAMS_GROUP_DESCRIBE, 0, 0, &request, &response))
        return false;
    FOR_EACH_ANSWERED (batch, group, from, response.groups, group_id) {
        TAKE_MEMBERS(batch, group, from);
        group->tasks = described_tasks(from, batch->client->arena, &group->task_count);
        batch->lacks_memory |= group->tasks == NULL;
        for (int32_t m = 0; m < group->member_count; m++)
            group->members[m].process = from->members[m].process_id;
        for (size_t t = 0; !batch->lacks_memory && t < group->task_count; t++)
            for (int32_t i = 0; group->tasks[t].role == DESCRIBED_ACTIVE && i < group->tasks[t].topic_count;
                 i++)
                assign_partitions(batch, group, group->tasks[t].member, group->tasks[t].topics[i],
                                  &group->tasks[t].partition, 1);
    }
    return true;
}

/* Returns false for an unknown format. */
static bool decode_member_data(const struct message_schema *schema, struct str encoded, struct arena *arena,
                               void *ret)
{
    struct wire_reader reader = wire_reader_of(encoded.at, encoded.length);

    return encoded.length > 0 && wire_read_u16(&reader) <= INT16_MAX &&
           message_decode(schema, 0, &reader, arena, ret) == PST_OK;
}

static void take_classic_member(struct group_batch *batch, struct group_state *group, int32_t member,
                                const struct describe_groups_response_described_group_member *from)
{
    struct consumer_protocol_subscription wanted;
    struct consumer_protocol_assignment it;

    if (decode_member_data(&consumer_protocol_subscription_schema, from->member_metadata,
                           batch->client->arena, &wanted)) {
        group->members[member].topics = wanted.topics;
        group->members[member].topic_count = wanted.topics_count;
    }
    if (!decode_member_data(&consumer_protocol_assignment_schema, from->member_assignment,
                            batch->client->arena, &it))
        return;
    for (int32_t i = 0; i < it.assigned_partitions_count; i++)
        assign_partitions(batch, group, member, it.assigned_partitions[i].topic,
                          it.assigned_partitions[i].partitions, it.assigned_partitions[i].partitions_count);
}

static bool describe_classic_batch(struct group_batch *batch)
{
    struct describe_groups_request request = {batch->names, batch->count, true};
    struct describe_groups_response response;

    if (!ask_coordinator(batch, API_DESCRIBE_GROUPS, 5, 3, &request, &response))
        return false;
    FOR_EACH_ANSWERED (batch, group, from, response.groups, group_id) {
        TAKE_MEMBERS(batch, group, from);
        group->assignor = from->protocol_data;
        if (group->error == KAFKA_NONE && str_equal_text(group->state, "Dead"))
            group->error = KAFKA_GROUP_ID_NOT_FOUND;
        else if (group->error == KAFKA_NONE)
            group->type = STR_LITERAL("classic");
        for (int32_t m = 0; m < group->member_count && str_equal_text(from->protocol_type, "consumer"); m++)
            take_classic_member(batch, group, m, &from->members[m]);
    }
    return true;
}

static bool describe_batch(struct group_batch *batch)
{
    struct str type = batch->at[0]->type;

    for (int32_t i = 0; i < batch->count; i++)
        batch->at[i]->error = KAFKA_UNKNOWN_SERVER_ERROR; /* stays if the response lacks the group */
    return str_equal_text(type, "consumer")  ? describe_consumer_batch(batch)
           : str_equal_text(type, "share")   ? describe_share_batch(batch)
           : str_equal_text(type, "streams") ? describe_streams_batch(batch)
                                             : describe_classic_batch(batch);
}

/* ---- offsets ---- */

/* Each topic begins with its name. Sorted topics spare group_lag_add from moving rows. */
#define TAKE_OFFSETS(batch, group, from, name, take)                                                         \
    do {                                                                                                     \
        (group)->lags.error = (from)->error_code;                                                            \
        if ((from)->topics_count > 1)                                                                        \
            qsort((from)->topics, (size_t)(from)->topics_count, sizeof *(from)->topics,                      \
                  str_compare_elements);                                                                     \
        for (int32_t t = 0; t < (from)->topics_count; t++)                                                   \
            for (int32_t p = 0; p < (from)->topics[t].partitions_count; p++) {                               \
                __typeof__((from)->topics->partitions) found = &(from)->topics[t].partitions[p];             \
                struct partition_lag spare, *row = row_of_group(batch, group, (from)->topics[t].name,        \
                                                                found->partition_index, &spare);             \
                                                                                                             \
                take;                                                                                        \
            }                                                                                                \
    } while (0)
#define TAKE_COMMIT                                                                                          \
    (row->offsets.committed = found->committed_offset, row->leader_epoch = found->committed_leader_epoch)

static bool fetch_share_offsets(struct group_batch *batch)
{
    struct describe_share_group_offsets_request_group wanted[BATCH_MAX];
    struct describe_share_group_offsets_request request = {wanted, batch->count};
    struct describe_share_group_offsets_response response;

    for (int32_t i = 0; i < batch->count; i++)
        wanted[i] = (struct describe_share_group_offsets_request_group){batch->names[i], .topics_count = -1};
    if (!ask_coordinator(batch, API_DESCRIBE_SHARE_GROUP_OFFSETS, 1, 0, &request, &response) &&
        !ask_coordinator(batch, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 0, &request, &response)) /* Kafka 4.1 */
        return false;
    FOR_EACH_ANSWERED (batch, group, from, response.groups, group_id)
        TAKE_OFFSETS(batch, group, from, topic_name,
                     partition_lag_set_share(row, found->error_code, found->start_offset, found->lag));
    return true;
}

static bool fetch_batch_offsets(struct group_batch *batch)
{
    struct offset_fetch_request_group wanted[BATCH_MAX];
    struct offset_fetch_request one = {.group_id = batch->names[0], .topics_count = -1};
    struct offset_fetch_request many = {
        .group_id = STR_LITERAL(""), .groups = wanted, .groups_count = batch->count};
    struct offset_fetch_response response;

    for (int32_t i = 0; i < batch->count; i++) {
        wanted[i] =
            (struct offset_fetch_request_group){batch->names[i], .member_epoch = -1, .topics_count = -1};
        batch->at[i]->lags.error = KAFKA_UNKNOWN_SERVER_ERROR;
    }
    if (group_is_share(batch->at[0]))
        return fetch_share_offsets(batch);
    if (batch->count == 1 ? !ask_coordinator(batch, API_OFFSET_FETCH, 7, 2, &one, &response)
                          : !ask_coordinator(batch, API_OFFSET_FETCH, 8, 0, &many, &response))
        return false;
    if (batch->count == 1)
        TAKE_OFFSETS(batch, batch->at[0], &response, name, TAKE_COMMIT);
    FOR_EACH_ANSWERED (batch, group, from, response.groups, group_id)
        TAKE_OFFSETS(batch, group, from, name, TAKE_COMMIT);
    return true;
}

/* ---- batches and retries ---- */

static int compare_group_batches(const void *a, const void *b)
{
    const struct group_state *left = *(struct group_state *const *)a,
                             *right = *(struct group_state *const *)b;

    return left->coordinator != right->coordinator ? (left->coordinator > right->coordinator ? 1 : -1)
                                                   : str_compare(left->type, right->type);
}

static int compare_batched_groups(const void *a, const void *b)
{
    int order = compare_group_batches(a, b);

    return order != 0 ? order
                      : str_compare((*(struct group_state *const *)a)->name,
                                    (*(struct group_state *const *)b)->name);
}

/* Returns false if the arena is full. */
static bool run_batches(struct group_client *client, struct group_state **groups, size_t count,
                        int32_t size_max, bool (*step)(struct group_batch *batch))
{
    struct group_batch batch = {client};

    qsort(groups, count, sizeof(struct group_state *), compare_batched_groups);
    for (size_t i = 0; i < count && !batch.lacks_memory;) {
        for (batch.count = 0; i < count && batch.count < size_max; i++) {
            if (batch.count > 0 && compare_group_batches(&groups[i], &batch.at[0]) != 0)
                break;
            batch.at[batch.count] = groups[i];
            batch.names[batch.count] = groups[i]->name;
            batch.count +=
                groups[i]->error == KAFKA_NONE || groups[i]->error == KAFKA_TOPIC_AUTHORIZATION_FAILED;
        }
        if (batch.count == 0 || step(&batch))
            continue;
        /* Before Kafka 3.0, a request cannot name several groups. */
        if (batch.count > 1 && client->error == KAFKA_UNKNOWN_SERVER_ERROR && step != describe_batch) {
            batch.lacks_memory = !run_batches(client, batch.at, (size_t)batch.count, 1, step);
            continue;
        }
        for (int32_t k = 0; k < batch.count; k++) {
            batch.at[k]->error = client->error;
            batch.at[k]->problem = arena_str_dup(client->arena, str_of(client->problem));
        }
    }
    return !batch.lacks_memory;
}

bool groups_read(struct group_client *client, struct group_state *groups, size_t count)
{
    static bool (*const steps[])(struct group_batch *) = {find_coordinators, find_group_types, describe_batch,
                                                          fetch_batch_offsets};
    struct group_state **pending = arena_array(client->arena, count, sizeof(struct group_state *));
    int64_t began_us = clock_monotonic_us(&real_clock);
    size_t left = count;

    if (pending == NULL)
        return group_lacks_memory(client);
    for (size_t i = 0; i < count; i++)
        pending[i] = &groups[i];
    for (;;) {
        for (size_t i = 0; i < ARRAY_LENGTH(steps); i++)
            if (!run_batches(client, pending, left, BATCH_MAX, steps[i]))
                return group_lacks_memory(client);
        left = 0;
        for (size_t i = 0; i < count; i++) {
            if (groups[i].error != KAFKA_NONE && groups[i].error != KAFKA_TOPIC_AUTHORIZATION_FAILED)
                groups[i].lags.error = groups[i].error;
            if (kafka_error_is_retriable(groups[i].lags.error))
                pending[left++] = &groups[i];
        }
        if (left == 0 || !group_pause(client, began_us))
            return true;
        for (size_t i = 0; i < left; i++)
            *pending[i] = (struct group_state){pending[i]->name, -1};
    }
}

bool group_is_known(struct group_client *client, const struct group_state *group, enum kafka_error allowed)
{
    enum kafka_error error =
        group->error != KAFKA_NONE && group->error != allowed ? group->error : group->lags.error;

    return error == KAFKA_NONE || error == allowed ||
           group_fail(client, error, "%s",
                      group->problem != NULL              ? group->problem
                      : error == KAFKA_GROUP_ID_NOT_FOUND ? "there is no such group"
                                                          : kafka_error_text(error));
}
