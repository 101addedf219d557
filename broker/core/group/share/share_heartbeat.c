/* ShareGroupHeartbeat: members join, change their subscription, get their partitions, and leave. */
#include "broker/core/group/core/group_config.h"
#include "broker/core/group/share/share.h"
#include "broker/core/options/options.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include "msg/share_group_heartbeat.h"

#define MEMBER_ID_BYTES_MAX 36
#define FIRST_RETURN_MS     50

typedef struct share_group_heartbeat_request heartbeat_request;
typedef struct share_group_heartbeat_response heartbeat_response;

struct served_heartbeat {
    struct shard *shard;
    struct shard_request *request;
    const heartbeat_request *body;
    struct share_group *share;   /* NULL: there is no such share group */
    struct share_member *member; /* NULL: there is no such member */
};

/* ---- responses ---- */

static void refuse_share_member(const struct served_heartbeat *heartbeat, enum kafka_error error,
                                const char *text)
{
    heartbeat_response response;

    message_init(&share_group_heartbeat_response_schema, &response);
    response.error_code = error;
    response.error_message = str_of(text);
    shard_respond(heartbeat->shard, heartbeat->request, &response);
}

/* A member that waits for partitions is told to return sooner than the interval. While their state is being
 * initialized it waits as long again as it has waited so far. */
static int32_t next_heartbeat_ms(const struct served_heartbeat *heartbeat)
{
    const struct shard *shard = heartbeat->shard;
    const struct share_group *share = heartbeat->share;
    struct share_member *member = heartbeat->member;
    int64_t interval_ms = group_config_get(GROUP_SHARE_HEARTBEAT_INTERVAL_MS, group_id(share->group),
                                           shard->image, shard->env->options);
    int64_t soon_ms = interval_ms;
    int64_t now_ms = shard_time_ms(shard);

    if (!share->lacks_state)
        member->waits_since_ms = -1;
    else if (member->waits_since_ms < 0)
        member->waits_since_ms = now_ms;
    if (share->lacks_state)
        soon_ms = FIRST_RETURN_MS + now_ms - member->waits_since_ms;
    else if (member->assigned.count == 0 && share->epochs.assignment < share->epochs.group &&
             shard_is_writable(shard))
        soon_ms = FIRST_RETURN_MS + share_assignment_delay_ms(shard, share);
    return (int32_t)min_i64(soon_ms, interval_ms);
}

static void respond_share_heartbeat(const struct served_heartbeat *heartbeat, bool with_assignment)
{
    struct shard *shard = heartbeat->shard;
    struct share_group_heartbeat_response_assignment assignment = {0};
    heartbeat_response response;

    message_init(&share_group_heartbeat_response_schema, &response);
    response.member_id = heartbeat->member->id;
    response.member_epoch = heartbeat->member->epoch;
    response.heartbeat_interval_ms = next_heartbeat_ms(heartbeat);
    response.assignment = with_assignment ? &assignment : NULL;
    if (with_assignment &&
        !PARTITION_SET_TO_FIELD(&heartbeat->member->assigned, shard->scratch, assignment.topic_partitions))
        shard_refuse(shard, heartbeat->request, KAFKA_UNKNOWN_SERVER_ERROR);
    else
        shard_respond(shard, heartbeat->request, &response);
}

/* ---- checks, which change nothing ---- */

/* Returns the error message for an invalid request, or NULL. */
static const char *validate_share_heartbeat(const struct served_heartbeat *heartbeat)
{
    const heartbeat_request *body = heartbeat->body;
    size_t size = body->rack_id.length;

    if (group_id_is_blank(body->member_id) || group_id_is_blank(body->group_id) ||
        group_id_is_blank(body->rack_id))
        return "member, group and rack ids must not be empty";
    if (body->member_id.length > MEMBER_ID_BYTES_MAX)
        return "the member id is longer than 36 characters";
    if (body->member_epoch < SHARE_EPOCH_LEFT)
        return "the member epoch is below -1";
    if (body->member_epoch == SHARE_EPOCH_JOIN && body->subscribed_topic_names_count <= 0)
        return "a joining member must subscribe to at least one topic";
    for (int32_t i = 0; i < body->subscribed_topic_names_count; i++)
        size += body->subscribed_topic_names[i].length + 1;
    if (size > heartbeat->shard->env->batch_bytes_max)
        return "the subscription is larger than max.message.bytes of " OFFSETS_TOPIC;
    return NULL;
}

static enum kafka_error check_share_join(const struct served_heartbeat *heartbeat)
{
    const struct share_group *share = heartbeat->share;

    if (share == NULL)
        return group_find(heartbeat->shard, heartbeat->body->group_id) == NULL ? KAFKA_NONE
                                                                               : KAFKA_GROUP_ID_NOT_FOUND;
    /* The member would read from a position that is about to change. */
    if (share->change != NULL && share->change_bars_joins)
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (heartbeat->member == NULL &&
        share->member_count >= OPTION_NOW(heartbeat->shard->env->options, group_share_max_size))
        return KAFKA_GROUP_MAX_SIZE_REACHED;
    return KAFKA_NONE;
}

static enum kafka_error check_share_member(const struct served_heartbeat *heartbeat)
{
    const struct share_member *member = heartbeat->member;
    int32_t epoch = heartbeat->body->member_epoch;

