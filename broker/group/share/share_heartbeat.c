/* ShareGroupHeartbeat: members join, change their subscription, get their partitions, and leave. */
#include "broker/group/core/group_config.h"
#include "broker/group/share/share.h"
#include "broker/metadata/image/image.h"
#include "broker/options/options.h"
#include "protocol/error_codes.h"

#include "msg/share_group_heartbeat.h"

#define MEMBER_ID_BYTES_MAX 36
#define FIRST_RETURN_MS     50

typedef struct share_group_heartbeat_request heartbeat_request;
typedef struct share_group_heartbeat_response heartbeat_response;

struct beat {
    struct shard *shard;
    struct shard_request *request;
    const heartbeat_request *body;
    struct share_group *share;   /* NULL: there is no such share group */
    struct share_member *member; /* NULL: there is no such member */
};

/* ---- responses ---- */

static void refuse_share_member(const struct beat *beat, int16_t error, const char *text)
{
    heartbeat_response response;

    message_init(&share_group_heartbeat_response_schema, &response);
    response.error_code = error;
    response.error_message = str_of(text);
    shard_respond(beat->shard, beat->request, &response);
}

/* A member that waits for partitions is told to return sooner than the interval. While their state is being
 * initialized it waits as long again as it has waited so far. */
static int32_t next_heartbeat_ms(const struct beat *beat)
{
    const struct shard *shard = beat->shard;
    const struct share_group *share = beat->share;
    struct share_member *member = beat->member;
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
    else if (member->assigned.count == 0 && share->assignment_epoch < share->epoch &&
             shard_is_writable(shard))
        soon_ms = FIRST_RETURN_MS + share_assignment_delay_ms(shard, share);
    return (int32_t)(soon_ms < interval_ms ? soon_ms : interval_ms);
}

static void respond_share_heartbeat(const struct beat *beat, bool with_assignment)
{
    struct shard *shard = beat->shard;
    struct share_group_heartbeat_response_assignment assignment = {0};
    heartbeat_response response;

    message_init(&share_group_heartbeat_response_schema, &response);
    response.member_id = beat->member->id;
    response.member_epoch = beat->member->epoch;
    response.heartbeat_interval_ms = next_heartbeat_ms(beat);
    if (with_assignment) {
        struct topic_partitions *topics = partition_set_by_topic(&beat->member->assigned, shard->scratch,
                                                                 &assignment.topic_partitions_count);

        assignment.topic_partitions = arena_array(shard->scratch, (size_t)assignment.topic_partitions_count,
                                                  sizeof *assignment.topic_partitions);
        if (topics == NULL || assignment.topic_partitions == NULL) {
            shard_refuse(shard, beat->request, KAFKA_UNKNOWN_SERVER_ERROR);
            return;
        }
        for (int32_t i = 0; i < assignment.topic_partitions_count; i++)
            assignment.topic_partitions[i] = (struct share_group_heartbeat_response_topic_partitions){
                topics[i].topic_id, topics[i].partitions, topics[i].count};
        response.assignment = &assignment;
    }
    shard_respond(shard, beat->request, &response);
}

/* ---- checks, which change nothing ---- */

/* Returns the error message for an invalid request, or NULL. */
static const char *validate_share_heartbeat(const struct beat *beat)
{
    const heartbeat_request *body = beat->body;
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
    if (size > beat->shard->env->batch_bytes_max)
        return "the subscription is larger than max.message.bytes of " OFFSETS_TOPIC;
    return NULL;
}

static int16_t check_share_join(const struct beat *beat)
{
    const struct share_group *share = beat->share;

    if (share == NULL)
        return group_find(beat->shard, beat->body->group_id) == NULL ? KAFKA_NONE : KAFKA_GROUP_ID_NOT_FOUND;
    /* The member would read from a position that is about to change. */
    if (share->change != NULL && share->change_bars_joins)
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (beat->member == NULL &&
        share->member_count >= OPTION_NOW(beat->shard->env->options, group_share_max_size))
        return KAFKA_GROUP_MAX_SIZE_REACHED;
    return KAFKA_NONE;
}

