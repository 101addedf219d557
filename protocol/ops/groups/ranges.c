#include "protocol/ops/groups/ranges.h"

#include "common/bisect.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "protocol/access/topic_name.h"
#include "protocol/acl.h"
#include "protocol/api.h"
#include "protocol/offset_times.h"

#include "msg/list_offsets.h"
#include "msg/metadata.h"

#include <stdlib.h>
#include <string.h>

#define NOT_ASKED KAFKA_LEADER_NOT_AVAILABLE /* is also right if there is no leader to ask */

struct topic_ranges *ranges_topic(const struct ranges *ranges, struct str name)
{
    return ranges->count == 0
               ? NULL
               : bsearch(&name, ranges->topics, ranges->count, sizeof *ranges->topics, str_compare_elements);
}

bool ranges_add_topic(struct group_client *client, struct ranges *ranges, struct str name)
{
    size_t at;

    if (ranges_topic(ranges, name) != NULL)
        return true;
    if (ranges->count == ranges->capacity) {
        struct topic_ranges *more = arena_array(client->arena, 2 * ranges->count + 1, sizeof *more);

        if (more == NULL)
            return group_lacks_memory(client);
        ranges->topics =
            ranges->count == 0 ? more : memcpy(more, ranges->topics, ranges->count * sizeof *more);
        ranges->capacity = 2 * ranges->count + 1;
    }
    BISECT(at, ranges->count, str_compare(ranges->topics[at].name, name) < 0);
    memmove(&ranges->topics[at + 1], &ranges->topics[at], (ranges->count++ - at) * sizeof *ranges->topics);
    ranges->topics[at] = (struct topic_ranges){name, KAFKA_UNKNOWN_TOPIC_OR_PARTITION};
    return true;
}

static struct partition_range *find_range(const struct ranges *ranges, struct str name, int32_t partition)
{
    const struct topic_ranges *topic = ranges_topic(ranges, name);

    return topic != NULL && partition >= 0 && partition < topic->count ? &topic->at[partition] : NULL;
}

struct partition_range *ranges_want(const struct ranges *ranges, struct str topic, int32_t partition,
                                    int64_t gaps_from)
{
    struct partition_range *range = find_range(ranges, topic, partition);

    if (range != NULL) {
        range->gaps_from = range->is_wanted ? min_i64(range->gaps_from, gaps_from) : gaps_from;
        range->is_wanted = true;
    }
    return range;
}

/* A topic that has been described before only gets its new leaders. */
static bool take_topic_leaders(struct group_client *client, struct ranges *ranges,
                               const struct metadata_response_topic *from)
{
    struct topic_ranges *topic = ranges_topic(ranges, from->name);
    int32_t operations = from->topic_authorized_operations;

    if (topic != NULL && topic->count == 0) {
        *topic = (struct topic_ranges){
            topic->name, from->error_code, from->topic_id,
            operations < 0 || ((uint32_t)operations & ACL_BIT(ACL_READ)) != 0,
            .at = arena_array(client->arena, (size_t)from->partitions_count, sizeof *topic->at)};
        if (topic->at == NULL)
            return group_lacks_memory(client);
        while (topic->count < from->partitions_count)
            topic->at[topic->count++] = (struct partition_range){.leader = -1, .error = NOT_ASKED};
    }
    for (int32_t i = 0; i < from->partitions_count; i++) {
        struct partition_range *range = find_range(ranges, from->name, from->partitions[i].partition_index);

        if (range != NULL)
            range->leader = from->partitions[i].leader_id;
    }
    return true;
}

bool ranges_describe(struct group_client *client, struct ranges *ranges)
{
    struct metadata_request request = {.topics =
                                           arena_array(client->arena, ranges->count, sizeof *request.topics),
                                       .include_topic_authorized_operations = true};
    struct metadata_response response = {0};
    int64_t began_us = clock_monotonic_us(&real_clock);

    if (request.topics == NULL)
        return group_lacks_memory(client);
    for (size_t i = 0; i < ranges->count; i++)
        if (topic_name_is_valid(ranges->topics[i].name))
            request.topics[request.topics_count++].name = ranges->topics[i].name;
    while (request.topics_count > 0 &&
           !group_send(client, (struct outgoing_request){TO_ANY_BROKER, API_METADATA, 12, &request, &response,
                                                         .version_min = 8}))
        if (!kafka_error_is_retriable(client->error) || !group_pause(client, began_us))
            return false;
    for (int32_t i = 0; i < response.topics_count; i++)
        if (!take_topic_leaders(client, ranges, &response.topics[i]))
            return false;
    return true;
}

/* A partition keeps the first error of an attempt, which begins with TIME_EARLIEST. */
static void list_leader_offsets(struct group_client *client, const struct ranges *ranges, int32_t leader,
                                struct list_offsets_request *request, int64_t time_ms)
{
    struct list_offsets_response response = {0};
    int32_t missing = 0;
    bool has_response;