    if (epoch == SHARE_EPOCH_JOIN)
        return check_share_join(heartbeat);
    if (heartbeat->share == NULL)
        return KAFKA_GROUP_ID_NOT_FOUND;
    if (member == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    /* The previous epoch comes again if the response with the new one was lost. */
    return epoch == SHARE_EPOCH_LEFT || epoch == member->epoch || epoch == member->previous_epoch
               ? KAFKA_NONE
               : KAFKA_FENCED_MEMBER_EPOCH;
}

static const char *share_refusal_text(const struct served_heartbeat *heartbeat, enum kafka_error error)
{
    if (error == KAFKA_GROUP_ID_NOT_FOUND && group_find(heartbeat->shard, heartbeat->body->group_id) != NULL)
        return "this group is not a share group: choose another group id, or delete the group first";
    if (error == KAFKA_GROUP_MAX_SIZE_REACHED)
        return "the share group is full: raise group.share.max.size on the brokers";
    return kafka_error_text(error);
}

/* ---- changes ---- */

/* Fields that the request omits stay unchanged. Returns true if the subscription has changed. */
static bool update_share_member(const struct served_heartbeat *heartbeat)
{
    const heartbeat_request *body = heartbeat->body;
    struct shard *shard = heartbeat->shard;
    struct share_member *member = heartbeat->member;
    bool subscribed = body->subscribed_topic_names_count >= 0 &&
                      share_member_set_topics(shard, member, body->subscribed_topic_names,
                                              (uint32_t)body->subscribed_topic_names_count);
    bool changed = subscribed;

    if (!str_is_null(body->rack_id))
        changed |= store_member_text(shard, &member->rack_id, body->rack_id);
    changed |= store_member_text(shard, &member->client_id, heartbeat->request->client_id);
    changed |= store_member_text(shard, &member->client_host, heartbeat->request->client_host);
    if (changed)
        share_write_member(shard, member);
    return subscribed;
}

static void serve_share_member(struct served_heartbeat *heartbeat)
{
    struct shard *shard = heartbeat->shard;
    bool subscribed, assigned = false;

    if (heartbeat->share == NULL)
        heartbeat->share = share_group_get(shard, heartbeat->body->group_id);
    if (heartbeat->share != NULL && heartbeat->member == NULL)
        heartbeat->member = share_admit(shard, heartbeat->share, heartbeat->body->member_id);
    if (heartbeat->member == NULL) {
        shard_refuse(shard, heartbeat->request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    subscribed = update_share_member(heartbeat);
    if (subscribed || group_metadata_is_new(shard, &heartbeat->share->epochs))
        share_update_epoch(shard, heartbeat->share, subscribed);
    share_assign(shard, heartbeat->share);
    if (subscribed || heartbeat->member->epoch != heartbeat->share->epochs.assignment)
        assigned = share_reconcile(shard, heartbeat->member);
    share_start_session(shard, heartbeat->member);
    /* A member sends its subscription again if it does not know the outcome of its last request. */
    respond_share_heartbeat(heartbeat, assigned || heartbeat->body->subscribed_topic_names_count >= 0);
}

static void leave_share_group(const struct served_heartbeat *heartbeat)
{
    heartbeat_response response;

    share_expel(heartbeat->shard, heartbeat->member);
    message_init(&share_group_heartbeat_response_schema, &response);
    response.member_id = heartbeat->body->member_id;
    response.member_epoch = SHARE_EPOCH_LEFT;
    shard_respond(heartbeat->shard, heartbeat->request, &response);
}

/* While the shard has too few in-sync replicas, members keep their sessions and their partitions. */
static void serve_without_writing(const struct served_heartbeat *heartbeat)
{
    if (heartbeat->member != NULL)
        share_start_session(heartbeat->shard, heartbeat->member);
    if (heartbeat->member != NULL && heartbeat->body->member_epoch > 0 &&
        heartbeat->body->subscribed_topic_names_count < 0)
        respond_share_heartbeat(heartbeat, false);
    else
        shard_refuse(heartbeat->shard, heartbeat->request, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

void share_group_heartbeat(struct shard *shard, struct shard_request *request)
{
    struct share_heartbeat *call = (struct share_heartbeat *)request->body;
    struct served_heartbeat heartbeat = {.shard = shard, .request = request, .body = call->request};
    const char *mistake = validate_share_heartbeat(&heartbeat);
    enum kafka_error error;

    heartbeat.share = share_group_find(shard, heartbeat.body->group_id);
    heartbeat.member =
        heartbeat.share == NULL ? NULL : share_member_find(heartbeat.share, heartbeat.body->member_id);
    error = check_share_member(&heartbeat);
    if (mistake != NULL) {
        refuse_share_member(&heartbeat, KAFKA_INVALID_REQUEST, mistake);
    } else if (error != KAFKA_NONE) {
        refuse_share_member(&heartbeat, error, share_refusal_text(&heartbeat, error));
    } else if (!shard_is_writable(shard)) {
        serve_without_writing(&heartbeat);
    } else if (heartbeat.body->member_epoch == SHARE_EPOCH_LEFT) {
        leave_share_group(&heartbeat);
    } else {
        serve_share_member(&heartbeat);
        call->needs_state = heartbeat.share != NULL && share_needs_initialization(shard, heartbeat.share);
        call->needs_check = heartbeat.share != NULL && share_state_check_is_due(shard, heartbeat.share);
    }
    arena_clear(shard->scratch);
}
