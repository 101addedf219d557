#include "broker/tools/backup/partition_history.h"

#include "protocol/decode/internal_records.h"

bool history_rewrites_markers(const struct partition_history *history)
{
    return internal_topic_named(str_of(history->topic->name)) != INTERNAL_GROUPS;
}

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

static struct tier_key key_of_history_part(const struct entry_reader *reader, const struct copy_part *part)
{
    const struct partition_history *history = reader->owner;

    return history->is_legacy ? history_legacy_key(history, &part->object)
                              : bucket_pack_key(history->bucket->cluster_id, part->pack);
}

struct entry_reader history_reader(const struct partition_history *history, struct store_error *error)
{
    const struct bucket_topic *topic = history->topic;

    return (struct entry_reader){.store = history->bucket->store,
                                 .entry = &history->log,
                                 .prefix =
                                     tier_partition_prefix(history->bucket->cluster_id, str_of(topic->name),
                                                           &topic->id, history->index),
                                 .key_of_part = key_of_history_part,
                                 .owner = history,
                                 .fd = -1,
                                 .skips_gaps = true,
                                 .error = error,
                                 .limit = INT64_MAX};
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
