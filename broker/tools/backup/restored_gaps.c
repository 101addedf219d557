#include "broker/tools/backup/restored_gaps.h"

#include "broker/core/log/lost_end.h"
#include "broker/core/metadata/configs/closed_topics.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/metadata.h"
#include "common/minmax.h"

#include <stdatomic.h>
#include <stdlib.h>

struct end_search {
    const struct bucket_contents *bucket;
    const struct bucket_histories *histories;
    _Atomic int64_t *ends; /* for each history, the highest one so far */
};

static bool precedes_restored_rounds(const struct bucket_contents *bucket, struct run_id id)
{
    for (const struct bucket_manifest *round = bucket->rounds; round < bucket->rounds + bucket->round_count;
         round++)
        if ((round->name.id.run == id.run && round->name.id.number >= id.number) ||
            run_ids_reach(&round->header.ancestors, id))
            return true;
    return false;
}

/* An undeleted topic has a new id, but its clients keep their offsets. So this finds the topics by name. */
static void note_ends_of_round(const struct end_search *search, const struct bucket_manifest *round,
                               const struct metadata_image *image)
{
    for (size_t i = 0; i < search->histories->count; i++) {
        const struct partition_history *history = &search->histories->at[i];
        const struct metadata_topic *topic = metadata_topic_find(image, str_of(history->topic->name));
        const struct manifest_log *log =
            topic == NULL ? NULL : bucket_manifest_find(round, &topic->id, history->index);
        int64_t known = 0, end;

        if (log == NULL)
            continue;
        end = log->end_offset == MANIFEST_UNKNOWN_END ? manifest_log_saved_end(log) : log->end_offset;
        while (known < end && !atomic_compare_exchange_weak(&search->ends[i], &known, end))
            continue;
    }
}

/* A head lacks the topics that were deleted before it, so every later series counts. */
static enum pst_status note_ends_of_series(void *arg, size_t index, struct store_error *error)
{
    const struct end_search *search = arg;
    struct run_id id = search->bucket->index.series[index].last->name.id;
    const struct metadata_image *image = NULL;
    struct bucket_manifest round;
    enum pst_status status;

    if (precedes_restored_rounds(search->bucket, id) && !search->bucket->index.series[index].is_kept)
        return PST_OK;
    status = manifest_index_get(&search->bucket->index, id, &round, error);
    if (status == PST_OK && round.log_count > 0)
        status = bucket_load_image(buf_view(&round.metadata), &image, error);
    if (image != NULL)
        note_ends_of_round(search, &round, image);
    metadata_release(image);
    bucket_manifest_free(&round);
    return bucket_is_damage(status) ? PST_OK : status;
}

/* No client keeps the offsets of an internal topic. The mirror and undelete continue where a log ends. */
static bool needs_restored_gap(const struct partition_history *history, int64_t reached)
{
    const struct bucket_contents *bucket = history->bucket;
    struct str topic = str_of(history->topic->name);

    if (metadata_name_is_internal(topic) || extra_topic_is_being_filled(bucket->metadata.image, topic) ||
        topic_mirror_setting(bucket->metadata.image, topic).stage == MIRROR_STAGE_COPYING)
        return false;
    return reached > history->end || !history->is_final || history->problems.length > 0 ||
           bucket->flags->at != NULL;
}

bool restored_gaps_plan(const struct bucket_contents *bucket, struct bucket_histories *histories)
{
    struct end_search search = {bucket, histories, calloc(histories->count + 1, sizeof *search.ends)};
    bool is_read;

    if (search.ends == NULL)
        return bucket_lacks_memory(bucket);
    is_read = bucket_run_parallel(bucket, "rounds", bucket->index.series_count, note_ends_of_series, &search);
    for (size_t i = 0; i < histories->count; i++) {
        int64_t reached = clamp_i64(max_i64(search.ends[i], histories->at[i].end), 0, INT64_MAX / 2);

        if (needs_restored_gap(&histories->at[i], reached))
            histories->at[i].offset_after_gap = log_offset_after_gap(reached);
    }
    free((void *)search.ends);
    return is_read;
}
