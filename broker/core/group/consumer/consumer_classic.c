/* Classic members of a consumer group. JoinGroup acts as their heartbeat with a subscription, SyncGroup
 * returns their assignment, and Heartbeat tells them when to rejoin. The coordinator computes the
 * assignment; there is no group leader. */
#include "broker/core/group/classic/classic.h"
#include "broker/core/group/consumer/consumer.h"
#include "broker/core/group/consumer/consumer_protocol.h"
#include "broker/core/options/options.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include "msg/heartbeat.h"
#include "msg/join_group.h"
#include "msg/leave_group.h"
#include "msg/sync_group.h"

#define VERSION_MEMBER_ID_REQUIRED 4 /* of JoinGroup */
#define VERSION_SEVERAL_MEMBERS    3 /* of LeaveGroup */

/* ---- JoinGroup ---- */

struct joining {
    struct shard *shard;
    struct group *group;
    struct shard_request *request;
    const struct join_group_request *body;
    struct str id;
    bool is_new; /* the request has no member id */
    struct classic_subscription subscription;
};

/* Returns true if the member shares an assignor with all classic members, which a later downgrade
 * requires. */
static bool offers_fit(const struct consumer_group *consumer, const struct join_group_request *join)
{
    if (!str_equal_text(join->protocol_type, "consumer"))
        return false;
    for (int32_t i = 0; i < join->protocols_count && i < CLASSIC_OFFERS_MAX; i++) {
        bool shared = true;

        LIST_FOR_EACH (link, &consumer->members) {
            const struct consumer_member *member = CONSUMER_MEMBER(link);
            bool offered = !member->classic;

            for (int32_t k = 0; k < member->offer_count; k++)
                offered |= str_equal(member->offers[k].name, join->protocols[i].name);
            shared &= offered;
        }
        if (shared)
            return true;
    }
    return false;
}

/* Returns true if the member's record would not fit into a batch. */
static bool is_join_too_large(const struct joining *joining)
{
    size_t size = 0;

    for (int32_t i = 0; i < joining->body->protocols_count && i < CLASSIC_OFFERS_MAX; i++)
        size += joining->body->protocols[i].name.length + joining->body->protocols[i].metadata.length;
    return size > joining->shard->env->batch_bytes_max;
}

/* Returns KAFKA_NONE if the member may join. *ret is the existing member with its id or instance id, or
 * NULL if it is new. */
static enum kafka_error check_consumer_join(const struct joining *joining, struct consumer_member **ret)
{
    const struct consumer_group *consumer = joining->group->consumer;
    const struct join_group_request *body = joining->body;

    *ret = NULL;
    if (!consumer_takes_classic_members(joining->shard))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (consumer->member_count >= OPTION_NOW(joining->shard->env->options, group_consumer_max_size) &&
        consumer_member_find(consumer, joining->id) == NULL)
        return KAFKA_GROUP_MAX_SIZE_REACHED;
    if (!offers_fit(consumer, body))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (is_join_too_large(joining))
        return KAFKA_UNKNOWN_SERVER_ERROR; /* the error that Kafka returns */
    if (str_is_null(body->group_instance_id)) {
        if (joining->is_new && joining->request->version >= VERSION_MEMBER_ID_REQUIRED)
            return KAFKA_MEMBER_ID_REQUIRED;
        *ret = consumer_member_find(consumer, joining->id);
        return KAFKA_NONE;
    }
    if (!joining->is_new)
        return consumer_check_member(consumer, joining->id, body->group_instance_id, ret);
    *ret = consumer_member_find_static(consumer, body->group_instance_id);
    return KAFKA_NONE;
}

static bool change_member(const struct joining *joining, struct consumer_member *member)
{
    const struct join_group_request *body = joining->body;
    struct shard *shard = joining->shard;
    int32_t count = body->protocols_count < CLASSIC_OFFERS_MAX ? body->protocols_count : CLASSIC_OFFERS_MAX;
    struct classic_offer *offers = arena_array(shard->scratch, (size_t)count, sizeof *offers);
    struct consumer_change change = {.names = joining->subscription.topics,
                                     .name_count = joining->subscription.topic_count,
                                     .pattern = STR_LITERAL(""),
                                     .details_changed = true};

    for (int32_t i = 0; i < count && offers != NULL; i++)
        offers[i] =
            (struct classic_offer){.name = body->protocols[i].name, .metadata = body->protocols[i].metadata};
    if (offers == NULL)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    if (!str_is_null(body->group_instance_id))
        consumer_member_set_instance(shard, member, body->group_instance_id);
    if (!str_is_null(joining->subscription.rack_id))
        store_member_text(shard, &member->rack_id, joining->subscription.rack_id);
    store_member_text(shard, &member->client_id, joining->request->client_id);
    store_member_text(shard, &member->client_host, joining->request->client_host);
    consumer_member_set_offers(shard, member, offers, count);
    member->session_timeout_ms = body->session_timeout_ms;
    member->rebalance_timeout_ms =
        body->rebalance_timeout_ms < 0 ? body->session_timeout_ms : body->rebalance_timeout_ms;
    consumer_subscribe(shard, member, &change);
    return change.changed;
}

