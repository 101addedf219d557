#include "protocol/ops/records/ranges.h"

#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "protocol/api.h"
#include "protocol/groups/offset_gaps.h"
#include "protocol/offset_times.h"

#include "msg/delete_records.h"

#include <stdlib.h>

#define RANGES_PER_REQUEST 1000
#define LEADER_RETRY_US    100000

static int compare_described_topics(const void *a, const void *b)
{
    return str_compare(((const struct metadata_response_topic *)a)->name,
                       ((const struct metadata_response_topic *)b)->name);
}

enum kafka_error topics_look_up(const struct records_client *client, struct str name,
                                struct metadata_response *ret)
{
    struct metadata_request request = {.topics = &(struct metadata_request_topic){.name = name},
                                       .topics_count = str_is_null(name) ? -1 : 1};
    enum kafka_error error =
        client->sender->send(client->sender, &(struct outgoing_request){TO_ANY_BROKER, API_METADATA, 12,
                                                                        &request, ret, client->arena, 4});

    if (error != KAFKA_NONE)
        return error;
    if (ret->topics_count > 1)
        qsort(ret->topics, (size_t)ret->topics_count, sizeof *ret->topics, compare_described_topics);
    if (str_is_null(name))
        return KAFKA_NONE;
    return ret->topics_count == 1 ? ret->topics->error_code : KAFKA_UNKNOWN_SERVER_ERROR;
}

bool topic_has_replica_on(const struct metadata_response_topic *topic, int32_t broker)
{
    for (int32_t i = 0; i < topic->partitions_count; i++)
        for (int32_t k = 0; k < topic->partitions[i].replica_nodes_count; k++)
            if (topic->partitions[i].replica_nodes[k] == broker)
                return true;
    return false;
}

struct record_range range_of_partition(const struct metadata_response_topic *topic, int32_t partition,
                                       int64_t time_ms)
{
    struct record_range range = {
        topic->name, partition, -1, time_ms, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, .topic_id = &topic->topic_id};

    /* Brokers usually list the partitions in their order. */
    for (int32_t i = 0; i < topic->partitions_count && range.error != KAFKA_NONE; i++) {
        const struct metadata_response_partition *found =
            &topic->partitions[((uint32_t)partition + (uint32_t)i) % (uint32_t)topic->partitions_count];

        if (found->partition_index == partition)
            range = (struct record_range){topic->name, partition, found->leader_id, time_ms,
                                          .topic_id = &topic->topic_id};
    }
    return range;
}

struct record_range *ranges_of_topic(const struct records_client *client,
                                     const struct metadata_response_topic *topic, int64_t time_ms)
{
    struct record_range *ranges = arena_array(client->arena, (size_t)topic->partitions_count, sizeof *ranges);

    for (int32_t i = 0; ranges != NULL && i < topic->partitions_count; i++)
        ranges[i] = range_of_partition(topic, i, time_ms);
    return ranges;
}

/* ---- one request to one leader ---- */

struct leader_batch {
    const struct records_client *client;
    enum range_step step;
    struct record_range *at[RANGES_PER_REQUEST];
    int32_t count;
    int32_t settled; /* responses usually have the order of the request */
};

/* Returns NULL unless the partition is in the batch. */
static struct record_range *settle_range(struct leader_batch *batch, struct str topic, int32_t partition,
                                         enum kafka_error error)
{
    for (int32_t i = 0; i < batch->count; i++) {
        struct record_range *range = batch->at[(batch->settled + i) % batch->count];

        if (range->partition == partition && str_equal(range->topic, topic)) {
            batch->settled += i + 1;
            batch->settled %= batch->count;
            range->error = error;
            return range;
        }
    }
    return NULL;
}

static enum kafka_error send_to_batch_leader(const struct leader_batch *batch, int16_t api_key,
                                             int16_t version, void *request, void *ret_response)
{
    const struct records_client *client = batch->client;

    return client->sender->send(client->sender,
                                &(struct outgoing_request){batch->at[0]->leader, api_key, version, request,
                                                           ret_response, client->arena, 1});
}

static void take_listed_offset(struct leader_batch *batch, struct str topic,
                               const struct list_offsets_response_partition_response *listed)
{
    struct record_range *range = settle_range(batch, topic, listed->partition_index, listed->error_code);

    if (range != NULL && batch->step == STEP_START) {
        range->start = listed->offset;
    } else if (range != NULL && batch->step != STEP_CUT) {
        range->end = range->cut = listed->offset;
        range->listed = listed;
    } else if (range != NULL && listed->offset >= 0) {
        range->cut = min_i64(listed->offset, range->end);
    }
}

