/* ConsumerGroupHeartbeat: members join, change their subscription, report their partitions, and leave. */
#include "broker/core/group/consumer/assignor.h"
#include "broker/core/group/consumer/consumer.h"
#include "broker/core/group/core/group_config.h"
#include "broker/core/options/options.h"
#include "common/os/logger.h"
#include "common/text/regex.h"
#include "protocol/error_codes.h"

#include "msg/consumer_group_heartbeat.h"

#define EPOCH_JOIN         0
#define VERSION_OF_OWN_IDS 1 /* from this version on, members generate their own id */

typedef struct consumer_group_heartbeat_request heartbeat_request;
typedef struct consumer_group_heartbeat_response heartbeat_response;

struct heartbeat {
    struct shard *shard;
    struct shard_request *request;
    const heartbeat_request *body;
    struct str member_id;
    struct partition_set owned; /* as reported; valid if body->topic_partitions_count >= 0 */
    char regex_error[REGEX_ERROR_BYTES];
};

/* ---- responses ---- */

static void refuse_member(struct heartbeat *heartbeat, enum kafka_error error, const char *text)
{
    heartbeat_response response;

    message_init(&consumer_group_heartbeat_response_schema, &response);
    response.error_code = error;
    response.error_message = str_of(text);
    shard_respond(heartbeat->shard, heartbeat->request, &response);
}

static void respond_consumer_heartbeat(struct heartbeat *heartbeat, const struct consumer_member *member,
                                       bool with_assignment)
{
    struct shard *shard = heartbeat->shard;
    struct consumer_group_heartbeat_response_assignment assignment = {0};
    heartbeat_response response;

    message_init(&consumer_group_heartbeat_response_schema, &response);
    response.member_id = member->id;
    response.member_epoch = member->epoch;
    response.heartbeat_interval_ms = group_config_get(
        GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS, group_id(member->group), shard->image, shard->env->options);
    response.assignment = with_assignment ? &assignment : NULL;
    if (with_assignment &&
        !PARTITION_SET_TO_FIELD(&member->assigned, shard->scratch, assignment.topic_partitions))
        shard_refuse(shard, heartbeat->request, KAFKA_UNKNOWN_SERVER_ERROR);
    else
        shard_respond(shard, heartbeat->request, &response);
}

/* ---- validating the request ---- */

/* Returns the error message for an invalid request, or NULL. */
static const char *validate_heartbeat_request(const heartbeat_request *body, int16_t version)
{
    bool needs_id =
        version >= VERSION_OF_OWN_IDS || body->member_epoch > 0 || body->member_epoch == CONSUMER_EPOCH_LEFT;

    if ((needs_id && group_id_is_blank(body->member_id)) || group_id_is_blank(body->group_id) ||
        group_id_is_blank(body->instance_id) || group_id_is_blank(body->rack_id))
        return "member, group, instance and rack ids must not be empty";
    if (body->member_epoch < CONSUMER_EPOCH_LEFT_STATIC)
        return "the member epoch is below -2";
    if (body->member_epoch == CONSUMER_EPOCH_LEFT_STATIC && str_is_null(body->instance_id))
        return "member epoch -2 needs an instance id";
    if (body->member_epoch != EPOCH_JOIN)
        return NULL;
    if (body->rebalance_timeout_ms == -1)
        return "a joining member must provide a rebalance timeout";
    if (body->topic_partitions_count != 0)
        return "a joining member must send an empty list of owned partitions";
    if (body->subscribed_topic_names_count < 0 && str_is_null(body->subscribed_topic_regex))
        return "a joining member must provide topic names or a regular expression";
    return NULL;
}

/* Returns true if the subscription would make the member's record larger than the batch limit. */
static bool is_subscription_too_large(const struct heartbeat *heartbeat)
{
    const heartbeat_request *body = heartbeat->body;
    size_t size = body->subscribed_topic_regex.length;

    for (int32_t i = 0; i < body->subscribed_topic_names_count; i++)
        size += body->subscribed_topic_names[i].length + 1;
    return size > heartbeat->shard->env->batch_bytes_max;
}

/* ---- validating the member ---- */

static const struct partition_set *owned_of(const struct heartbeat *heartbeat)
{
    return heartbeat->body->topic_partitions_count < 0 ? NULL : &heartbeat->owned;
}

/* If the response with the new epoch was lost, the member sends the previous epoch again. That is valid
 * unless it claims partitions that it was not assigned. */
