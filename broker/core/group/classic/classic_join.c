/* JoinGroup for new members, known members and returning static members. The rules follow
 * GroupMetadataManager in Apache Kafka. */
#include "broker/core/group/classic/classic.h"

#include "broker/core/options/options.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include "msg/join_group.h"

/* A new member sends no heartbeats while its JoinGroup waits, and the coordinator does not notice if its
 * connection closes. After this time the member is told to retry. */
#define NEW_MEMBER_JOIN_MS         300000
#define VERSION_MEMBER_ID_REQUIRED 4
#define VERSION_SKIP_ASSIGNMENT    9
#define PENDING_MAX                10000 /* unused member ids; beyond this, the oldest is dropped */

/* ---- responses ---- */

void classic_refuse_join(struct shard *shard, struct shard_request *request, struct str member_id,
                         enum kafka_error error)
{
    struct join_group_response response;

    message_init(&join_group_response_schema, &response);
    response.error_code = error;
    response.member_id = member_id;
    if (request->version >= JOIN_VERSION_NULL_PROTOCOL)
        response.protocol_name = str_null();
    shard_respond(shard, request, &response);
}

static bool list_classic_members(const struct classic_group *classic, struct arena *arena,
                                 struct join_group_response *response)
{
    response->members = arena_array(arena, classic->member_count, sizeof *response->members);
    if (response->members == NULL)
        return false;
    LIST_FOR_EACH (link, &classic->members) {
        const struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);

        response->members[response->members_count++] = (struct join_group_response_member){
            .member_id = member->id,
            .group_instance_id = member->instance_id,
            .metadata = classic_member_metadata(member, classic->protocol)};
    }
    return true;
}

/* `leader` is the leader id that this member is told. */
static void send_classic_join_response(struct shard *shard, const struct classic_member *member,
                                       struct shard_request *request, struct str leader, bool skip_assignment)
{
    const struct classic_group *classic = member->group->classic;
    struct join_group_response response;

    message_init(&join_group_response_schema, &response);
    response.generation_id = classic->generation;
    response.protocol_type = classic->protocol_type;
    response.protocol_name = classic->protocol;
    response.leader = leader;
    response.member_id = member->id;
    response.skip_assignment = skip_assignment;
    if (str_equal(leader, member->id) && !list_classic_members(classic, request->arena, &response))
        classic_refuse_join(shard, request, member->id, KAFKA_UNKNOWN_SERVER_ERROR);
    else
        shard_respond(shard, request, &response);
}

void classic_respond_join(struct shard *shard, const struct classic_member *member,
                          struct shard_request *request)
{
    send_classic_join_response(shard, member, request, member->group->classic->leader->id, false);
}

/* ---- reading the member from the request ---- */

static bool read_spec(const struct shard_request *request, struct classic_member_spec *ret)
{
    const struct join_group_request *join = request->body;
    int32_t count = join->protocols_count < CLASSIC_OFFERS_MAX ? join->protocols_count : CLASSIC_OFFERS_MAX;
    struct classic_offer *offers = arena_array(request->arena, (size_t)count, sizeof *offers);

    if (offers == NULL)
        return false;
    for (int32_t i = 0; i < count; i++)
        offers[i] =
            (struct classic_offer){.name = join->protocols[i].name, .metadata = join->protocols[i].metadata};
    *ret = (struct classic_member_spec){.id = join->member_id,
                                        .instance_id = join->group_instance_id,
                                        .client_id = request->client_id,
                                        .client_host = request->client_host,
                                        .session_timeout_ms = join->session_timeout_ms,
                                        .rebalance_timeout_ms = join->rebalance_timeout_ms < 0
                                                                    ? join->session_timeout_ms
                                                                    : join->rebalance_timeout_ms,
                                        .offers = offers,
                                        .offer_count = count};
    return true;
}

/* Returns true if both have the same assignors in the same order, with the same metadata. */
static bool offers_match(const struct classic_member *member, const struct classic_member_spec *spec)
{
    if (member->offer_count != spec->offer_count)
        return false;
    for (int32_t i = 0; i < spec->offer_count; i++) {
        if (!str_equal(member->offers[i].name, spec->offers[i].name) ||
            member->offers[i].metadata.length != spec->offers[i].metadata.length ||
            memcmp(member->offers[i].metadata.at, spec->offers[i].metadata.at,
                   spec->offers[i].metadata.length) != 0)
            return false;
    }
    return true;
}