    request->wants_gaps = time_ms == TIME_LATEST;
    for (int32_t t = 0; t < request->topics_count; t++)
        for (int32_t p = 0; p < request->topics[t].partitions_count; p++, missing++)
            request->topics[t].partitions[p].timestamp = time_ms;
    has_response = group_send(
        client, (struct outgoing_request){leader, API_LIST_OFFSETS, 7, request, &response, .version_min = 1});
    for (int32_t t = 0; has_response && t < response.topics_count; t++)
        missing -= response.topics[t].partitions_count;
    if (has_response && missing != 0)
        has_response = group_fail(client, KAFKA_UNKNOWN_SERVER_ERROR, "the leader's response lacks a result");
    for (int32_t t = 0; !has_response && t < request->topics_count; t++)
        for (int32_t p = 0; p < request->topics[t].partitions_count; p++)
            find_range(ranges, request->topics[t].name, request->topics[t].partitions[p].partition_index)
                ->error = client->error;
    for (int32_t t = 0; has_response && t < response.topics_count; t++)
        for (int32_t p = 0; p < response.topics[t].partitions_count; p++) {
            const struct list_offsets_response_partition_response *from = &response.topics[t].partitions[p];
            struct partition_range *range =
                find_range(ranges, response.topics[t].name, from->partition_index);

            if (range == NULL)
                continue;
            if (time_ms == TIME_EARLIEST || range->error == KAFKA_NONE)
                range->error = from->error_code;
            *(time_ms == TIME_EARLIEST ? &range->start
              : time_ms == TIME_LATEST ? &range->end
                                       : &range->at_time) = from->offset;
            if (time_ms == TIME_LATEST)
                range->listed_end = from;
        }
}

static bool needs_attempt(const struct partition_range *range)
{
    return range->is_wanted && kafka_error_is_retriable(range->error);
}

/* Asks the leader with the lowest id above *leader, and sets that to -1 if there is none. */
static bool list_at_next_leader(struct group_client *client, const struct ranges *ranges, int64_t time_ms,
                                int32_t *leader)
{
    struct list_offsets_request request;
    struct list_offsets_request_partition *next;
    int32_t above = *leader;
    size_t count = 0;

    *leader = -1;
    for (size_t t = 0; t < ranges->count; t++)
        for (int32_t p = 0; p < ranges->topics[t].count; p++) {
            const struct partition_range *range = &ranges->topics[t].at[p];

            if (!needs_attempt(range) || range->leader <= above || (*leader >= 0 && range->leader > *leader))
                continue;
            count = range->leader == *leader ? count + 1 : 1;
            *leader = range->leader;
        }
    if (count == 0)
        return true;
    message_init(&list_offsets_request_schema, &request);
    request.replica_id = -1;
    next = arena_array(client->arena, count, sizeof *next);
    request.topics = arena_array(client->arena, min_size(count, ranges->count), sizeof *request.topics);
    if (next == NULL || request.topics == NULL)
        return group_lacks_memory(client);
    for (const struct topic_ranges *topic = ranges->topics; topic < ranges->topics + ranges->count; topic++) {
        struct list_offsets_request_topic wanted = {topic->name, next};

        for (int32_t p = 0; p < topic->count; p++)
            if (needs_attempt(&topic->at[p]) && topic->at[p].leader == *leader)
                next[wanted.partitions_count++] = (struct list_offsets_request_partition){
                    p, -1, .max_num_offsets = 1, .find_from = topic->at[p].gaps_from};
        next += wanted.partitions_count;
        if (wanted.partitions_count > 0)
            request.topics[request.topics_count++] = wanted;
    }
    /* The end comes before the time, so a record of that time that arrives in between is not skipped. */
    list_leader_offsets(client, ranges, *leader, &request, TIME_EARLIEST);
    list_leader_offsets(client, ranges, *leader, &request, TIME_LATEST);
    if (time_ms >= 0)
        list_leader_offsets(client, ranges, *leader, &request, time_ms);
    return true;
}

bool ranges_measure(struct group_client *client, struct ranges *ranges, int64_t time_ms)
{
    int64_t began_us = clock_monotonic_us(&real_clock);

    for (;;) {
        int32_t leader = -1;
        bool is_done = true;

        do {
            if (!list_at_next_leader(client, ranges, time_ms, &leader))
                return false;
        } while (leader >= 0);
        for (size_t t = 0; t < ranges->count; t++)
            for (int32_t p = 0; p < ranges->topics[t].count; p++)
                is_done &= !needs_attempt(&ranges->topics[t].at[p]);
        if (is_done || !group_pause(client, began_us))
            return true;
        if (!ranges_describe(client, ranges))
            return false;
    }
}

struct offset_gaps range_apply(const struct partition_range *range, struct consumer_offsets *offsets)
{
    bool is_known = range != NULL && range->error == KAFKA_NONE && range->listed_end != NULL;
    struct offset_gaps gaps = is_known ? offset_gaps_listed(range->listed_end) : (struct offset_gaps){0};

    offsets->start = is_known ? range->start : -1;
    offsets->end = is_known ? range->end : -1;
    consumer_count_gaps(offsets, &gaps);
    return gaps;
}