static bool epoch_is_valid(const struct heartbeat *heartbeat, const struct consumer_member *member)
{
    int32_t epoch = heartbeat->body->member_epoch;
    const struct partition_set *owned = owned_of(heartbeat);

    return epoch == member->epoch || (epoch < member->epoch && epoch == member->previous_epoch &&
                                      owned != NULL && partition_set_within(owned, &member->assigned));
}

/* Returns KAFKA_NONE or the error. *ret is the existing member with this id or instance id, or NULL if the
 * member is new. */
static enum kafka_error find_member(const struct heartbeat *heartbeat, const struct consumer_group *consumer,
                                    struct consumer_member **ret)
{
    const heartbeat_request *body = heartbeat->body;
    enum kafka_error error;

    if (body->member_epoch != EPOCH_JOIN) {
        error = consumer_check_member(consumer, heartbeat->member_id, body->instance_id, ret);
        return error != KAFKA_NONE || epoch_is_valid(heartbeat, *ret) ? error : KAFKA_FENCED_MEMBER_EPOCH;
    }
    if (str_is_null(body->instance_id)) {
        *ret = consumer_member_find(consumer, heartbeat->member_id);
        return KAFKA_NONE;
    }
    *ret = consumer_member_find_static(consumer, body->instance_id);
    return *ret == NULL || (*ret)->classic || (*ret)->epoch == CONSUMER_EPOCH_LEFT_STATIC
               ? KAFKA_NONE
               : KAFKA_UNRELEASED_INSTANCE_ID;
}

static bool is_consumer_group_full(const struct heartbeat *heartbeat, const struct consumer_group *consumer)
{
    return consumer->member_count >= OPTION_NOW(heartbeat->shard->env->options, group_consumer_max_size) &&
           consumer_member_find(consumer, heartbeat->member_id) == NULL;
}

static enum kafka_error check_pattern(struct heartbeat *heartbeat, const struct group *group)
{
    struct str text = heartbeat->body->subscribed_topic_regex;
    struct regex *regex = NULL;
    enum pst_status status;

    if (text.length == 0 || (group != NULL && group->protocol == &consumer_protocol &&
                             consumer_pattern_find(group->consumer, text)))
        return KAFKA_NONE;
    status = regex_new(text, &regex, heartbeat->regex_error);
    regex_free(regex);
    if (status == PST_OK)
        return KAFKA_NONE;
    return status == PST_INVALID ? KAFKA_INVALID_REGULAR_EXPRESSION : KAFKA_UNKNOWN_SERVER_ERROR;
}

/* Runs before any state changes, so an error leaves the group untouched. */
static enum kafka_error check_heartbeat(struct heartbeat *heartbeat, struct group *group)
{
    struct consumer_member *member;
    enum kafka_error error = KAFKA_NONE;

    if (group != NULL && group->protocol == &consumer_protocol) {
        if (is_consumer_group_full(heartbeat, group->consumer))
            return KAFKA_GROUP_MAX_SIZE_REACHED;
        error = find_member(heartbeat, group->consumer, &member);
    } else if (heartbeat->body->member_epoch != EPOCH_JOIN ||
               (group != NULL && !group->protocol->upgrades_to_consumer)) {
        return KAFKA_GROUP_ID_NOT_FOUND;
    } else if (group != NULL && !group->protocol->is_empty(group)) {
        error = consumer_check_upgrade(heartbeat->shard, group);
    }
    return error != KAFKA_NONE ? error : check_pattern(heartbeat, group);
}

/* ---- updating the member ---- */

/* Returns the consumer group, creating or upgrading it if necessary, or NULL if the shard has failed. */
static struct group *get_consumer_group(struct heartbeat *heartbeat)
{
    struct shard *shard = heartbeat->shard;
    struct group *group = group_get(shard, heartbeat->body->group_id);

    if (group == NULL)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (group->protocol != &consumer_protocol && !consumer_upgrade(shard, group))
        group = NULL;
    return group;
}

/* Fields that the request omits stay unchanged. Returns true if something other than the subscription has
 * changed. */
