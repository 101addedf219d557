/* StreamsGroupHeartbeat: members join, report their tasks, get new ones, and leave. */
#include "broker/core/group/streams/streams_check.h"
#include "broker/core/security/audit.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include "msg/create_topics.h"

/* enum topology_status has the codes in between. */
#define STATUS_STALE_TOPOLOGY       0
#define STATUS_SHUTDOWN_APPLICATION 4
#define STATUS_ASSIGNMENT_DELAYED   5
#define STATUS_MISSING_CLIENT_TAGS  6
#define STATUSES_MAX                5

/* This version adds STATUS_MISSING_CLIENT_TAGS, and asks for the topology's description. */
#define VERSION_OF_KAFKA_4_4        1

#define SHOWN_ID_BYTES_MAX          255

typedef struct streams_group_heartbeat_response heartbeat_response;

/* ---- responses; the helpers return false if the arena is exhausted ---- */

static void add_streams_status(heartbeat_response *response, int code, const char *detail)
{
    response->status[response->status_count].status_code = (int8_t)code;
    response->status[response->status_count++].status_detail = str_of(detail == NULL ? "" : detail);
}

static void add_status_of_tags(const struct checked_heartbeat *heartbeat, heartbeat_response *response)
{
    struct str tag;

    for (struct str list = str_items(heartbeat->streams->required_tags); str_next_item(&list, &tag);) {
        if (member_details_have_tag(heartbeat->member->details, tag))
            continue;
        tag.length = min_size(tag.length, SHOWN_ID_BYTES_MAX);
        add_streams_status(
            response, STATUS_MISSING_CLIENT_TAGS,
            arena_printf(
                heartbeat->shard->scratch,
                "the group has streams.rack.aware.assignment.tags, so set client.tag.%.*s in the application",
                STR_FORMAT(tag)));
        return;
    }
}

static void add_streams_statuses(const struct checked_heartbeat *heartbeat, const char *delay,
                                 heartbeat_response *response)
{
    const struct topology *topology = heartbeat->streams->topology;
    int32_t epoch = heartbeat->member->details->topology_epoch;
    struct arena *arena = heartbeat->shard->scratch;

    if (epoch < topology->record.epoch)
        add_streams_status(response, STATUS_STALE_TOPOLOGY,
                           arena_printf(arena, "the member has topology epoch %d, but the group has %d",
                                        epoch, topology->record.epoch));
    if (delay != NULL)
        add_streams_status(response, STATUS_ASSIGNMENT_DELAYED, delay);
    if (topology->status != TOPOLOGY_READY)
        add_streams_status(response, topology->status, topology->detail);
    if (!str_is_null(heartbeat->streams->shutdown_by))
        add_streams_status(
            response, STATUS_SHUTDOWN_APPLICATION,
            arena_printf(arena, "member %.*s has failed, and has asked the whole application to shut down",
                         SHOWN_ID_BYTES_MAX, heartbeat->streams->shutdown_by.at));
    if (heartbeat->request->version >= VERSION_OF_KAFKA_4_4)
        add_status_of_tags(heartbeat, response);
}

/* A member that reports other tasks than its assignment may have missed the response that had them. */
static bool add_assigned_tasks(const struct checked_heartbeat *heartbeat, bool are_new,
                               heartbeat_response *response)
{
    const struct member_tasks *assigned = &heartbeat->member->assigned, *owned = reported_tasks(heartbeat);
    struct arena *arena = heartbeat->shard->scratch;

    if (!are_new && (owned == NULL || member_tasks_same(owned, assigned)))
        return true;
    response->warmup_tasks_count = 0;
    return TASK_SET_TO_FIELD(&assigned->of[TASK_ACTIVE], arena, response->active_tasks) &&
           TASK_SET_TO_FIELD(&assigned->of[TASK_STANDBY], arena, response->standby_tasks);
}

static bool add_member_endpoints(const struct checked_heartbeat *heartbeat, heartbeat_response *response)
{
    response->endpoint_information_epoch = heartbeat->streams->endpoint_epoch;
    if (heartbeat->body->endpoint_information_epoch == heartbeat->streams->endpoint_epoch &&
        !heartbeat->member->needs_endpoints)
        return true;
    heartbeat->member->needs_endpoints = false;
    return streams_list_endpoints(heartbeat->streams, heartbeat->shard->scratch, response);
}

static bool add_missing_topics(const struct checked_heartbeat *heartbeat,
                               struct streams_heartbeat_result *result)
{
    struct create_topics_request create = {0};

    if (heartbeat->streams->topology->status != TOPOLOGY_MISSING_INTERNAL_TOPICS)
        return true;
    if (!topology_missing_topics(heartbeat->streams->topology, heartbeat->shard->scratch, &create))
        return false;
    result->missing_topics = create.topics;
    result->missing_topic_count = create.topics_count;
    return true;
}

/* Every member is asked, because a new version of an application may have other processors in the same
 * subtopologies. */
