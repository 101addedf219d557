#include "broker/tools/backup/legacy_history.h"

#include "broker/tools/backup/legacy_backup.h"
#include "common/minmax.h"

struct legacy_partition {
    struct partition_history *history;
    const struct bucket_partition *listed;
    const struct backup_progress *reported; /* may be NULL */
    bool has_reused_epoch;
    const struct tier_object *last; /* may be NULL */
    struct store_error *error;
};

/* ---- objects of other histories ---- */

static bool has_stray_marker(const struct bucket_partition *partition, const struct tier_object *object)
{
    for (size_t i = 0; i < partition->stray_count; i++) {
        const struct tier_object *stray = &partition->strays[i];

        if (stray->next_offset == object->next_offset && stray->uploader_epoch == object->uploader_epoch &&
            stray->last_crc == object->last_crc)
            return true;
    }
    return false;
}

/* The objects of one leader do not overlap. */
static bool was_stray_epoch_reused(const struct bucket_partition *partition, const struct tier_object *stray)
{
    for (size_t i = 0; i < partition->object_count; i++) {
        const struct tier_object *object = &partition->objects[i];
        bool overlaps =
            object->first_offset < stray->next_offset && stray->first_offset < object->next_offset;

        if (overlaps && object->uploader_epoch == stray->uploader_epoch &&
            object->last_epoch == stray->last_epoch && !has_stray_marker(partition, object))
            return true;
    }
    return false;
}

/* The epochs tell two histories apart, unless one was used twice, or the log has got no record since it went
 * back. The leader's markers then decide. But those of a later head mean nothing to an earlier one, which has
 * only its report. */
static bool is_disowned(const struct legacy_partition *partition, const struct tier_object *object)
{
    bool is_beyond_report =
        partition->reported != NULL && object->next_offset > partition->reported->end_offset;

    if (partition->history->bucket->legacy.has_later_head)
        return is_beyond_report;
    return (partition->has_reused_epoch || is_beyond_report) && has_stray_marker(partition->listed, object);
}

/* ---- the end of the history ---- */

/* As in an election, the later leader epoch wins, and then the later end. The epochs of a later head are
 * higher, though. */
static bool object_ranks_above(const struct legacy_partition *partition, const struct tier_object *a,
                               const struct tier_object *b)
{
    if (a->last_epoch == b->last_epoch)
        return a > b;
    if (!partition->history->bucket->legacy.has_later_head)
        return a->last_epoch > b->last_epoch;
    return a->next_offset != b->next_offset ? a > b : a->last_epoch < b->last_epoch;
}

/* Returns the best object that ranks below `bound`, which may be NULL. */
static const struct tier_object *best_object_below(const struct legacy_partition *partition,
                                                   const struct tier_object *bound)
{
    const struct tier_object *best = NULL;

    for (size_t i = 0; i < partition->listed->object_count; i++) {
        const struct tier_object *object = &partition->listed->objects[i];

        if ((bound == NULL || object_ranks_above(partition, bound, object)) &&
            (best == NULL || object_ranks_above(partition, object, best)) && !is_disowned(partition, object))
            best = object;
    }
    return best;
}

static enum pst_status end_with_last_object(struct legacy_partition *partition)
{
    struct partition_history *history = partition->history;

    while ((partition->last = best_object_below(partition, partition->last)) != NULL) {
        struct entry_reader reader = history_reader(history, partition->error);
        struct tier_key key = entry_object_key(&reader, partition->last);
        enum pst_status status = entry_read_tail(&reader, partition->last, &history->tail);

        if (status == PST_OK)
            status = bucket_explain(key.text,
                                    epoch_cache_parse(history->epochs, buf_view(&history->tail.epochs), NULL),
                                    partition->error);
        if (status == PST_OK) {
            history->end = partition->last->next_offset;
            break;
        }
        tier_tail_free(&history->tail);
        if (history_tolerate(history, status, partition->error) != PST_OK)
            return status;
    }
    return PST_OK;
}

static enum pst_status take_copy_if_later(const struct legacy_partition *partition,
                                          const struct copy_list *list)
{
    struct partition_history *history = partition->history;
    const struct tier_object *last = partition->last;
    int64_t epoch = list->last_epoch >= 0 ? list->last_epoch : partition->listed->copy.epoch;
    enum pst_status status;

    if (last != NULL &&
        (epoch != last->last_epoch ? epoch < last->last_epoch : list->end_offset < last->next_offset))
        return PST_OK;
    status = epoch_cache_parse(history->epochs, list->epochs, NULL);
    if (status != PST_OK)
        return status;
    history->start = list->start_offset;
    history->end = list->end_offset;
    history->complete_ms = list->time_ms;
    history->generation = partition->listed->copy.generation;
    return manifest_log_set_copy(&history->log, list) ? PST_OK : PST_NOMEM;
}

