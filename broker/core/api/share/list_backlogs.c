/* ListOffsets with WantsBacklog: what is left to do for the share group that has its topic's name. The user
 * needs Describe on both. */
#include "broker/core/request/call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/share/backlog.h"

#include "msg/list_offsets.h"

/* Owner: the call. */
struct backlog_listing {
    struct call *call;
    struct list_offsets_response response;
    struct backlog_call backlogs;
    struct list_offsets_response_partition_response **results; /* one for each item */
    size_t finished;
};

static void finish_listed_backlog(struct call *call, struct share_backlog *backlog,
                                  struct list_offsets_response_partition_response *ret)
{
    const struct metadata_image *image = call_image(call);

    if (call->is_disconnected || user_workers_are_stopping(call->env->user_workers))
        backlog->error = KAFKA_REQUEST_TIMED_OUT;
    share_backlog_add_log(backlog, clock_wall_ms(call->env->clock));
    partition_unref(backlog->source);
    ret->error_code = backlog->error;
    ret->is_paused =
        image != NULL && extra_config_number(image, EXTRA_GROUP_QUEUE_PAUSED, backlog->group) != 0;
    if (backlog->error != KAFKA_NONE)
        return;
    ret->ready = backlog->ready;
    ret->running = backlog->acquired;
    ret->retrying = backlog->delayed;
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
    struct partition *source;
    enum kafka_error error =
        call_partition(listing->call, ACL_DESCRIBE, name, result->partition_index, &source);

    if (error != KAFKA_NONE)
        return error;
    error = partition_check_leader(source, -1);
    if (error != KAFKA_NONE) {
        partition_unref(source);
        return error;
    }
    listing->results[listing->backlogs.count] = result;
    listing->backlogs.items[listing->backlogs.count++] =
        (struct share_backlog){.group = name, .source = source};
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
