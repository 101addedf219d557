#include "tests/harness/c/stream_threads.h"

#include "common/bug.h"

#include <stdio.h>

#define ROUNDS_MAX 20

typedef struct streams_group_heartbeat_request heartbeat_request;
typedef struct streams_group_heartbeat_response heartbeat_response;

struct sent_tasks {
    struct streams_group_heartbeat_request_task_ids lists[2];
    int32_t partitions[2][8];
};

void stream_fixture_init(struct group_fixture *fixture)
{
    group_fixture_init(fixture);
    fixture->options.group_streams_assignment_interval_ms = 0;
    fixture->options.group_streams_initial_rebalance_delay_ms = 0;
    topic_set(fixture, "in", 4);
    topic_set(fixture, "few", 1);
    topic_set(fixture, "log", 4);
    topic_set(fixture, "mid", 4);
}

static struct streams_group_heartbeat_request_topology *sent_topology(void)
{
    static struct str sources[] = {{"in", 2}, {"few", 3}};
    static struct streams_group_heartbeat_request_topic_info changelog = {.name = {"log", 3}},
                                                             mid = {.name = {"mid", 3}};
    static struct streams_group_heartbeat_request_subtopology parts[] = {
        {.subtopology_id = {"0", 1},
         .source_topics = sources,
         .source_topics_count = 2,
         .state_changelog_topics = &changelog,
         .state_changelog_topics_count = 1,
         .repartition_sink_topics = &mid.name,
         .repartition_sink_topics_count = 1},
        {.subtopology_id = {"1", 1},
         .repartition_source_topics = &mid,
         .repartition_source_topics_count = 1}};
    static struct streams_group_heartbeat_request_topology topology;

    topology = (struct streams_group_heartbeat_request_topology){1, parts, 2};
    return &topology;
}

static struct streams_group_heartbeat_request_task_ids *tasks_of_mask(unsigned mask, struct sent_tasks *to)
{
    for (int i = 0; i < 2; i++) {
        to->lists[i] = (struct streams_group_heartbeat_request_task_ids){str_of(i == 0 ? "0" : "1"),
                                                                         to->partitions[i], 0};
        for (int32_t p = 0; p < 8; p++)
            if (mask >> (8 * i + p) & 1)
                to->partitions[i][to->lists[i].partitions_count++] = p;
    }
    return to->lists;
}

static unsigned mask_of_tasks(const struct streams_group_heartbeat_response_task_ids *lists, int32_t count)
{
    unsigned mask = 0;

    for (int32_t i = 0; i < count; i++)
        for (int32_t k = 0; k < lists[i].partitions_count; k++)
            mask |= 1u << (8 * (lists[i].subtopology_id.at[0] - '0') + lists[i].partitions[k]);
    return mask;
}

heartbeat_request *stream_request(const struct stream_thread *thread)
{
    static struct streams_group_heartbeat_request_endpoint endpoint = {.host = {"host", 4}};
    static struct sent_tasks active, standby;
    static heartbeat_request request;

    message_init(&streams_group_heartbeat_request_schema, &request);
    request.group_id = STR_LITERAL("g");
    request.member_id = str_of(thread->id);
    request.instance_id = str_of(thread->instance);
    request.member_epoch = thread->epoch;
    request.endpoint_information_epoch = thread->endpoint_epoch;
    request.active_tasks = tasks_of_mask(thread->active, &active);
    request.standby_tasks = tasks_of_mask(thread->standby, &standby);
    request.active_tasks_count = request.standby_tasks_count = thread->epoch == 0 ? 0 : 2;
    request.warmup_tasks_count = 0;
    if (thread->epoch != 0)
        return &request;
    request.topology = sent_topology();
    request.rebalance_timeout_ms = 20000;
    request.process_id = str_of(thread->process == NULL ? thread->id : thread->process);
    endpoint.port = thread->port;
    request.user_endpoint = thread->port == 0 ? NULL : &endpoint;
    return &request;
}