static bool wants_description(const struct checked_heartbeat *heartbeat)
{
    return heartbeat->request->version >= VERSION_OF_KAFKA_4_4 && !heartbeat->member->has_described &&
           heartbeat->member->details->topology_epoch == heartbeat->streams->topology->record.epoch;
}

/* `delay` is the result of streams_assign. */
static void respond_to_streams_member(const struct checked_heartbeat *heartbeat, const char *delay,
                                      bool has_new_tasks)
{
    struct streams_group_heartbeat_response_status statuses[STATUSES_MAX];
    struct streams_heartbeat_result result = {0};
    heartbeat_response *response = &result.response;
    struct shard *shard = heartbeat->shard;

    message_init(&streams_group_heartbeat_response_schema, response);
    response->member_id = heartbeat->member->id;
    response->member_epoch = heartbeat->member->epoch;
    response->heartbeat_interval_ms =
        streams_setting(shard, heartbeat->streams, GROUP_STREAMS_HEARTBEAT_INTERVAL_MS);
    response->task_offset_interval_ms =
        streams_setting(shard, heartbeat->streams, GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS);
    response->acceptable_recovery_lag =
        config_number(GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG, streams_own_settings(shard, heartbeat->streams),
                      shard->env->options);
    response->topology_description_required = wants_description(heartbeat);
    response->status = statuses;
    response->status_count = 0;
    add_streams_statuses(heartbeat, delay, response);
    if (add_assigned_tasks(heartbeat, has_new_tasks, response) && add_member_endpoints(heartbeat, response) &&
        add_missing_topics(heartbeat, &result))
        shard_respond(shard, heartbeat->request, &result);
    else
        shard_refuse(shard, heartbeat->request, KAFKA_UNKNOWN_SERVER_ERROR);
}

static void refuse_streams_member(const struct checked_heartbeat *heartbeat, enum kafka_error error)
{
    struct streams_heartbeat_result result = {0};

    message_init(&streams_group_heartbeat_response_schema, &result.response);
    result.response.error_code = error;
    result.response.error_message =
        str_of(heartbeat->message != NULL ? heartbeat->message : kafka_error_text(error));
    shard_respond(heartbeat->shard, heartbeat->request, &result);
}

/* ---- changes ---- */

/* The offsets are only hints. If the memory has no room for them, the member has none. */
static void note_task_offsets(const struct checked_heartbeat *heartbeat)
{
    struct streams_member *member = heartbeat->member;

    for (enum offsets_kind kind = 0; kind < OFFSETS_KINDS; kind++) {
        struct task_offsets sent = heartbeat->offsets[kind];

        if (sent.items == NULL)
            continue;
        if (!streams_memory_allows_optional(&member->streams->charge, heartbeat->request->principal,
                                            task_offsets_bytes(&member->offsets[kind]),
                                            task_offsets_bytes(&sent)))
            sent.count = 0;
        streams_member_set_offsets(member, kind, &sent);
    }
}

/* The request holds until the group is empty, or has only members that have left for a restart. */
static void note_shutdown_request(const struct checked_heartbeat *heartbeat)
{
    struct streams_group *streams = heartbeat->streams;
    struct audit_text group, member;

    if (!heartbeat->body->shutdown_application || streams == NULL || streams->member_count == 0 ||
        !str_is_null(streams->shutdown_by))
        return;
    store_member_text(heartbeat->shard, &streams->shutdown_by, heartbeat->body->member_id);
    LOG_INFO("group.streams.shutdown", "group=\"%s\" member=\"%s\"",
             audit_escape(heartbeat->body->group_id, &group),
             audit_escape(heartbeat->body->member_id, &member));
}

/* Creates the group, or converts an empty classic one. Returns NULL if the shard has failed. */
static struct streams_group *begin_streams_group(struct shard *shard, struct str id)
{
    struct group *group = group_find(shard, id);

    if (group != NULL)
        group->protocol->write_tombstones(shard, group);
    return streams_group_get(shard, id);
}

/* Adds what is missing of the group, its topology and the member. Returns false if the shard has failed. */
static bool admit_streams_member(struct checked_heartbeat *heartbeat)
{
    struct shard *shard = heartbeat->shard;
    struct streams_group *streams = heartbeat->streams != NULL
                                        ? heartbeat->streams
                                        : begin_streams_group(shard, heartbeat->body->group_id);
    int32_t delay_ms;

    if (streams == NULL)
        return false;
    if (streams->topology == NULL) {
        streams_group_set_topology(streams, heartbeat->topology);
        heartbeat->topology = NULL;
        streams_write_topology(shard, streams);
    }
    delay_ms = streams_setting(shard, streams, GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS);
    if (streams->member_count == 0 && delay_ms > 0 && !shard_timer_is_running(&streams->initial_delay))
        shard_timer_start(shard, &streams->initial_delay, delay_ms);
    if (!str_is_null(streams->shutdown_by) && !streams_has_running_member(streams))
        store_member_text(shard, &streams->shutdown_by, str_null());
    heartbeat->streams = streams;
    if (heartbeat->member == NULL)
        heartbeat->member = streams_member_get(shard, streams, heartbeat->body->member_id);
    if (heartbeat->member == NULL)
        return false;
    heartbeat->member->has_described = false;
    return true;
}

