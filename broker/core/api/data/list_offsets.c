/* ListOffsets. The earliest and latest offsets are served on the loop; searches by timestamp run in steps on
 * a user worker. */
#include "broker/core/api/data/list_hold.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/chunk_wait.h"
#include "broker/core/partition/partition_gaps.h"
#include "broker/core/partition/record_age.h"
#include "broker/core/request/call.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/handlers.h"
#include "broker/core/share/backlog.h"
#include "broker/core/share/queue_keeper.h"
#include "broker/core/share/served_group.h"
#include "common/repeated.h"
#include "protocol/error_codes.h"
#include "protocol/offset_times.h"

#include "msg/list_offsets.h"

#define READ_COMMITTED 1
#define CONSUMER       (-1) /* values of the request's replica id */
#define DEBUGGER       (-2)

struct special {
    int64_t timestamp;
    int16_t version_min;
};

static const struct special specials[] = {
    {TIME_LATEST, 0},         {TIME_EARLIEST, 0},      {TIME_MAX_TIMESTAMP, 7},
    {TIME_EARLIEST_LOCAL, 8}, {TIME_LATEST_TIERED, 9}, {TIME_EARLIEST_PENDING, 11},
};

static bool is_served(int64_t timestamp, int16_t version)
{
    if (timestamp >= 0)
        return true;
    for (size_t i = 0; i < sizeof specials / sizeof specials[0]; i++) {
        if (specials[i].timestamp == timestamp)
            return version >= specials[i].version_min;
    }
    return false;
}

static bool needs_disk(const struct list_offsets_request *request)
{
    for (int32_t i = 0; i < request->topics_count; i++) {
        for (int32_t k = 0; k < request->topics[i].partitions_count; k++) {
            int64_t timestamp = request->topics[i].partitions[k].timestamp;

            if (timestamp >= 0 || timestamp == TIME_MAX_TIMESTAMP)
                return true;
        }
    }
    return false;
}

/* A page that polls must neither cause downloads nor wait for them. */
static bool is_last_write_enough(struct partition *partition, int64_t timestamp,
                                 const struct list_offsets_request *request)
{
    struct log_offsets offsets;

    return request->wants_last_write && timestamp == TIME_MAX_TIMESTAMP &&
           partition_offsets(partition, &offsets) && offsets.start < offsets.local_start;
}

static enum kafka_error find_partition_offset(struct partition *partition, int64_t timestamp,
                                              const struct list_offsets_request *request,
                                              struct list_offsets_response_partition_response *ret)
{
    enum partition_view view =
        request->isolation_level == READ_COMMITTED ? VIEW_LAST_STABLE : VIEW_HIGH_WATERMARK;
    struct listed_offset found = {.offset = -1, .timestamp_ms = -1, .leader_epoch = -1};
    enum pst_status status = PST_OK;

    if (is_last_write_enough(partition, timestamp, request))
        found.timestamp_ms = partition_newest_time(partition);
    else
        status = partition_list_offset(partition, timestamp,
                                       request->replica_id == CONSUMER ? view : VIEW_END, &found);
    if (status == PST_BUSY) /* unless the download ends in time */
        return KAFKA_REQUEST_TIMED_OUT;
    if (status == PST_AGAIN || status == PST_NOMEM) /* clients retry this error */
        return KAFKA_OFFSET_NOT_AVAILABLE;
    if (status != PST_OK)
        return error_of_status(status);
    ret->offset = found.offset;
    ret->timestamp = found.timestamp_ms;
    ret->leader_epoch = found.leader_epoch;
    return KAFKA_NONE;
}

/* Version 0 returns a list of offsets, newest first, from which a consumer can start. Kafka 3 lists
 * segment boundaries. This list has the exact offset, followed by the log start offset if the client wants
 * more than one. */
static enum kafka_error list_old_style(struct call *call, struct partition *partition,
                                       const struct list_offsets_request_partition *want,
                                       struct list_offsets_response_partition_response *ret)
{
    int64_t *offsets = arena_array(call->arena, 2, sizeof *offsets);
    enum kafka_error error = KAFKA_NONE;

