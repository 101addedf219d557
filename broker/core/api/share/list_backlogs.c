/* ListOffsets with WantsBacklog: what is left to do for the share group that has its topic's name. The user
 * needs Describe on both, and for WantsUnfinished also Read on the topic, because a reason may quote a job.
 */
#include "broker/core/api/data/list_hold.h"
#include "broker/core/request/call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/share/backlog.h"

#include "msg/list_offsets.h"

#define UNFINISHED_RANGES_MAX 100

/* Owner: the call. */
struct backlog_listing {
    struct call *call;
    struct list_offsets_response response;
    struct backlog_call backlogs;
    struct list_offsets_response_partition_response **results; /* one for each item */
    size_t finished;
};

/* Runs on the share thread, while the call waits for its only partition. */
static void list_unfinished_ranges(struct share_backlog *backlog, struct share_partition *share)
{
    const struct backlog_listing *listing = CONTAINER_OF(backlog->call, struct backlog_listing, backlogs);
    const struct list_offsets_request *request = listing->call->request;
    struct list_offsets_response_partition_response *ret = listing->results[0];
    int64_t now_ms = shares_time_ms(shares_of(share)), wall_ms = clock_wall_ms(listing->call->env->clock);
    int64_t from = request->topics->partitions->find_from;
    const struct span *span;

    ret->may_be_dropped = unaccepted_may_have(&share->flight.unaccepted, UNACCEPTED_DROPPED, from);
    ret->may_be_given_up = unaccepted_may_have(&share->flight.unaccepted, UNACCEPTED_GIVEN_UP, from);
    while (ret->unfinished_count < UNFINISHED_RANGES_MAX &&
           (span = in_flight_next(&share->flight, from, SPAN_AVAILABLE | SPAN_ACQUIRED | SPAN_ARCHIVING)) !=
               NULL) {
        const char *reason = arena_str_dup(listing->call->arena, span_reason(span));

        ret->unfinished[ret->unfinished_count++] = (struct list_offsets_response_unfinished_range){
            .first_offset = span->first,
            .last_offset = span->last,
            .delivery_count = span->delivery_count,
            .is_acquired = span->state == RECORD_ACQUIRED,
            .is_given_up = span->state == RECORD_ARCHIVING,
            .is_behind_key = span->is_behind_key,
            .due_ms = span->due_ms == 0 || span->awaits_turn ? -1 : wall_ms + span->due_ms - now_ms,
            .reason = reason == NULL ? STR_LITERAL("") : str_of_bytes(reason, span->reason_length)};
        from = span->last + 1;
    }
}

static enum kafka_error prepare_unfinished_ranges(struct call *call, struct str topic,
                                                  struct list_offsets_response_partition_response *ret)
{
    const struct list_offsets_request *request = call->request;

    if (request->topics_count != 1 || request->topics->partitions_count != 1)
        return KAFKA_INVALID_REQUEST;
    ret->unfinished = arena_array(call->arena, UNFINISHED_RANGES_MAX, sizeof *ret->unfinished);
    return ret->unfinished == NULL ? KAFKA_UNKNOWN_SERVER_ERROR
                                   : call_authorize(call, ACL_READ, ACL_TOPIC, topic);
}

static void finish_listed_backlog(struct call *call, struct share_backlog *backlog,
                                  struct list_offsets_response_partition_response *ret)
{
    const struct metadata_image *image = call_image(call);

    if (call->is_disconnected || user_workers_are_stopping(call->env->user_workers))
        backlog->error = KAFKA_REQUEST_TIMED_OUT;
    share_backlog_add_log(backlog, clock_wall_ms(call->env->clock));
    if (backlog->held > 0)
        list_hold(backlog->source, ret);
    partition_unref(backlog->source);
    ret->error_code = backlog->error;
    ret->is_paused =
        image != NULL && extra_config_number(image, EXTRA_GROUP_QUEUE_PAUSED, backlog->group) != 0;
    if (backlog->error != KAFKA_NONE)
        return;
    ret->ready = backlog->ready;
    if (backlog->inspect != NULL)
        ret->unseen_offset = backlog->unseen;
    ret->running = backlog->acquired;
    ret->retrying = backlog->delayed;
    ret->held = backlog->held;
    ret->given_up = backlog->archiving;
    ret->oldest_age_ms = backlog->oldest_age_ms;
}