/* Returns true if the change needs a new group epoch. A static member may come back from another address
 * without one. */
static bool store_member_details(const struct checked_heartbeat *heartbeat)
{
    struct streams_member *member = heartbeat->member;
    bool needs_epoch = str_is_null(heartbeat->body->instance_id) ||
                       !member_details_assign_alike(member->details, &heartbeat->details);

    if (heartbeat->takes_over) {
        streams_take_over(heartbeat->shard, member, heartbeat->body->member_id, &heartbeat->details);
    } else {
        streams_member_set_details(heartbeat->shard, member, &heartbeat->details);
        streams_write_member(heartbeat->shard, member);
    }
    return needs_epoch;
}

/* As in Kafka, the heartbeat that creates a group leaves its endpoint epoch at 0. */
static void note_endpoint_change(struct streams_member *member, bool is_new_group)
{
    struct streams_group *streams = member->streams;

    if (is_new_group)
        member->needs_endpoints = true;
    else
        streams->endpoint_epoch = streams->endpoint_epoch % INT32_MAX + 1;
}

static void serve_streams_member(struct checked_heartbeat *heartbeat)
{
    struct shard *shard = heartbeat->shard;
    bool joins = heartbeat->body->member_epoch == STREAMS_EPOCH_JOIN;
    bool is_new_group = heartbeat->streams == NULL;
    bool has_new_tasks, has_new_endpoint;
    const char *delay;

    if (joins && !admit_streams_member(heartbeat)) {
        shard_refuse(shard, heartbeat->request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    streams_charge_adopt(&heartbeat->streams->charge, heartbeat->request->principal);
    has_new_endpoint = !member_details_equal_endpoints(heartbeat->member->details, &heartbeat->details);
    streams_update_epoch(shard, heartbeat->streams,
                         heartbeat->details_changed && store_member_details(heartbeat));
    note_task_offsets(heartbeat);
    delay = streams_assign(shard, heartbeat->streams);
    has_new_tasks = streams_reconcile(shard, heartbeat->member, reported_tasks(heartbeat));
    if (has_new_endpoint || (has_new_tasks && heartbeat->member->details->user_endpoint != NULL))
        note_endpoint_change(heartbeat->member, is_new_group);
    streams_start_session(shard, heartbeat->member);
    note_shutdown_request(heartbeat);
    respond_to_streams_member(heartbeat, delay, has_new_tasks || joins);
}

static void leave_streams_group(const struct checked_heartbeat *heartbeat)
{
    struct streams_heartbeat_result result = {0};

    if (heartbeat->body->member_epoch == STREAMS_EPOCH_LEFT_STATIC)
        streams_leave_for_restart(heartbeat->shard, heartbeat->member);
    else
        streams_expel(heartbeat->shard, heartbeat->member);
    message_init(&streams_group_heartbeat_response_schema, &result.response);
    result.response.member_id = heartbeat->body->member_id;
    result.response.member_epoch = heartbeat->body->member_epoch;
    shard_respond(heartbeat->shard, heartbeat->request, &result);
}

/* While the shard has too few in-sync replicas, members keep their sessions and their tasks. A member says
 * only once what has changed, so it gets an error if that cannot be stored. */
static void keep_streams_member(const struct checked_heartbeat *heartbeat)
{
    struct streams_member *member = heartbeat->member;

    if (member != NULL) {
        streams_start_session(heartbeat->shard, member);
        note_task_offsets(heartbeat);
    }
    note_shutdown_request(heartbeat);
    if (member != NULL && heartbeat->body->member_epoch > 0 && !heartbeat->details_changed &&
        member->state != STREAMS_UNREVOKED)
        respond_to_streams_member(heartbeat, NULL, false);
    else
        shard_refuse(heartbeat->shard, heartbeat->request, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

void streams_heartbeat(struct shard *shard, struct shard_request *request)
{
    struct checked_heartbeat heartbeat = {.shard = shard, .request = request, .body = request->body};
    bool leaves = heartbeat_leaves(heartbeat.body);
    enum kafka_error error = streams_check_heartbeat(&heartbeat);

    if (leaves) /* even if the failed member has been fenced already */
        note_shutdown_request(&heartbeat);
    if (error != KAFKA_NONE)
        refuse_streams_member(&heartbeat, error);
    else if (!shard_is_writable(shard))
        keep_streams_member(&heartbeat);
    else if (leaves)
        leave_streams_group(&heartbeat);
    else
        serve_streams_member(&heartbeat);
    topology_free(heartbeat.topology);
    arena_clear(shard->scratch);
}