    if (offsets == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    if (ret->offset < 0) /* no record is as new as the timestamp */
        error = find_partition_offset(partition, TIME_LATEST, call->request, ret);
    offsets[0] = ret->offset;
    if (error == KAFKA_NONE)
        error = find_partition_offset(partition, TIME_EARLIEST, call->request, ret);
    offsets[1] = ret->offset;
    if (error != KAFKA_NONE || want->max_num_offsets <= 0)
        return error;
    ret->old_style_offsets = offsets;
    ret->old_style_offsets_count = want->max_num_offsets > 1 && offsets[1] < offsets[0] ? 2 : 1;
    return KAFKA_NONE;
}

#define GAP_SEARCH_US 1000000 /* half of what another broker waits for the response */

static enum kafka_error list_gaps(struct call *call, struct partition *partition, int64_t from,
                                  struct list_offsets_response_partition_response *ret)
{
    const struct offset_gaps gaps = partition_find_gaps(partition, from);

    if (gaps.is_partial && clock_monotonic_us(call->env->clock) - call->begun_us < GAP_SEARCH_US)
        return KAFKA_REQUEST_TIMED_OUT; /* it goes on as a struct pending_search */
    ret->may_lack_gaps = gaps.is_partial;
    if (gaps.count == 0)
        return KAFKA_NONE;
    ret->gaps = arena_array(call->arena, (size_t)gaps.count, sizeof *ret->gaps);
    if (ret->gaps == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    ret->gaps_count = gaps.count;
    for (int32_t i = 0; i < gaps.count; i++)
        ret->gaps[i] = (struct list_offsets_response_gap){.first_offset = gaps.at[i].first,
                                                          .end_offset = gaps.at[i].end};
    return KAFKA_NONE;
}

#define UNREAD_WAIT_US 500000 /* for downloads */

static enum kafka_error list_unread(const struct call *call, struct partition *partition, int64_t from,
                                    struct list_offsets_response_partition_response *ret)
{
    int64_t spent_us = clock_monotonic_us(call->env->clock) - call->begun_us;
    struct next_record next;

    if (spent_us >= GAP_SEARCH_US)
        return KAFKA_NONE;
    next = record_find_next(partition, from, ret->offset, clock_wall_ms(call->env->clock));
    if (next.is_busy && spent_us < UNREAD_WAIT_US)
        return KAFKA_REQUEST_TIMED_OUT; /* it goes on as a struct pending_search */
    ret->unread_offset = next.offset;
    ret->unread_age_ms = next.age_ms;
    return KAFKA_NONE;
}

static enum kafka_error keep_reset_jobs(const struct call *call, const struct partition *partition)
{
    enum kafka_error error = call_authorize(call, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);