static void print_input_topics(const struct streams_group_heartbeat_response_topic_partition *topics,
                               int32_t count, struct buf *to)
{
    for (int32_t i = 0; i < count; i++) {
        buf_printf(to, " %.*s:", STR_FORMAT(topics[i].topic));
        for (int32_t k = 0; k < topics[i].partitions_count; k++)
            buf_printf(to, "%d", topics[i].partitions[k]);
    }
}

static void keep_endpoints(struct stream_thread *thread, const heartbeat_response *response)
{
    struct buf text;

    buf_init(&text, sizeof thread->endpoints);
    if (response->partitions_by_user_endpoint_count < 0)
        buf_printf(&text, "-");
    for (int32_t i = 0; i < response->partitions_by_user_endpoint_count; i++) {
        const struct streams_group_heartbeat_response_endpoint_to_partitions *one =
            &response->partitions_by_user_endpoint[i];

        buf_printf(&text, "%d", one->user_endpoint.port);
        print_input_topics(one->active_partitions, one->active_partitions_count, &text);
        buf_printf(&text, " /");
        print_input_topics(one->standby_partitions, one->standby_partitions_count, &text);
        buf_printf(&text, ";");
    }
    snprintf(thread->endpoints, sizeof thread->endpoints, "%.*s", STR_FORMAT(buf_view(&text)));
    buf_free(&text);
    thread->endpoint_epoch = response->endpoint_information_epoch;
}

static void obey_streams_response(struct stream_thread *thread, const heartbeat_response *response)
{
    thread->epoch = response->member_epoch;
    thread->heartbeat_ms = response->heartbeat_interval_ms;
    thread->got_tasks = response->active_tasks_count >= 0;
    BUG_ON(thread->got_tasks != (response->standby_tasks_count >= 0) ||
           thread->got_tasks != (response->warmup_tasks_count == 0));
    if (thread->got_tasks && !thread->holds_on) {
        thread->active = mask_of_tasks(response->active_tasks, response->active_tasks_count);
        thread->standby = mask_of_tasks(response->standby_tasks, response->standby_tasks_count);
    }
    thread->statuses = 0;
    for (int32_t i = 0; i < response->status_count; i++)
        thread->statuses |= 1u << response->status[i].status_code;
    keep_endpoints(thread, response);
}

enum kafka_error stream_send(struct stream_thread *thread, const heartbeat_request *request)
{
    const struct metadata_image *image = thread->fixture->shard->image;
    struct fixture_call *call = fixture_run(thread->fixture, streams_heartbeat, request, thread->version,
                                            &streams_group_heartbeat_response_schema);
    const heartbeat_response *response = call->response;
    enum kafka_error error = call->error;

    if (thread->fixture->shard->image == NULL) /* a failed write has reloaded the shard */
        shard_set_image(thread->fixture->shard, image);
    if (error == KAFKA_NONE)
        error = response->error_code;
    if (error == KAFKA_NONE && !thread->is_deaf)
        obey_streams_response(thread, response);
    if (request->member_epoch < 0 || error == KAFKA_UNKNOWN_MEMBER_ID || error == KAFKA_FENCED_MEMBER_EPOCH) {
        thread->epoch = 0;
        thread->active = thread->standby = 0;
    }
    fixture_call_free(call);
    return error;
}

enum kafka_error stream_beat(struct stream_thread *thread)
{
    return stream_send(thread, stream_request(thread));
}

enum kafka_error stream_leave(struct stream_thread *thread)
{
    thread->epoch = -1;
    return stream_beat(thread);
}

enum kafka_error stream_stop(struct stream_thread *thread)
{
    thread->epoch = -2;
    return stream_beat(thread);
}

void streams_settle(struct stream_thread *threads, size_t count)
{
    unsigned writes;
    int round = 0;

    do {
        BUG_ON(++round > ROUNDS_MAX);
        writes = threads->fixture->writes;
        for (size_t i = 0; i < count; i++)
            BUG_ON(stream_beat(&threads[i]) != KAFKA_NONE);
    } while (threads->fixture->writes != writes);
}

const char *stream_group_state(const struct group_fixture *fixture)
{
    const struct group *group = group_find(fixture->shard, STR_LITERAL("g"));

    return group == NULL ? "Dead" : group->protocol->state(group);
}