static enum pst_status end_with_later_copy(const struct legacy_partition *partition)
{
    struct partition_history *history = partition->history;
    struct tier_key key = history_legacy_key(
        history, &(struct backup_object){.kind = BACKUP_LIST, .version = partition->listed->copy});
    struct copy_list list = {0};
    struct buf bytes;
    enum pst_status status = legacy_download(history->bucket->store, key.text, &bytes, partition->error);

    if (status == PST_OK)
        status = bucket_explain(key.text, copy_list_decode(buf_view(&bytes), &list), partition->error);
    if (status == PST_OK)
        status = bucket_explain(key.text, take_copy_if_later(partition, &list), partition->error);
    copy_list_free(&list);
    buf_free(&bytes);
    return history_tolerate(history, status, partition->error);
}

/* ---- its start ---- */

int64_t legacy_end_of_generation(const struct partition_history *history, int64_t generation)
{
    const struct legacy_backup *legacy = &history->bucket->legacy;
    size_t next = 0;

    if (!history->is_legacy || (legacy->has_later_head && generation >= legacy->head.generation))
        return INT64_MAX;
    while (next < legacy->restore_count && legacy->restores[next].generation <= generation)
        next++;
    for (unsigned i = 0; next < legacy->restore_count && i < epoch_cache_count(history->epochs); i++) {
        struct epoch_entry entry = epoch_cache_entry(history->epochs, i);

        if (entry.epoch >= legacy->restores[next].first_epoch)
            return entry.start_offset;
    }
    return INT64_MAX;
}

static void apply_published_start(const struct legacy_partition *partition)
{
    struct partition_history *history = partition->history;
    const struct start_marker *marker = &partition->listed->start;
    int64_t start = min_i64(marker->offset, legacy_end_of_generation(history, marker->generation));

    /* The epochs in a tail begin at the log start, which may be newer than the marker. */
    if (!history->log.has_copy && partition->last != NULL && epoch_cache_count(history->epochs) > 0 &&
        partition->listed->objects[0].last_epoch != NO_EPOCH)
        start = max_i64(start, epoch_cache_entry(history->epochs, 0).start_offset);
    history->start = max_i64(history->start, start);
    if (history->start > history->end) {
        manifest_log_free(&history->log);
        history->end = history->start;
    }
}

/* ---- the whole ---- */

static enum pst_status collect_fitting_objects(const struct legacy_partition *partition)
{
    struct partition_history *history = partition->history;

    for (size_t i = 0; i < partition->listed->object_count; i++) {
        const struct tier_object *object = &partition->listed->objects[i];

        if (object->next_offset <= history->start)
            continue;
        if (object->next_offset > history->end ||
            epoch_cache_at(history->epochs, object->next_offset - 1) != object->last_epoch ||
            is_disowned(partition, object))
            history->diverged_count++;
        else if (!manifest_log_add_object(&history->log, object))
            return manifests_lack_memory(partition->error);
    }
    return PST_OK;
}

static void apply_legacy_report(const struct legacy_partition *partition)
{
    const struct backup_progress *reported = partition->reported;
    struct partition_history *history = partition->history;

    if (reported == NULL) { /* the copies from the chosen time may have been deleted */
        history->is_unfinished = partition->listed->has_later_copy && history->end == 0;
        return;
    }
    history->end = max_i64(history->end, reported->end_offset);
    if (reported->complete_ms == BACKUP_NEVER_COMPLETE) {
        history->is_unfinished = history->complete_ms < 0;
    } else {
        history->complete_ms = max_i64(history->complete_ms, reported->complete_ms);
        history->is_final = reported->is_final && reported->end_offset == history->end;
    }
}

enum pst_status legacy_describe(struct partition_history *history, struct store_error *error)
{
    const struct bucket_partition *listed = &history->topic->partitions[history->index];
    struct legacy_partition partition = {
        .history = history,
        .listed = listed,
        .reported = legacy_find_progress(&history->bucket->legacy, &history->topic->id, history->index),
        .error = error};
    enum pst_status status;

    history->is_legacy = true;
    for (size_t i = 0; i < listed->stray_count && !partition.has_reused_epoch; i++)
        partition.has_reused_epoch = was_stray_epoch_reused(listed, &listed->strays[i]);
    status = end_with_last_object(&partition);
    if (status == PST_OK && listed->has_copy)
        status = end_with_later_copy(&partition);
    if (status != PST_OK)
        return status;
    apply_published_start(&partition);
    status = collect_fitting_objects(&partition);
    apply_legacy_report(&partition);
    return status;
}
