/* DescribeTopicPartitions: topics page by page, sorted by name. */
#include "broker/core/request/call_access.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/describe_topic_partitions.h"

#include <stdlib.h>

#define PARTITIONS_MAX 2000 /* Kafka's max.request.partition.size.limit */

typedef struct describe_topic_partitions_response_topic page_topic;
typedef struct describe_topic_partitions_response_partition page_partition;

struct page {
    struct call *call;
    const struct metadata_image *image;
    struct reachable_brokers reachable;
    struct describe_topic_partitions_response *response;
    struct str from_topic; /* null: from the start */
    int32_t from_partition;
    int32_t room;
    bool full;
};

static bool fill_page_partition(const struct page *page, const struct metadata_partition *partition,
                                page_partition *ret)
{
    message_init(&describe_topic_partitions_response_partition_schema, ret);
    ret->partition_index = partition->index;
    ret->leader_id =
        reachable_has(&page->reachable, partition->leader) ? partition->leader : METADATA_NO_LEADER;
    ret->leader_epoch = partition->leader_epoch;
    ret->replica_nodes = partition->replicas;
    ret->replica_nodes_count = partition->replica_count;
    ret->isr_nodes = partition->isr;
    ret->isr_nodes_count = partition->isr_count;
    ret->eligible_leader_replicas = partition->eligible;
    ret->eligible_leader_replicas_count = partition->eligible_count;
    ret->last_known_elr = partition->last_eligible;
    ret->last_known_elr_count = partition->last_eligible_count;
    return find_offline_replicas(&page->reachable, page->image, partition, page->call->arena,
                                 &ret->offline_replicas, &ret->offline_replicas_count);
}

static bool stop_at(struct page *page, struct str topic, int32_t partition)
{
    struct describe_topic_partitions_response_cursor *cursor =
        arena_alloc_zero(page->call->arena, sizeof *cursor);

    page->full = true;
    if (cursor == NULL)
        return false;
    cursor->topic_name = topic;
    cursor->partition_index = partition;
    page->response->next_cursor = cursor;
    return true;
}

static bool add_page_topic(struct page *page, struct str name)
{
    const struct metadata_topic *topic = NULL;
    enum kafka_error error = call_topic(page->call, page->image, ACL_DESCRIBE, name, &topic);
    page_topic *to = &page->response->topics[page->response->topics_count];
    int32_t from = str_equal(name, page->from_topic) && page->from_partition > 0 ? page->from_partition : 0;
    int32_t count;

    message_init(&describe_topic_partitions_response_topic_schema, to);
    to->name = name;
    if (error != KAFKA_TOPIC_AUTHORIZATION_FAILED)
        to->topic_authorized_operations = call_operations(page->call, ACL_TOPIC, name);
    if (error != KAFKA_NONE) {
        to->error_code = error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
                                 metadata_topic_name_fault(name, page->call->arena) != NULL
                             ? KAFKA_INVALID_TOPIC_EXCEPTION
                             : error;
        page->response->topics_count++;
        return true;
    }
    if (page->room == 0)
        return stop_at(page, metadata_topic_name(topic), from);
    to->name = metadata_topic_name(topic);
    to->topic_id = topic->id;
    to->is_internal = topic->internal;
    count = from < topic->partition_count ? topic->partition_count - from : 0;
    if (count > page->room)
        count = page->room;
    to->partitions = arena_array(page->call->arena, (size_t)count, sizeof *to->partitions);
    if (to->partitions == NULL)
        return false;
    for (int32_t i = 0; i < count; i++)
        if (!fill_page_partition(page, topic->partitions[from + i], &to->partitions[i]))
            return false;
    to->partitions_count = count;
    page->response->topics_count++;
    page->room -= count;
    return from + count >= topic->partition_count || stop_at(page, to->name, from + count);
}

/* Returns the names to describe in *ret, sorted and allocated in the arena. */
static bool wanted_names(struct page *page, struct str **ret, size_t *ret_count)
{
    const struct describe_topic_partitions_request *request = page->call->request;
    const struct metadata_topic **topics;
    size_t count;

    if (request->topics_count > 0) {
        *ret_count = (size_t)request->topics_count;
        *ret = arena_array(page->call->arena, *ret_count, sizeof **ret);
        for (size_t i = 0; i < *ret_count && *ret != NULL; i++)
            (*ret)[i] = request->topics[i].name;
        if (*ret != NULL)
            qsort(*ret, *ret_count, sizeof **ret, str_compare_elements);
        return *ret != NULL;
    }
    topics = metadata_topics_sorted(page->image, &count);
    *ret_count = 0;
    if (topics == NULL)
        return count == 0;
    *ret = arena_array(page->call->arena, count, sizeof **ret);
    for (size_t i = 0; i < count && *ret != NULL; i++) {
        struct str name = metadata_topic_name(topics[i]);

        if (call_may(page->call, ACL_DESCRIBE, ACL_TOPIC, name))
            (*ret)[(*ret_count)++] = name;
    }
    free(topics);
    return *ret != NULL;
}

/* A cursor must come from a response to a request for the same topics. */
static bool is_cursor_sound(const struct describe_topic_partitions_request *request)
{
    const struct describe_topic_partitions_request_cursor *cursor = request->cursor;

    if (cursor == NULL || (cursor->partition_index >= 0 && request->topics_count == 0))
        return true;
    for (int32_t i = 0; i < request->topics_count; i++) {
        if (str_equal(request->topics[i].name, cursor->topic_name))
            return cursor->partition_index >= 0;
    }
    return false;
}

static void refuse_cursor(struct call *call)
{
    const struct describe_topic_partitions_request *request = call->request;

    CALL_RESPONSE(describe_topic_partitions_response, response);
    if (!MESSAGE_ARRAY(call->arena, response.topics, request->topics_count)) {
        call_fail(call, "out of memory");
        return;
    }
    for (int32_t i = 0; i < request->topics_count; i++) {
        message_init(&describe_topic_partitions_response_topic_schema, &response.topics[i]);
        response.topics[i].name = request->topics[i].name;
        response.topics[i].error_code = KAFKA_INVALID_REQUEST;
    }
    call_respond(call, &response);
}

void api_handle_describe_topic_partitions(struct call *call)
{
    const struct describe_topic_partitions_request *request = call->request;
    struct page page = {.call = call, .image = call_image(call), .room = request->response_partition_limit};
    struct str *names = NULL;
    size_t count = 0;

    CALL_RESPONSE(describe_topic_partitions_response, response);
    if (!is_cursor_sound(request)) {
        refuse_cursor(call);
        return;
    }
    page.response = &response;
    if (page.room > PARTITIONS_MAX)
        page.room = PARTITIONS_MAX;
    if (page.room < 1)
        page.room = 1;
    if (request->cursor != NULL) {
        page.from_topic = request->cursor->topic_name;
        page.from_partition = request->cursor->partition_index;
    }
    if (page.image == NULL || !call_reachable_brokers(call, page.image, &page.reachable) ||
        !wanted_names(&page, &names, &count))
        goto fail;
    response.topics = arena_alloc(call->arena, count * sizeof *response.topics);
    if (response.topics == NULL)
        goto fail;
    for (size_t i = 0; i < count && !page.full; i++) {
        if ((!str_is_null(page.from_topic) && str_compare(names[i], page.from_topic) < 0) ||
            (i > 0 && str_equal(names[i], names[i - 1])))
            continue;
        if (!add_page_topic(&page, names[i]))
            goto fail;
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}