static int16_t check_share_member(const struct beat *beat)
{
    const struct share_member *member = beat->member;
    int32_t epoch = beat->body->member_epoch;

    if (epoch == SHARE_EPOCH_JOIN)
        return check_share_join(beat);
    if (beat->share == NULL)
        return KAFKA_GROUP_ID_NOT_FOUND;
    if (member == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    /* The previous epoch comes again if the response with the new one was lost. */
    return epoch == SHARE_EPOCH_LEFT || epoch == member->epoch || epoch == member->previous_epoch
               ? KAFKA_NONE
               : KAFKA_FENCED_MEMBER_EPOCH;
}

static const char *share_refusal_text(const struct beat *beat, int16_t error)
{
    if (error == KAFKA_GROUP_ID_NOT_FOUND && group_find(beat->shard, beat->body->group_id) != NULL)
        return "this group is not a share group: choose another group id, or delete the group first";
    if (error == KAFKA_GROUP_MAX_SIZE_REACHED)
        return "the share group is full: raise group.share.max.size on the brokers";
    return kafka_error_text(error);
}

/* ---- changes ---- */

/* Fields that the request omits stay unchanged. Returns true if the subscription has changed. */
static bool update_share_member(const struct beat *beat)
{
    const heartbeat_request *body = beat->body;
    struct shard *shard = beat->shard;
    struct share_member *member = beat->member;
    bool subscribed = body->subscribed_topic_names_count >= 0 &&
                      share_member_set_topics(shard, member, body->subscribed_topic_names,
                                              (uint32_t)body->subscribed_topic_names_count);
    bool changed = subscribed;

    if (!str_is_null(body->rack_id))
        changed |= share_member_set_text(shard, &member->rack_id, body->rack_id);
    changed |= share_member_set_text(shard, &member->client_id, beat->request->client_id);
    changed |= share_member_set_text(shard, &member->client_host, beat->request->client_host);
    if (changed)
        share_write_member(shard, member);
    return subscribed;
}

static void serve_share_member(struct beat *beat)
{
    struct shard *shard = beat->shard;
    bool subscribed, assigned = false;

    if (beat->share == NULL)
        beat->share = share_group_get(shard, beat->body->group_id);
    if (beat->share != NULL && beat->member == NULL)
        beat->member = share_admit(shard, beat->share, beat->body->member_id);
    if (beat->member == NULL) {
        shard_refuse(shard, beat->request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    subscribed = update_share_member(beat);
    if (subscribed ||
        (shard->image != NULL && metadata_image_offset(shard->image) != beat->share->hashed_offset))
        share_update_epoch(shard, beat->share, subscribed);
    share_assign(shard, beat->share);
    if (subscribed || beat->member->epoch != beat->share->assignment_epoch)
        assigned = share_reconcile(shard, beat->member);
    share_start_session(shard, beat->member);
    /* A member sends its subscription again if it does not know the outcome of its last request. */
    respond_share_heartbeat(beat, assigned || beat->body->subscribed_topic_names_count >= 0);
}

static void leave_share_group(const struct beat *beat)
{
    heartbeat_response response;

    share_expel(beat->shard, beat->member);
    message_init(&share_group_heartbeat_response_schema, &response);
    response.member_id = beat->body->member_id;
    response.member_epoch = SHARE_EPOCH_LEFT;
    shard_respond(beat->shard, beat->request, &response);
}

/* While the shard has too few in-sync replicas, members keep their sessions and their partitions. */
static void serve_without_writing(const struct beat *beat)
{
    if (beat->member != NULL)
        share_start_session(beat->shard, beat->member);
    if (beat->member != NULL && beat->body->member_epoch > 0 && beat->body->subscribed_topic_names_count < 0)
        respond_share_heartbeat(beat, false);
    else
        shard_refuse(beat->shard, beat->request, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

void share_group_heartbeat(struct shard *shard, struct shard_request *request)
{
    struct share_heartbeat *heartbeat = (struct share_heartbeat *)request->body;
    struct beat beat = {.shard = shard, .request = request, .body = heartbeat->request};
    const char *mistake = validate_share_heartbeat(&beat);
    int16_t error;

    beat.share = share_group_find(shard, beat.body->group_id);
    beat.member = beat.share == NULL ? NULL : share_member_find(beat.share, beat.body->member_id);
    error = check_share_member(&beat);
    if (mistake != NULL) {
        refuse_share_member(&beat, KAFKA_INVALID_REQUEST, mistake);
    } else if (error != KAFKA_NONE) {
        refuse_share_member(&beat, error, share_refusal_text(&beat, error));
    } else if (!shard_is_writable(shard)) {
        serve_without_writing(&beat);
    } else if (beat.body->member_epoch == SHARE_EPOCH_LEFT) {
        leave_share_group(&beat);
    } else {
        serve_share_member(&beat);
        heartbeat->needs_state = beat.share != NULL && share_needs_initialization(shard, beat.share);
    }
    arena_clear(shard->scratch);
}
