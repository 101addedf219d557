/* The protocol's functions (struct group_protocol), and ShareGroupDescribe. */
#include "broker/core/group/share/share.h"

#include "broker/core/group/core/group_config.h"
#include "broker/core/group/share/simple_assignor.h"
#include "broker/core/metadata/image/image.h"
#include "protocol/error_codes.h"

#include "msg/share_group_describe.h"

/* ---- queries ---- */

static const char *share_group_state_name(const struct group *group)
{
    return group->share->member_count == 0 ? "Empty" : "Stable";
}

static struct str share_protocol_type(const struct group *group)
{
    (void)group;
    return STR_LITERAL("share");
}

static uint32_t count_share_members(const struct group *group)
{
    return group->share->member_count;
}

static bool is_share_group_empty(const struct group *group)
{
    return group->share->member_count == 0;
}

static bool is_share_group_subscribed(const struct group *group, struct str topic)
{
    LIST_FOR_EACH (link, &group->share->members)
        if (name_set_has(&SHARE_MEMBER(link)->topics, topic))
            return true;
    return false;
}

static void list_share_partitions(const struct group *group, const struct metadata_image *image,
                                  struct arena *arena, struct buf *to)
{
    const struct partition_set *set = &group->share->initialized;

    (void)image;
    (void)arena;
    if (set->count > 0)
        buf_append(to, set->items, set->count * sizeof *set->items);
}

/* ---- a share group has no committed offsets and no classic members ---- */

static enum kafka_error check_share_commit(struct shard *shard, struct group *group,
                                           const struct group_caller *caller)
{
    (void)shard;
    (void)group;
    (void)caller;
    return KAFKA_GROUP_ID_NOT_FOUND;
}

static enum kafka_error check_share_offset_fetch(const struct group *group, const struct group_caller *caller)
{
    (void)group;
    (void)caller;
    return KAFKA_NONE;
}

static enum kafka_error check_share_offset_delete(const struct group *group)
{
    (void)group;
    return KAFKA_GROUP_ID_NOT_FOUND;
}

/* ---- lifecycle ---- */

struct share_group *share_group_find(const struct shard *shard, struct str id)
{
    struct group *group = group_find(shard, id);

    return group != NULL && group->protocol == &share_protocol ? group->share : NULL;
}

struct share_group *share_group_get(struct shard *shard, struct str id)
{
    struct share_group *share = share_group_find(shard, id);
    struct group *group;

    if (share != NULL)
        return share;
    group = group_get(shard, id);
    if (group == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return NULL;
    }
    group_clear_members(shard, group, KAFKA_NONE);
    share = share_group_new(shard, group);
    if (share != NULL) {
        group->protocol = &share_protocol;
        group->share = share;
    }
    return share;
}

static void share_group_loaded(struct shard *shard, struct group *group)
{
    LIST_FOR_EACH (link, &group->share->members)
        share_start_session(shard, SHARE_MEMBER(link));
}

/* Returns true if it removed something. */
static bool drop_deleted_share_topics(const struct metadata_image *image, struct partition_set *set)
{
    size_t before = set->count;

    set->count = 0;
    for (size_t i = 0; i < before; i++)
        if (metadata_topic_find_by_id(image, &set->items[i].topic_id) != NULL)
            set->items[set->count++] = set->items[i];
    return set->count < before;
}

/* The share coordinators delete the state of deleted topics by themselves. */
static void forget_deleted_share_topics(struct shard *shard, struct group *group)
{
    struct share_group *share = group->share;
    bool changed = drop_deleted_share_topics(shard->image, &share->initializing);

    changed |= drop_deleted_share_topics(shard->image, &share->initialized);
    changed |= drop_deleted_share_topics(shard->image, &share->deleting);
    changed |= drop_deleted_share_topics(shard->image, &share->reset_here);
    if (!changed)
        return;
    share_write_partitions(shard, share);
    shard_end_operation(shard);
    arena_clear(shard->scratch);
}

static void clear_share_group(struct shard *shard, struct group *group, enum kafka_error error)
{
    (void)error;
    share_group_free(shard, group->share);
}

/* ---- members ---- */

void share_expel(struct shard *shard, struct share_member *member)
{
    struct share_group *share = member->share;

    share_write_member_tombstones(shard, member);
    share_member_remove(shard, member);
    share_update_epoch(shard, share, true);
    if (group_settle_if_empty(&share->epochs, share->member_count))
        share_write_assignment(shard, share);
}