    if (error == KAFKA_NONE && call->env->shares != NULL)
        queue_keeper_note_reset(call->env->shares, partition_topic(partition),
                                &(struct partition_key){partition->topic_id, partition->index});
    return error;
}

static void fill_partition_offset(struct call *call, const struct list_offsets_request *request,
                                  const struct list_offsets_request_topic *topic, int32_t index,
                                  bool repeated, struct list_offsets_response_partition_response *ret)
{
    const struct list_offsets_request_partition *want = &topic->partitions[index];
    struct partition *partition;

    message_init(&list_offsets_response_partition_response_schema, ret);
    ret->partition_index = want->partition_index;
    if (repeated) {
        ret->error_code = KAFKA_INVALID_REQUEST;
        return;
    }
    if (!is_served(want->timestamp, call->version)) {
        ret->error_code = KAFKA_UNSUPPORTED_VERSION;
        return;
    }
    ret->error_code = call_partition(call, ACL_DESCRIBE, topic->name, want->partition_index, &partition);
    if (ret->error_code != KAFKA_NONE)
        return;
    ret->error_code = partition_check_leader(partition, want->current_leader_epoch);
    if (ret->error_code == KAFKA_NOT_LEADER_OR_FOLLOWER && request->replica_id == DEBUGGER)
        ret->error_code = KAFKA_NONE;
    if (ret->error_code == KAFKA_NONE && request->keeps_jobs)
        ret->error_code = keep_reset_jobs(call, partition);
    /* These come here only if the service is missing. The error is that of a topic without its setting. */
    if (ret->error_code == KAFKA_NONE && (request->scheduled_mode != 0 || request->find_field.length > 0))
        ret->error_code = KAFKA_INVALID_CONFIG;
    if (ret->error_code == KAFKA_NONE)
        ret->error_code = find_partition_offset(partition, want->timestamp, request, ret);
    if (ret->error_code == KAFKA_NONE && request->wants_delivery &&
        call->env->hooks.describe_delivery != NULL)
        call->env->hooks.describe_delivery(call, partition, ret);
    if (ret->error_code == KAFKA_NONE && request->wants_gaps)
        ret->error_code = list_gaps(call, partition, want->find_from, ret);
    if (ret->error_code == KAFKA_NONE && (request->wants_gaps || request->wants_delivery))
        list_hold(partition, ret);
    if (ret->stable_offset >= 0 && request->wants_delivery)
        ret->held = scan_held_records(partition, 0).records;
    if (ret->error_code == KAFKA_NONE && request->wants_unread)
        ret->error_code = list_unread(call, partition, want->find_from, ret);
    if (ret->error_code == KAFKA_NONE && request->wants_keys)
        ret->has_keys = partition_has_keys(partition);
    if (ret->error_code == KAFKA_NONE && call->version == 0)
        ret->error_code = list_old_style(call, partition, want, ret);
    if (ret->error_code == KAFKA_OFFSET_NOT_AVAILABLE && call->version < 5) /* older clients do not know it */
        ret->error_code = KAFKA_LEADER_NOT_AVAILABLE;
    if (ret->error_code != KAFKA_NONE || call->version == 0) {
        ret->offset = -1;
        ret->timestamp = -1;
    }
    if (ret->error_code != KAFKA_NONE || call->version < 4) /* not carried before version 4 */
        ret->leader_epoch = -1;
    partition_unref(partition);
}

/* A search that waits for a download. Those of one request wait at the same time. */
struct pending_search {
    struct list link;
    const struct list_offsets_request_topic *topic;
    int32_t index;
    struct list_offsets_response_partition_response *result;
};

/* How far the response is filled. Owner: the call. */
struct offset_listing {
    struct list_offsets_response response; /* counts the complete topics */
    const struct repeated *repeated;       /* for the partitions of the next topic; NULL before it is begun */
    uint32_t next_partition;
    struct list pending;       /* struct pending_search */
    struct list *next_pending; /* to try again; the head at the end of a round */
    int64_t began_us;
};

static bool begin_partition_offset(struct call *call, const struct list_offsets_request_topic *topic,
                                   int32_t index, struct list_offsets_response_partition_response *ret)
{
    struct offset_listing *listing = call->state;
    const struct list_offsets_request *request = call->request;
    struct pending_search *search;

    fill_partition_offset(call, request, topic, index,
                          listing->repeated[index].count > 1 && !request->wants_unread, ret);
    if (ret->error_code != KAFKA_REQUEST_TIMED_OUT)
        return true;
    search = arena_alloc(call->arena, sizeof *search);
    if (search == NULL)
        return false;
    *search = (struct pending_search){.topic = topic, .index = index, .result = ret};
    list_push_back(&listing->pending, &search->link);
    return true;
}

static void retry_pending_search(struct call *call)
{
    struct offset_listing *listing = call->state;
    struct pending_search *search = CONTAINER_OF(listing->next_pending, struct pending_search, link);

    listing->next_pending = search->link.next;
    fill_partition_offset(call, call->request, search->topic, search->index, false, search->result);
    if (search->result->error_code != KAFKA_REQUEST_TIMED_OUT)
        list_remove(&search->link);
}

static bool may_wait_for_downloads(const struct call *call)
{
    const struct list_offsets_request *request = call->request;
    struct offset_listing *listing = call->state;
    int64_t now_us = clock_monotonic_us(call->env->clock);
    int64_t timeout_ms = request->timeout_ms > 0
                             ? request->timeout_ms
                             : OPTION_NOW(call->env->options, remote_list_offsets_request_timeout_ms);

    if (listing->began_us == 0)
        listing->began_us = now_us;
    return (now_us - listing->began_us) / 1000 < timeout_ms;
}

static bool begin_topic_offsets(struct call *call, const struct list_offsets_request_topic *topic,
                                struct list_offsets_response_topic_response *ret)
{
    struct offset_listing *listing = call->state;
    size_t count = (size_t)topic->partitions_count;
    struct str *keys = arena_array(call->arena, count, sizeof *keys);