static bool change_details(struct heartbeat *heartbeat, struct consumer_member *member)
{
    const heartbeat_request *body = heartbeat->body;
    struct shard *shard = heartbeat->shard;
    bool changed = member->classic;

    if (!str_is_null(body->instance_id) && !str_equal(member->instance_id, body->instance_id)) {
        consumer_member_set_instance(shard, member, body->instance_id);
        changed = true;
    }
    if (!str_is_null(body->rack_id))
        changed |= store_member_text(shard, &member->rack_id, body->rack_id);
    if (!str_is_null(body->server_assignor))
        changed |= store_member_text(shard, &member->assignor, body->server_assignor);
    changed |= store_member_text(shard, &member->client_id, heartbeat->request->client_id);
    changed |= store_member_text(shard, &member->client_host, heartbeat->request->client_host);
    if (body->rebalance_timeout_ms != -1 && body->rebalance_timeout_ms != member->rebalance_timeout_ms) {
        member->rebalance_timeout_ms = body->rebalance_timeout_ms;
        changed = true;
    }
    if (member->classic)
        consumer_member_set_offers(shard, member, NULL, 0);
    return changed;
}

static struct consumer_member *join_consumer_member(struct heartbeat *heartbeat, struct group *group,
                                                    bool *is_new)
{
    struct consumer_member *member;
    enum kafka_error error = find_member(heartbeat, group->consumer, &member);

    *is_new = member == NULL;
    if (error != KAFKA_NONE) /* cannot happen: check_heartbeat has passed */
        shard_fail(heartbeat->shard, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (member == NULL)
        member = consumer_admit(heartbeat->shard, group, heartbeat->member_id);
    else if (heartbeat->body->member_epoch == EPOCH_JOIN && !str_is_null(heartbeat->body->instance_id))
        consumer_take_over(heartbeat->shard, member, heartbeat->member_id);
    return member;
}

static void serve_heartbeat(struct heartbeat *heartbeat)
{
    const heartbeat_request *body = heartbeat->body;
    struct shard *shard = heartbeat->shard;
    struct group *group = get_consumer_group(heartbeat);
    struct consumer_member *member;
    struct consumer_change change;
    bool is_new, is_whole, assigned_changed;

    member = group == NULL ? NULL : join_consumer_member(heartbeat, group, &is_new);
    if (member == NULL || shard->failure != KAFKA_NONE) {
        shard_refuse(shard, heartbeat->request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    change = (struct consumer_change){.names = body->subscribed_topic_names,
                                      .name_count = body->subscribed_topic_names_count,
                                      .pattern = body->subscribed_topic_regex,
                                      .details_changed = change_details(heartbeat, member) || is_new};
    consumer_subscribe(shard, member, &change);
    if (change.topics_known || group_metadata_is_new(shard, &group->consumer->epochs))
        consumer_update_epoch(shard, group->consumer, change.topics_known);
    consumer_assign(shard, group->consumer);
    assigned_changed = consumer_reconcile(shard, member, owned_of(heartbeat), change.changed);
    consumer_resolve_if_due(shard, group->consumer, heartbeat->request);
    consumer_start_session(shard, member);
    /* A member sends every field if it does not know the outcome of its last request. */
    is_whole = body->rebalance_timeout_ms != -1 && body->topic_partitions_count >= 0 &&
               (body->subscribed_topic_names_count >= 0 || !str_is_null(body->subscribed_topic_regex));
    respond_consumer_heartbeat(heartbeat, member,
                               body->member_epoch == EPOCH_JOIN || is_whole || assigned_changed);
}

/* Returns true if the heartbeat only keeps a stable member's session alive, so that nothing has to be
 * written. */
static bool is_keepalive_heartbeat(const heartbeat_request *body, const struct consumer_member *member)
{
    return member != NULL && body->member_epoch != EPOCH_JOIN && body->subscribed_topic_names_count < 0 &&
           str_is_null(body->subscribed_topic_regex) && member->state == CONSUMER_STABLE &&
           member->epoch == member->group->consumer->epochs.assignment;
}

/* Rejects a heartbeat that needs a write while the shard has too few in-sync replicas, and returns true if
 * it did. The member is evidently alive, so its session is still extended. */
static bool refuse_change(struct heartbeat *heartbeat, const struct group *group)
{
    struct consumer_member *member = NULL;

    if (shard_is_writable(heartbeat->shard))
        return false;
    if (group != NULL && group->protocol == &consumer_protocol &&
        find_member(heartbeat, group->consumer, &member) != KAFKA_NONE)
        member = NULL;
    if (is_keepalive_heartbeat(heartbeat->body, member))
        return false;
    if (member != NULL)
        consumer_start_session(heartbeat->shard, member);
    shard_refuse(heartbeat->shard, heartbeat->request, KAFKA_COORDINATOR_NOT_AVAILABLE);
    return true;
}

/* ---- leaving ---- */

/* A static member that will return keeps its partitions until its session expires. */
static void leave_as_static_member(struct shard *shard, struct consumer_member *member)
{
    static const struct partition_set nothing = {NULL, 0};
    struct partition_set assigned = {
        arena_array(shard->scratch, member->assigned.count, sizeof *assigned.items), 0};

    for (; assigned.items != NULL && assigned.count < member->assigned.count; assigned.count++) {
        assigned.items[assigned.count] = member->assigned.items[assigned.count];
        assigned.items[assigned.count].epoch = 0;
    }
    member->epoch = CONSUMER_EPOCH_LEFT_STATIC;
    shard_timer_stop(shard, &member->rebalance);
    consumer_member_set_partitions(shard, member, &assigned, &nothing);
    consumer_write_current(shard, member);
}

static void leave_consumer_group(struct heartbeat *heartbeat)
{
    const heartbeat_request *body = heartbeat->body;
    struct shard *shard = heartbeat->shard;
    struct group *group = group_find(shard, body->group_id);
    struct consumer_member *member;
    heartbeat_response response;
    enum kafka_error error;

    if (group == NULL || group->protocol != &consumer_protocol) {
        refuse_member(heartbeat, KAFKA_GROUP_ID_NOT_FOUND, "there is no such consumer group");
        return;
    }
    error = consumer_check_member(group->consumer, body->member_id, body->instance_id, &member);
    if (error != KAFKA_NONE) {
        refuse_member(heartbeat, error, kafka_error_text(error));
        return;
    }
    if (!shard_is_writable(shard)) {
        shard_refuse(shard, heartbeat->request, KAFKA_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    if (body->member_epoch == CONSUMER_EPOCH_LEFT_STATIC && !str_is_null(body->instance_id))
        leave_as_static_member(shard, member);
    else
        consumer_remove_members(shard, group, &member, 1);
    message_init(&consumer_group_heartbeat_response_schema, &response);
    response.member_id = body->member_id;
    response.member_epoch = body->member_epoch;
    shard_respond(shard, heartbeat->request, &response);
}

/* ---- the request ---- */

static void run_heartbeat(struct heartbeat *heartbeat)
{
    const heartbeat_request *body = heartbeat->body;
    const char *mistake = validate_heartbeat_request(body, heartbeat->request->version);
    struct group *group;
    enum kafka_error error;

    if (mistake != NULL) {
        refuse_member(heartbeat, KAFKA_INVALID_REQUEST, mistake);
    } else if (!str_is_null(body->server_assignor) && assignor_find(body->server_assignor) == NULL) {
        refuse_member(heartbeat, KAFKA_UNSUPPORTED_ASSIGNOR, "the server-side assignors are " ASSIGNOR_NAMES);
    } else if (body->member_epoch < 0) {
        leave_consumer_group(heartbeat);
    } else if (is_subscription_too_large(heartbeat)) {
        refuse_member(heartbeat, KAFKA_UNKNOWN_SERVER_ERROR, /* the error that Kafka returns */
                      "the subscription is larger than max.message.bytes of " OFFSETS_TOPIC);
    } else if (!PARTITION_SET_OF_FIELD(body->topic_partitions, heartbeat->shard->scratch,
                                       &heartbeat->owned)) {
        shard_refuse(heartbeat->shard, heartbeat->request, KAFKA_UNKNOWN_SERVER_ERROR);
    } else {
        group = group_find(heartbeat->shard, body->group_id);
        error = check_heartbeat(heartbeat, group);
        if (error == KAFKA_NONE && !refuse_change(heartbeat, group))
            serve_heartbeat(heartbeat);
        else if (error != KAFKA_NONE)
            refuse_member(heartbeat, error,
                          heartbeat->regex_error[0] != 0 ? heartbeat->regex_error : kafka_error_text(error));
    }
}

void consumer_heartbeat(struct shard *shard, struct shard_request *request)
{
    struct heartbeat heartbeat = {.shard = shard, .request = request, .body = request->body};
    char id[UUID_TEXT_LENGTH + 1];
    struct uuid uuid;

    heartbeat.member_id = heartbeat.body->member_id;
    if (heartbeat.member_id.length == 0) { /* version 0: the coordinator generates the id */
        uuid = uuid_random();
        uuid_format(&uuid, id);
        heartbeat.member_id = str_of(id);
    }
    run_heartbeat(&heartbeat);
    arena_clear(shard->scratch);
}