static enum kafka_error list_at_leader(struct leader_batch *batch)
{
    struct list_offsets_request_topic topics[RANGES_PER_REQUEST];
    struct list_offsets_request_partition partitions[RANGES_PER_REQUEST];
    struct list_offsets_request request;
    struct list_offsets_response response = {0};
    int64_t time_ms = batch->step == STEP_END || batch->step == STEP_KEYS || batch->step == STEP_UNREAD
                          ? TIME_LATEST
                          : TIME_EARLIEST;
    enum kafka_error error;

    message_init(&list_offsets_request_schema, &request);
    request.replica_id = -1;
    request.topics = topics;
    request.wants_gaps = batch->step == STEP_END;
    request.wants_keys = batch->step == STEP_KEYS;
    request.wants_backlog = batch->step == STEP_BACKLOG;
    request.wants_unread = batch->step == STEP_UNREAD;
    request.wants_delivery = batch->step == STEP_DELIVERY;
    for (int32_t i = 0; i < batch->count; i++) {
        message_init(&list_offsets_request_partition_schema, &partitions[i]);
        partitions[i].partition_index = batch->at[i]->partition;
        partitions[i].timestamp = batch->step == STEP_CUT ? batch->at[i]->time_ms : time_ms;
        partitions[i].find_from = batch->at[i]->gaps_from;
        if (i == 0 || !str_equal(batch->at[i]->topic, batch->at[i - 1]->topic))
            topics[request.topics_count++] =
                (struct list_offsets_request_topic){batch->at[i]->topic, &partitions[i]};
        topics[request.topics_count - 1].partitions_count++;
    }
    error = send_to_batch_leader(batch, API_LIST_OFFSETS, 7, &request, &response);
    for (int32_t i = 0; error == KAFKA_NONE && i < response.topics_count; i++)
        for (int32_t k = 0; k < response.topics[i].partitions_count; k++)
            take_listed_offset(batch, response.topics[i].name, &response.topics[i].partitions[k]);
    return error;
}

/* All ranges are of one topic. */
static enum kafka_error delete_at_leader(struct leader_batch *batch)
{
    struct delete_records_request_partition partitions[RANGES_PER_REQUEST];
    struct delete_records_request_topic topic = {
        .name = batch->at[0]->topic, .partitions = partitions, .partitions_count = batch->count};
    struct delete_records_request request = {
        .topics = &topic, .topics_count = 1, .timeout_ms = (int32_t)batch->client->retry_ms};
    struct delete_records_response response = {0};
    enum kafka_error error;

    for (int32_t i = 0; i < batch->count; i++)
        partitions[i] = (struct delete_records_request_partition){.partition_index = batch->at[i]->partition,
                                                                  .offset = batch->at[i]->cut};
    error = send_to_batch_leader(batch, API_DELETE_RECORDS, 2, &request, &response);
    for (int32_t i = 0;
         error == KAFKA_NONE && response.topics_count == 1 && i < response.topics->partitions_count; i++) {
        const struct delete_records_response_partition_result *result = &response.topics->partitions[i];
        struct record_range *range =
            settle_range(batch, topic.name, result->partition_index, result->error_code);

        if (range != NULL) {
            range->start = result->low_watermark;
            range->refusal = str_items(result->refusal);
        }
    }
    return error;
}

/* ---- one step for all partitions ---- */

/* Asks the leader of the first range about that one and about later ones that it leads. If it does not
 * respond, those that did not fit into the request fail too. */
static void ask_first_leader(struct leader_batch *batch, struct record_range *ranges, size_t count)
{
    enum kafka_error error = KAFKA_LEADER_NOT_AVAILABLE;

    batch->count = batch->settled = 0;
    for (size_t i = 0; i < count && batch->count < RANGES_PER_REQUEST; i++) {
        if (ranges[i].is_pending && !ranges[i].is_asked && ranges[i].leader == ranges->leader) {
            ranges[i].is_asked = true;
            ranges[i].error = KAFKA_UNKNOWN_SERVER_ERROR; /* if the response lacks it */
            batch->at[batch->count++] = &ranges[i];
        }
    }
    if (ranges->leader >= 0)
        error = batch->step == STEP_DELETE ? delete_at_leader(batch) : list_at_leader(batch);
    for (int32_t i = 0; error != KAFKA_NONE && i < batch->count; i++)
        batch->at[i]->error = error;
    for (size_t i = 0; kafka_error_is_retriable(error) && i < count; i++) {
        if (ranges[i].is_pending && !ranges[i].is_asked && ranges[i].leader == ranges->leader) {
            ranges[i].is_asked = true;
            ranges[i].error = error;
        }
    }
}