    ret->name = topic->name;
    ret->partitions = arena_array(call->arena, count, sizeof *ret->partitions);
    if (keys == NULL || ret->partitions == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        keys[i] = str_of_bytes(&topic->partitions[i].partition_index, sizeof(int32_t));
    listing->repeated = repeated_find(call->arena, keys, (uint32_t)count);
    listing->next_partition = 0;
    return listing->repeated != NULL;
}

/* Except for WantsUnread, a partition that the request names twice gets one entry, with an error. Returns
 * false if out of memory. */
static bool fill_next_offset(struct call *call)
{
    const struct list_offsets_request *request = call->request;
    struct offset_listing *listing = call->state;
    const struct list_offsets_request_topic *topic = &request->topics[listing->response.topics_count];
    struct list_offsets_response_topic_response *ret =
        &listing->response.topics[listing->response.topics_count];
    uint32_t count = (uint32_t)topic->partitions_count;
    uint32_t i;

    if (listing->repeated == NULL && !begin_topic_offsets(call, topic, ret))
        return false;
    i = listing->next_partition++;
    if (i < count && (listing->repeated[i].first == i || request->wants_unread) &&
        !begin_partition_offset(call, topic, (int32_t)i, &ret->partitions[ret->partitions_count++]))
        return false;
    if (listing->next_partition >= count) {
        listing->repeated = NULL;
        listing->response.topics_count++;
    }
    return true;
}

static void respond_offsets_in_steps(struct call *call);

static void respond_offsets(struct call *call)
{
    const struct list_offsets_request *request = call->request;
    struct offset_listing *listing = call->state;

    while (listing->response.topics_count < request->topics_count ||
           listing->next_pending != &listing->pending) {
        if (call_step_is_over(call)) {
            call_on_user_worker(call, respond_offsets_in_steps);
            return;
        }
        if (listing->next_pending != &listing->pending) {
            retry_pending_search(call);
        } else if (!fill_next_offset(call)) {
            call_fail(call, "out of memory");
            return;
        }
    }
    listing->next_pending = listing->pending.next;
    if (!list_is_empty(&listing->pending) && may_wait_for_downloads(call))
        call_on_user_worker_after(call, REMOTE_RETRY_MS, respond_offsets_in_steps);
    else
        call_respond(call, &listing->response);
}

static void respond_offsets_in_steps(struct call *call)
{
    if (call->is_disconnected || user_workers_are_stopping(call->env->user_workers))
        call_refuse(call, KAFKA_REQUEST_TIMED_OUT);
    else
        respond_offsets(call);
}

static bool begin_offset_listing(struct call *call)
{
    const struct list_offsets_request *request = call->request;
    struct offset_listing *listing = arena_alloc_zero(call->arena, sizeof *listing);

    if (listing == NULL)
        return false;
    call->state = listing;
    list_init(&listing->pending);
    listing->next_pending = &listing->pending;
    message_init(&list_offsets_response_schema, &listing->response);
    listing->response.topics =
        arena_array(call->arena, (size_t)request->topics_count, sizeof *listing->response.topics);
    return listing->response.topics != NULL;
}

void api_handle_list_offsets(struct call *call)
{
    const struct list_offsets_request *request = call->request;

    if (request->scheduled_mode != 0 && call->env->hooks.list_scheduled != NULL)
        call_on_user_worker(call, call->env->hooks.list_scheduled);
    else if (request->find_field.length > 0 && call->env->hooks.find_offsets != NULL)
        call_on_user_worker(call, call->env->hooks.find_offsets);
    else if (request->wants_backlog)
        call_on_user_worker(call, api_handle_list_backlogs);
    else if (!begin_offset_listing(call))
        call_fail(call, "out of memory");
    else if (needs_disk(request) || request->wants_delivery || request->wants_gaps || request->wants_keys ||
             request->wants_unread)
        call_on_user_worker(call, respond_offsets_in_steps);
    else
        respond_offsets(call);
}