static void respond_consumer_join(const struct joining *joining, int32_t generation)
{
    struct join_group_response response;

    message_init(&join_group_response_schema, &response);
    response.generation_id = generation;
    response.protocol_type = STR_LITERAL("consumer");
    response.protocol_name = joining->body->protocols[0].name;
    response.member_id = joining->id;
    shard_respond(joining->shard, joining->request, &response);
}

/* The last member that used the consumer protocol has returned as a classic member, so the group is
 * downgraded. Returns false if the downgrade is not possible. */
static bool join_classic_group(const struct joining *joining, struct consumer_member *member, bool changed)
{
    struct consumer_group *consumer = joining->group->consumer;
    bool stale = consumer->epochs.assignment < consumer->epochs.group;
    enum pst_status status;
    int32_t generation;

    if (!stale)
        consumer_reconcile(joining->shard, member, &joining->subscription.owned, changed);
    generation = member->epoch;
    status = consumer_downgrade(joining->shard, joining->group);
    if (status == PST_UNSUPPORTED)
        return false;
    respond_consumer_join(joining, generation);
    if (stale && status == PST_OK)
        classic_rebalance(joining->shard, joining->group);
    return true;
}

static void join_classic_member(const struct joining *joining, struct consumer_member *member)
{
    struct shard *shard = joining->shard;
    struct consumer_group *consumer = joining->group->consumer;
    bool replaces = member != NULL && !member->classic && joining->is_new;
    bool changed;

    if (member == NULL)
        member = consumer_admit(shard, joining->group, joining->id);
    else if (joining->is_new)
        consumer_take_over(shard, member, joining->id);
    if (member == NULL) {
        shard_refuse(shard, joining->request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    changed = change_member(joining, member);
    if (changed || group_metadata_is_new(shard, &consumer->epochs))
        consumer_update_epoch(shard, consumer, changed);
    if (replaces && consumer_should_downgrade(shard, consumer) &&
        join_classic_group(joining, member, changed))
        return;
    consumer_assign(shard, consumer);
    consumer_reconcile(shard, member, &joining->subscription.owned, changed);
    shard_timer_stop(shard, &member->rebalance);
    shard_timer_start(shard, &member->sync, member->rebalance_timeout_ms);
    consumer_start_session(shard, member);
    respond_consumer_join(joining, member->epoch);
}

void consumer_classic_join(struct shard *shard, struct group *group, struct shard_request *request)
{
    struct joining joining = {.shard = shard, .group = group, .request = request, .body = request->body};
    char new_id[UUID_TEXT_LENGTH + 1];
    struct consumer_member *member;
    struct uuid uuid = uuid_random();
    enum kafka_error error;

    joining.id = joining.body->member_id;
    joining.is_new = joining.id.length == 0;
    if (joining.is_new) {
        uuid_format(&uuid, new_id);
        joining.id = str_of(new_id);
    }
    error = check_consumer_join(&joining, &member);
    if (error == KAFKA_NONE &&
        consumer_protocol_read_subscription(joining.body->protocols[0].metadata, shard->image, shard->scratch,
                                            &joining.subscription) != PST_OK)
        error = KAFKA_UNKNOWN_SERVER_ERROR; /* the error that Kafka returns */
    if (error == KAFKA_NONE)
        join_classic_member(&joining, member);
    else
        classic_refuse_join(shard, request, error == KAFKA_MEMBER_ID_REQUIRED ? joining.id : STR_LITERAL(""),
                            error);
    arena_clear(shard->scratch);
}

/* ---- SyncGroup, Heartbeat ---- */

static enum kafka_error find_classic(const struct consumer_group *consumer, struct str id,
                                     struct str instance_id, int32_t generation, struct consumer_member **ret)
{
    enum kafka_error error = consumer_check_member(consumer, id, instance_id, ret);

    if (error != KAFKA_NONE)
        return error;
    if (!(*ret)->classic)
        return KAFKA_UNKNOWN_MEMBER_ID;
    return generation == (*ret)->epoch ? KAFKA_NONE : KAFKA_ILLEGAL_GENERATION;
}

/* The member must rejoin within its rebalance timeout. */
static void expect_join(struct shard *shard, struct consumer_member *member)
{
    if (!shard_timer_is_running(&member->rebalance))
        shard_timer_start(shard, &member->rebalance, member->rebalance_timeout_ms);
}

static enum kafka_error check_consumer_sync(struct shard *shard, const struct consumer_group *consumer,
                                            const struct sync_group_request *sync,
                                            struct consumer_member **ret)
{
    enum kafka_error error =
        find_classic(consumer, sync->member_id, sync->group_instance_id, sync->generation_id, ret);

    if (error != KAFKA_NONE)
        return error;
    if ((!str_is_null(sync->protocol_type) && !str_equal_text(sync->protocol_type, "consumer")) ||
        (!str_is_null(sync->protocol_name) && !str_equal(sync->protocol_name, (*ret)->offers[0].name)))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (consumer->epochs.assignment <= (*ret)->epoch || (*ret)->state == CONSUMER_UNREVOKED)
        return KAFKA_NONE;
    expect_join(shard, *ret);
    return KAFKA_REBALANCE_IN_PROGRESS;
}

void consumer_classic_sync(struct shard *shard, struct group *group, struct shard_request *request)
{
    const struct sync_group_request *sync = request->body;
    struct classic_subscription subscription;
    struct sync_group_response response;
    struct consumer_member *member;
    enum kafka_error error = check_consumer_sync(shard, group->consumer, sync, &member);

    message_init(&sync_group_response_schema, &response);
    if (error == KAFKA_NONE) {
        response.protocol_type = sync->protocol_type;
        response.protocol_name = sync->protocol_name;
        if (consumer_protocol_read_subscription(member->offers[0].metadata, shard->image, shard->scratch,
                                                &subscription) == PST_OK)
            response.assignment = consumer_protocol_write_assignment(&member->assigned, subscription.version,
                                                                     shard->image, shard->scratch);
        if (response.assignment.length == 0)
            error = KAFKA_UNKNOWN_SERVER_ERROR;
    }
    if (error == KAFKA_NONE) {
        shard_timer_stop(shard, &member->sync);
        consumer_start_session(shard, member);
        shard_respond(shard, request, &response);
    } else {
        shard_refuse(shard, request, error);
    }
    arena_clear(shard->scratch);
}

/* Returns true if other members still own part of this member's target. */
static bool waits_for_others(const struct consumer_member *member)
{
    for (size_t i = 0; i < member->target.count; i++) {
        const struct owned_partition *item = &member->target.items[i];

        if (partition_set_find(&member->assigned, &item->topic_id, item->partition) == NULL &&
            consumer_owner(member->group->consumer, item) != NULL)
            return true;
    }
    return false;
}

void consumer_classic_heartbeat(struct shard *shard, struct group *group, struct shard_request *request)
{
    const struct heartbeat_request *heartbeat = request->body;
    struct heartbeat_response response;
    struct consumer_member *member;
    enum kafka_error error = find_classic(group->consumer, heartbeat->member_id, heartbeat->group_instance_id,
                                          heartbeat->generation_id, &member);

    if (error != KAFKA_NONE) {
        shard_refuse(shard, request, error);
        return;
    }
    message_init(&heartbeat_response_schema, &response);
    consumer_start_session(shard, member);
    if (member->epoch < group->consumer->epochs.assignment || member->state == CONSUMER_UNREVOKED ||
        (member->state == CONSUMER_UNRELEASED && !waits_for_others(member))) {
        response.error_code = KAFKA_REBALANCE_IN_PROGRESS;
        expect_join(shard, member);
    }
    shard_respond(shard, request, &response);
}

/* ---- LeaveGroup ---- */

static enum kafka_error find_leaving(const struct consumer_group *consumer,
                                     const struct leave_group_request_member_identity *identity,
                                     struct consumer_member **ret)
{
    if (identity->member_id.length > 0 || str_is_null(identity->group_instance_id))
        return consumer_check_member(consumer, identity->member_id, identity->group_instance_id, ret);
    *ret = consumer_member_find_static(consumer, identity->group_instance_id); /* from an admin client */
    return *ret == NULL ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_NONE;
}

void consumer_classic_leave(struct shard *shard, struct group *group, struct shard_request *request)
{
    const struct leave_group_request *leave = request->body;
    struct leave_group_request_member_identity one = {.member_id = leave->member_id};
    bool several = request->version >= VERSION_SEVERAL_MEMBERS;
    const struct leave_group_request_member_identity *identity = several ? leave->members : &one;
    int32_t count = several ? leave->members_count : 1;
    struct consumer_member **leaving =
        arena_array(shard->scratch, (size_t)count, sizeof(struct consumer_member *));
    struct leave_group_response response;
    uint32_t leaving_count = 0;

    message_init(&leave_group_response_schema, &response);
    response.members = arena_array(request->arena, (size_t)count, sizeof *response.members);
    if (response.members == NULL || leaving == NULL) {
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    for (int32_t i = 0; i < count; i++) {
        struct consumer_member *member;
        enum kafka_error error = find_leaving(group->consumer, &identity[i], &member);

        response.members[i] =
            (struct leave_group_response_member_response){.member_id = identity[i].member_id,
                                                          .group_instance_id = identity[i].group_instance_id,
                                                          .error_code = error};
        if (error != KAFKA_NONE || member->leaving) /* named twice */
            continue;
        member->leaving = true;
        leaving[leaving_count++] = member;
    }
    if (several)
        response.members_count = count;
    else
        response.error_code = response.members[0].error_code;
    shard_respond(shard, request, &response);
    consumer_remove_members(shard, group, leaving, leaving_count);
    arena_clear(shard->scratch);
}