static void respond_with_backlogs(struct call *call)
{
    struct backlog_listing *listing = call->state;

    while (listing->finished < listing->backlogs.count) {
        size_t i = listing->finished++;

        finish_listed_backlog(call, &listing->backlogs.items[i], listing->results[i]);
        if (call_step_is_over(call) && !user_workers_are_stopping(call->env->user_workers)) {
            call_on_user_worker(call, respond_with_backlogs);
            return;
        }
    }
    call_respond(call, &listing->response);
}

static void continue_backlog_listing(struct backlog_call *backlogs)
{
    struct call *call = CONTAINER_OF(backlogs, struct backlog_listing, backlogs)->call;

    if (user_workers_are_stopping(call->env->user_workers))
        respond_with_backlogs(call); /* which then reads nothing */
    else
        call_on_user_worker(call, respond_with_backlogs);
}

static enum kafka_error add_listed_backlog(struct backlog_listing *listing, struct str name,
                                           struct list_offsets_response_partition_response *result)
{
    const struct list_offsets_request *request = listing->call->request;
    struct partition *source;
    enum kafka_error error =
        call_partition(listing->call, ACL_DESCRIBE, name, result->partition_index, &source);

    if (error != KAFKA_NONE)
        return error;
    error = partition_check_leader(source, -1);
    if (error == KAFKA_NONE && request->wants_unfinished)
        error = prepare_unfinished_ranges(listing->call, name, result);
    if (error != KAFKA_NONE) {
        partition_unref(source);
        return error;
    }
    listing->results[listing->backlogs.count] = result;
    listing->backlogs.items[listing->backlogs.count++] =
        (struct share_backlog){.group = name,
                               .source = source,
                               .inspect = request->wants_unfinished ? list_unfinished_ranges : NULL};
    return KAFKA_NONE;
}

static void add_backlogs_of_topic(struct backlog_listing *listing,
                                  const struct list_offsets_request_topic *topic,
                                  struct list_offsets_response_partition_response *results)
{
    enum kafka_error error = call_authorize(listing->call, ACL_DESCRIBE, ACL_GROUP, topic->name);

    listing->response.topics[listing->response.topics_count++] =
        (struct list_offsets_response_topic_response){
            .name = topic->name, .partitions = results, .partitions_count = topic->partitions_count};
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        message_init(&list_offsets_response_partition_response_schema, &results[i]);
        results[i].partition_index = topic->partitions[i].partition_index;
        results[i].error_code =
            error != KAFKA_NONE ? error : add_listed_backlog(listing, topic->name, &results[i]);
    }
}

static bool begin_backlog_listing(struct call *call, struct backlog_listing *listing)
{
    const struct list_offsets_request *request = call->request;
    struct list_offsets_response_partition_response *results;
    size_t count = 0;

    for (int32_t i = 0; i < request->topics_count; i++)
        count += (size_t)request->topics[i].partitions_count;
    results = arena_array(call->arena, count, sizeof *results);
    *listing = (struct backlog_listing){
        .call = call,
        .response.topics =
            arena_array(call->arena, (size_t)request->topics_count, sizeof *listing->response.topics),
        .backlogs.items = arena_array(call->arena, count, sizeof *listing->backlogs.items),
        .backlogs.done = continue_backlog_listing,
        .results = arena_array(call->arena, count, sizeof *listing->results)};
    if (results == NULL || listing->response.topics == NULL || listing->backlogs.items == NULL ||
        listing->results == NULL)
        return false;
    for (int32_t i = 0; i < request->topics_count; results += request->topics[i++].partitions_count)
        add_backlogs_of_topic(listing, &request->topics[i], results);
    return true;
}

void api_handle_list_backlogs(struct call *call)
{
    struct backlog_listing *listing = arena_alloc(call->arena, sizeof *listing);

    call->state = listing;
    if (listing != NULL && begin_backlog_listing(call, listing))
        share_backlog_submit(call->env->shares, &listing->backlogs);
    else
        call_fail(call, "out of memory");
}
