#include "protocol/ops/groups/ranges.h"

#include "common/bisect.h"
#include "common/list.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "protocol/access/topic_name.h"
#include "protocol/acl.h"
#include "protocol/api.h"

#include "msg/metadata.h"

#include <stdlib.h>
#include <string.h>

#define NOT_WANTED KAFKA_OFFSET_NOT_AVAILABLE /* ranges_list skips a range that has an error */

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

struct record_range *ranges_find(const struct ranges *ranges, struct str name, int32_t partition)
{
    const struct topic_ranges *topic = ranges_topic(ranges, name);

    return topic != NULL && partition >= 0 && partition < topic->count ? &topic->at[partition] : NULL;
}

void ranges_want(const struct ranges *ranges, struct str topic, int32_t partition, int64_t gaps_from)
{
    struct record_range *range = ranges_find(ranges, topic, partition);

    if (range != NULL) {
        range->gaps_from = range->error == KAFKA_NONE ? min_i64(range->gaps_from, gaps_from) : gaps_from;
        range->error = KAFKA_NONE;
    }
}

static void take_topic_leaders(struct ranges *ranges, const struct metadata_response_topic *from)
{
    struct topic_ranges *topic = ranges_topic(ranges, from->name);
    int32_t operations = from->topic_authorized_operations;

    if (topic == NULL || topic->count > 0)
        return;
    *topic = (struct topic_ranges){topic->name,
                                   from->error_code,
                                   from->topic_id,
                                   operations < 0 || ((uint32_t)operations & ACL_BIT(ACL_READ)) != 0,
                                   from->partitions_count,
                                   &ranges->partitions[ranges->partition_count]};
    for (int32_t i = 0; i < topic->count; i++) {
        topic->at[i] = range_of_partition(from, i, -1);
        topic->at[i].error = NOT_WANTED;
    }
    ranges->partition_count += (size_t)topic->count;
}

bool ranges_describe(struct group_client *client, struct ranges *ranges)
{
    struct metadata_request request = {.topics =
                                           arena_array(client->arena, ranges->count, sizeof *request.topics),
                                       .include_topic_authorized_operations = true};
    struct metadata_response response = {0};
    int64_t began_us = clock_monotonic_us(&real_clock);
    size_t count = 0;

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
        count += (size_t)response.topics[i].partitions_count;
    ranges->partitions = arena_array(client->arena, count, sizeof *ranges->partitions);
    if (ranges->partitions == NULL)
        return group_lacks_memory(client);
    for (int32_t i = 0; i < response.topics_count; i++)
        take_topic_leaders(ranges, &response.topics[i]);
    return true;
}

/* Spares the wait for a leader that has just failed to respond as a coordinator. */
struct sender_for_ranges {
    struct request_sender base;
    struct group_client *client;
};

static enum kafka_error send_for_ranges(struct request_sender *base, const struct outgoing_request *outgoing)
{
    struct group_client *client = CONTAINER_OF(base, struct sender_for_ranges, base)->client;

    return group_send(client, *outgoing) ? KAFKA_NONE : client->error;
}

static bool wait_for_ranges(struct request_sender *base, int64_t wait_us)
{
    struct group_client *client = CONTAINER_OF(base, struct sender_for_ranges, base)->client;

    client->has_silent_broker = false;
    return client->sender->wait(client->sender, wait_us);
}

void ranges_measure(struct group_client *client, struct ranges *ranges, int64_t time_ms)
{
    struct sender_for_ranges sender = {{send_for_ranges, wait_for_ranges}, client};

    for (size_t i = 0; i < ranges->partition_count; i++)
        ranges->partitions[i].time_ms = time_ms;
    ranges_list(&(struct records_client){&sender.base, client->arena, client->patience_ms},
                ranges->partitions, ranges->partition_count);
}

struct offset_gaps range_apply(const struct record_range *range, struct consumer_offsets *offsets)
{
    bool is_known = range != NULL && range->error == KAFKA_NONE;
    struct offset_gaps gaps = is_known ? offset_gaps_listed(range->listed) : (struct offset_gaps){0};

    offsets->start = is_known ? range->start : -1;
    offsets->end = is_known ? range->end : -1;
    consumer_count_gaps(offsets, &gaps);
    return gaps;
}