/* Returns whether any range is worth another request. */
static bool find_new_leaders(const struct records_client *client, struct record_range *ranges, size_t count)
{
    struct metadata_response found = {0};
    bool is_any = false;

    for (struct record_range *range = ranges; range < ranges + count; range++) {
        range->is_asked = false;
        range->is_pending &= kafka_error_is_retriable(range->error);
        if (range->is_pending && (found.topics_count != 1 || !str_equal(found.topics->name, range->topic)) &&
            topics_look_up(client, range->topic, &found) != KAFKA_NONE)
            return false;
        if (range->is_pending && range->topic_id != NULL &&
            !uuid_equal(range->topic_id, &found.topics->topic_id)) {
            range->error =
                KAFKA_UNKNOWN_TOPIC_ID; /* its offsets mean nothing in a later topic of that name */
            range->is_pending = false;
        }
        if (range->is_pending)
            range->leader = range_of_partition(found.topics, range->partition, -1).leader;
        is_any |= range->is_pending;
    }
    return is_any;
}

void ranges_ask(const struct records_client *client, enum range_step step, struct record_range *ranges,
                size_t count)
{
    int64_t deadline_us = clock_monotonic_us(&real_clock) + client->retry_ms * 1000;
    struct leader_batch batch = {.client = client, .step = step};

    for (size_t i = 0; i < count; i++) {
        ranges[i].is_pending = ranges[i].error == KAFKA_NONE && (step != STEP_CUT || ranges[i].time_ms >= 0);
        ranges[i].is_asked = false;
    }
    do {
        for (size_t i = 0; i < count; i++)
            if (ranges[i].is_pending && !ranges[i].is_asked)
                ask_first_leader(&batch, ranges + i, count - i);
    } while (clock_monotonic_us(&real_clock) < deadline_us && find_new_leaders(client, ranges, count) &&
             client->sender->wait(client->sender, LEADER_RETRY_US));
}

/* The ends are listed before the time is looked up. Otherwise a record that arrives between the two requests
 * would count as older than the time. */
void ranges_list(const struct records_client *client, struct record_range *ranges, size_t count)
{
    ranges_ask(client, STEP_START, ranges, count);
    ranges_ask(client, STEP_END, ranges, count);
    ranges_ask(client, STEP_CUT, ranges, count);
}

void ranges_delete(const struct records_client *client, struct record_range *ranges, size_t count)
{
    ranges_ask(client, STEP_DELETE, ranges, count);
}

/* ---- counting ---- */

int64_t range_count(const struct record_range *range, int64_t offset)
{
    struct offset_gaps gaps;

    if (range->error != KAFKA_NONE)
        return RECORDS_UNKNOWN;
    gaps = offset_gaps_listed(range->listed);
    return offset_gaps_count_records(&gaps, range->start, offset);
}

int64_t topic_count_records(const struct records_client *client, const struct metadata_response_topic *topic,
                            int64_t age_ms)
{
    int64_t time_ms = age_ms < 0 ? -1 : max_i64(clock_wall_ms(&real_clock) - age_ms, 0), total = 0;
    struct record_range *ranges = ranges_of_topic(client, topic, time_ms);

    if (ranges == NULL)
        return RECORDS_UNKNOWN;
    ranges_list(client, ranges, (size_t)topic->partitions_count);
    for (int32_t i = 0; i < topic->partitions_count; i++)
        total = records_sum(total, range_count(&ranges[i], ranges[i].cut));
    return total;
}

uint32_t plan_digest_add(uint32_t digest, struct str text, int64_t amount)
{
    uint8_t magnitude = amount == 0 ? UINT8_MAX : (uint8_t)__builtin_clzll((uint64_t)amount);

    return crc32c(text.length == 0 ? digest : crc32c(digest, text.at, text.length), &magnitude, 1);
}
