#include "broker/core/group/core/membership.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/security/audit.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include "msg/consumer_group_member_metadata_log.h"
#include "msg/consumer_group_metadata_log.h"

/* ---- epochs ---- */

bool group_metadata_is_new(const struct shard *shard, const struct group_epochs *epochs)
{
    return shard->image != NULL && epochs->hashed_offset != metadata_image_offset(shard->image);
}

void group_next_epoch(struct group *group, struct group_epochs *epochs)
{
    if (epochs->group < INT32_MAX) /* a negative epoch would tell the members that they have left */
        epochs->group++;
    group->rebalances++;
}

bool group_bump_epoch(const struct shard *shard, struct group *group, struct group_epochs *epochs,
                      uint64_t hash, bool changed)
{
    if (shard->image != NULL)
        epochs->hashed_offset = metadata_image_offset(shard->image);
    if (!changed && hash == epochs->metadata_hash)
        return false;
    epochs->metadata_hash = hash;
    group_next_epoch(group, epochs);
    return true;
}

bool group_settle_if_empty(struct group_epochs *epochs, uint32_t member_count)
{
    if (member_count > 0)
        return false;
    epochs->assignment = epochs->group;
    epochs->assignment_ms = 0;
    return true;
}

int64_t group_assignment_delay_ms(const struct shard *shard, const struct group *group,
                                  const struct group_epochs *epochs, enum config_id interval)
{
    int64_t interval_ms = group_config_get(interval, group_id(group), shard->image, shard->env->options);
    int64_t now_ms = shard_now_ms(shard);

    /* A time in the future means that the clock was set back. */
    if (epochs->assignment_ms <= 0 || epochs->assignment_ms > now_ms ||
        now_ms - epochs->assignment_ms >= interval_ms)
        return 0;
    return epochs->assignment_ms + interval_ms - now_ms;
}

/* ---- rules ---- */

bool group_commit_needs_no_member(const struct group *group, const struct group_caller *caller)
{
    if (caller->generation < 0 && group->protocol->is_empty(group))
        return true; /* an admin client, or a consumer with manual assignment */
    return caller->transactional && caller->generation == -1 && caller->member_id.length == 0 &&
           str_is_null(caller->instance_id);
}

bool group_fetch_needs_no_member(const struct group_caller *caller)
{
    return str_is_null(caller->member_id) && caller->generation < 0;
}

bool group_begin_fencing(struct shard *shard, struct shard_timer *timer, const struct group *group,
                         struct str member_id, const char *reason)
{
    struct audit_text group_text, member_text;

    if (!shard_is_writable(shard)) {
        shard_timer_start(shard, timer, UNWRITABLE_RETRY_MS);
        return false;
    }
    LOG_INFO("group.member.fenced", "group=\"%s\" member=\"%s\" reason=\"%s\"",
             audit_escape(group_id(group), &group_text), audit_escape(member_id, &member_text), reason);
    return true;
}

struct str group_not_found_message(const struct shard *shard, struct str id,
                                   const struct group_protocol *protocol, struct arena *arena)
{
    if (group_find(shard, id) == NULL)
        return str_of(arena_printf(arena, "Group %.*s not found.", STR_FORMAT(id)));
    return str_of(arena_printf(arena, "Group %.*s is not a %s group.", STR_FORMAT(id), protocol->type));
}

enum kafka_error group_allow_offset_delete(const struct group *group)
{
    (void)group;
    return KAFKA_NONE;
}

int64_t group_offset_idle_since_commit(const struct group *group, int64_t commit_ms)
{
    (void)group;
    return commit_ms;
}

void group_refuse_classic_join(struct shard *shard, struct group *group, struct shard_request *request)
{
    (void)group;
    shard_refuse(shard, request, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
}

void group_refuse_classic_member(struct shard *shard, struct group *group, struct shard_request *request)
{
    (void)group;
    shard_refuse(shard, request, KAFKA_UNKNOWN_MEMBER_ID);
}

/* ---- the fields of members and groups ---- */

bool store_member_text(struct shard *shard, struct str *text, struct str value)
{
    if (str_equal(*text, value))
        return false;
    if (group_set_text(text, value) != PST_OK)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    return true;
}

void store_partition_set(struct shard *shard, struct partition_set *set, const struct partition_set *value)
{
    if (partition_set_assign(set, value) != PST_OK)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
}

/* ---- records; the keys of two record types stand for all ---- */

static bool is_share_group_record(enum group_record type)
{
    return type >= RECORD_SHARE_MEMBER && type <= RECORD_SHARE_PARTITIONS;
}

void group_write_record(struct shard *shard, const struct group *group, enum group_record type,
                        const struct message_schema *schema, const void *value)
{
    struct consumer_group_metadata_key key = {group_id(group)};

    shard->frees_space |= is_share_group_record(type);
    shard_write(shard, (int16_t)type, &consumer_group_metadata_key_schema, &key, schema, 0, value);
}

void member_write_record(struct shard *shard, const struct group *group, struct str member_id,
                         enum group_record type, const struct message_schema *schema, const void *value)
{
    struct consumer_group_member_metadata_key key = {.group_id = group_id(group), .member_id = member_id};

    shard->frees_space |= is_share_group_record(type);
    shard_write(shard, (int16_t)type, &consumer_group_member_metadata_key_schema, &key, schema, 0, value);
}

enum pst_status membership_read_key(struct shard *shard, struct wire_reader *reader, bool is_of_group,
                                    struct membership_key *ret)
{
    const struct message_schema *schema =
        is_of_group ? &consumer_group_metadata_key_schema : &consumer_group_member_metadata_key_schema;
    struct consumer_group_member_metadata_key key = {.member_id = str_null()};
    enum pst_status status = message_decode(schema, 0, reader, shard->scratch, &key);

    *ret = (struct membership_key){.group_id = key.group_id, .member_id = key.member_id};
    return status;
}

enum pst_status membership_read_value(struct shard *shard, const struct message_schema *schema,
                                      struct str bytes, void *ret)
{
    struct wire_reader reader = wire_reader_of(bytes.at, bytes.length);
    int16_t version = (int16_t)wire_read_u16(&reader);

    return message_decode(schema, version, &reader, shard->scratch, ret);
}