static void share_member_expired(struct shard *shard, struct shard_timer *timer)
{
    struct share_member *member = CONTAINER_OF(timer, struct share_member, session);

    if (!group_begin_fencing(shard, timer, member->share->group, member->id, "no heartbeat"))
        return;
    share_expel(shard, member);
    arena_clear(shard->scratch);
}

struct share_member *share_admit(struct shard *shard, struct share_group *share, struct str id)
{
    struct share_member *member = share_member_add(shard, share, id);

    if (member != NULL)
        shard_timer_init(&member->session, share_member_expired);
    return member;
}

void share_start_session(struct shard *shard, struct share_member *member)
{
    shard_timer_start(shard, &member->session,
                      group_config_get(GROUP_SHARE_SESSION_TIMEOUT_MS, group_id(member->share->group),
                                       shard->image, shard->env->options));
}

/* ---- ShareGroupDescribe ---- */

typedef struct share_group_describe_response_member described_member;
typedef struct share_group_describe_response_topic_partitions described_topic;

/* Partitions of deleted topics are left out. Returns false if memory runs out. */
static bool describe_share_member(const struct shard *shard, struct arena *arena,
                                  const struct share_member *member, described_member *ret)
{
    int32_t count = 0;
    struct topic_partitions *topics = partition_set_by_topic(&member->assigned, arena, &count);
    described_topic *described = arena_array(arena, (size_t)count, sizeof *described);

    if (topics == NULL || described == NULL)
        return false;
    *ret = (described_member){.member_id = member->id,
                              .rack_id = member->rack_id,
                              .member_epoch = member->epoch,
                              .client_id = member->client_id,
                              .client_host = member->client_host,
                              .subscribed_topic_names = member->topics.names,
                              .subscribed_topic_names_count = (int32_t)member->topics.count,
                              .assignment.topic_partitions = described};
    for (int32_t i = 0; i < count && shard->image != NULL; i++) {
        const struct metadata_topic *topic = metadata_topic_find_by_id(shard->image, &topics[i].topic_id);

        if (topic != NULL)
            described[ret->assignment.topic_partitions_count++] = (described_topic){
                topic->id, metadata_topic_name(topic), topics[i].partitions, topics[i].count};
    }
    return true;
}

void share_group_describe(struct shard *shard, struct shard_request *request)
{
    const struct str *id = request->body;
    const struct share_group *share = share_group_find(shard, *id);
    struct share_group_describe_response_described_group response;
    bool fits;

    if (id->length == 0) {
        shard_refuse(shard, request, KAFKA_INVALID_GROUP_ID);
        return;
    }
    message_init(&share_group_describe_response_described_group_schema, &response);
    response.group_id = *id;
    if (share == NULL) {
        response.error_code = KAFKA_GROUP_ID_NOT_FOUND;
        response.error_message = group_not_found_message(shard, *id, &share_protocol, request->arena);
        shard_respond(shard, request, &response);
        return;
    }
    response.group_state = str_of(share_group_state_name(share->group));
    response.group_epoch = share->epochs.group;
    response.assignment_epoch = share->epochs.assignment;
    response.assignor_name = STR_LITERAL(SIMPLE_ASSIGNOR_NAME);
    response.members = arena_array(request->arena, share->member_count, sizeof *response.members);
    fits = response.members != NULL;
    LIST_FOR_EACH (link, &share->members)
        fits = fits && describe_share_member(shard, request->arena, SHARE_MEMBER(link),
                                             &response.members[response.members_count++]);
    if (fits)
        shard_respond(shard, request, &response);
    else
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
}

void share_group_list_partitions(struct shard *shard, struct shard_request *request)
{
    static const struct partition_set nothing = {NULL, 0};
    const struct share_group *share = share_group_find(shard, *(const struct str *)request->body);

    shard_respond(shard, request, share == NULL ? &nothing : &share->initialized);
}

const struct group_protocol share_protocol = {
    .type = "share",
    .has_share_state = true,
    .state = share_group_state_name,
    .protocol_type = share_protocol_type,
    .is_empty = is_share_group_empty,
    .member_count = count_share_members,
    .is_subscribed = is_share_group_subscribed,
    .check_commit = check_share_commit,
    .check_fetch = check_share_offset_fetch,
    .check_offset_delete = check_share_offset_delete,
    .offset_idle_since_ms = group_offset_idle_since_commit,
    .list_assigned = list_share_partitions,
    .join = group_refuse_classic_join,
    .sync = group_refuse_classic_member,
    .heartbeat = group_refuse_classic_member,
    .loaded = share_group_loaded,
    .topics_deleted = forget_deleted_share_topics,
    .write_tombstones = share_write_tombstones,
    .clear = clear_share_group,
};