/* Returns an id such as "client-0f8fad5b-d9cb-469f-a165-70867728950e". */
static struct str new_member_id(const struct shard_request *request)
{
    const struct join_group_request *join = request->body;
    struct str prefix = str_is_null(join->group_instance_id) ? request->client_id : join->group_instance_id;
    struct uuid id = uuid_random();
    const uint8_t *b = id.bytes;

    return str_of(arena_printf(request->arena,
                               "%.*s-%02x%02x%02x%02x-%02x%02x-%02x%02x-%02x%02x-%02x%02x%02x%02x%02x%02x",
                               STR_FORMAT(prefix), b[0], b[1], b[2], b[3], b[4], b[5], b[6], b[7], b[8], b[9],
                               b[10], b[11], b[12], b[13], b[14], b[15]));
}

/* ---- new members ---- */

/* Adds the member, whose JoinGroup then waits for the rebalance that it causes. */
static void add_member(struct shard *shard, struct group *group, struct shard_request *request,
                       const struct classic_member_spec *spec)
{
    const struct join_group_request *join = request->body;
    struct classic_group *classic = group->classic;
    struct classic_member *member;

    if (classic->member_count == 0 &&
        group_set_text(&classic->protocol_type, join->protocol_type) != PST_OK) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    member = classic_member_add(group, spec);
    if (member == NULL) {
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    member->is_new = true;
    classic_member_wait_join(member, request);
    classic->joined_in_delay = true;
    classic_restart_session(shard, member, NEW_MEMBER_JOIN_MS);
    LOG_DEBUG("group.member.new", "group=%s member=%.*s", group->id, STR_FORMAT(member->id));
    classic_rebalance(shard, group);
}

/* The member first gets an id and then joins with it in a second request, so that a lost response does not
 * leave a member without a client. */
static void hand_out_id(struct shard *shard, struct group *group, struct shard_request *request,
                        struct str member_id)
{
    const struct join_group_request *join = request->body;
    struct classic_group *classic = group->classic;
    struct classic_pending *pending;

    if (classic->pending_count >= PENDING_MAX) {
        pending = CONTAINER_OF(classic->pending.next, struct classic_pending, link);
        shard_timer_stop(shard, &pending->expiry);
        classic_pending_remove(pending);
    }
    pending = classic_pending_add(group, member_id);
    if (pending == NULL) {
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    classic_start_pending_timer(shard, pending, join->session_timeout_ms);
    classic_refuse_join(shard, request, member_id, KAFKA_MEMBER_ID_REQUIRED);
}

/* Lets a static member return without a rebalance. The group's record gets the new member id, and the
 * assignment stays the same. */
static void return_to_stable(struct shard *shard, struct classic_member *member,
                             struct shard_request *request, struct str old_leader)
{
    struct group *group = member->group;
    bool is_leader = group->classic->leader == member;

    classic_write(shard, group);
    if (!shard_commit(shard)) { /* the record is too large with the new metadata: rebalance instead */
        classic_rebalance(shard, group);
        return;
    }
    classic_member_wait_join(member, NULL);
    if (request->version >= VERSION_SKIP_ASSIGNMENT)
        send_classic_join_response(shard, member, request, group->classic->leader->id, is_leader);
    /* An older client must not see itself as the leader, because no member waits for an assignment now. */
    else
        send_classic_join_response(shard, member, request, old_leader, false);
}

/* A restarted static member replaces its previous incarnation, which is fenced. */
static void replace_static_member(struct shard *shard, struct classic_member *old,
                                  struct shard_request *request, struct classic_member_spec *spec)
{
    struct group *group = old->group;
    struct classic_group *classic = group->classic;
    bool was_leader = classic->leader == old;
    struct str old_leader = str_of(arena_str_dup(request->arena, classic->leader->id));
    struct classic_member *member = classic_member_add(group, spec);

    if (old_leader.at == NULL || member == NULL || classic_member_assign(member, old->assignment) != PST_OK) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    LOG_INFO("group.member.replaced", "group=%s instance=%.*s", group->id, STR_FORMAT(member->instance_id));
    classic_drop_member(shard, old, KAFKA_FENCED_INSTANCE_ID);
    if (was_leader)
        classic->leader = member;
    classic_member_wait_join(member, request);
    classic_restart_session(shard, member, member->session_timeout_ms);
    if (classic->state == CLASSIC_STABLE && shard_is_writable(shard) &&
        str_equal(classic_group_choose(classic), classic->protocol))
        return_to_stable(shard, member, request, old_leader);
    else
        classic_rebalance(shard, group);
}

static void join_new(struct shard *shard, struct group *group, struct shard_request *request,
                     struct classic_member_spec *spec)
{
    struct classic_member *old;

    spec->id = new_member_id(request);
    if (spec->id.at == NULL) {
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    if (str_is_null(spec->instance_id)) {
        if (request->version >= VERSION_MEMBER_ID_REQUIRED)
            hand_out_id(shard, group, request, spec->id);
        else
            add_member(shard, group, request, spec);
        return;
    }
    old = classic_member_find_static(group->classic, spec->instance_id);
    if (old == NULL)
        add_member(shard, group, request, spec);
    else
        replace_static_member(shard, old, request, spec);
}

/* ---- known members ---- */

/* Updates the member and enters it for the next generation. */
static void rejoin(struct shard *shard, struct classic_member *member, struct shard_request *request,
                   const struct classic_member_spec *spec)
{
    struct shard_request *former = member->join;

    if (classic_member_update(member, spec) != PST_OK) {
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    classic_member_wait_join(member, request);
    if (former != NULL) /* resent on another connection; the client no longer reads the first response */
        classic_refuse_join(shard, former, member->id, KAFKA_REBALANCE_IN_PROGRESS);
    classic_rebalance(shard, member->group);
}

static void join_known(struct shard *shard, struct group *group, struct shard_request *request,
                       const struct classic_member_spec *spec)
{
    struct classic_group *classic = group->classic;
    struct classic_pending *pending = classic_pending_find(classic, spec->id);
    struct classic_member *member;
    enum kafka_error error;

    if (pending != NULL && str_is_null(spec->instance_id)) {
        shard_timer_stop(shard, &pending->expiry);
        classic_pending_remove(pending);
        add_member(shard, group, request, spec);
        return;
    }
    error = classic_check_member(classic, spec->id, spec->instance_id);
    if (error != KAFKA_NONE) {
        classic_refuse_join(shard, request, spec->id, error);
        return;
    }
    member = classic_member_find(classic, spec->id);
    /* The leader may know of changes that the coordinator does not see, such as new partitions, so its
     * rejoin starts a rebalance. Any other member that rejoins with the same protocols has only missed a
     * response. */
    if (classic->state == CLASSIC_PREPARING_REBALANCE || !offers_match(member, spec) ||
        (classic->state == CLASSIC_STABLE && classic->leader == member))
        rejoin(shard, member, request, spec);
    else
        classic_respond_join(shard, member, request);
}

/* ---- the request ---- */

static bool is_classic_group_full(const struct shard *shard, const struct classic_group *classic,
                                  struct str member_id)
{
    uint32_t size_max = (uint32_t)OPTION_NOW(shard->env->options, group_max_size);
    const struct classic_member *member = classic_member_find(classic, member_id);

    switch (classic->state) {
    case CLASSIC_EMPTY:
        return false;
    case CLASSIC_PREPARING_REBALANCE: /* an oversized group shrinks here: the last to join are rejected */
        return (member == NULL || member->join == NULL) && classic->join_count >= size_max;
    default:
        return member == NULL && classic->member_count >= size_max;
    }
}

/* Rejects a join because the group is full. An existing member is removed. */
static void reject_join_group_full(struct shard *shard, struct group *group, struct shard_request *request)
{
    const struct join_group_request *join = request->body;
    struct classic_member *member = classic_member_find(group->classic, join->member_id);
    struct classic_pending *pending = classic_pending_find(group->classic, join->member_id);

    if (member != NULL)
        classic_drop_member(shard, member, KAFKA_GROUP_MAX_SIZE_REACHED);
    if (pending != NULL) {
        shard_timer_stop(shard, &pending->expiry);
        classic_pending_remove(pending);
    }
    classic_refuse_join(shard, request, STR_LITERAL(""), KAFKA_GROUP_MAX_SIZE_REACHED);
    classic_complete_if_joined(shard, group);
}

void classic_join(struct shard *shard, struct group *group, struct shard_request *request)
{
    const struct join_group_request *join = request->body;
    struct classic_member_spec spec;

    if (group->classic == NULL)
        group->classic = classic_group_new(group);
    if (group->classic == NULL || !read_spec(request, &spec))
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (is_classic_group_full(shard, group->classic, join->member_id))
        reject_join_group_full(shard, group, request);
    else if (!classic_group_accepts(group->classic, join->protocol_type, spec.offers, spec.offer_count))
        classic_refuse_join(shard, request, join->member_id, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    else if (join->member_id.length == 0)
        join_new(shard, group, request, &spec);
    else
        join_known(shard, group, request, &spec);
    classic_forget_if_unused(shard, group);
}
