#include "broker/tools/backup/bucket_history.h"

#include "broker/tools/backup/history_damage.h"
#include "broker/tools/backup/legacy_backup.h"
#include "broker/tools/backup/legacy_history.h"
#include "common/minmax.h"

#include <stdlib.h>

#define PROBLEMS_BYTES_MAX (1u << 20) /* of one partition; further ones are dropped */

/* ---- what the brokers have written ---- */

static bool begin_partition_history(struct partition_history *history)
{
    history->complete_ms = -1;
    history->unchanged_end = INT64_MAX;
    history->generation = TIER_FIRST_GENERATION;
    buf_init(&history->problems, PROBLEMS_BYTES_MAX);
    history->epochs = epoch_cache_new();
    return history->epochs != NULL;
}

static void free_partition_history(struct partition_history *history)
{
    tier_tail_free(&history->tail);
    manifest_log_free(&history->log);
    epoch_cache_free(history->epochs);
    buf_free(&history->problems);
    free(history->undone.txns);
}

static void count_diverged_objects(struct partition_history *history)
{
    const struct bucket_partition *listed = &history->topic->partitions[history->index];

    for (size_t i = 0; i < listed->object_count; i++) {
        const struct tier_object *object = &listed->objects[i];

        if (object->next_offset > history->start && object->first_offset < history->end)
            history->diverged_count +=
                epoch_cache_at(history->epochs, object->next_offset - 1) > object->last_epoch;
    }
}

static enum pst_status take_manifest_entry(struct partition_history *history,
                                           const struct bucket_manifest *round,
                                           const struct manifest_log *entry)
{
    enum pst_status status;

    history->start = entry->start_offset;
    history->end = max_i64(entry->start_offset, manifest_log_saved_end(entry));
    history->generation = round->header.generation;
    history->is_unfinished = round->header.has_backup && !entry->has_copy && history->end < entry->end_offset;
    history->log.start_offset = entry->start_offset;
    for (size_t i = 0; i < entry->object_count; i++)
        if (entry->objects[i].next_offset > history->start &&
            !manifest_log_add_object(&history->log, &entry->objects[i]))
            return PST_NOMEM;
    if (!entry->has_copy)
        return PST_OK;
    history->complete_ms = entry->copy.time_ms;
    if (entry->copy.end_offset < history->end)
        return PST_OK;
    history->is_final = entry->is_final;
    history->log.leader_epoch = entry->leader_epoch;
    status = epoch_cache_parse(history->epochs, entry->copy.epochs, NULL);
    count_diverged_objects(history);
    return manifest_log_set_copy(&history->log, &entry->copy) ? status : PST_NOMEM;
}

/* A partition without an entry is new, unless no broker with a replica has a manifest. */
static bool has_replica_with_round(const struct partition_history *history)
{
    const struct bucket_contents *bucket = history->bucket;
    const struct metadata_topic *topic =
        metadata_topic_find_by_id(bucket->metadata.image, &history->topic->id);
    const struct metadata_partition *partition;

    if (topic == NULL) /* a coordinator's topic that only the rounds after a deletion have */
        return true;
    partition = topic->partitions[history->index];
    for (size_t i = 0; i < bucket->round_count; i++)
        for (int64_t k = 0; k < partition->replica_count; k++)
            if (partition->replicas[k] == bucket->rounds[i].header.node_id)
                return true;
    return false;
}

static enum pst_status describe_by_manifests(struct partition_history *history)
{
    const struct bucket_manifest *best_round = NULL;
    const struct manifest_log *best = NULL;

    for (size_t i = 0; i < history->bucket->round_count; i++) {
        const struct bucket_manifest *round = &history->bucket->rounds[i];
        const struct manifest_log *entry = bucket_manifest_find(round, &history->topic->id, history->index);

        if (entry != NULL && manifest_log_outranks(entry, best)) {
            best = entry;
            best_round = round;
        }
    }
    if (best != NULL)
        return take_manifest_entry(history, best_round, best);
    history->is_unfinished = history->bucket->metadata.has_backup && !has_replica_with_round(history);
    return PST_OK;
}

/* During an upgrade, a leader of the earlier release may have written after the last copy in any manifest. */
static bool may_legacy_be_later(const struct partition_history *history)
{
    const struct bucket_contents *bucket = history->bucket;
    const struct backup_progress *reported =
        legacy_find_progress(&bucket->legacy, &history->topic->id, history->index);

    if (!bucket->legacy.is_used)
        return false;
    return history->complete_ms < 0 || (!bucket->rounds[0].header.is_standalone && reported != NULL &&
                                        reported->complete_ms > history->complete_ms);
}

static enum pst_status take_later_legacy(struct partition_history *history, struct store_error *error)
{
    struct partition_history other = {
        .bucket = history->bucket, .topic = history->topic, .index = history->index};
    enum pst_status status =
        begin_partition_history(&other) ? legacy_describe(&other, error) : manifests_lack_memory(error);

    if (status == PST_OK &&
        (other.end > history->end || (other.end == history->end && other.problems.length == 0 &&
                                      other.complete_ms > history->complete_ms))) {
        struct partition_history replaced = *history;

        *history = other;
        other = replaced;
    }
    free_partition_history(&other);
    return status;
}

static enum pst_status describe_history(void *arg, size_t index, struct store_error *error)
{
    struct partition_history *history = &((struct bucket_histories *)arg)->at[index];
    enum pst_status status;

    if (!begin_partition_history(history))
        return manifests_lack_memory(error);
    if (history->bucket->round_count == 0 || !history->topic->is_in_metadata)
        return legacy_describe(history, error);
    status = bucket_explain(history->topic->name, describe_by_manifests(history), error);
    return status == PST_OK && may_legacy_be_later(history) ? take_later_legacy(history, error) : status;
}

/* ---- all partitions ---- */

bool bucket_histories_read(const struct bucket_contents *bucket, enum history_depth depth,
                           bool (*is_wanted)(const void *arg, const struct bucket_topic *topic),
                           const void *arg, struct bucket_histories *ret)
{
    size_t count = 0;

    for (size_t i = 0; i < bucket->topic_count; i++)
        count += is_wanted(arg, bucket->topics[i]) ? (size_t)bucket->topics[i]->partition_count : 0;
    *ret = (struct bucket_histories){.at = calloc(count + 1, sizeof *ret->at)};
    if (ret->at == NULL)
        return bucket_lacks_memory(bucket);
    for (size_t i = 0; i < bucket->topic_count; i++)
        for (int32_t index = 0;
             index < bucket->topics[i]->partition_count && is_wanted(arg, bucket->topics[i]); index++)
            ret->at[ret->count++] =
                (struct partition_history){.bucket = bucket, .topic = bucket->topics[i], .index = index};
    if (!bucket_run_parallel(bucket, "partitions", count, describe_history, ret) ||
        !histories_find_damage(bucket, depth, ret))
        return false;
    for (size_t i = 0; i < count; i++) {
        ret->damaged_count += ret->at[i].problems.length > 0;
        ret->unfinished_count += ret->at[i].is_unfinished;
        ret->object_bytes += ret->at[i].object_bytes;
        ret->copy_bytes += ret->at[i].copy_bytes;
    }
    return true;
}

void bucket_histories_free(struct bucket_histories *histories)
{
    for (size_t i = 0; i < histories->count; i++)
        free_partition_history(&histories->at[i]);
    free(histories->at);
    *histories = (struct bucket_histories){0};
}
