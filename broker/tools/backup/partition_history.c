#include "broker/tools/backup/partition_history.h"

void history_add_problem(struct partition_history *history, const char *text)
{
    buf_append(&history->problems, text, strlen(text) + 1);
}

enum pst_status history_tolerate(struct partition_history *history, enum pst_status status,
                                 const struct store_error *error)
{
    if (!bucket_is_damage(status))
        return status;
    history_add_problem(history, error->text);
    return PST_OK;
}

/* ---- where the bytes are ---- */

struct tier_key history_object_key(const struct partition_history *history, const struct tier_object *object)
{
    const struct bucket_topic *topic = history->topic;
    struct tier_key prefix =
        tier_partition_prefix(history->bucket->cluster_id, str_of(topic->name), &topic->id, history->index);
    char name[TIER_OBJECT_NAME_BYTES];

    tier_object_format(object, name);
    return tier_key_of("%s%s", prefix.text, name);
}

struct bucket_range history_chunk_range(const struct partition_history *history,
                                        const struct tier_object *object, const struct tier_chunk *chunk)
{
    return (struct bucket_range){history_object_key(history, object), chunk->position, chunk->size_bytes,
                                 chunk->crc};
}

struct bucket_range history_part_range(const struct partition_history *history, const struct copy_part *part)
{
    struct tier_key key = history->is_legacy ? history_legacy_key(history, &part->object)
                                             : bucket_pack_key(history->bucket->cluster_id, part->pack);

    return (struct bucket_range){key, part->pack_position, part->object.size_bytes, part->object.crc};
}

int64_t history_local_start(const struct partition_history *history)
{
    return history->source == HISTORY_FROM_COPY ? history->log.copy.local_start : history->end;
}

struct tier_key history_legacy_key(const struct partition_history *history,
                                   const struct backup_object *object)
{
    const struct bucket_topic *topic = history->topic;

    return backup_object_key(
        backup_copy_prefix(history->bucket->cluster_id, str_of(topic->name), &topic->id, history->index).text,
        object);
}
